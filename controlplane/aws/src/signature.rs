//! Signature Version 4 for `POST /`. The test signer in `roadstead_wire` supports neither regions nor session tokens.

use std::collections::BTreeMap;
use std::time::SystemTime;

use ring::{digest, hmac};

use crate::Credentials;

/// Sorted by their lower-case names, as the signature requires.
pub(crate) type Headers = BTreeMap<&'static str, String>;

pub(crate) fn sign(
    headers: &mut Headers,
    body: &str,
    (region, service): (&str, &str),
    credentials: &Credentials,
    now: SystemTime,
) {
    let time = humantime::format_rfc3339_seconds(now)
        .to_string()
        .replace(['-', ':'], "");
    headers.insert("x-amz-date", time.clone());
    if let Some(token) = &credentials.session_token {
        headers.insert("x-amz-security-token", token.clone());
    }
    let names = Vec::from_iter(headers.keys().copied()).join(";");
    let lines = Vec::from_iter(
        headers
            .iter()
            .map(|(name, value)| format!("{name}:{value}\n")),
    )
    .concat();
    let request = format!("POST\n/\n\n{lines}\n{names}\n{}", sha256(body));
    let scope = format!("{}/{region}/{service}/aws4_request", &time[..8]);
    let message = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{}", sha256(&request));
    // Each part of the scope derives the next key, and the last key signs the message.
    let mut bytes = format!("AWS4{}", credentials.secret_key).into_bytes();
    for part in scope.split('/').chain([message.as_str()]) {
        let key = hmac::Key::new(hmac::HMAC_SHA256, &bytes);
        bytes = hmac::sign(&key, part.as_bytes()).as_ref().to_vec();
    }
    let (key, signature) = (&credentials.access_key, hex::encode(&bytes));
    headers.insert("authorization", format!("AWS4-HMAC-SHA256 Credential={key}/{scope}, SignedHeaders={names}, Signature={signature}"));
}

/// Returns the SHA-256 digest in hexadecimal.
#[must_use]
pub fn sha256(text: &str) -> String {
    hex::encode(digest::digest(&digest::SHA256, text.as_bytes()).as_ref())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_matches_botocore() {
        let credentials = Credentials {
            access_key: "key".to_owned(),
            secret_key: "secret".to_owned(),
            session_token: Some("token".to_owned()),
        };
        let mut headers = Headers::from([("host", "ecs.example".to_owned())]);
        sign(
            &mut headers,
            "{}",
            ("eu-west-1", "ecs"),
            &credentials,
            SystemTime::UNIX_EPOCH,
        );
        let expected = "cce0da83e02630b2c3964c6debd806dfb1adcd9d4034073343d7067a9cd12b0e";
        assert!(headers["authorization"].ends_with(expected));
    }
}

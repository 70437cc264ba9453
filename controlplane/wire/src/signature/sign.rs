//! Signs requests as clients do, for tests and benchmarks.

use std::time::SystemTime;

use http::HeaderValue;
use http::request::Parts;
use ring::hmac;

use super::{ALGORITHM, Signature, SignatureError};

/// A client's signing credentials.
#[derive(Debug, Clone, Copy)]
pub struct Credentials<'a> {
    pub access_key: &'a str,
    pub secret: &'a str,
    /// The service name in the credential scope, such as `ecs` or `iam`.
    pub service: &'a str,
}

/// Adds signature headers to a request. Its `host` must already be set.
///
/// # Errors
/// Fails if a signed header is missing.
pub fn sign(
    request: &mut Parts,
    body: &[u8],
    credentials: Credentials<'_>,
    now: SystemTime,
) -> Result<(), SignatureError> {
    let time = humantime::format_rfc3339_seconds(now).to_string();
    let time = time.replace(['-', ':'], "");
    let mut names = vec!["host", "x-amz-date"];
    names.extend(
        request
            .headers
            .contains_key("x-amz-target")
            .then_some("x-amz-target"),
    );
    let (day, names) = (&time[..8], names.join(";"));
    let Credentials {
        access_key,
        secret,
        service,
    } = credentials;
    let unsigned = format!(
        "{ALGORITHM} Credential={access_key}/{day}/us-east-1/{service}/aws4_request, SignedHeaders={names}, Signature="
    );
    let unfit = |_| SignatureError::Incomplete("a header");
    let headers = &mut request.headers;
    headers.insert("x-amz-date", time.parse::<HeaderValue>().map_err(unfit)?);
    headers.insert(
        "authorization",
        unsigned.parse::<HeaderValue>().map_err(unfit)?,
    );
    let (key, to_sign) = Signature::read(request, body)?.signing(secret);
    let signature = hex::encode(hmac::sign(&key, to_sign.as_bytes()).as_ref());
    let signed = format!("{unsigned}{signature}");
    let signed = signed.parse::<HeaderValue>().map_err(unfit)?;
    request.headers.insert("authorization", signed);
    Ok(())
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    #[test]
    fn a_signature_verifies_only_with_its_own_secret_and_body() {
        let request = Request::post("/").header("host", "localhost:7480");
        let request = request.header("x-amz-target", "AmazonSSM.GetParameter");
        let (mut request, ()) = request.body(()).unwrap().into_parts();
        let credentials = Credentials {
            access_key: "AKIA",
            secret: "secret",
            service: "ssm",
        };
        let now = SystemTime::now();
        sign(&mut request, b"{}", credentials, now).unwrap();
        let signature = Signature::read(&request, b"{}").unwrap();
        assert!(signature.matches("secret") && !signature.matches("other"));
        assert_eq!(signature.out_of_time(now), None);
        let other = Signature::read(&request, b"{ }").unwrap();
        assert!(!other.matches("secret"));
    }
}

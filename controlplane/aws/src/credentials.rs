//! An access key, and Signature Version 4.

use std::fmt;
use std::time::SystemTime;

use bytes::Bytes;
use http::Request;
use reqsign_aws_v4::{Credential, PayloadChecksumMode, PayloadHash, RequestSigner};
use reqsign_core::hash::hex_sha256;
use reqsign_core::{Context, SignRequest as _};
use reqsign_crypto_rustcrypto::RustCryptoProvider;

use crate::Error;

#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    pub session_token: Option<String>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.access_key)
    }
}

impl Credentials {
    /// Rejects keys that cannot be sent in a header, on which `object_store` would panic.
    pub(crate) fn new(
        access_key: String,
        secret_key: String,
        session_token: Option<String>,
    ) -> Result<Self, Error> {
        let is_printable = |key: &str| key.bytes().all(|byte| byte.is_ascii_graphic());
        let problem = if secret_key.is_empty() {
            "has no secret access key"
        } else if is_printable(&access_key)
            && is_printable(&secret_key)
            && session_token.as_deref().is_none_or(is_printable)
        {
            return Ok(Self {
                access_key,
                secret_key,
                session_token,
            });
        } else {
            "contains white space or non-ASCII characters"
        };
        Err(Error::NoCredentials(format!("the access key {problem}")))
    }

    pub(crate) async fn sign(
        self,
        request: Request<Bytes>,
        signer: RequestSigner,
    ) -> Result<Request<Bytes>, Error> {
        let credential = Credential {
            access_key_id: self.access_key,
            secret_access_key: self.secret_key,
            session_token: self.session_token,
            expires_in: None,
        };
        let context = Context::new().with_crypto(RustCryptoProvider::new());
        let (mut parts, body) = request.into_parts();
        let hash = hex_sha256(context.crypto_provider()?, &body)?;
        parts.extensions.insert(PayloadHash::new(hash)?);

        // Only S3 needs the hash in a header.
        let signer = signer.with_payload_checksum_mode(PayloadChecksumMode::NoHeader);
        signer
            .sign_request(&context, &mut parts, Some(&credential), None)
            .await?;
        Ok(Request::from_parts(parts, body))
    }
}

pub(crate) fn parse_time(text: &str) -> Result<SystemTime, Error> {
    humantime::parse_rfc3339(text)
        .map_err(|_| Error::Invalid(format!("'{text:.50}' is not a time in UTC")))
}

#[cfg(test)]
mod tests {
    use reqsign_core::time::Timestamp;

    use super::*;

    #[tokio::test]
    async fn the_signature_matches_botocore() {
        let credentials = Credentials::new("key".into(), "secret".into(), Some("token".into()));
        let request = Request::post("https://ecs.example/").body(Bytes::from("{}"));
        let signer =
            RequestSigner::new("ecs", "eu-west-1").with_time(Timestamp::from_second(0).unwrap());
        let request = credentials.unwrap().sign(request.unwrap(), signer).await;

        let expected = "cce0da83e02630b2c3964c6debd806dfb1adcd9d4034073343d7067a9cd12b0e";
        let authorization = request.unwrap().headers()["authorization"].clone();
        assert!(authorization.to_str().unwrap().ends_with(expected));
    }
}

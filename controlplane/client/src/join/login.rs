//! A login for a certificate: a person confirms a code at the identity provider (RFC 8628), and the server asks there who it was.

use std::time::Duration;

use roadstead_proto::join::join_client::JoinClient;
use roadstead_proto::join::{BeginLoginRequest, BeginLoginResponse, FinishLoginRequest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::{JoinError, Joined, connect, joined};
use crate::{Credentials, Endpoint};

/// Logs in by way of the server at `endpoint`, and returns the person's name too. `show` tells them where to go.
///
/// # Errors
/// Fails when the server cannot be reached or is of another authority, or when the login is refused or expires.
pub async fn login(
    endpoint: &Endpoint,
    authority_digest: [u8; 32],
    show: impl FnOnce(&BeginLoginResponse),
) -> Result<(String, Joined), JoinError> {
    let refused = |cause| JoinError::Refused {
        endpoint: endpoint.clone(),
        cause,
    };
    let mut client = JoinClient::new(connect(endpoint, authority_digest).await?);
    let begun = client.begin_login(BeginLoginRequest {}).await;
    let begun = begun.map_err(refused)?.into_inner();
    show(&begun);
    let key = rcgen::KeyPair::generate()?;
    let signing = rcgen::CertificateParams::default().serialize_request(&key)?;
    let request = FinishLoginRequest {
        device_code: begun.device_code,
        certificate_signing_request: signing.der().to_vec(),
    };
    let mut seconds = begun.interval_seconds;
    // The provider ends it: a code expires after some minutes.
    loop {
        sleep(Duration::from_secs(seconds)).await;
        let answer = client.finish_login(request.clone()).await;
        let answer = answer.map_err(refused)?.into_inner();
        match answer.joined {
            Some(certified) => return Ok((answer.name, joined(certified, &key)?)),
            None => seconds += answer.slower_by_seconds,
        }
    }
}

/// Returns the digest of the authority that some credentials trust first.
#[must_use]
pub fn authority_digest(credentials: &Credentials) -> Option<[u8; 32]> {
    let authority = CertificateDer::from_pem_slice(credentials.authority.as_bytes()).ok()?;
    Some(Sha256::digest(&authority).into())
}

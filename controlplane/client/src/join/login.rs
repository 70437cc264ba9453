//! Obtains a certificate through the device authorization flow (RFC 8628). The user confirms a code at the identity
//! provider, and the server fetches the user's identity from there.

use std::time::Duration;

use roadstead_proto::join::join_client::JoinClient;
use roadstead_proto::join::{BeginLoginRequest, BeginLoginResponse, FinishLoginRequest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::{JoinError, Joined, connect, joined};
use crate::{Credentials, Endpoint};

/// Logs in through the server at `endpoint`, and returns the user's name and credentials. `show` displays the login
/// instructions.
///
/// # Errors
/// Fails if the server is unreachable or has a different CA, or if the login is rejected or expires.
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
    // This terminates because the provider expires the code after a few minutes.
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

/// Returns the digest of the first CA certificate in `credentials`.
#[must_use]
pub fn authority_digest(credentials: &Credentials) -> Option<[u8; 32]> {
    let authority = CertificateDer::from_pem_slice(credentials.authority.as_bytes()).ok()?;
    Some(Sha256::digest(&authority).into())
}

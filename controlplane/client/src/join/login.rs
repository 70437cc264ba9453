//! Obtains a certificate through a login at the identity provider. The user either confirms a code there (RFC 8628), or
//! the browser brings a code back (RFC 8252). The server then fetches the user's identity from the provider.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use roadstead_proto::join::join_client::JoinClient;
use roadstead_proto::join::{BeginLoginRequest, BeginLoginResponse, FinishLoginRequest};
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;
use sha2::{Digest as _, Sha256};
use tokio::time::sleep;

use super::{JoinError, Joined, callback, connect, joined};
use crate::{Credentials, Endpoint};

/// Logs in through the server at `endpoint`, and returns the user's name and credentials. `flow` is `browser` or `device`,
/// and overrides the server's choice. `show` displays the login instructions.
///
/// # Errors
/// Fails if the server is unreachable or has a different CA, or if the login is rejected or expires.
pub async fn login(
    endpoint: &Endpoint,
    authority_digest: [u8; 32],
    flow: Option<&str>,
    show: impl FnOnce(&BeginLoginResponse),
) -> Result<(String, Joined), JoinError> {
    let refused = |cause| JoinError::Refused {
        endpoint: endpoint.clone(),
        cause,
    };
    let [verifier, state] = [(); 2].map(|()| URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>()));
    let mut client = JoinClient::new(connect(endpoint, authority_digest).await?);
    let begun = client.begin_login(BeginLoginRequest {
        code_challenge: URL_SAFE_NO_PAD.encode(Sha256::digest(&verifier)),
        state: state.clone(),
        flow: flow.unwrap_or_default().to_owned(),
    });
    let begun = begun.await.map_err(refused)?.into_inner();

    let key = crate::crypto::generate_key()?;
    let signing = rcgen::CertificateParams::default().serialize_request(&key)?;
    let mut request = FinishLoginRequest {
        device_code: begun.device_code.clone(),
        certificate_signing_request: signing.der().to_vec(),
        ..FinishLoginRequest::default()
    };
    if !begun.authorization_url.is_empty() {
        let listener = callback::listen().await?;
        show(&begun);
        request.authorization_code = callback::receive(listener, &state).await?;
        request.code_verifier = verifier;
        // The first connection may have been closed while it was idle.
        client = JoinClient::new(connect(endpoint, authority_digest).await?);
    } else {
        show(&begun);
    }

    let mut seconds = begun.interval_seconds;
    // This terminates because the provider expires the code after a few minutes.
    loop {
        sleep(Duration::from_secs(seconds)).await;
        let answer = client.finish_login(request.clone()).await;
        let answer = answer.map_err(refused)?.into_inner();
        match answer.joined {
            Some(certified) => return Ok((answer.name, joined(certified, &key)?)),
            None => seconds = (seconds + answer.slower_by_seconds).max(1),
        }
    }
}

/// Returns the digest of the first CA certificate in `credentials`.
#[must_use]
pub fn authority_digest(credentials: &Credentials) -> Option<[u8; 32]> {
    let authority = CertificateDer::from_pem_slice(credentials.authority.as_bytes()).ok()?;
    Some(Sha256::digest(&authority).into())
}

//! Certificate renewal. The holder polls and the server decides when to renew, so the holder needs no accurate clock or
//! configuration.
//!
//! The key never changes, so files can be replaced one at a time: a crash in between still leaves working credentials.

use std::path::Path;
use std::time::Duration;

use roadstead_proto::join::join_client::JoinClient;
use roadstead_proto::join::{RenewRequest, RenewResponse};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tracing::{debug, info, warn};

use crate::{Backoff, ControlPlane, Credentials, CredentialsError, Endpoint, with_causes};

const DEADLINE: Duration = Duration::from_secs(5);
const FIRST_PAUSE: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(15);
/// The polling interval of a role that has no certificate or no remote server.
const IDLE_INTERVAL: Duration = Duration::from_hours(1);

/// Why a certificate was not renewed.
#[derive(Debug, thiserror::Error)]
pub enum RenewalError {
    #[error("no server answers: {0}")]
    Unreachable(String),
    /// The server rejected the renewal. Only an operator can fix this.
    #[error("{0}")]
    Refused(String),
    #[error("the key cannot be used")]
    Key(#[from] rcgen::Error),
    #[error(transparent)]
    Keep(#[from] CredentialsError),
}

/// Makes one renewal attempt, saves any changes in `directory`, and returns the delay until the next attempt.
///
/// # Errors
/// Fails if no server responds, a server rejects the request, or the directory cannot be written.
pub async fn once(
    control_plane: &ControlPlane,
    directory: &Path,
) -> Result<Duration, RenewalError> {
    let servers = control_plane.remote_endpoints();
    let Some(known) = control_plane.credentials().filter(|_| !servers.is_empty()) else {
        return Ok(IDLE_INTERVAL);
    };
    let key = rcgen::KeyPair::from_pem(&known.key)?;
    let proof = rcgen::CertificateParams::default().serialize_request(&key)?;
    let request = RenewRequest {
        certificate: known.certificate.clone(),
        certificate_signing_request: proof.der().to_vec(),
    };
    let mut failure = Ok(IDLE_INTERVAL);
    for server in &servers {
        let attempt = timeout(DEADLINE, Box::pin(ask(server, &known, request.clone()))).await;
        match attempt.unwrap_or_else(|_| Err(Status::unavailable("the request timed out"))) {
            Ok(answer) => {
                control_plane.learn_servers(&answer.servers);
                let renewed = Credentials {
                    authority: answer.authority,
                    certificate: answer.certificate,
                    key: known.key.clone(),
                };
                if renewed != *known {
                    renewed.save(directory)?;
                    control_plane.identify(renewed);
                    info!("the certificate is renewed");
                }
                return Ok(Duration::from_secs(answer.ask_again_seconds.max(1)));
            }
            Err(status) if status.code() == Code::PermissionDenied => {
                return Err(RenewalError::Refused(status.message().to_owned()));
            }
            Err(status) => {
                failure = Err(RenewalError::Unreachable(format!(
                    "{server}: {}",
                    status.message()
                )));
            }
        }
    }
    failure
}

/// Sends the certificate only in the request body, because an expired one would fail the TLS handshake.
async fn ask(
    server: &Endpoint,
    known: &Credentials,
    request: RenewRequest,
) -> Result<RenewResponse, Status> {
    let channel = server.connect_anonymously(known).await;
    let channel = channel.map_err(|error| Status::unavailable(with_causes(&error)))?;
    Ok(JoinClient::new(channel).renew(request).await?.into_inner())
}

/// Runs the renewal loop until dropped. Notifying `now` triggers an immediate attempt.
pub async fn keep(control_plane: &ControlPlane, directory: &Path, now: &Notify) {
    let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    loop {
        let pause = match Box::pin(once(control_plane, directory)).await {
            Ok(again) => {
                pauses.reset();
                again
            }
            // The role's session already reports unreachable servers.
            Err(error @ RenewalError::Unreachable(_)) => {
                debug!(%error, "the certificate is not renewed now");
                pauses.pause()
            }
            Err(error) => {
                warn!(
                    error = with_causes(&error),
                    "the certificate is not renewed"
                );
                pauses.pause()
            }
        };
        tokio::select! {
            () = sleep(pause) => {}
            () = now.notified() => {}
        }
    }
}

//! Renews this server's certificate and, on the leader, rotates the CA.
//!
//! Every server has the CA key, so renewing its own certificate needs no quorum.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::Credentials;
use roadstead_core::state::trust::{TrustChange, is_due};
use roadstead_core::{ClusterState, Command, Timestamp};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use crate::pki::renewal::{self, PresentedCertificate};
use crate::pki::{self, CertificateDetails, PkiError};
use crate::raft::log::Leadership;
use crate::raft::{Node, offline};
use crate::{Config, actions, clock};

type Failure = Box<dyn Error + Send + Sync>;

const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(5);

/// Renews using the state on disk. If all servers' certificates have expired, they cannot elect a leader, and so never
/// apply their logs.
pub(crate) fn before_start(config: &Config) {
    let renew = || -> Result<(), Failure> {
        let Some(known) = Credentials::load(&Credentials::directory(&config.data_dir))? else {
            return Ok(());
        };
        let ends = CertificateDetails::from_pem(&known.certificate)?.ends;
        if is_due(ends, config.certificate_lifetime, clock::now()) {
            renew_own(config, &offline::read(&config.data_dir)?.state, &known)?;
        }
        Ok(())
    };
    if let Err(error) = renew() {
        warn!(
            error = &*error as &dyn Error,
            "cannot renew this server's certificate"
        );
    }
}

/// Runs the renewal loop forever.
pub(crate) async fn keep(config: Arc<Config>, node: Arc<Node>) {
    let mut trust = node.trust();
    let pause = renewal::pause(config.certificate_lifetime).max(Duration::from_secs(1));
    loop {
        let began = clock::now();
        if let Err(error) = Box::pin(look(&config, &node)).await {
            warn!(error = &*error as &dyn Error, "cannot renew a certificate");
        }
        tokio::select! {
            _ = timeout(pause, until_set_back(began.max(clock::now()), clock::now)) => {}
            Ok(()) = trust.changed() => {}
        }
    }
}

/// Returns once the clock is earlier than `seen`. Other servers reject a certificate that was renewed while the clock was
/// ahead, so its replacement cannot wait for the next regular check.
async fn until_set_back(seen: Timestamp, now: impl Fn() -> Timestamp) {
    while now() >= seen {
        sleep(CLOCK_CHECK_INTERVAL).await;
    }
}

async fn look(config: &Config, node: &Node) -> Result<(), Failure> {
    let state = node.newest();
    if let Some(known) = node.credentials()
        && let Some(renewed) = renew_own(config, &state, &known)?
    {
        node.identify(renewed);
    }
    let at = clock::now();
    if matches!(node.leadership(), Leadership::Here { .. })
        && let Some(change) = next_step(config, &state, at)?
    {
        // Setting an author enables the format check for older servers and records the change in the action log.
        let written = node.write(Command::ChangeTrust { change, at });
        actions::by("the authority's age".to_owned(), written).await??;
    }
    Ok(())
}

/// Returns the credentials if they have changed.
fn renew_own(
    config: &Config,
    state: &ClusterState,
    known: &Credentials,
) -> Result<Option<Credentials>, Failure> {
    let Some(authority) = state.trusted_authorities() else {
        return Ok(None);
    };
    // A state that is still catching up must not revert the certificate to an earlier CA.
    if CertificateDetails::from_pem(&known.certificate)?.authority > state.trust.number() {
        return Ok(None);
    }
    let shown = PresentedCertificate::check(state, &known.certificate)?;
    let renewed = Credentials {
        certificate: shown.renewed(state, config.certificate_lifetime, clock::now())?,
        authority,
        key: known.key.clone(),
    };
    if renewed == *known {
        return Ok(None);
    }
    renewed.save(&Credentials::directory(&config.data_dir))?;
    info!("this server's certificate is renewed");
    Ok(Some(renewed))
}

/// A CA is rotated when a third of its lifetime remains, and retired when it expires.
fn next_step(
    config: &Config,
    state: &ClusterState,
    now: Timestamp,
) -> Result<Option<TrustChange>, PkiError> {
    let Some(current) = state.authority() else {
        return Ok(None);
    };
    let rotation = state.trust.rotation.as_ref();
    // Regardless of expiry dates, give every holder time to move to the newest CA.
    if rotation.is_some_and(|rotation| now.since(rotation.at) < config.certificate_lifetime) {
        return Ok(None);
    }
    if CertificateDetails::from_pem(&current.certificate)?
        .ends
        .since(now)
        < config.authority_lifetime / 3
    {
        return pki::rotation(state, config.authority_lifetime).map(Some);
    }
    let Some(predecessor) = state.trust.predecessor() else {
        return Ok(None);
    };
    let has_ended = CertificateDetails::from_pem(&predecessor.authority.certificate)?.ends < now;
    let number = state.trust.number();
    Ok(has_ended.then_some(TrustChange::Retire { number }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_clock_that_is_set_back_ends_the_wait_early() {
        let (hour, seen) = (Duration::from_hours(1), Timestamp(2000));
        let steady = timeout(hour, until_set_back(seen, || seen)).await;
        assert!(steady.is_err());

        let began = tokio::time::Instant::now();
        let corrected = || {
            Timestamp(if began.elapsed().as_secs() < 60 {
                2000
            } else {
                1000
            })
        };
        until_set_back(seen, corrected).await;
        assert!(began.elapsed() <= Duration::from_mins(1) + CLOCK_CHECK_INTERVAL);
    }
}

//! Keeps this server's own certificate young, and the authority too while this server leads.
//!
//! A server has the authority's key, so it asks nobody and needs no quorum.

use std::error::Error;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::Credentials;
use roadstead_core::state::trust::{TrustChange, is_due};
use roadstead_core::{ClusterState, Command, Timestamp};
use tokio::time::sleep;
use tracing::{info, warn};

use crate::pki::renewal::{self, Shown};
use crate::pki::{self, Details, PkiError};
use crate::raft::log::Leadership;
use crate::raft::{Node, offline};
use crate::{Config, actions, clock};

type Failure = Box<dyn Error + Send + Sync>;

/// Renews by the state on the disk. Servers whose certificates have all expired could elect nobody, and without a leader none applies its log.
pub(crate) fn before_start(config: &Config) {
    let renew = || -> Result<(), Failure> {
        let Some(known) = Credentials::load(&Credentials::directory(&config.data_dir))? else {
            return Ok(());
        };
        let ends = Details::of(&known.certificate)?.ends;
        if is_due(ends, config.certificate_lifetime, clock::now()) {
            renew_own(config, &offline::read(&config.data_dir)?.state, &known)?;
        }
        Ok(())
    };
    if let Err(error) = renew() {
        warn!(
            error = &*error as &dyn Error,
            "this server's certificate is not renewed"
        );
    }
}

/// Renews for as long as it is polled.
pub(crate) async fn keep(config: Arc<Config>, node: Arc<Node>) {
    let mut trust = node.trust();
    let pause = renewal::pause(config.certificate_lifetime).max(Duration::from_secs(1));
    loop {
        if let Err(error) = Box::pin(look(&config, &node)).await {
            warn!(
                error = &*error as &dyn Error,
                "a certificate is not renewed"
            );
        }
        tokio::select! {
            () = sleep(pause) => {}
            Ok(()) = trust.changed() => {}
        }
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
        // With an author, so that it waits for older servers and stands in the action log.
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
    // A state that is still catching up must not lead back to an earlier authority.
    if Details::of(&known.certificate)?.authority > state.trust.number() {
        return Ok(None);
    }
    let shown = Shown::check(state, &known.certificate)?;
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

/// An authority gets a successor when a third of its life is left, and is retired at its end.
fn next_step(
    config: &Config,
    state: &ClusterState,
    now: Timestamp,
) -> Result<Option<TrustChange>, PkiError> {
    let Some(current) = state.authority() else {
        return Ok(None);
    };
    let rotation = state.trust.rotation.as_ref();
    // Whatever the dates say, everybody has had the time to move to the newest one.
    if rotation.is_some_and(|one| now.since(one.at) < config.certificate_lifetime) {
        return Ok(None);
    }
    if Details::of(&current.certificate)?.ends.since(now) < config.authority_lifetime / 3 {
        return pki::rotation(state, config.authority_lifetime).map(Some);
    }
    let Some(predecessor) = state.trust.predecessor() else {
        return Ok(None);
    };
    let has_ended = Details::of(&predecessor.authority.certificate)?.ends < now;
    let number = state.trust.number();
    Ok(has_ended.then_some(TrustChange::Retire { number }))
}

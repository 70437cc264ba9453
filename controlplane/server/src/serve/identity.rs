//! Checks the settings that are fixed when the control plane is created.

use std::sync::Arc;

use roadstead_core::ClusterState;
use tokio::sync::watch;

use super::ServerError;
use crate::Config;

/// Waits until the state has an identity, which can take an election. Fails if a configured value differs from it.
pub(super) async fn check(
    config: &Config,
    mut states: watch::Receiver<Arc<ClusterState>>,
) -> Result<(), ServerError> {
    let named = states.wait_for(|state| !state.identity.control_plane_id.is_empty());
    let Ok(identity) = named.await.map(|state| state.identity.clone()) else {
        return Ok(());
    };

    let region = (!config.any_region).then_some(&config.region);
    for (key, configured, stored) in [
        ("account", config.account.as_ref(), identity.account),
        ("region", region, identity.region),
    ] {
        if configured.is_some_and(|value| *value != stored) {
            return Err(ServerError::FixedSetting { key, stored });
        }
    }
    Ok(())
}

//! Reports the settings that conflict with the values that the control plane was created with.
//!
//! The server keeps running with the stored values. It may already be a voter when it learns them, so an exit could cost the quorum.

use std::sync::Arc;

use roadstead_core::ClusterState;
use tokio::sync::watch;
use tracing::error;

use crate::Config;

/// Waits until the state has an identity, which can take an election or a join.
pub(super) async fn report(config: Arc<Config>, mut states: watch::Receiver<Arc<ClusterState>>) {
    let named = states.wait_for(|state| !state.identity.control_plane_id.is_empty());
    if let Ok(state) = named.await {
        for conflict in config.conflicts(&state.identity) {
            error!("{conflict}; remove the setting, and restart this server");
        }
    }
}

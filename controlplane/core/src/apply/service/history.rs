//! Records the receipt of a deployment.

use std::sync::Arc;

use crate::Event;
use crate::id::{DeploymentId, ServiceId};
use crate::state::ClusterState;
use crate::state::service::Counts;
use crate::state::service::comparison::Comparison;

impl ClusterState {
    /// Never rejected, so that a server started from a snapshot without history increments the state version like the
    /// others.
    pub(in crate::apply) fn record_receipt(
        &mut self,
        id: &ServiceId,
        deployment: DeploymentId,
        counts: Counts,
        comparison: Option<Comparison>,
    ) -> Vec<Event> {
        self.with_service(id, |service| {
            let found = service
                .history
                .iter_mut()
                .find(|entry| entry.deployment.id == deployment);
            if let Some(past) = found.map(Arc::make_mut) {
                past.awaits_receipt = false;
                past.deployment.receipt.get_or_insert(counts);
                past.deployment.comparison = past.deployment.comparison.or(comparison);
            }
        });
        vec![Event::ServiceUpdated(id.clone())]
    }
}

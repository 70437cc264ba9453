//! Measures how long hosts have been disconnected on the monotonic clock, as their leases are measured.
//!
//! Followers measure too, so that a change of leader does not restart the delay of a failover.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::tick;
use roadstead_core::Timestamp;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::ContainerInstance;
use tokio::time::Instant;

use crate::raft::log::Log;

/// When this server first saw each disconnection. The timestamp only tells one disconnection from the next. Clones share the list.
#[derive(Debug, Clone, Default)]
pub(crate) struct Outages(Arc<Mutex<BTreeMap<(ContainerInstanceId, Timestamp), Instant>>>);

impl Outages {
    pub(super) async fn observe(self, log: Arc<impl Log>) {
        loop {
            self.update(log.newest().container_instances.values().map(AsRef::as_ref));
            tick::wait(super::SLOW_TICK).await;
        }
    }

    fn update<'a>(&self, hosts: impl Iterator<Item = &'a ContainerInstance>) {
        let mut known = self.0.lock();
        let disconnected = hosts.filter(|host| !host.agent_connected).map(key);
        *known = disconnected
            .map(|key| {
                let since = known.get(&key).copied().unwrap_or_else(Instant::now);
                (key, since)
            })
            .collect();
    }

    /// Returns a lower bound of the length of a host's current outage.
    pub(super) fn length(&self, host: &ContainerInstance) -> Duration {
        self.0
            .lock()
            .get(&key(host))
            .map_or(Duration::ZERO, Instant::elapsed)
    }
}

fn key(host: &ContainerInstance) -> (ContainerInstanceId, Timestamp) {
    (host.id.clone(), host.connection_changed_at)
}

//! The hosts of a service fetch its new images before its first healthy task is replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Deployment, Service};
use crate::id::ContainerInstanceId;
use crate::{ClusterState, Timestamp};

/// After this timeout, the deployment proceeds without waiting for images.
pub(crate) const MAX_WAIT: Duration = Duration::from_mins(10);

/// Which hosts still lack the images of a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prefetch {
    pub(crate) until: Timestamp,
    /// The value is whether the host's pull has already failed.
    pub(crate) lacking: BTreeMap<ContainerInstanceId, bool>,
    pub(crate) has_succeeded: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PrefetchChange {
    Begin(BTreeSet<ContainerInstanceId>),
    Report {
        host: ContainerInstanceId,
        error: Option<String>,
    },
}

impl Deployment {
    /// Returns the hosts that still have to pull. Once any host has succeeded, failing hosts no longer block the
    /// deployment. Until then the images may not exist at all, so the old tasks must be preserved.
    pub fn prefetching_hosts(&self) -> impl Iterator<Item = &ContainerInstanceId> {
        self.prefetch.iter().flat_map(|prefetch| {
            prefetch
                .lacking
                .iter()
                .filter(move |(_, has_failed)| !(prefetch.has_succeeded && **has_failed))
                .map(|(host, _)| host)
        })
    }
}

impl Service {
    /// Returns the prefetch deadline while hosts are still pulling. Healthy tasks are not replaced during this wait.
    pub(crate) fn awaits_images(&self, state: &ClusterState, now: Timestamp) -> Option<Timestamp> {
        let deployment = self.deployment_in_progress()?;
        let until = deployment.prefetch.as_ref()?.until;
        let mut hosts = deployment
            .prefetching_hosts()
            .filter_map(|host| state.container_instances.get(host));
        (now.awaits(until, MAX_WAIT) && hosts.any(|host| host.takes_tasks())).then_some(until)
    }
}

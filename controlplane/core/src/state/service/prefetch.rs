//! The hosts of a service fetch its new images before its first healthy task is replaced.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{Deployment, Service};
use crate::id::{ContainerInstanceId, ServiceId};
use crate::{ClusterState, Event, Rejection, Timestamp};

/// After this timeout, the deployment proceeds without waiting for images.
const LONGEST_WAIT: Duration = Duration::from_mins(10);

/// Which hosts still lack the images of a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Prefetch {
    until: Timestamp,
    /// The value is whether the host's pull has already failed.
    lacking: BTreeMap<ContainerInstanceId, bool>,
    has_succeeded: bool,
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
        let deployment = self.deployment_under_way()?;
        let until = deployment.prefetch.as_ref()?.until;
        let mut hosts = deployment
            .prefetching_hosts()
            .filter_map(|host| state.container_instances.get(host));
        (now.awaits(until, LONGEST_WAIT) && hosts.any(|host| host.takes_tasks())).then_some(until)
    }
}

impl ClusterState {
    /// Changes the prefetch of the deployment that is under way.
    pub(super) fn change_prefetch(
        &mut self,
        id: &ServiceId,
        change: PrefetchChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let service = &self.services[id];
        let has_started = service.failed_starts > 0
            || self.live_tasks_of(id).any(|task| service.is_primary(task));
        let mut deployment = service.primary().clone();
        let message = match (change, &mut deployment.prefetch) {
            (PrefetchChange::Begin(hosts), None) => {
                for host in &hosts {
                    self.touch_instance(host);
                }
                let message = format!(
                    "fetches its images on {} container instance(s)",
                    hosts.len()
                );
                let lacking = hosts.into_iter().map(|host| (host, false)).collect();
                deployment.prefetch = Some(Prefetch {
                    until: at.after(LONGEST_WAIT),
                    lacking,
                    has_succeeded: false,
                });
                Some(message)
            }
            (PrefetchChange::Report { host, error: None }, Some(prefetch))
                if prefetch.lacking.contains_key(&host) =>
            {
                prefetch.lacking.remove(&host);
                prefetch.has_succeeded = true;
                None
            }
            (
                PrefetchChange::Report {
                    host,
                    error: Some(error),
                },
                Some(prefetch),
            ) if prefetch.lacking.contains_key(&host) && at < prefetch.until => {
                let is_news = prefetch.lacking.insert(host.clone(), true) == Some(false);
                // Count the failure here. If the old tasks leave no room, no new task can fail, and the circuit breaker
                // would never trip.
                if !has_started
                    && !prefetch.has_succeeded
                    && prefetch.lacking.values().all(|has_failed| *has_failed)
                {
                    deployment.failed_tasks += 1;
                    deployment.newest_failure = Some(format!("CannotPullContainerError: {error}"));
                }
                is_news.then(|| {
                    format!(
                        "cannot fetch its images on (container-instance {host}): {}",
                        error.trim_end_matches('.')
                    )
                })
            }
            (PrefetchChange::Begin(_) | PrefetchChange::Report { .. }, _) => {
                return Err(Rejection::stale(format!(
                    "deployment {} does not wait for these images",
                    deployment.id
                )));
            }
        };
        if let Some(message) = message {
            self.tell(
                id,
                &format!("(deployment {}) {message}.", deployment.id),
                at,
            );
        }
        self.with_service(id, |service| service.deployments[0] = deployment);
        Ok(vec![Event::ServiceUpdated(id.clone())])
    }
}

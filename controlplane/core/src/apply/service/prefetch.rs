//! Records which hosts pull a deployment's images in advance.

use crate::id::ServiceId;
use crate::state::service::prefetch::{MAX_WAIT, Prefetch, PrefetchChange};
use crate::{ClusterState, Event, Rejection, Timestamp};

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
                    until: at.after(MAX_WAIT),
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

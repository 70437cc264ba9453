//! Marks a release whose tasks start to crash soon after its success.

use crate::deployment::crashes::{self, WATCH_TIME};
use crate::state::keys::{ReleaseKey, ServiceKey};
use crate::state::release::{Cause, Release, ReleaseChange};
use crate::state::service::{Failure, Service};
use crate::{ClusterState, Command, Timestamp, verdict};

/// Returns a service whose newest deployment belongs to the release.
fn deployed_service<'a>(
    state: &'a ClusterState,
    release: &Release,
    name: &str,
) -> Option<&'a Service> {
    let service = state.services.get(&release.id.service(name))?;
    (release.services.get(name)?.deployment == Some(service.primary().id)).then_some(service)
}

/// Returns the commands that record crash loops in the history of the releases that have caused them.
#[must_use]
pub fn mark_crash_loops(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    let since = |age| [now.before(age), Timestamp(i64::MAX)];
    let [first, last] = since(3 * WATCH_TIME).map(ServiceKey::FailedAt);
    if state.services.find_between(first, last).next().is_none() {
        return Vec::new();
    }

    let [first, last] = since(2 * WATCH_TIME).map(ReleaseKey::SucceededAt);
    let succeeded = state
        .releases
        .find_between(first, last)
        .filter(|release| release.crash_loop.is_none());
    Vec::from_iter(succeeded.filter_map(|release| {
        let finished = release.finished_at?;
        let failure = release.services.keys().find_map(|name| {
            let service = deployed_service(state, release, name)?;
            crashes::loop_after(state, service, finished)?;
            let reason = Failure::Crashes.to_string();
            Some(Box::new(verdict::explain(
                state,
                &service.id,
                Cause::Deployment,
                &reason,
                Some(service.primary()),
            )))
        })?;
        let change = ReleaseChange::MarkCrashLoop {
            id: release.id.clone(),
            failure,
        };
        Some(Command::ChangeReleases { change, at: now })
    }))
}

//! Decides when volumes are snapshotted, moved and failed over: docs/design/0035-volume-snapshots.md.
//!
//! `plan` turns a request into a job, or explains why it cannot run. `schedule` makes the requests that need no user, and advances
//! running jobs. `group` finds the volumes that belong together, `placement` chooses hosts, and `writers` keeps a renamed service off its
//! predecessor's data. `secrets` keeps a project's secrets with its deleted volumes.

pub(crate) mod downgrade;
mod group;
mod placement;
mod plan;
mod schedule;
pub mod secrets;
pub mod writers;

use std::time::Duration;

use crate::advice::{Step, VolumeStep};
use crate::id::{ContainerInstanceId, VolumeId};
use crate::{ClusterState, Timestamp};
pub use group::{User, users};
pub use placement::off_host_store;
pub use plan::{Planner, find_snapshot};
pub use schedule::{Conditions, advance_jobs, interval, start_due_jobs};
pub(crate) use schedule::{evacuation, failover_obstacle, is_outdated, will_move};

/// Returns the failovers that take a lost host's volumes elsewhere, one for each group.
///
/// It leaves out the volumes of numbered replicas, which usually copy their data from each other.
pub(crate) fn failovers(state: &ClusterState, host: &ContainerInstanceId) -> Vec<Step> {
    let (mut steps, mut covered) = (Vec::new(), Vec::new());
    for id in state.volumes_on(host) {
        if covered.contains(id) || state.newest_off_host_snapshot(id).is_none() {
            continue;
        }
        let group = group::Group::around(state, id);
        let is_replica = |user: &User<'_>| user.definition.content.has_replica_volumes();
        if !group.users.iter().any(is_replica) {
            steps.push(id.step(VolumeStep::FailOver));
        }
        covered.extend(group.volumes);
    }
    steps
}

/// Formats an age with at most two units.
#[must_use]
pub fn age(age: Duration) -> String {
    let text = humantime::format_duration(Duration::from_secs(age.as_secs())).to_string();
    Vec::from_iter(text.split(' ').take(2)).join(" ")
}

/// Formats a time to the second, in UTC.
pub(crate) fn time(at: Timestamp) -> String {
    jiff::Timestamp::from_second(at.0 / 1000)
        .map_or_else(|_| "an unknown time".to_owned(), |time| time.to_string())
}

/// Names the newest snapshot on a connected host, if a failover would use one in a bucket instead.
pub(crate) fn bucket_fallback(state: &ClusterState, id: &VolumeId) -> Option<String> {
    let (newest, _) = state
        .newest_off_host_snapshot(id)
        .filter(|(repository, _)| repository.store.host().is_none())?;
    let (repository, snapshot) =
        state
            .snapshots_of(id)
            .into_iter()
            .find(|(repository, snapshot)| {
                !snapshot.is_damaged
                    && repository
                        .store
                        .host()
                        .is_some_and(|host| state.is_connected(host))
            })?;
    Some(format!(
        "If {} cannot be read, {} restores the snapshot from {} on {}.",
        state.store_name(&newest.store),
        id.step(VolumeStep::FailOverFrom(snapshot.id.clone())),
        time(snapshot.taken_at),
        state.store_name(&repository.store)
    ))
}

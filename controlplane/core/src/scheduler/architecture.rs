//! Steers tasks to the CPU architecture that their images support.
//!
//! Only an agent can inspect every image, because it has the registry credentials and the imported images. The first placement is
//! therefore a guess, which is corrected when the agent reports a mismatch. The result holds for one deployment or one standalone
//! task, since a tag may point to another image next time. If no other host could run the task, it fails with the agent's reason.

use std::collections::BTreeSet;

use super::{Demand, Scratch};
use crate::ClusterState;
use crate::id::ContainerInstanceId;

/// Enough for all tasks of one `RunTask` request.
const MAX_FALLBACKS: usize = 10;

/// Returns hosts of the other architecture than `chosen` that satisfy a standalone task's request, which is not stored.
#[must_use]
pub fn fallbacks(
    state: &ClusterState,
    demand: &Demand<'_>,
    chosen: &ContainerInstanceId,
) -> Vec<ContainerInstanceId> {
    let hosts = &state.container_instances;
    let other = hosts
        .get(chosen)
        .and_then(|host| Some(host.architecture()?.other()));
    let Some(other) = other.filter(|_| hosts.values().any(|host| host.architecture() == other))
    else {
        return Vec::new();
    };
    let mut demand = demand.clone();
    demand.required.push(other.into());
    let mut scratch = Scratch::without_holds(state);
    let mut places = scratch.places(&demand);
    let hosts: BTreeSet<_> = (0..MAX_FALLBACKS)
        .map_while(|_| places.take().ok())
        .collect();
    hosts.into_iter().collect()
}

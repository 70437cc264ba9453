//! Decides when the state is backed up for the recovery key, and which hosts store the backups.

pub mod adoption;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use crate::ClusterState;
use crate::state::container_instance::ContainerInstance;

const COPIES: usize = 3;

/// Returns the hosts that store the next backup. The oldest are chosen, because they change least often.
pub fn hosts<'a>(
    state: &'a ClusterState,
    is_leaders_host: &dyn Fn(&ContainerInstance) -> bool,
) -> Vec<&'a ContainerInstance> {
    let mut hosts = Vec::from_iter(state.registered_hosts().filter(|host| host.agent_connected));
    hosts.sort_by_key(|host| (host.disk_pressure, host.registered_at));

    let others = hosts.into_iter().filter(|host| !is_leaders_host(host));
    others.take(COPIES).collect()
}

/// Returns a value that changes whenever an earlier backup could no longer recover all data, as after a new password or a volume's
/// first snapshot. Such a change does not wait for the next scheduled backup.
///
/// Later snapshots need no backup, because a restored control plane lists each repository again.
#[must_use]
pub fn fingerprint(state: &ClusterState, hosts: &[&ContainerInstance]) -> u64 {
    let mut hasher = DefaultHasher::new();
    (&state.sealing_key, state.trust.number()).hash(&mut hasher);
    (state.services.len(), state.task_definitions.len()).hash(&mut hasher);

    for host in hosts {
        host.id.as_str().hash(&mut hasher);
    }
    for volume in state.volumes.values() {
        volume.generation.hash(&mut hasher);
    }
    for repository in state.storage.repositories.values() {
        (repository.id.number, repository.snapshots.is_empty()).hash(&mut hasher);
    }
    for secret in state.secrets.values() {
        secret.changed_at.0.hash(&mut hasher);
    }
    for parameter in state.parameters.values() {
        parameter.changed_at.0.hash(&mut hasher);
    }
    hasher.finish()
}

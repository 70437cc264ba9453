//! Decides which tasks a restored control plane takes over, instead of stopping and starting them again.
//!
//! Tasks are replaced all the time, so a backup often has a service's revision but not its tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use crate::deployment::new_task;
use crate::id::{ContainerInstanceId, ServiceId, TaskId};
use crate::state::restore::FORGOTTEN_STOP;
use crate::state::service::{Deployment, ServiceStatus};
use crate::state::task::{LastStatus, StopCode, TaskStateChange};
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, Command, Timestamp};

/// A service's task that its agent reports, but the restored state does not have.
#[derive(Debug, Clone)]
pub struct FoundTask {
    pub service: ServiceId,
    /// `FAMILY:REVISION`
    pub task_definition: String,
    pub assigned_address: Option<Ipv4Addr>,
    pub volume_generations: BTreeMap<String, u64>,
    pub report: TaskStateChange,
}

/// Returns the command that ends the services' tasks which a host no longer has. They hold the ports, room and volumes of their successors.
#[must_use]
pub fn end_missing_tasks(
    state: &ClusterState,
    host: &ContainerInstanceId,
    present: &BTreeSet<TaskId>,
    at: Timestamp,
) -> Option<Command> {
    let tasks = state.live_tasks_on(host);
    let missing = tasks.filter(|task| task.service.is_some() && !present.contains(&task.id));
    let changes = Vec::from_iter(
        missing.map(|task| task.end(StopCode::ServiceSchedulerInitiated, FORGOTTEN_STOP, at)),
    );
    (state.is_being_restored() && !changes.is_empty())
        .then_some(Command::SubmitTaskStateChanges { changes, at })
}

/// Returns the commands that adopt a task, if its service lacks one and would start the same.
#[must_use]
pub fn adopt(state: &ClusterState, found: FoundTask, at: Timestamp) -> Option<[Command; 2]> {
    let service = state.services.get(&found.service)?;
    let deployment = service.primary();
    let definition = state.task_definitions.get(&deployment.task_definition)?;
    let own = state
        .live_tasks_of(&service.id)
        .filter(|task| service.is_primary(task));

    let is_wanted = service.status == ServiceStatus::Active
        && own.count() < service.spec.desired_count as usize
        && found.report.last_status == LastStatus::Running
        && found.task_definition == definition.id.to_string()
        && has_images(deployment, &found.report);
    if !is_wanted {
        return None;
    }

    let mut replicas = match definition.content.has_replica_volumes() {
        true => Vec::from_iter((0..service.spec.desired_count).map(Some)),
        false => vec![None],
    };
    replicas.retain(|replica| has_current_volumes(state, definition, *replica, &found));

    let (id, host) = (&found.report.task, &found.report.container_instance);
    let mut task = new_task(id.clone(), service, deployment, definition, host.clone());
    task.settings.replica = *replicas.first()?;
    let adoption = Command::AdoptTask {
        task: Box::new(task),
        address: found.assigned_address,
        at,
    };
    let changes = vec![found.report];
    Some([adoption, Command::SubmitTaskStateChanges { changes, at }])
}

/// A tag may have been deployed again since the backup, without a new revision.
fn has_images(deployment: &Deployment, report: &TaskStateChange) -> bool {
    report.containers.iter().all(|container| {
        let own = deployment
            .images
            .iter()
            .filter(|image| image.container == container.name);
        let digests = Vec::from_iter(own.map(|image| Some(&image.digest)));
        digests.is_empty() || digests.contains(&container.image_digest.as_ref())
    })
}

/// A volume with automatic failover may have a newer copy elsewhere, so its task must not resume unchecked.
fn has_current_volumes(
    state: &ClusterState,
    definition: &TaskDefinition,
    replica: Option<u32>,
    found: &FoundTask,
) -> bool {
    let volumes = definition.shared_volumes(&found.service.cluster, replica);
    volumes.iter().all(|id| {
        state.dispute(id).is_none()
            && state.volumes.get(id).is_some_and(|volume| {
                found.volume_generations.get(&id.name) == Some(&volume.generation)
                    && volume.protection.policy().failover_after.is_none()
            })
    })
}

//! Which hosts fetch which images ahead of a deployment.

use std::collections::BTreeSet;

use crate::scheduler::{Demand, Scratch};
use crate::state::service::{Deployment, DeploymentChange, PrefetchChange, Service};
use crate::{ClusterState, Command, Timestamp};

/// An agent with this attribute fetches ahead.
const CAPABILITY: &str = "roadstead.capability.prefetch";

/// Returns the command that begins the prefetch of a new deployment: on the hosts of the old tasks, and on those that the new ones
/// would get now. It comes before the deployment's first pass.
#[must_use]
pub fn begin(state: &ClusterState, service: &Service, now: Timestamp) -> Option<Command> {
    // A rollback is urgent. Side by side, the old tasks stay until all new ones run anyway.
    let deployment = service
        .deployment_under_way()
        .filter(|one| one.prefetch.is_none() && !one.rolls_back && !one.progress.side_by_side)?;
    let definition = state.task_definitions.get(&deployment.task_definition)?;
    let is_capable = |host: &_| {
        state
            .container_instances
            .get(host)
            .is_some_and(|one| one.takes_tasks() && one.attribute(CAPABILITY).is_some())
    };
    if images(state, deployment).is_empty()
        || state
            .live_tasks_of(&service.id)
            .any(|task| service.is_primary(task))
    {
        return None;
    }
    let mut hosts: BTreeSet<_> = state
        .live_tasks_of(&service.id)
        .map(|task| task.container_instance.clone())
        .filter(is_capable)
        .collect();
    if hosts.is_empty() {
        return None;
    }
    if !service.spec.settings.is_daemon() {
        let (mut scratch, demand) = (
            Scratch::new(state),
            Demand::of_service(state, service, deployment.id, definition),
        );
        let mut places = scratch.places(&demand);
        hosts.extend(
            (0..service.spec.desired_count)
                .map_while(|_| places.take().ok())
                .filter(is_capable),
        );
    }
    let change = DeploymentChange::Prefetch(PrefetchChange::Begin(hosts));
    Some(Command::ChangeDeployment {
        service: service.id.clone(),
        deployment: deployment.id,
        change,
        at: now,
    })
}

/// Returns the images that are fetched ahead. Credentials of a container go only to the host of its task, so its image is left out.
#[must_use]
pub fn images(state: &ClusterState, deployment: &Deployment) -> BTreeSet<String> {
    let containers = state
        .task_definitions
        .get(&deployment.task_definition)
        .into_iter()
        .flat_map(|one| &one.content.containers);
    containers
        .filter(|one| one.advanced.repository_credentials.is_none())
        .map(|one| one.image.clone())
        .collect()
}

//! Selects the hosts and images to prefetch for a deployment, and during a release's job.

use std::collections::BTreeSet;

use crate::id::ServiceId;
use crate::scheduler::{Demand, Scratch};
use crate::state::release::Release;
use crate::state::service::{Deployment, DeploymentChange, PrefetchChange, Service};
use crate::{ClusterState, Command, Timestamp};

/// Agents with this attribute support prefetching.
const CAPABILITY: &str = "roadstead.capability.prefetch";

/// Returns the command that starts a new deployment's prefetch, on the old tasks' hosts and the hosts that the new
/// tasks would get now. It precedes the deployment's first pass.
#[must_use]
pub fn begin(state: &ClusterState, service: &Service, now: Timestamp) -> Option<Command> {
    // Skip rollbacks, which are urgent, and side-by-side deployments, which keep the old tasks until all new ones run.
    let deployment = service.deployment_in_progress().filter(|deployment| {
        deployment.prefetch.is_none() && !deployment.rolls_back && !deployment.progress.side_by_side
    })?;
    let definition = state.task_definitions.get(&deployment.task_definition)?;
    let is_capable = |host: &_| {
        state.container_instances.get(host).is_some_and(|instance| {
            instance.takes_tasks() && instance.attribute(CAPABILITY).is_some()
        })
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
        let mut scratch = Scratch::without_holds(state);
        let demand = Demand::of_service(state, service, deployment.id, definition);
        let mut places = scratch.places(&demand);
        hosts.extend(
            (0..service.spec.desired_count)
                .map_while(|_| places.take().ok())
                .filter(is_capable),
        );
    }
    let change = DeploymentChange::Prefetch(PrefetchChange::Begin(hosts));
    Some(service.change_deployment(deployment.id, change, now))
}

/// Returns the images to prefetch. Excludes those with repository credentials, which are only sent to a task's own
/// host.
#[must_use]
pub fn images(state: &ClusterState, deployment: &Deployment) -> BTreeSet<String> {
    let containers = state
        .task_definitions
        .get(&deployment.task_definition)
        .into_iter()
        .flat_map(|definition| &definition.content.containers);
    containers
        .filter(|container| container.advanced.repository_credentials.is_none())
        .map(|container| container.image.clone())
        .collect()
}

/// Returns the new images of a release's services while its job runs, each with its service.
pub fn during_job<'a>(
    state: &'a ClusterState,
    release: &'a Release,
) -> Vec<(&'a ServiceId, &'a String)> {
    let mut pulls = Vec::new();
    if release.job.is_none() || !release.status.is_active() {
        return pulls;
    }
    for (name, member) in &release.services {
        let Some(service) = state.services.get(&release.id.service(name)) else {
            continue;
        };
        let current = images(state, service.primary());
        // Without any, the service's images need repository credentials.
        let new = member
            .images
            .iter()
            .filter(|image| !current.is_empty() && !current.contains(*image));
        pulls.extend(new.map(|image| (&service.id, image)));
    }
    pulls
}

//! Services, their deployments and events.

mod balancer;
pub(crate) mod configuration;
pub(crate) mod discovery;
pub(crate) mod history;
mod request;
pub(crate) mod settings;
pub(crate) mod url;
mod view;

use roadstead_core::ClusterState;
use roadstead_core::id::DeploymentId;
use roadstead_core::state::placement::{Strategy, default_strategy};
use roadstead_core::state::service::{
    Deployment, Failure, RolloutState, Service, ServiceEvent, ServiceSpec, ServiceStatus,
};
use roadstead_core::state::task::{DesiredStatus, LastStatus};
use roadstead_proto::ecs;

use super::placement::strategy_to_proto;
use super::{count, seconds};
pub(crate) use request::{spec_from_request, update_from_request};
pub(crate) use url::urls;
pub(crate) use view::view;

pub(crate) fn to_proto(state: &ClusterState, service: &Service) -> ecs::Service {
    let arns = state.arns();
    let spec = &service.spec;
    let event = |event: &ServiceEvent| ecs::ServiceEvent {
        id: Some(event.id.clone()),
        created_at: Some(seconds(event.at)),
        message: Some(state.localise_event(&event.message)),
    };
    let deployments = service.deployments.iter().enumerate();
    let (running, pending) = counts(state, service, None);
    let (_, unreachable) = roadstead_core::health::running_tasks(state, service);
    let described = ecs::Service {
        unreachable_count: (unreachable > 0).then(|| count(unreachable)),
        dormant_tasks: service.dormancy.reason().map(|reason| ecs::DormantTasks {
            count: Some(count(service.dormancy.tasks())),
            reason: Some(reason.to_owned()),
        }),
        service_arn: Some(arns.service(&service.id)),
        service_name: Some(service.id.service.to_string()),
        cluster_arn: Some(arns.cluster(&service.id.cluster)),
        load_balancers: balancer::to_proto(&arns, &spec.load_balancers),
        service_registries: discovery::registries_to_proto(&spec.settings),
        status: Some(status(service.status).to_owned()),
        desired_count: Some(count(spec.desired_count)),
        running_count: Some(running),
        pending_count: Some(pending),
        task_definition: Some(arns.task_definition(&spec.task_definition)),
        deployment_configuration: Some(configuration::to_proto(spec)),
        deployments: deployments
            .map(|(index, entry)| deployment(state, service, entry, index))
            .collect(),
        events: service
            .events
            .iter()
            .map(|service_event| event(service_event))
            .collect(),
        created_at: Some(seconds(service.created_at)),
        placement_strategy: own_strategy(spec).iter().map(strategy_to_proto).collect(),
        health_check_grace_period_seconds: (!spec.load_balancers.is_empty()
            || spec.settings.names_zero_grace
            || spec.health_check_grace_period_seconds > 0)
            .then(|| count(spec.health_check_grace_period_seconds)),
        ..ecs::Service::default()
    };
    ecs::Service {
        enable_execute_command: Some(spec.allows_exec()),
        ..settings::describe(&spec.settings, described)
    }
}

/// Returns the placement strategy only if the user set one. Terraform would treat a reported default as drift.
fn own_strategy(spec: &ServiceSpec) -> &[Strategy] {
    let own =
        spec.settings.names_placement_strategy || spec.placement_strategy != default_strategy();
    if own { &spec.placement_strategy } else { &[] }
}

pub(crate) fn status(status: ServiceStatus) -> &'static str {
    match status {
        ServiceStatus::Active => "ACTIVE",
        ServiceStatus::Draining => "DRAINING",
        ServiceStatus::Inactive => "INACTIVE",
    }
}

/// Counts the running and the pending tasks of a service, or of one of its deployments.
fn counts(state: &ClusterState, service: &Service, of: Option<DeploymentId>) -> (i32, i32) {
    let (mut running, mut pending) = (0, 0);
    let counted = state.live_tasks_of(&service.id).filter(|task| {
        task.desired_status == DesiredStatus::Running
            && of.is_none_or(|of| {
                task.service
                    .as_ref()
                    .is_some_and(|owner| owner.deployment == of)
            })
    });
    for task in counted {
        match task.last_status {
            LastStatus::Pending => pending += 1,
            LastStatus::Running => running += 1,
            LastStatus::Deactivating | LastStatus::Stopping | LastStatus::Stopped => {}
        }
    }
    (running, pending)
}

fn deployment(
    state: &ClusterState,
    service: &Service,
    deployment: &Deployment,
    index: usize,
) -> ecs::Deployment {
    let primary = index == 0;
    let (running, pending) = counts(state, service, Some(deployment.id));
    let rollout = match deployment.rollout_state {
        RolloutState::InProgress => "IN_PROGRESS",
        RolloutState::Completed => "COMPLETED",
        RolloutState::Failed => "FAILED",
    };
    // A configuration outlives its volume for the sake of rollbacks. Terraform cannot remove it, and would report drift.
    let definition = state.task_definitions.get(&deployment.task_definition);
    let volumes: &[_] = match definition.and_then(|found| found.content.launch_volume()) {
        Some(_) if primary => &service.spec.settings.volumes,
        Some(_) | None => &[],
    };
    ecs::Deployment {
        id: Some(deployment.id.to_string()),
        status: Some(if primary { "PRIMARY" } else { "ACTIVE" }.to_owned()),
        task_definition: Some(state.arns().task_definition(&deployment.task_definition)),
        desired_count: Some(if primary {
            count(service.spec.desired_count)
        } else {
            running + pending
        }),
        pending_count: Some(pending),
        running_count: Some(running),
        failed_tasks: Some(count(deployment.failed_tasks)),
        created_at: Some(seconds(deployment.created_at)),
        updated_at: Some(seconds(deployment.updated_at)),
        launch_type: settings::launch_type_to_proto(&service.spec.settings),
        capacity_provider_strategy: settings::strategy_to_proto(
            &service.spec.settings.capacity_providers,
        ),
        platform_version: service.spec.settings.platform_version.clone(),
        rollout_state: Some(rollout.to_owned()),
        rollout_state_reason: Some(rollout_state_reason(deployment)),
        // The network configuration of older deployments is not stored.
        network_configuration: primary
            .then(|| settings::network_to_proto(&service.spec.settings))
            .flatten(),
        service_connect_configuration: discovery::service_connect_to_proto(&service.spec.settings)
            .filter(|_| primary),
        volume_configurations: super::task::volume::to_proto(volumes),
    }
}

/// Returns ECS's `rolloutStateReason`, followed by the latest task failure, if any.
pub(crate) fn rollout_state_reason(deployment: &Deployment) -> String {
    let id = deployment.id;
    let state = match deployment.rollout_state {
        RolloutState::InProgress => format!("ECS deployment {id} in progress."),
        RolloutState::Completed => return format!("ECS deployment {id} completed."),
        RolloutState::Failed => match &deployment.failure {
            None | Some(Failure::CircuitBreaker) => {
                "ECS deployment circuit breaker: tasks failed to start.".to_owned()
            }
            Some(failure) => format!("ECS deployment {id} failed: {failure}."),
        },
    };
    match &deployment.newest_failure {
        // `ctl` parses this text to find the failure.
        Some(failure) => format!("{state} Newest failure: {failure}"),
        None => state,
    }
}

#[cfg(test)]
mod tests;

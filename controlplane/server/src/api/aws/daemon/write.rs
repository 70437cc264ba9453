//! Creates, updates and deletes managed daemons.

use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::scheduler::capacity;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::service::{
    ManagedDaemon, RolloutState, Scheduling, Service, ServiceStatus,
};
use roadstead_core::{ClusterState, Command, Exception, Rejection, arn};
use roadstead_proto::ecs::{
    self, CreateDaemonRequest, DaemonDeploymentConfiguration, DaemonSummary, DeleteDaemonRequest,
    UpdateDaemonRequest,
};

use super::{find, newest_deployment_arn, read};
use crate::api::Api;
use crate::convert::{enum_value, given, name, service as convert, within};
use crate::error::ApiError;
use crate::launch::resolve_in;
use crate::{clock, id};

const DEFAULT_DRAIN_PERCENT: f64 = 25.0;
const MAX_BAKE_MINUTES: u32 = 1440;
const MAX_PROVIDERS: usize = 20;

pub(super) async fn create(
    api: &Api,
    request: CreateDaemonRequest,
) -> Result<DaemonSummary, ApiError> {
    let id = ServiceId {
        cluster: name::cluster(request.cluster_arn.as_deref()),
        service: ServiceName::new(given(request.daemon_name.as_deref(), "daemonName")?),
    };
    let state = api.read().await?;
    state.active_cluster(&id.cluster)?;
    let known = state
        .services
        .get(&id)
        .filter(|service| service.status != ServiceStatus::Inactive);
    if known.is_some_and(|service| service.spec.settings.managed_daemon().is_none()) {
        return Err(Rejection::invalid(format!(
            "There is a service named {id}, and a daemon cannot share a name with a service."
        ))
        .into());
    }
    let definition = given(
        request.daemon_task_definition_arn.as_deref(),
        "daemonTaskDefinitionArn",
    )?;
    let definition = &state.task_definitions[&resolve_in(&state, &id.cluster, Some(definition))?];
    let mut configuration = request.deployment_configuration.unwrap_or_default();
    configuration
        .drain_percent
        .get_or_insert(DEFAULT_DRAIN_PERCENT);
    let as_service = ecs::CreateServiceRequest {
        scheduling_strategy: Some("DAEMON".to_owned()),
        deployment_configuration: Some(rollout(&configuration)?),
        tags: request.tags,
        propagate_tags: propagate_tags(request.propagate_tags.as_deref())?,
        enable_ecs_managed_tags: request.enable_ecs_managed_tags,
        enable_execute_command: request.enable_execute_command,
        ..Default::default()
    };
    let mut spec = convert::spec_from_request(&as_service, definition)?;
    let mut daemon = ManagedDaemon {
        critical: request.critical.unwrap_or(true),
        bake_minutes: bake_minutes(&configuration)?.unwrap_or(0),
        ..ManagedDaemon::default()
    };
    set_providers(
        &state,
        &id.cluster,
        &mut daemon,
        &request.capacity_provider_arns,
    )?;
    spec.settings.scheduling = Scheduling::Managed(daemon);
    let command = Command::CreateService {
        request_id: None,
        id: id.clone(),
        spec,
        deployment: id::deployment(),
        at: clock::now(),
    };
    // ECS omits `updatedAt` from this response.
    Ok(DaemonSummary {
        updated_at: None,
        ..write(api, &id, command).await?
    })
}

pub(super) async fn update(
    api: &Api,
    request: UpdateDaemonRequest,
) -> Result<DaemonSummary, ApiError> {
    let state = api.read().await?;
    let (service, before) = active(&state, request.daemon_arn.as_deref())?;
    let named = request.daemon_task_definition_arn.as_deref();
    let definition = named
        .map(|text| resolve_in(&state, &service.id.cluster, Some(text)))
        .transpose()?;
    let configuration = request.deployment_configuration.unwrap_or_default();
    let as_service = ecs::UpdateServiceRequest {
        deployment_configuration: Some(rollout(&configuration)?),
        propagate_tags: propagate_tags(request.propagate_tags.as_deref())?,
        enable_ecs_managed_tags: request.enable_ecs_managed_tags,
        enable_execute_command: request.enable_execute_command,
        ..Default::default()
    };
    let mut update = convert::update_from_request(&as_service, definition)?;
    let mut daemon = ManagedDaemon {
        critical: request.critical.unwrap_or(before.critical),
        bake_minutes: bake_minutes(&configuration)?.unwrap_or(before.bake_minutes),
        ..before.clone()
    };
    set_providers(
        &state,
        &service.id.cluster,
        &mut daemon,
        &request.capacity_provider_arns,
    )?;
    update.settings.managed_daemon = Some(daemon);
    // A failed deployment starts no more tasks, so retrying the same revision needs a new deployment.
    update.force_new_deployment = service.primary().rollout_state == RolloutState::Failed;
    let command = Command::UpdateService {
        id: service.id.clone(),
        update,
        deployment: id::deployment(),
        at: clock::now(),
    };
    write(api, &service.id, command).await
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteDaemonRequest,
) -> Result<DaemonSummary, ApiError> {
    let state = api.read().await?;
    let (service, _) = active(&state, request.daemon_arn.as_deref())?;
    let command = Command::DeleteService {
        id: service.id.clone(),
        force: true,
        at: clock::now(),
    };
    write(api, &service.id, command).await
}

async fn write(api: &Api, id: &ServiceId, command: Command) -> Result<DaemonSummary, ApiError> {
    let state = api.write(command).await?;
    let service = state.service(id)?;
    Ok(DaemonSummary {
        deployment_arn: Some(newest_deployment_arn(&state, service)),
        ..read::summary(&state, service)
    })
}

fn active<'a>(
    state: &'a ClusterState,
    reference: Option<&str>,
) -> Result<(&'a Service, &'a ManagedDaemon), Rejection> {
    let (service, daemon) = find(state, reference)?;
    if service.status == ServiceStatus::Active {
        return Ok((service, daemon));
    }
    Err(Rejection::new(
        Exception::DaemonNotActiveException,
        format!("Daemon {} is being deleted.", service.id),
    ))
}

/// Sets a daemon's capacity providers, if the request lists any. Each must have been created or have a host.
fn set_providers(
    state: &ClusterState,
    cluster: &ClusterName,
    daemon: &mut ManagedDaemon,
    given: &[String],
) -> Result<(), Rejection> {
    within(given.len(), MAX_PROVIDERS, "capacityProviderArns")?;
    let names: Vec<String> = given
        .iter()
        .map(|provider| arn::short_name(provider).to_owned())
        .collect();
    if names.is_empty() || names == daemon.capacity_providers {
        return Ok(());
    }
    daemon.covers_ungrouped = false;
    for name in names
        .iter()
        .filter(|name| !capacity::has_hosts(state, cluster, name))
    {
        if state
            .documents_of(DocumentKind::CapacityProvider)
            .all(|(known, _)| known != name)
        {
            return Err(Rejection::invalid(format!(
                "The capacity provider '{name}' was not found. Create it, or give a container instance the attribute capacity-provider={name}."
            )));
        }
        daemon.covers_ungrouped = true;
    }
    daemon.capacity_providers = names;
    Ok(())
}

/// Converts a daemon's deployment configuration to a service's. The circuit breaker is always on, as in ECS.
fn rollout(
    given: &DaemonDeploymentConfiguration,
) -> Result<ecs::DeploymentConfiguration, Rejection> {
    if given
        .drain_percent
        .is_some_and(|percent| !(0.0..=100.0).contains(&percent))
    {
        return Err(Rejection::invalid("drainPercent must be 0 to 100."));
    }
    #[expect(
        clippy::cast_possible_truncation,
        reason = "it is 0 to 100, and whole percents are kept"
    )]
    let minimum_healthy_percent = given.drain_percent.map(|percent| 100 - percent as i32);
    Ok(ecs::DeploymentConfiguration {
        minimum_healthy_percent,
        alarms: given.alarms.as_ref().map(|alarms| ecs::DeploymentAlarms {
            alarm_names: alarms.alarm_names.clone(),
            enable: Some(alarms.enable()),
            rollback: Some(true),
        }),
        deployment_circuit_breaker: Some(ecs::DeploymentCircuitBreaker {
            enable: Some(true),
            rollback: Some(true),
            ..Default::default()
        }),
        ..Default::default()
    })
}

fn bake_minutes(given: &DaemonDeploymentConfiguration) -> Result<Option<u32>, Rejection> {
    match given.bake_time_in_minutes.map(u32::try_from).transpose() {
        Ok(minutes @ (None | Some(..=MAX_BAKE_MINUTES))) => Ok(minutes),
        _ => Err(Rejection::invalid(format!(
            "bakeTimeInMinutes must be 0 to {MAX_BAKE_MINUTES}."
        ))),
    }
}

fn propagate_tags(given: Option<&str>) -> Result<Option<String>, Rejection> {
    let known = [("DAEMON", "SERVICE"), ("NONE", "NONE")];
    Ok(enum_value("propagateTags", known, given)?.map(str::to_owned))
}

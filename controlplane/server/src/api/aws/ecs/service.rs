//! Operations on services.

use roadstead_core::id::{ServiceId, ServiceName};
use roadstead_core::network::vpc::{check_groups_exist, check_network_mode, check_one_vpc};
use roadstead_core::state::document::project::{self, express};
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::service::{OptionalSetting, RolloutConfiguration, ServiceStatus};
use roadstead_core::{Cause, ClusterState, Command, Rejection, arn};
use roadstead_proto::ecs::{
    self, CreateServiceRequest, CreateServiceResponse, DeleteServiceRequest, DeleteServiceResponse,
    DescribeServicesRequest, DescribeServicesResponse, ListServicesRequest, ListServicesResponse,
    UpdateServiceRequest, UpdateServiceResponse,
};

use super::hook_url;
use crate::api::page::{PaginationParams, last_name, sorted_page};
use crate::api::{Api, missing};
use crate::convert::service::{self as convert, discovery, settings};
use crate::convert::task::volume;
use crate::convert::{name, placement, within};
use crate::error::ApiError;
use crate::launch::resolve_in;
use crate::{clock, id};

pub(super) async fn create(
    api: &Api,
    request: CreateServiceRequest,
) -> Result<CreateServiceResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let service = name::service(request.service_name.as_deref())
        .map_err(|_| Rejection::invalid("serviceName must not be empty."))?;
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let definition = resolve_in(&state, &cluster, request.task_definition.as_deref())?;
    let definition = state.task_definitions.get(&definition);
    let definition = definition.ok_or_else(|| {
        Rejection::client("TaskDefinition not found.").because(Cause::NoActiveTaskDefinition)
    })?;
    let mut spec = convert::spec_from_request(&request, definition)?;
    spec.settings
        .execute_command
        .get_or_insert(api.context.dialect.enables_exec());
    // `ctl` adds this default, which a server of the last release rejects for a daemon.
    spec.rollout
        .min_ready_seconds
        .take_if(|_| spec.settings.is_daemon() && !state.settings.has_safe_defaults);
    let connect = request.service_connect_configuration.as_ref();
    spec.settings.service_connect = discovery::service_connect(&state, &cluster, connect)?;
    spec.settings.registries =
        discovery::registries(&state, &request.service_registries)?.unwrap_or_default();
    check_alarms(api, &state, &spec.rollout)?;
    volume::check(&state, &request.volume_configurations, Some(definition))?;
    check_one_vpc(
        &state,
        spec.settings.subnets(),
        spec.settings.security_groups(),
    )?;
    check_network_mode(
        &state,
        spec.settings.subnets(),
        definition.content.network_mode,
    )?;
    spec.settings.role = request
        .role
        .map(|role| role_arn(&state, role))
        .transpose()?;
    let strategy = state.effective_strategy(
        &cluster,
        spec.settings.launch_type,
        &spec.settings.capacity_providers,
    );
    let project = spec
        .settings
        .tags
        .iter()
        .find_map(|(key, name)| (key == project::TAG).then_some(name.as_str()));
    spec.settings.low_priority = state.low_priority_for(&cluster, strategy, project);
    hook_url::seal(api, &mut spec.rollout, None).await?;
    let id = ServiceId { cluster, service };
    let spec = placement::with_default_rebalancing(&state, &id, spec);
    let command = Command::CreateService {
        request_id: None,
        id: id.clone(),
        spec,
        deployment: id::deployment(),
        at: clock::now(),
    };
    let state = api.write(command).await?;
    Ok(CreateServiceResponse {
        service: found(api, &state, &id).await,
    })
}

pub(in crate::api) async fn update(
    api: &Api,
    request: UpdateServiceRequest,
) -> Result<UpdateServiceResponse, ApiError> {
    let id = reference(request.cluster.as_deref(), request.service.as_deref())?;
    let state = api.read().await?;
    let service = state.service(&id)?;
    if let Some(given) = &request.deployment_controller {
        let uses_code_deploy = service.spec.settings.uses_code_deploy;
        if !matches!(
            (given.r#type(), uses_code_deploy),
            ("ECS", false) | ("CODE_DEPLOY", true) | ("", _)
        ) {
            let text = "deploymentController cannot be changed. Create a new service with the other controller.";
            return Err(Rejection::invalid(text).into());
        }
    }
    let named = request.task_definition.as_deref();
    let definition = named
        .map(|text| resolve_in(&state, &id.cluster, Some(text)))
        .transpose()?;
    let mut update = convert::update_from_request(&request, definition)?;
    if service.spec.settings.capacity_providers.is_empty() {
        // There is no strategy to remove, and the launch type must stay.
        let providers = &mut update.settings.capacity_providers;
        providers.take_if(|providers| providers.is_empty());
    }
    if let Some(revision) = update
        .task_definition
        .as_ref()
        .filter(|_| update.rolls_back)
    {
        update.images = service.rollback_images(revision).to_vec();
    } else if request.keep_images() && state.settings.has_safe_defaults {
        let revision = update
            .task_definition
            .as_ref()
            .unwrap_or(&service.spec.task_definition);
        update.images = state.images_to_keep(service, revision);
    }
    // Beside a server of the last release, only the client's watch has this timeout.
    update
        .progress_timeout
        .take_if(|_| !state.settings.has_safe_defaults);
    let connect = request.service_connect_configuration.as_ref();
    update.settings.service_connect = discovery::service_connect(&state, &id.cluster, connect)?;
    update.settings.registries = discovery::registries(&state, &request.service_registries)?;
    check_alarms(api, &state, &update.rollout)?;
    if let Some(network) = &update.network_configuration {
        check_one_vpc(&state, &network.subnets, &network.security_groups)?;
    } else if update.task_definition.is_some() && !update.rolls_back
        || request.force_new_deployment()
    {
        check_groups_exist(&state, service.spec.settings.security_groups())?;
    }

    let revision = update
        .task_definition
        .as_ref()
        .unwrap_or(&service.spec.task_definition);
    if let Some(definition) = state.task_definitions.get(revision) {
        let subnets = match &update.network_configuration {
            Some(network) => network.subnets.as_slice(),
            None if update
                .unset
                .contains(&OptionalSetting::NetworkConfiguration) =>
            {
                &[]
            }
            None => service.spec.settings.subnets(),
        };
        check_network_mode(&state, subnets, definition.content.network_mode)?;
        // A rollback can restore a configuration whose volume has been renamed.
        let definition = (!update.rolls_back).then_some(&**definition);
        volume::check(&state, &request.volume_configurations, definition)?;
    }
    hook_url::seal(api, &mut update.rollout, Some(&service.spec.rollout)).await?;

    // A release and a stack know which health checks they have changed, and restore only those.
    let restores_checks =
        update.rolls_back && !api.context.is_planned && api.context.stack.is_none();
    let routing = service
        .last_routing_of(revision)
        .filter(|_| restores_checks);
    let groups = routing
        .map(|routing| state.groups_with_checks_of(routing))
        .unwrap_or_default();
    let mut commands = vec![Command::UpdateService {
        id: id.clone(),
        update,
        deployment: id::deployment(),
        at: clock::now(),
    }];
    commands.extend(
        groups
            .into_iter()
            .map(|(name, spec)| Command::ModifyTargetGroup {
                name,
                spec,
                before: None,
            }),
    );
    let state = api.write_all(commands).await?;
    Ok(UpdateServiceResponse {
        service: found(api, &state, &id).await,
    })
}

/// A request can name a role by its ARN or by its path and name.
fn role_arn(state: &ClusterState, role: String) -> Result<String, Rejection> {
    if role.len() > 2048 {
        return Err(Rejection::invalid("role can have at most 2048 characters."));
    }
    if role.starts_with("arn:") {
        return Ok(role);
    }
    Ok(format!(
        "arn:aws:iam::{}:role/{}",
        state.identity.account,
        role.trim_start_matches('/')
    ))
}

/// Rejects unknown alarms, because a mistyped alarm would never fire. AWS clients are exempt: they may create the alarm
/// after the service.
fn check_alarms(
    api: &Api,
    state: &ClusterState,
    rollout: &RolloutConfiguration,
) -> Result<(), Rejection> {
    let Some(alarms) = rollout
        .enabled_alarms()
        .filter(|_| !api.context.dialect.is_aws())
    else {
        return Ok(());
    };
    let is_known = |name: &String| {
        let id = DocumentId {
            kind: DocumentKind::MetricAlarm,
            name: name.clone(),
        };
        state.documents.contains_key(&id) || state.alarms.contains_key(name)
    };
    match alarms.names.iter().find(|name| !is_known(name)) {
        Some(name) => Err(Rejection::invalid(format!(
            "There is no alarm {name}. Create it first; `ctl alarm list` shows the existing alarms."
        ))),
        None => Ok(()),
    }
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteServiceRequest,
) -> Result<DeleteServiceResponse, ApiError> {
    let id = reference(request.cluster.as_deref(), request.service.as_deref())?;
    let force = request.force.unwrap_or(false);
    // The deletion of a project removes its releases first.
    let (state, project) = (api.read().await?, express::name(&id));
    if express::is_express(state.service(&id)?)
        && !state.releases_of(&id.cluster, &project).is_empty()
    {
        return Err(Rejection::invalid(format!(
            "Service {id} is an Express service. Delete it with DeleteExpressGatewayService or `ctl down --project {project}`."
        )).into());
    }
    let state = api
        .write(Command::DeleteService {
            id: id.clone(),
            force,
            at: clock::now(),
        })
        .await?;
    Ok(DeleteServiceResponse {
        service: found(api, &state, &id).await,
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeServicesRequest,
) -> Result<DescribeServicesResponse, ApiError> {
    within(request.services.len(), 10, "services")?;
    if request.services.is_empty() {
        return Err(Rejection::invalid("services must name 1 to 10 services.").into());
    }
    let state = api.read().await?;
    state.active_cluster(&name::cluster(request.cluster.as_deref()))?;
    let mut response = DescribeServicesResponse::default();
    for service in &request.services {
        let id = reference(request.cluster.as_deref(), Some(service))?;
        match found(api, &state, &id).await {
            Some(service) if !response.services.contains(&service) => {
                response.services.push(service);
            }
            Some(_) => {}
            None => response.failures.push(missing(state.arns().service(&id))),
        }
    }
    if api.context.dialect.is_aws() {
        response
            .services
            .iter_mut()
            .for_each(hide_code_deploy_settings);
    }
    Ok(response)
}

/// In AWS these settings belong to the deployment group, and Terraform would remove them from the service.
fn hide_code_deploy_settings(service: &mut ecs::Service) {
    if service
        .deployment_controller
        .as_ref()
        .is_none_or(|controller| controller.r#type() != "CODE_DEPLOY")
    {
        return;
    }
    for balancer in &mut service.load_balancers {
        balancer.advanced_configuration = None;
    }
    if let Some(configuration) = &mut service.deployment_configuration {
        *configuration = ecs::DeploymentConfiguration {
            maximum_percent: configuration.maximum_percent,
            minimum_healthy_percent: configuration.minimum_healthy_percent,
            ..Default::default()
        };
    }
}

pub(super) async fn list(
    api: &Api,
    request: ListServicesRequest,
) -> Result<ListServicesResponse, ApiError> {
    let cluster = name::cluster(request.cluster.as_deref());
    let state = api.read().await?;
    state.active_cluster(&cluster)?;
    let arns = state.arns();
    let launch_type = settings::launch_type(request.launch_type.as_deref())?;
    let launch_type = launch_type.map(settings::launch_type_name);
    let scheduling = placement::scheduling(request.scheduling_strategy.as_deref())?;
    let management = request.resource_management_type.as_deref();
    if !matches!(management, None | Some("ECS" | "CUSTOMER")) {
        return Err(Rejection::invalid("resourceManagementType must be ECS or CUSTOMER.").into());
    }
    let wanted = PaginationParams {
        token: request.next_token.as_deref(),
        most: request.max_results,
        default: 10,
        descending: false,
    };
    let first = ServiceId {
        cluster: cluster.clone(),
        service: ServiceName::new(last_name(&wanted)?),
    };

    let all = state
        .services
        .range(first..)
        .take_while(|(id, _)| id.cluster == cluster);
    let listed = all.map(|(_, service)| service).filter(|service| {
        let own = settings::launch_type_to_proto(&service.spec.settings);
        service.status == ServiceStatus::Active
            && service.spec.settings.managed_daemon().is_none()
            && scheduling
                .as_ref()
                .is_none_or(|wanted| *wanted == service.spec.settings.scheduling)
            && management.is_none_or(|wanted| wanted == express::management_type(service))
            && launch_type.is_none_or(|wanted| own.as_deref() == Some(wanted))
    });
    let mut all = listed.map(|service| arns.service(&service.id).into());
    let (service_arns, next_token) = sorted_page(&mut all, &wanted)?;
    Ok(ListServicesResponse {
        service_arns,
        next_token,
    })
}

pub(in crate::api) fn reference(
    cluster: Option<&str>,
    service: Option<&str>,
) -> Result<ServiceId, Rejection> {
    let cluster = name::cluster(cluster);
    let parts = service.and_then(arn::resource);
    if let Some(["service", of, _]) = parts.as_deref()
        && *of != cluster.as_str()
    {
        return Err(Rejection::invalid(format!(
            "The identifier refers to a service in cluster {of}, but the request is for cluster {cluster}."
        )));
    }
    Ok(ServiceId {
        cluster,
        service: name::service(service)?,
    })
}

async fn found(api: &Api, state: &ClusterState, id: &ServiceId) -> Option<ecs::Service> {
    let stored = state.services.get(id)?;
    let mut service = convert::to_proto(state, stored);
    let configuration = service.deployment_configuration.as_mut();
    hook_url::reveal(api, id, &stored.spec.rollout, configuration).await;
    if api.context.dialect.is_aws() {
        (service.dormant_tasks, service.unreachable_count) = (None, None);
        convert::history::add_current(state, stored, &mut service, clock::now());
        service.platform_family = (service.launch_type() == "FARGATE").then(|| "Linux".to_owned());
        service.resource_management_type = Some(express::management_type(stored).to_owned());
        if express::is_express(stored) {
            service.tags.retain(|tag| tag.key() != project::TAG);
        }
    }
    Some(service)
}

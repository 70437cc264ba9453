//! Operations on target groups, and the health of their targets.

use std::collections::BTreeSet;

use std::sync::Arc;

use roadstead_core::id::TargetGroupName;
use roadstead_core::state::load_balancer::Listener;
use roadstead_core::state::service::{GroupCheck, ServiceStatus, ServiceUpdate};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::state::target_group::{DeclaredTargetSettings, TargetGroup};
use roadstead_core::state::task::Task;
use roadstead_core::targets::{self, Target};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::elb::{
    self, CreateTargetGroupRequest, CreateTargetGroupResponse, DeleteTargetGroupRequest,
    DeleteTargetGroupResponse, DescribeTargetGroupAttributesRequest,
    DescribeTargetGroupAttributesResponse, DescribeTargetGroupsRequest,
    DescribeTargetGroupsResponse, DescribeTargetHealthRequest, DescribeTargetHealthResponse,
    ModifyTargetGroupAttributesRequest, ModifyTargetGroupAttributesResponse,
    ModifyTargetGroupRequest, ModifyTargetGroupResponse,
};

use crate::api::aws::elb::report;
use crate::api::{Api, unless_gone};
use crate::blocking::blocking;
use crate::convert::tag::Tags;
use crate::convert::{attribute, name, target_group as convert, within};
use crate::error::ApiError;

pub(super) async fn create(
    api: &Api,
    request: CreateTargetGroupRequest,
) -> Result<CreateTargetGroupResponse, ApiError> {
    let name = TargetGroupName::new(request.name.unwrap_or_default());
    let settings = ModifyTargetGroupRequest {
        target_group_arn: None,
        health_check_path: request.health_check_path,
        health_check_interval_seconds: request.health_check_interval_seconds,
        health_check_timeout_seconds: request.health_check_timeout_seconds,
        healthy_threshold_count: request.healthy_threshold_count,
        unhealthy_threshold_count: request.unhealthy_threshold_count,
        matcher: request.matcher,
        attributes: request.attributes,
        health_check_protocol: request.health_check_protocol,
        health_check_enabled: request.health_check_enabled,
        health_check_port: request.health_check_port,
    };
    let mut default = convert::spec_for(
        request.protocol.as_deref(),
        request.protocol_version.as_deref(),
    )?;
    default.declared = DeclaredTargetSettings {
        port: port(request.port)?,
        vpc: request.vpc_id,
        target_type: match request.target_type {
            Some(other) if !["instance", "ip"].contains(&other.as_str()) => {
                return Err(Rejection::validation(format!(
                    "targetType '{other}' is not supported; use ip or instance"
                ))
                .unsupported()
                .into());
            }
            given => given,
        },
        ..DeclaredTargetSettings::default()
    };
    let spec = convert::changed(default, &settings)?;
    let mut commands = vec![Command::CreateTargetGroup {
        name: name.clone(),
        spec,
    }];
    commands
        .extend(Tags::new(&request.tags).into_command(TaggedResource::TargetGroup(name.clone())));
    let state = api.write_all(commands).await?;
    Ok(CreateTargetGroupResponse {
        target_groups: for_client(api, described(&state, &[name])?),
    })
}

fn port(given: Option<i32>) -> Result<Option<u16>, Rejection> {
    let port = given.map(u16::try_from).transpose();
    port.map_err(|_| Rejection::validation("port must be 1 to 65535"))
}

pub(super) async fn modify(
    api: &Api,
    request: ModifyTargetGroupRequest,
) -> Result<ModifyTargetGroupResponse, ApiError> {
    Ok(ModifyTargetGroupResponse {
        target_groups: for_client(api, changed(api, &request).await?),
    })
}

async fn changed(
    api: &Api,
    request: &ModifyTargetGroupRequest,
) -> Result<Vec<elb::TargetGroup>, ApiError> {
    let name = name::target_group(request.target_group_arn.as_deref())?;
    let decide = |state: &ClusterState| {
        let known = &find(state, &name)?.spec;
        Ok(Command::ModifyTargetGroup {
            name: name.clone(),
            spec: convert::changed(known.clone(), request)?,
            before: Some(Box::new(known.clone())),
        })
    };

    // A release plans these deployments itself.
    let state = api.read().await?;
    let command = decide(&state)?;
    let mut commands = if api.context.is_planned {
        Vec::new()
    } else {
        trials_of_check(&state, &command)
    };
    let state = if commands.is_empty() {
        api.change(decide).await?
    } else {
        for update in &commands {
            if let Command::UpdateService { id, .. } = update {
                api.require(
                    "ecs:UpdateService",
                    &serde_json::json!({"cluster": id.cluster, "service": id.service}),
                )?;
            }
        }
        commands.push(command);
        api.write_all(commands).await?
    };
    Ok(described(&state, &[name])?)
}

/// Returns a deployment for each service with safe defaults that a command gives another health check. Its old tasks keep the old check,
/// and serve until new tasks have passed the new one.
fn trials_of_check(state: &ClusterState, command: &Command) -> Vec<Command> {
    let Command::ModifyTargetGroup {
        name,
        spec,
        before: Some(before),
    } = command
    else {
        return Vec::new();
    };
    if !state.settings.has_safe_defaults
        || GroupCheck::from_group(before).is_equivalent(&GroupCheck::from_group(spec))
    {
        return Vec::new();
    }

    let services = state.services_of_group(name).filter(|service| {
        let is_serving = |task: &Arc<Task>| {
            task.was_healthy
                && task
                    .service
                    .as_ref()
                    .is_some_and(|of| of.deployment == service.primary().id)
        };
        service.status == ServiceStatus::Active
            && service.spec.has_safe_defaults()
            && state
                .task_definitions
                .get(&service.spec.task_definition)
                .is_some_and(|revision| revision.active())
            && service.spec.target_groups().any(|own| own == name)
            && state.live_tasks_of(&service.id).any(is_serving)
    });
    Vec::from_iter(services.map(|service| Command::UpdateService {
        id: service.id.clone(),
        update: ServiceUpdate {
            force_new_deployment: true,
            images: service.primary().images.clone(),
            ..ServiceUpdate::default()
        },
        deployment: crate::id::deployment(),
        at: crate::clock::now(),
    }))
}

/// Removes non-AWS fields for AWS clients, which read attributes with a separate operation.
fn for_client(api: &Api, mut groups: Vec<elb::TargetGroup>) -> Vec<elb::TargetGroup> {
    if api.context.dialect.is_aws() {
        for group in &mut groups {
            group.attributes.clear();
            // Terraform rejects these fields on a TCP health check.
            if !group.protocol().starts_with("HTTP") && group.health_check_protocol() == "TCP" {
                (group.matcher, group.health_check_path) = (None, None);
            }
        }
    }
    groups
}

pub(super) async fn modify_attributes(
    api: &Api,
    request: ModifyTargetGroupAttributesRequest,
) -> Result<ModifyTargetGroupAttributesResponse, ApiError> {
    let change = ModifyTargetGroupRequest {
        target_group_arn: request.target_group_arn,
        attributes: request.attributes,
        ..ModifyTargetGroupRequest::default()
    };
    let groups = changed(api, &change).await?.into_iter();
    Ok(ModifyTargetGroupAttributesResponse {
        attributes: groups.flat_map(attribute::with_defaults).collect(),
    })
}

pub(super) async fn describe_attributes(
    api: &Api,
    request: DescribeTargetGroupAttributesRequest,
) -> Result<DescribeTargetGroupAttributesResponse, ApiError> {
    let name = name::target_group(request.target_group_arn.as_deref())?;
    let state = api.read().await?;
    let groups = described(&state, &[name])?.into_iter();
    Ok(DescribeTargetGroupAttributesResponse {
        attributes: groups.flat_map(attribute::with_defaults).collect(),
    })
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeTargetGroupsRequest,
) -> Result<DescribeTargetGroupsResponse, ApiError> {
    within(
        request.target_group_arns.len() + request.names.len(),
        100,
        "names",
    )?;
    let state = api.read().await?;
    let mut names: Vec<TargetGroupName> = Vec::new();
    for reference in request.target_group_arns.iter().chain(&request.names) {
        names.push(name::target_group(Some(reference))?);
    }
    if let Some(balancer) = request.load_balancer_arn.as_deref() {
        let balancer = name::load_balancer(Some(balancer))?;
        state.load_balancer(&balancer)?;
        let reached = state
            .listeners_of(&balancer)
            .flat_map(Listener::target_groups);
        names.extend(BTreeSet::from_iter(reached.cloned()));
    } else if names.is_empty() {
        names = state.target_groups.keys().cloned().collect();
    }
    Ok(DescribeTargetGroupsResponse {
        target_groups: for_client(api, blocking(move || described(&state, &names)).await?),
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteTargetGroupRequest,
) -> Result<DeleteTargetGroupResponse, ApiError> {
    let name = name::target_group(request.target_group_arn.as_deref())?;
    let deleted = api.write(Command::DeleteTargetGroup { name }).await;
    unless_gone(api, deleted, Exception::TargetGroupNotFound)?;
    Ok(DeleteTargetGroupResponse {})
}

pub(super) async fn health(
    api: &Api,
    request: DescribeTargetHealthRequest,
) -> Result<DescribeTargetHealthResponse, ApiError> {
    let name = name::target_group(request.target_group_arn.as_deref())?;
    let state = api.read().await?;
    let group = find(&state, &name)?;
    let arn = state.home_arns().target_group(&name);
    let addresses = &group.spec.elsewhere.remote | &group.spec.elsewhere.registered;
    let remote = report::remote_health(api, &arn, &addresses).await;
    let targets = targets::of_group(&state, group).targets;
    let in_use = state.target_group_in_use(&name);
    let described = targets.iter();
    let described = described.map(|target| target_health(&state, &name, in_use, target));
    let is_wanted = |description: &elb::TargetHealthDescription| {
        let is_one = |wanted: &elb::TargetDescription| {
            let own = description.target.as_ref();
            own.is_some_and(|own| {
                own.id == wanted.id && (wanted.port.is_none() || own.port == wanted.port)
            })
        };
        request.targets.is_empty() || request.targets.iter().any(is_one)
    };
    let check_port = group.spec.declared.separate_health_check_port();
    Ok(DescribeTargetHealthResponse {
        target_health_descriptions: described
            .chain(remote)
            .filter(is_wanted)
            .map(|description| elb::TargetHealthDescription {
                task_arn: description
                    .task_arn
                    .filter(|_| !api.context.dialect.is_aws()),
                health_check_port: description
                    .target
                    .as_ref()
                    .map(|target| check_port.map_or(target.port(), i32::from).to_string()),
                ..description
            })
            .collect(),
    })
}

fn target_health(
    state: &ClusterState,
    group: &TargetGroupName,
    group_in_use: bool,
    target: &Target,
) -> elb::TargetHealthDescription {
    let task = state.tasks.get(&target.task);
    let verdict = task.and_then(|task| task.target_health.get(group));
    // As in ELB, a target is identified by its instance.
    let instance = task.and_then(|task| state.container_instances.get(&task.container_instance));
    elb::TargetHealthDescription {
        target: Some(elb::TargetDescription {
            id: instance.map(|instance| instance.id.to_string()),
            port: Some(i32::from(target.port)),
            availability_zone: None,
        }),
        target_health: Some(convert::health(target, verdict, group_in_use)),
        task_arn: task.map(|task| state.arns().task(&task.cluster, &task.id)),
        ..Default::default()
    }
}

fn described(
    state: &ClusterState,
    names: &[TargetGroupName],
) -> Result<Vec<elb::TargetGroup>, Rejection> {
    let describe = |name: &TargetGroupName| Ok(convert::to_proto(state, find(state, name)?));
    names.iter().map(describe).collect()
}

pub(super) fn find<'a>(
    state: &'a ClusterState,
    name: &TargetGroupName,
) -> Result<&'a Arc<TargetGroup>, Rejection> {
    let Some(group) = state.target_groups.get(name) else {
        let text = format!("Target group '{name}' not found");
        return Err(Rejection::new(Exception::TargetGroupNotFound, text));
    };
    Ok(group)
}

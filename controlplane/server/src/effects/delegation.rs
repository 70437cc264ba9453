//! Keeps the resources that are delegated to a cluster away from the traffic and files of other clusters.

use std::path::Path;

use roadstead_core::delegation::routes::{self, Change, Overreach};
use roadstead_core::delegation::{self, TAG};
use roadstead_core::id::{LoadBalancerName, ServiceId, TargetGroupName};
use roadstead_core::network::zones::names_pointing_to_balancers;
use roadstead_core::policy::Context;
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::service::{ServiceLoadBalancer, ServiceStatus};
use roadstead_core::state::tagged::TaggedResource;
use roadstead_core::state::target_group::TargetGroupSpec;
use roadstead_core::state::task_definition::host_access::HOST_FOLDER;
use roadstead_core::state::task_definition::{NewTaskDefinition, VolumeSource};
use roadstead_core::{ClusterState, Command, Rejection};

use super::to_update;
use crate::access::grant::MinimumRole::{Global, Owner};
use crate::access::permission::{Actor, Permission};
use crate::error::ApiError;

/// The rejections apply to admins too, because an operator can create a resource under a name that another team uses later.
pub(super) fn check(
    state: &ClusterState,
    caller: Actor<'_>,
    command: &Command,
) -> Result<(), ApiError> {
    let needs = match command {
        Command::CreateService { id, spec, .. } => {
            return check_service(state, id, &spec.load_balancers);
        }
        Command::UpdateService { id, update, .. } => {
            return check_service(
                state,
                id,
                update.load_balancers.as_deref().unwrap_or_default(),
            );
        }
        Command::CreateTargetGroup { name, spec }
        | Command::ModifyTargetGroup { name, spec, .. } => to_write_group(state, name, spec),
        Command::RegisterTaskDefinition { definition, .. } => return check_mounts(definition),
        Command::CreateLoadBalancer { name, .. } => Vec::from_iter(to_take_dns_name(state, name)),
        // `CreateTargetGroup` also succeeds, and tags the group, if an equal one exists.
        Command::Tag {
            resource: TaggedResource::TargetGroup(name),
            added,
            ..
        } => {
            let changes_owner = |owner| {
                state
                    .target_groups
                    .get(name)
                    .is_some_and(|group| delegation::in_tags(&group.tags) != Some(owner))
            };
            let tag = Permission::new(
                "elasticloadbalancing:AddTags",
                state.arns().target_group(name),
                Global(Operator),
            );
            Vec::from_iter(
                delegation::in_tags(added)
                    .is_some_and(changes_owner)
                    .then(|| tag.because("the target group already exists")),
            )
        }
        command => routes::inspect(state, command)
            .map_or(Ok(Vec::new()), |change| to_route(state, &change))?,
    };
    // Any other caller has made the request through a global role or a policy.
    if !needs.is_empty() && !caller.operated_clusters(state).is_empty() {
        caller.check(state, &needs, Context::new())?;
    }
    Ok(())
}

/// An operator could replace a path inside a project's mount with a link to any file on the host.
fn check_mounts(definition: &NewTaskDefinition) -> Result<(), ApiError> {
    for volume in &definition.volumes {
        if let VolumeSource::HostPath(path) = &volume.source
            && Path::new(path)
                .strip_prefix(HOST_FOLDER)
                .is_ok_and(|below| below.iter().count() > 3)
        {
            let message = format!(
                "{path} is inside a writable bind mount of a delegated project. Move its source out of that folder, or mount the whole folder."
            );
            return Err(Rejection::invalid(message).into());
        }
    }
    Ok(())
}

/// A load balancer's own name wins over a DNS record that points to another one.
fn to_take_dns_name(state: &ClusterState, balancer: &LoadBalancerName) -> Option<Permission> {
    let name = format!(
        "{balancer}.{}",
        state.settings.load_balancer_domain.as_ref()?
    )
    .to_ascii_lowercase();
    let other = names_pointing_to_balancers(state).remove(&name)?;
    let create = Permission::new(
        "elasticloadbalancing:CreateLoadBalancer",
        "*".to_owned(),
        Global(Operator),
    );
    Some(create.because(&format!(
        "load balancer {other} gets the requests for {name}"
    )))
}

fn check_service(
    state: &ClusterState,
    id: &ServiceId,
    balancers: &[ServiceLoadBalancer],
) -> Result<(), ApiError> {
    for group in balancers
        .iter()
        .flat_map(ServiceLoadBalancer::target_groups)
    {
        let owner = delegation::owner(state, &TaggedResource::TargetGroup(group.clone()));
        if let Some(cluster) = owner.filter(|cluster| *cluster != id.cluster) {
            let message = format!(
                "Target group {group} is delegated to cluster {cluster}. Use another name, or remove its tag {TAG}."
            );
            return Err(Rejection::invalid(message).into());
        }
    }
    Ok(())
}

fn to_write_group(
    state: &ClusterState,
    name: &TargetGroupName,
    spec: &TargetGroupSpec,
) -> Vec<Permission> {
    let before = state
        .target_groups
        .get(name)
        .map(|group| group.spec.elsewhere.clone());
    let write = |action, resource| {
        Permission::new(action, resource, Global(Operator))
            .because("it is needed for remote targets and failover")
    };
    let mut needs = Vec::new();
    let write = if before.is_some() {
        write(
            "elasticloadbalancing:ModifyTargetGroup",
            state.arns().target_group(name),
        )
    } else {
        // A service can outlive its target group, and would join a new one of that name.
        let users = state
            .services
            .find(ServiceKey::TargetGroup(name.clone()))
            .filter(|service| service.status != ServiceStatus::Inactive);
        needs.extend(users.map(|service| {
            to_update(state, &service.id).because(&format!("that service uses target group {name}"))
        }));
        write("elasticloadbalancing:CreateTargetGroup", "*".to_owned())
    };
    let (before, after) = (before.unwrap_or_default(), &spec.elsewhere);
    needs.extend(
        (before.remote != after.remote || before.failover != after.failover).then_some(write),
    );
    needs
}

fn to_route(state: &ClusterState, change: &Change) -> Result<Vec<Permission>, Rejection> {
    let modify = |listener, role, reason: &str| {
        Permission::new(
            "elasticloadbalancing:ModifyListener",
            state.arns().listener(listener),
            role,
        )
        .because(reason)
    };
    let global = |feature: &str| {
        modify(
            &change.listener,
            Global(Operator),
            &format!("{feature} needs a global operator"),
        )
    };
    let needs = change.overreaches.iter().map(|overreach| match overreach {
        Overreach::TargetGroup(group) => Err(Rejection::validation(format!(
            "Load balancer {} is delegated to cluster {}, and target group {group} is not. Both need the same tag {TAG}.",
            change.listener.load_balancer, change.cluster
        ))),
        Overreach::HostName(name, other) => {
            let reason = format!("load balancer {} gets the requests for {name}, so only a global operator can assign that name", other.load_balancer);
            Ok(modify(other, Owner(Operator), &reason))
        }
        Overreach::Wildcard(pattern) => Ok(global(&format!("the wildcard {pattern}"))),
        Overreach::AnyHostName(..) => Ok(global("a listener that has a certificate and answers without a host rule")),
        Overreach::Login(..) => Ok(global("a login")),
    });
    needs.collect()
}

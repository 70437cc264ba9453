//! Security groups and their rules. They are stored as clients write them.

mod permission;
pub(super) mod rule;

use roadstead_core::ClusterState;
use roadstead_core::state::document::file_system::mount_target_using;
use roadstead_core::state::document::security_group::{
    DEFAULT, Rule, SecurityGroup, find, unchanged_defaults,
};
use roadstead_core::state::document::vpc::{Vpc, default_vpc_id};
use roadstead_core::state::service::ServiceStatus;
use roadstead_proto::ecs;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::filter::{Filter, fits, of_tags};
use super::tag::{Edit, TagSpecification};
use super::{not_found, required, resource};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::error::{ApiError, already_exists, fault, in_use};
use crate::id;
use crate::store::document;
use permission::permissions;

fn groups(state: &ClusterState) -> Result<Vec<SecurityGroup>, ApiError> {
    let mut groups = document::readable::<SecurityGroup>(state);
    groups.extend(unchanged_defaults(state));
    Ok(groups)
}

fn unknown(id: &str) -> ApiError {
    not_found("InvalidGroup.NotFound", "security group", id)
}

/// Returns the id of the group that a request names.
fn named(
    state: &ClusterState,
    id: Option<String>,
    name: Option<String>,
) -> Result<String, ApiError> {
    let Some(name) = name.filter(|_| id.is_none()) else {
        let id = id.unwrap_or_default();
        required(&id, "GroupId")?;
        return Ok(id);
    };
    let mut groups = groups(state)?.into_iter();
    let found = groups.find(|group| group.name == name && group.vpc.is_none());
    Ok(found.ok_or_else(|| unknown(&name))?.id)
}

/// Updates an existing group.
async fn change(
    api: &Api,
    id: &str,
    change: impl Fn(&mut SecurityGroup) -> Result<(), ApiError> + Sync,
) -> Result<Value, ApiError> {
    let changed = document::change(api, id, |state, _| {
        let mut group = find(state, id)?.ok_or_else(|| unknown(id))?;
        change(&mut group)?;
        Ok(Some(group))
    });
    changed.await.map(|_| resource::done())
}

pub(super) async fn tag(api: &Api, id: &str, edit: Edit<'_>) -> Result<(), ApiError> {
    let tagged = change(api, id, |group| Ok(edit(&mut group.tags)?));
    tagged.await.map(drop)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateSecurityGroupRequest {
    group_name: String,
    group_description: String,
    vpc_id: Option<String>,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn create(
    api: &Api,
    request: CreateSecurityGroupRequest,
) -> Result<Value, ApiError> {
    required(&request.group_name, "GroupName")?;
    required(&request.group_description, "GroupDescription")?;
    let id = id::security_group();
    let tags = super::tag::initial(request.tag_specification)?;
    let (name, vpc) = (request.group_name, request.vpc_id);
    let state = document::change(api, &id, |state, _| {
        let default = default_vpc_id(state);
        let own = resource::find::<Vpc>(state, vpc.as_ref().unwrap_or(&default))?.id;
        let vpc = (own != default).then(|| own.clone());
        if groups(state)?
            .iter()
            .any(|group| group.name == name && group.vpc == vpc)
        {
            let text = format!("The security group '{name}' already exists for VPC '{own}'");
            return Err(already_exists("InvalidGroup.Duplicate", text));
        }
        Ok(Some(SecurityGroup {
            id: id.clone(),
            name: name.clone(),
            description: request.group_description.clone(),
            tags: tags.clone(),
            vpc,
            rules: vec![Rule::everywhere(id::security_group_rule())],
        }))
    });
    let arn = format!("security-group/{id}");
    Ok(json!({
        "securityGroupArn": state.await?.arns().of("ec2", &arn),
        "groupId": id,
        "tagSet": Tags::print::<Vec<ecs::Tag>>(&tags),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeSecurityGroupsRequest {
    group_id: Vec<String>,
    group_name: Vec<String>,
    filter: Vec<Filter>,
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DescribedGroup {
    group_id: String,
    group_name: String,
    group_description: String,
    security_group_arn: String,
    owner_id: String,
    vpc_id: String,
    tag_set: Vec<ecs::Tag>,
    ip_permissions: Vec<permission::PermissionDescription>,
    ip_permissions_egress: Vec<permission::PermissionDescription>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeSecurityGroupsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut all = groups(&state)?;
    // As in AWS, `GroupName` refers to the default VPC.
    all.retain(|group| request.group_name.is_empty() || group.vpc.is_none());
    let account = &state.identity.account;
    for id in &request.group_id {
        if all.iter().all(|group| group.id != *id) {
            return Err(unknown(id));
        }
    }
    for name in &request.group_name {
        if all.iter().all(|group| group.name != *name) {
            return Err(unknown(name));
        }
    }
    let mut found = Vec::new();
    for group in all {
        let vpc = group.vpc_id(&state);
        let named = |names: &[String], own: &String| names.is_empty() || names.contains(own);
        let fits = fits(&request.filter, |name| {
            Some(match name {
                "group-id" => vec![group.id.clone()],
                "group-name" => vec![group.name.clone()],
                "description" => vec![group.description.clone()],
                "vpc-id" => vec![vpc.clone()],
                "owner-id" => vec![account.clone()],
                name => return of_tags(&group.tags, name),
            })
        })?;
        if !fits || !named(&request.group_id, &group.id) || !named(&request.group_name, &group.name)
        {
            continue;
        }
        let arn = format!("security-group/{}", group.id);
        found.push(DescribedGroup {
            security_group_arn: state.arns().of("ec2", &arn),
            owner_id: account.clone(),
            vpc_id: vpc.clone(),
            tag_set: Tags::print(&group.tags),
            ip_permissions: permissions(&group.rules, false, account),
            ip_permissions_egress: permissions(&group.rules, true, account),
            group_id: group.id,
            group_name: group.name,
            group_description: group.description,
        });
    }
    Ok(json!({"securityGroupInfo": found}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteSecurityGroupRequest {
    group_id: Option<String>,
    group_name: Option<String>,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteSecurityGroupRequest,
) -> Result<Value, ApiError> {
    let id = named(&*api.read().await?, request.group_id, request.group_name)?;
    let deleted = document::change(api, &id, |state, _: Option<SecurityGroup>| {
        if find(state, &id)?.ok_or_else(|| unknown(&id))?.name == DEFAULT {
            let text = format!(
                "the specified group: \"{id}\" name: \"{DEFAULT}\" cannot be deleted by a user"
            );
            return Err(fault("CannotDelete", text));
        }
        if let Some(user) = user_of(state, &id)? {
            let text = format!("resource {id} has a dependent object: {user}");
            return Err(in_use("DependencyViolation", text));
        }
        Ok(None)
    });
    deleted.await?;
    Ok(json!({"return": true, "groupId": id}))
}

/// Returns the name of a resource that depends on the group, if any.
fn user_of(state: &ClusterState, id: &str) -> Result<Option<String>, ApiError> {
    if let Some(target) = mount_target_using(state, id) {
        return Ok(Some(format!("mount target {target}")));
    }
    let is_named = |names: &[String]| names.iter().any(|name| name == id);
    let mut balancers = state.load_balancers.values();
    let balancer = balancers.find(|balancer| is_named(&balancer.settings.security_groups));
    if let Some(balancer) = balancer {
        return Ok(Some(format!("load balancer {}", balancer.name)));
    }
    let mut services = state.services.values();
    let service = services.find(|service| {
        service.status == ServiceStatus::Active && is_named(service.spec.settings.security_groups())
    });
    if let Some(service) = service {
        return Ok(Some(format!("service {}", service.id)));
    }
    // Deleting the group would move these tasks into the default group.
    let mut tasks = state
        .tasks
        .values()
        .filter(|task| !task.stopped() && task.assigned_address.is_some());
    if let Some(task) = tasks.find(|task| is_named(&task.settings.security_groups)) {
        return Ok(Some(format!("task {}", task.id)));
    }
    let mut groups = document::readable::<SecurityGroup>(state).into_iter();
    let group = groups
        .find(|group| group.id != id && group.rules.iter().any(|rule| rule.is_from_group(id)));
    Ok(group.map(|group| format!("security group {}", group.id)))
}

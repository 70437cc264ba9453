//! IAM operations on roles and their policies. They have no gRPC clients, so their messages are defined here.

mod policy;
mod service_linked;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::id::RoleName;
use roadstead_core::state::role::{Role as Kept, RoleChange};
use roadstead_core::{ClusterState, Command, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{boundary, policy_document};
use crate::api::aws::Nothing;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::convert::tag::{Tag, Tags};
use crate::convert::{date, given};
use crate::error::ApiError;
use crate::{clock, id};

operations! {
    [aws(Iam)] {
        CreateRole: create, write(Global(Admin)).on(&[on::iam::role]);
        GetRole: get, read(Global(Admin)).on(&[on::iam::role]);
        UpdateRole: update, write(Global(Admin)).on(&[on::iam::role]);
        UpdateRoleDescription: describe, write(Global(Admin)).on(&[on::iam::role]);
        UpdateAssumeRolePolicy: set_trust_policy, write(Global(Admin)).on(&[on::iam::role]);
        DeleteRole: delete, write(Global(Admin)).on(&[on::iam::role]);
        ListRoles: list, read(Global(Admin));
        PutRolePermissionsBoundary: boundary::put_for_role, write(Global(Admin)).on(&[on::iam::role]);
        DeleteRolePermissionsBoundary: boundary::delete_for_role, write(Global(Admin)).on(&[on::iam::role]);
        TagRole: add_tags, write(Global(Admin)).on(&[on::iam::role]);
        UntagRole: remove_tags, write(Global(Admin)).on(&[on::iam::role]);
        PutRolePolicy: policy::put, write(Global(Admin)).on(&[on::iam::role]);
        GetRolePolicy: policy::get, read(Global(Admin)).on(&[on::iam::role]);
        DeleteRolePolicy: policy::delete, write(Global(Admin)).on(&[on::iam::role]);
        ListRolePolicies: policy::list, read(Global(Admin)).on(&[on::iam::role]);
        AttachRolePolicy: policy::attach, write(Global(Admin)).on(&[on::iam::role, on::iam::policy]);
        DetachRolePolicy: policy::detach, write(Global(Admin)).on(&[on::iam::role, on::iam::policy]);
        ListAttachedRolePolicies: policy::list_attached, read(Global(Admin)).on(&[on::iam::role]);
        ListInstanceProfilesForRole: super::instance_profile::list_for_role, read(Global(Admin)).on(&[on::iam::role]);
        CreateServiceLinkedRole: service_linked::create_linked, write(Global(Admin));
        DeleteServiceLinkedRole: service_linked::delete_linked, write(Global(Admin)).on(&[on::iam::role]);
        GetServiceLinkedRoleDeletionStatus: service_linked::deletion_status, read(Global(Admin));
    }
}

const MIN_SESSION: u32 = 3600;

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
pub(super) struct Role {
    path: String,
    role_name: String,
    role_id: String,
    arn: String,
    create_date: String,
    /// URL-encoded.
    assume_role_policy_document: String,
    description: Option<String>,
    max_session_duration: u32,
    #[serde(skip_serializing_if = "Option::is_none")]
    permissions_boundary: Option<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateRoleRequest {
    role_name: Option<String>,
    path: Option<String>,
    assume_role_policy_document: Option<String>,
    permissions_boundary: Option<String>,
    description: Option<String>,
    max_session_duration: Option<i32>,
    tags: Tags,
}

async fn create(api: &Api, request: CreateRoleRequest) -> Result<Value, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    let path = request.path.filter(|path| !path.is_empty());
    let path = path.unwrap_or_else(|| "/".to_owned());
    if !path.starts_with('/') || !path.ends_with('/') || path.len() > 512 {
        return Err(Rejection::validation("Path must begin and end with a slash.").into());
    }
    let role = Kept {
        name: name.clone(),
        id: id::role(),
        path,
        description: request.description.filter(|text| !text.is_empty()),
        trust_policy: document(request.assume_role_policy_document)?,
        max_session_seconds: session(request.max_session_duration)?.unwrap_or(MIN_SESSION),
        tags: request.tags.checked()?,
        created_at: clock::now(),
        inline_policies: BTreeMap::new(),
        attached_policies: BTreeSet::new(),
        permissions_boundary: boundary::checked(api, request.permissions_boundary).await?,
    };
    let state = api.write(Command::CreateRole { role }).await?;
    found(&state, &name)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct RoleRequest {
    pub(super) role_name: Option<String>,
}

async fn get(api: &Api, request: RoleRequest) -> Result<Value, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    found(&*api.read().await?, &name)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateRoleRequest {
    role_name: Option<String>,
    description: Option<String>,
    max_session_duration: Option<i32>,
}

async fn update(api: &Api, request: UpdateRoleRequest) -> Result<Nothing, ApiError> {
    let change = RoleChange::Describe {
        description: request.description,
        max_session_seconds: session(request.max_session_duration)?,
    };
    changed(api, request.role_name, change).await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateRoleDescriptionRequest {
    role_name: Option<String>,
    description: Option<String>,
}

async fn describe(api: &Api, request: UpdateRoleDescriptionRequest) -> Result<Value, ApiError> {
    let change = RoleChange::Describe {
        description: Some(request.description.unwrap_or_default()),
        max_session_seconds: None,
    };
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    let state = api.write(Command::ChangeRole {
        name: name.clone(),
        change,
    });
    found(&*state.await?, &name)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateAssumeRolePolicyRequest {
    role_name: Option<String>,
    policy_document: Option<String>,
}

async fn set_trust_policy(
    api: &Api,
    request: UpdateAssumeRolePolicyRequest,
) -> Result<Nothing, ApiError> {
    let change = RoleChange::SetTrustPolicy(document(request.policy_document)?);
    changed(api, request.role_name, change).await
}

async fn delete(api: &Api, request: RoleRequest) -> Result<Nothing, ApiError> {
    let name = RoleName::new(given(request.role_name.as_deref(), "RoleName")?);
    api.write(Command::DeleteRole { name }).await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListRolesRequest {
    path_prefix: Option<String>,
    /// The name after which the page begins.
    marker: Option<String>,
    max_items: Option<i32>,
}

async fn list(api: &Api, request: ListRolesRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let max = request.max_items.unwrap_or(100).clamp(1, 1000);
    let max = usize::try_from(max).unwrap_or(1);
    let (prefix, after) = (request.path_prefix, request.marker);
    let mut roles = state.roles.values().filter(|role| {
        let is_after = after
            .as_ref()
            .is_none_or(|after| role.name.as_str() > after.as_str());
        is_after
            && prefix
                .as_ref()
                .is_none_or(|prefix| role.path.starts_with(prefix))
    });
    let page: Vec<Role> = roles
        .by_ref()
        .take(max)
        .map(|role| to_description(&state, role))
        .collect();
    let is_truncated = roles.next().is_some();
    let last = page.last().map(|role| role.role_name.clone());
    Ok(json!({"Roles": page, "IsTruncated": is_truncated, "Marker": last.filter(|_| is_truncated)}))
}

tag_handlers!(tagged, "RoleName", Vec<Tag>);

pub(super) fn tagged(state: &ClusterState, name: &str) -> Result<Tagged, ApiError> {
    let name = RoleName::new(name);
    let current = state.role(&name)?.tags.clone();
    Ok(Tagged::new(current, move |_, change| {
        // One request either adds or removes.
        let change = if change.removed.is_empty() {
            RoleChange::Tag(change.added)
        } else {
            RoleChange::Untag(change.removed)
        };
        Ok(Command::ChangeRole { name, change })
    }))
}

pub(super) async fn changed(
    api: &Api,
    role: Option<String>,
    change: RoleChange,
) -> Result<Nothing, ApiError> {
    let name = RoleName::new(given(role.as_deref(), "RoleName")?);
    api.write(Command::ChangeRole { name, change }).await?;
    Ok(Nothing {})
}

fn found(state: &ClusterState, name: &RoleName) -> Result<Value, ApiError> {
    let role = to_description(state, state.role(name)?);
    Ok(json!({"Role": role}))
}

pub(super) fn to_description(state: &ClusterState, role: &Kept) -> Role {
    Role {
        path: role.path.clone(),
        role_name: role.name.to_string(),
        role_id: role.id.clone(),
        arn: state.arns().role(&role.path, &role.name),
        create_date: date(role.created_at),
        assume_role_policy_document: roadstead_wire::encoded(&role.trust_policy),
        description: role.description.clone(),
        max_session_duration: role.max_session_seconds,
        permissions_boundary: role.permissions_boundary.as_deref().map(boundary::describe),
        tags: Tags::print(&role.tags),
    }
}

fn session(seconds: Option<i32>) -> Result<Option<u32>, Rejection> {
    let seconds = seconds.map(u32::try_from).transpose();
    seconds.map_err(|_| Rejection::validation("MaxSessionDuration must be 3600 to 43200 seconds."))
}

/// Checks a trust policy.
fn document(text: Option<String>) -> Result<String, Rejection> {
    let text = text.unwrap_or_default();
    policy_document::check(&text, true)?;
    Ok(text)
}

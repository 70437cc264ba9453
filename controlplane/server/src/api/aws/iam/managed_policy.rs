//! Managed policies: the AWS-managed ones that Amazon ECS needs, and customer-managed ones. These operations have no
//! gRPC clients, so their messages are defined here.

mod version;

use std::collections::BTreeSet;

use roadstead_core::state::document::managed_policy::{ManagedPolicy, arn_of, short};
use roadstead_core::{ClusterState, Exception, Rejection, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{policy_document, user};
use crate::access::policies::{self, of_aws};
use crate::api::aws::Nothing;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::convert::tag::{Tag, Tags};
use crate::convert::{date, given, is_name, passes};
use crate::error::ApiError;
use crate::store::document;
use crate::{clock, id};

operations! {
    [aws(Iam)] {
        CreatePolicy: create, write(Global(Admin));
        GetPolicy: get, read(Global(Admin)).on(&[on::iam::policy]);
        ListPolicies: list, read(Global(Admin));
        ListEntitiesForPolicy: list_entities, read(Global(Admin)).on(&[on::iam::policy]);
        GetPolicyVersion: version::get, read(Global(Admin)).on(&[on::iam::policy]);
        ListPolicyVersions: version::list, read(Global(Admin)).on(&[on::iam::policy]);
        CreatePolicyVersion: version::create, write(Global(Admin)).on(&[on::iam::policy]);
        DeletePolicyVersion: version::delete, write(Global(Admin)).on(&[on::iam::policy]);
        DeletePolicy: delete, write(Global(Admin)).on(&[on::iam::policy]);
        TagPolicy: add_tags, write(Global(Admin)).on(&[on::iam::policy]);
        UntagPolicy: remove_tags, write(Global(Admin)).on(&[on::iam::policy]);
    }
}

const MAX_MANAGED_POLICY_LEN: usize = 6_144;

/// Rejects an unknown policy ARN.
pub(in crate::api) fn check_policy_exists(state: &ClusterState, arn: &str) -> Result<(), ApiError> {
    let of_aws = arn.strip_prefix(of_aws::PREFIX);
    let meant = of_aws.and_then(of_aws::meant);
    if meant.is_none() && policies::managed_policy(state, arn).is_some() {
        return Ok(());
    }
    let meant = meant.map(|name| format!(" {}{name} may be meant.", of_aws::PREFIX));
    let meant = meant.unwrap_or_default();
    let text = format!("Policy {arn} does not exist or is not attachable.{meant}");
    Err(Rejection::new(Exception::NoSuchEntity, text).into())
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct AttachedPolicy {
    policy_name: String,
    policy_arn: String,
}

/// Describes the policies attached to a role or user.
pub(super) fn attached(arns: &BTreeSet<String>) -> Value {
    let one = |arn: &String| AttachedPolicy {
        policy_name: short(arn).to_owned(),
        policy_arn: arn.clone(),
    };
    json!({"AttachedPolicies": arns.iter().map(one).collect::<Vec<_>>(), "IsTruncated": false})
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct PolicyDescription {
    policy_name: String,
    policy_id: String,
    arn: String,
    path: String,
    default_version_id: String,
    attachment_count: usize,
    is_attachable: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    description: Option<String>,
    create_date: String,
    update_date: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tags: Vec<Tag>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListEntitiesForPolicyRequest {
    policy_arn: String,
    entity_filter: Option<String>,
}

async fn list_entities(
    api: &Api,
    request: ListEntitiesForPolicyRequest,
) -> Result<Value, ApiError> {
    let (state, arn) = (api.read().await?, &request.policy_arn);
    check_policy_exists(&state, arn)?;
    let includes = |kind: &str| passes(request.entity_filter.as_ref(), kind);
    let roles = state
        .roles
        .values()
        .filter(|role| includes("Role") && role.attached_policies.contains(arn));
    let users = user::with_policy(&state, arn).filter(|_| includes("User"));
    Ok(json!({
        "PolicyRoles": Vec::from_iter(roles.map(|role| json!({"RoleName": role.name, "RoleId": role.id}))),
        "PolicyUsers": Vec::from_iter(users.map(|name| json!({"UserName": name}))),
        "PolicyGroups": [],
        "IsTruncated": false,
    }))
}

/// Counts the roles and users that a policy is attached to.
fn attachments(state: &ClusterState, arn: &str) -> usize {
    let roles = state.roles.values();
    let roles = roles.filter(|role| role.attached_policies.contains(arn));
    roles.count() + user::with_policy(state, arn).count()
}

fn to_description(state: &ClusterState, policy: ManagedPolicy) -> PolicyDescription {
    let arn = arn_of(state, &policy);
    PolicyDescription {
        attachment_count: attachments(state, &arn),
        arn,
        policy_name: policy.name,
        policy_id: policy.id,
        path: policy.path,
        default_version_id: format!("v{}", policy.version),
        is_attachable: true,
        description: policy.description,
        create_date: date(policy.created_at),
        update_date: date(policy.changed_at),
        tags: Tags::print(&policy.tags),
    }
}

/// Describes an AWS-managed policy.
fn describe_aws_managed(state: &ClusterState, arn: &str) -> PolicyDescription {
    let name = arn.trim_start_matches(of_aws::PREFIX);
    let path = name
        .rsplit_once('/')
        .map_or("/".to_owned(), |(path, _)| format!("/{path}/"));
    PolicyDescription {
        policy_name: short(arn).to_owned(),
        policy_id: format!("ANPA{}", short(arn).to_ascii_uppercase()),
        arn: arn.to_owned(),
        path,
        default_version_id: "v1".to_owned(),
        attachment_count: attachments(state, arn),
        is_attachable: true,
        description: None,
        create_date: date(Timestamp(0)),
        update_date: date(Timestamp(0)),
        tags: Vec::new(),
    }
}

fn unknown(arn: &str) -> ApiError {
    let text = format!("Policy {arn} was not found.");
    Rejection::new(Exception::NoSuchEntity, text).into()
}

/// Finds a policy by its full ARN, because the request was authorized against that ARN.
pub(super) fn found(state: &ClusterState, arn: &str) -> Result<ManagedPolicy, ApiError> {
    let policy: Option<ManagedPolicy> = document::find(state, short(arn))?;
    let policy = policy.filter(|policy| arn_of(state, policy) == arn);
    policy.ok_or_else(|| unknown(arn))
}

async fn change(
    api: &Api,
    arn: &str,
    change: impl Fn(&mut ManagedPolicy) + Sync,
) -> Result<ManagedPolicy, ApiError> {
    if arn.starts_with(of_aws::PREFIX) {
        let text = format!("Policy {arn} is managed by AWS and cannot be changed.");
        return Err(Rejection::validation(text).into());
    }
    let state = document::change(api, short(arn), |state, _| {
        let mut policy = found(state, arn)?;
        change(&mut policy);
        Ok(Some(policy))
    });
    found(&*state.await?, arn)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct CreatePolicyRequest {
    policy_name: Option<String>,
    path: Option<String>,
    policy_document: Option<String>,
    description: Option<String>,
    tags: Tags,
}

fn checked(text: Option<String>) -> Result<String, Rejection> {
    let text = text.unwrap_or_default();
    policy_document::check(&text, false)?;
    if text.len() > MAX_MANAGED_POLICY_LEN {
        let text = format!("Cannot exceed quota for PolicySize: {MAX_MANAGED_POLICY_LEN}");
        return Err(Rejection::new(Exception::LimitExceeded, text));
    }
    Ok(text)
}

async fn create(api: &Api, request: CreatePolicyRequest) -> Result<Value, ApiError> {
    let name = given(request.policy_name.as_deref(), "PolicyName")?;
    if !is_name(name, 1..=128, "_+=,.@-") {
        let text = "PolicyName must have 1 to 128 letters, digits and _+=,.@-.";
        return Err(Rejection::validation(text).into());
    }
    let now = clock::now();
    let policy = ManagedPolicy {
        name: name.to_owned(),
        id: id::policy(),
        path: request.path.unwrap_or_else(|| "/".to_owned()),
        description: request.description,
        document: checked(request.policy_document)?,
        version: 1,
        created_at: now,
        changed_at: now,
        tags: request.tags.checked()?,
    };
    let text = format!("A policy called {name} already exists. Duplicate names are not allowed.");
    let state = document::create(api, name, &policy, "EntityAlreadyExists", &text).await?;
    let policy = to_description(&state, policy);
    Ok(json!({"Policy": policy}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PolicyRequest {
    policy_arn: Option<String>,
}

async fn get(api: &Api, request: PolicyRequest) -> Result<Value, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let state = api.read().await?;
    let policy = if arn.starts_with(of_aws::PREFIX) {
        policies::managed_policy(&state, arn).ok_or_else(|| unknown(arn))?;
        describe_aws_managed(&state, arn)
    } else {
        to_description(&state, found(&state, arn)?)
    };
    Ok(json!({"Policy": policy}))
}

/// Results are not paginated.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListPoliciesRequest {
    scope: Option<String>,
    path_prefix: Option<String>,
    only_attached: Option<bool>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

async fn list(api: &Api, request: ListPoliciesRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let scope = request.scope.unwrap_or_else(|| "All".to_owned());
    let mut policies: Vec<PolicyDescription> = document::readable(&state)
        .into_iter()
        .map(|policy| to_description(&state, policy))
        .collect();
    if scope == "AWS" {
        policies.clear();
    }
    if scope != "Local" {
        policies.extend(of_aws::arns().map(|arn| describe_aws_managed(&state, &arn)));
    }
    let prefix = request.path_prefix.unwrap_or_default();
    let only_attached = request.only_attached.unwrap_or(false);
    policies.retain(|policy| {
        policy.path.starts_with(&prefix) && (!only_attached || policy.attachment_count > 0)
    });
    Ok(json!({"Policies": policies, "IsTruncated": false}))
}

async fn delete(api: &Api, request: PolicyRequest) -> Result<Nothing, ApiError> {
    let arn = given(request.policy_arn.as_deref(), "PolicyArn")?;
    let deleted = document::change(api, short(arn), |state, _: Option<ManagedPolicy>| {
        found(state, arn)?;
        let mut roles = state.roles.values();
        let role = roles.find(|role| role.attached_policies.contains(arn));
        let holder = role
            .map(|role| role.name.to_string())
            .or_else(|| super::boundary::holder(state, arn));
        if let Some(holder) = holder.or_else(|| user::with_policy(state, arn).next()) {
            let text = format!(
                "Cannot delete a policy attached to entities: {holder} has it. Detach the policy first."
            );
            return Err(Rejection::new(Exception::DeleteConflict, text).into());
        }
        Ok(None)
    });
    deleted.await.map(|_| Nothing {})
}

tag_handlers!(tagged, "PolicyArn", Vec<Tag>);

pub(super) fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let policy = found(state, arn)?;
    Ok(Tagged::document(short(arn).to_owned(), policy, |policy| {
        &mut policy.tags
    }))
}

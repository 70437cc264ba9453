//! Code shared by IP sets and web ACLs: names, IDs and lock tokens.

use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::state::document::Document;
use roadstead_core::state::document::waf::{Addresses, Rules, WafResource};
use serde::Deserialize;
use serde_json::{Value, json};

use super::invalid;
use crate::api::Api;
use crate::api::aws::without_nulls;
use crate::convert::is_name;
use crate::convert::tag::TagPairs;
use crate::error::{ApiError, already_exists, fault, not_found};
use crate::id;
use crate::store::document;

const PAGE_SIZE: usize = 100;

pub(super) trait Content: Clone + Send + Sync {
    const ARN_TYPE: &str;
    const NOUN: &str;
}

impl Content for Addresses {
    const ARN_TYPE: &str = "ipset";
    const NOUN: &str = "IP set";
}

impl Content for Rules {
    const ARN_TYPE: &str = "webacl";
    const NOUN: &str = "Web ACL";
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct Reference {
    pub(super) name: String,
    pub(super) scope: String,
    pub(super) id: String,
    pub(super) lock_token: String,
}

impl Reference {
    pub(super) fn resolve<T: Content>(
        &self,
        state: &ClusterState,
    ) -> Result<WafResource<T>, ApiError>
    where
        WafResource<T>: Document,
    {
        check_scope(&self.scope)?;
        let found = document::find::<WafResource<T>>(state, &self.id)?;
        found
            .filter(|resource| resource.name == self.name)
            .ok_or_else(|| unknown::<T>(&self.name))
    }

    /// Replaces or deletes the resource, if the caller has seen its current version.
    pub(super) async fn change<T: Content>(
        &self,
        api: &Api,
        change: impl Fn(&ClusterState, WafResource<T>) -> Result<Option<WafResource<T>>, ApiError>
        + Sync,
    ) -> Result<Value, ApiError>
    where
        WafResource<T>: Document,
    {
        let lock_token = id::request();
        document::change(api, &self.id, |state, _| {
            let resource = self.resolve::<T>(state)?;
            if resource.lock_token != self.lock_token {
                return Err(fault(
                    "WAFOptimisticLockException",
                    format!(
                        "{} {} has changed. Read it again, and use its new LockToken.",
                        T::NOUN,
                        self.name
                    ),
                ));
            }
            change(
                state,
                WafResource {
                    lock_token: lock_token.clone(),
                    ..resource
                },
            )
        })
        .await?;
        Ok(json!({"NextLockToken": lock_token}))
    }
}

pub(super) fn check_scope(scope: &str) -> Result<(), ApiError> {
    (scope == "REGIONAL")
        .then_some(())
        .ok_or_else(|| invalid("Scope must be REGIONAL. Create resources for CloudFront in AWS."))
}

fn unknown<T: Content>(name: &str) -> ApiError {
    not_found(
        "WAFNonexistentItemException",
        format!("{} {name} does not exist.", T::NOUN),
    )
}

pub(super) fn in_use(message: String) -> ApiError {
    crate::error::in_use("WAFAssociatedItemException", message)
}

/// `reference` is an ID or an ARN.
pub(super) fn find<T: Content>(
    state: &ClusterState,
    reference: &str,
) -> Result<WafResource<T>, ApiError>
where
    WafResource<T>: Document,
{
    document::find(state, short_name(reference))?.ok_or_else(|| unknown::<T>(reference))
}

pub(super) fn arn<T: Content>(state: &ClusterState, resource: &WafResource<T>) -> String {
    state.arns().of(
        "wafv2",
        &format!("regional/{}/{}/{}", T::ARN_TYPE, resource.name, resource.id),
    )
}

pub(super) fn summary<T: Content>(state: &ClusterState, resource: &WafResource<T>) -> Value {
    json!({"Name": resource.name, "Id": resource.id, "ARN": arn(state, resource), "Description": resource.description, "LockToken": resource.lock_token})
}

pub(super) fn new<T>(
    name: String,
    description: String,
    tags: TagPairs,
    content: T,
) -> WafResource<T> {
    WafResource {
        id: id::request(),
        name,
        description,
        lock_token: id::request(),
        tags,
        content,
    }
}

pub(super) async fn create<T: Content>(
    api: &Api,
    resource: WafResource<T>,
) -> Result<Value, ApiError>
where
    WafResource<T>: Document,
{
    let name = &resource.name;
    if !is_name(name, 1..=128, "-_") {
        return Err(invalid(
            "Name must have 1 to 128 letters, digits, hyphens or underscores.",
        ));
    }
    let state = document::change(api, &resource.id, |state, _| {
        if document::readable::<WafResource<T>>(state)
            .iter()
            .any(|other| other.name == *name)
        {
            return Err(already_exists(
                "WAFDuplicateItemException",
                format!("{} {name} already exists.", T::NOUN),
            ));
        }
        Ok(Some(resource.clone()))
    })
    .await?;
    Ok(json!({"Summary": summary(&state, &resource)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListRequest {
    scope: String,
    next_marker: String,
    limit: Option<u32>,
}

pub(super) fn list<T: Content>(
    state: &ClusterState,
    request: &ListRequest,
    field: &str,
) -> Result<Value, ApiError>
where
    WafResource<T>: Document,
{
    check_scope(&request.scope)?;
    let mut resources = document::readable::<WafResource<T>>(state);
    resources.retain(|resource| resource.id >= request.next_marker);
    let size = request
        .limit
        .map_or(PAGE_SIZE, |limit| (limit as usize).clamp(1, PAGE_SIZE));
    let page = resources
        .iter()
        .take(size)
        .map(|resource| summary(state, resource));
    Ok(without_nulls(
        json!({field: Vec::from_iter(page), "NextMarker": resources.get(size).map(|next| &next.id)}),
    ))
}

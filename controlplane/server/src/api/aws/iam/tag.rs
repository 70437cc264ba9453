//! Lists the tags of IAM resources.

use roadstead_core::id::RoleName;
use serde_json::{Value, json};

use crate::api::Api;
use crate::api::aws::ec2::stored::{self, Fields, stored_requests};
use crate::convert::tag;
use crate::error::ApiError;

stored_requests! {
    Role { Text: RoleName Marker; Number: MaxItems; }
    User { Text: UserName Marker; Number: MaxItems; }
    Policy { Text: PolicyArn Marker; Number: MaxItems; }
    Provider { Text: OpenIDConnectProviderArn Marker; Number: MaxItems; }
    Profile { Text: InstanceProfileName Marker; Number: MaxItems; }
}

pub(super) async fn role(api: &Api, Role(request): Role) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, request.text("RoleName"));
    Ok(page(&request, &state.role(&RoleName::new(name))?.tags))
}

pub(super) async fn user(api: &Api, User(request): User) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, request.text("UserName"));
    Ok(page(&request, &super::user::found(&state, name)?.tags))
}

pub(super) async fn policy(api: &Api, Policy(request): Policy) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, request.text("PolicyArn"));
    Ok(page(
        &request,
        &super::managed_policy::found(&state, name)?.tags,
    ))
}

pub(super) async fn provider(api: &Api, Provider(request): Provider) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, request.text("OpenIDConnectProviderArn"));
    Ok(page(
        &request,
        &super::identity_provider::find(&state, Some(name))?.tags,
    ))
}

pub(super) async fn instance_profile(
    api: &Api,
    Profile(request): Profile,
) -> Result<Value, ApiError> {
    let (state, name) = (api.read().await?, request.text("InstanceProfileName"));
    Ok(page(
        &request,
        &super::instance_profile::find(&state, name)?.tags,
    ))
}

/// The marker is the first key of a page.
fn page(request: &Fields, tags: &[(String, String)]) -> Value {
    let mut tags = tag::told(tags);
    tags.retain(|tag| tag.key.as_str() >= request.text("Marker"));
    tags.sort_by(|left, right| left.key.cmp(&right.key));
    let max = request.get("MaxItems").as_u64().unwrap_or(100);
    let rest = tags.split_off(tags.len().min(max.clamp(1, 1000) as usize));
    json!({"Tags": tags, "IsTruncated": !rest.is_empty(), "Marker": rest.first().map(|tag| &tag.key)})
}

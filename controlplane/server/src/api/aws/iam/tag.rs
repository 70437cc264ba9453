//! Lists the tags of IAM resources.

use serde_json::{Value, json};

use crate::api::Api;
use crate::api::aws::ec2::stored::{self, Fields, stored_requests};
use crate::api::aws::tags::{self, Find};
use crate::convert::tag::{Tag, Tags};
use crate::error::ApiError;

stored_requests! {
    Role { Text: RoleName Marker; Number: MaxItems; }
    User { Text: UserName Marker; Number: MaxItems; }
    Policy { Text: PolicyArn Marker; Number: MaxItems; }
    Provider { Text: OpenIDConnectProviderArn Marker; Number: MaxItems; }
    Profile { Text: InstanceProfileName Marker; Number: MaxItems; }
}

pub(super) async fn role(api: &Api, Role(request): Role) -> Result<Value, ApiError> {
    page(api, &request, "RoleName", super::role::tagged).await
}

pub(super) async fn user(api: &Api, User(request): User) -> Result<Value, ApiError> {
    page(api, &request, "UserName", super::user::tagged).await
}

pub(super) async fn policy(api: &Api, Policy(request): Policy) -> Result<Value, ApiError> {
    page(api, &request, "PolicyArn", super::managed_policy::tagged).await
}

pub(super) async fn provider(api: &Api, Provider(request): Provider) -> Result<Value, ApiError> {
    page(
        api,
        &request,
        "OpenIDConnectProviderArn",
        super::identity_provider::tagged,
    )
    .await
}

pub(super) async fn instance_profile(
    api: &Api,
    Profile(request): Profile,
) -> Result<Value, ApiError> {
    page(
        api,
        &request,
        "InstanceProfileName",
        super::instance_profile::tagged,
    )
    .await
}

/// The marker is the first key of a page.
async fn page(api: &Api, request: &Fields, field: &str, find: Find) -> Result<Value, ApiError> {
    let mut tags: Vec<Tag> = Tags::print(&tags::list(api, find, request.text(field)).await?);
    tags.retain(|tag| tag.key.as_str() >= request.text("Marker"));
    tags.sort_by(|left, right| left.key.cmp(&right.key));
    let max = request.get("MaxItems").as_u64().unwrap_or(100);
    let rest = tags.split_off(tags.len().min(max.clamp(1, 1000) as usize));
    Ok(
        json!({"Tags": tags, "IsTruncated": !rest.is_empty(), "Marker": rest.first().map(|tag| &tag.key)}),
    )
}

//! Operations on access keys. A key's secret is returned only at creation.

use roadstead_core::id::AccessKeyId;
use roadstead_core::state::principal::Principal;
use roadstead_core::{Command, Exception, Rejection};
use roadstead_proto::iam::{
    AccessKey, AccessKeyMetadata, CreateAccessKeyRequest, CreateAccessKeyResponse,
    DeleteAccessKeyRequest, DeleteAccessKeyResponse, ListAccessKeysRequest, ListAccessKeysResponse,
};
use serde::Deserialize;

use crate::api::Api;
pub(super) use crate::convert::date;
use crate::error::ApiError;
use crate::{clock, id, sealing};

const ACTIVE: &str = "Active";
const INACTIVE: &str = "Inactive";
const DEFAULT_PAGE: usize = 100;
const MAX_ON_A_PAGE: usize = 1000;

pub(super) async fn create(
    api: &Api,
    request: CreateAccessKeyRequest,
) -> Result<CreateAccessKeyResponse, ApiError> {
    let user = match meant(api, request.user_name)? {
        Some(user) => user,
        None => api.context.caller.name().to_owned(),
    };
    let (key, secret, at) = (id::access_key(), id::access_key_secret(), clock::now());
    let name = sealing::access_key(&key);
    let command = Command::CreateAccessKey {
        id: key.clone(),
        user: user.clone(),
        secret: api.services.sealing.seal(&name, secret.as_bytes()).await?,
        at,
        // From an AWS client, an unknown user name is a mistake that would otherwise create a key with full access.
        needs_user: !matches!(api.context.caller, Principal::Operator(_))
            || (api.context.dialect.is_aws() && user != api.context.caller.name()),
    };
    api.write(command).await?;
    Ok(CreateAccessKeyResponse {
        access_key: Some(AccessKey {
            user_name: Some(user),
            access_key_id: Some(key.to_string()),
            status: Some(ACTIVE.to_owned()),
            secret_access_key: Some(secret),
            create_date: Some(date(at)),
        }),
    })
}

pub(super) async fn list(
    api: &Api,
    request: ListAccessKeysRequest,
) -> Result<ListAccessKeysResponse, ApiError> {
    let max = match request.max_items {
        None => DEFAULT_PAGE,
        Some(max) => usize::try_from(max)
            .ok()
            .filter(|max| (1..=MAX_ON_A_PAGE).contains(max))
            .ok_or_else(|| {
                Rejection::validation(format!("MaxItems must be 1 to {MAX_ON_A_PAGE}."))
            })?,
    };
    let state = api.read().await?;
    let (user, after) = (meant(api, request.user_name)?, given(request.marker));
    let keys = state.access_keys.iter().filter(|(id, key)| {
        let is_after = after
            .as_ref()
            .is_none_or(|after| id.as_str() > after.as_str());
        is_after && user.as_ref().is_none_or(|user| key.user == *user)
    });
    let mut keys = keys.map(|(id, key)| AccessKeyMetadata {
        user_name: Some(key.user.clone()),
        access_key_id: Some(id.to_string()),
        status: Some(if key.inactive { INACTIVE } else { ACTIVE }.to_owned()),
        create_date: Some(date(key.created_at)),
    });
    let page: Vec<_> = keys.by_ref().take(max).collect();
    let is_truncated = keys.next().is_some();
    let last = page.last().and_then(|key| key.access_key_id.clone());
    Ok(ListAccessKeysResponse {
        access_key_metadata: page,
        is_truncated: Some(is_truncated),
        marker: last.filter(|_| is_truncated),
    })
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteAccessKeyRequest,
) -> Result<DeleteAccessKeyResponse, ApiError> {
    let id = own_key(api, request.access_key_id, request.user_name).await?;
    api.write(Command::DeleteAccessKey { id }).await?;
    Ok(DeleteAccessKeyResponse {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateAccessKeyRequest {
    user_name: Option<String>,
    access_key_id: Option<String>,
    status: Option<String>,
}

pub(super) async fn update(
    api: &Api,
    request: UpdateAccessKeyRequest,
) -> Result<DeleteAccessKeyResponse, ApiError> {
    let inactive = match request.status.as_deref() {
        Some(ACTIVE) => false,
        Some(INACTIVE) => true,
        _ => return Err(Rejection::validation("Status must be Active or Inactive.").into()),
    };
    let id = own_key(api, request.access_key_id, request.user_name).await?;
    let command = Command::SwitchAccessKey { id, inactive };
    api.write(command).await?;
    Ok(DeleteAccessKeyResponse {})
}

/// Returns the requested key ID, if the key belongs to the request's target user.
async fn own_key(
    api: &Api,
    id: Option<String>,
    user: Option<String>,
) -> Result<AccessKeyId, ApiError> {
    let id = given(id).ok_or_else(|| Rejection::validation("AccessKeyId is required."))?;
    let id = AccessKeyId::new(id);
    if let Some(user) = meant(api, user)? {
        let state = api.read().await?;
        if state.access_key(&id)?.user != user {
            let text = format!("The Access Key with id {id} cannot be found.");
            return Err(Rejection::new(Exception::NoSuchEntity, text).into());
        }
    }
    Ok(id)
}

/// Returns the user whose keys a request targets. Defaults to the caller, or to all users (`None`) for an operator
/// using `ctl`.
fn meant(api: &Api, named: Option<String>) -> Result<Option<String>, Rejection> {
    match (given(named), &api.context.caller) {
        (None, Principal::User(name)) => Ok(Some(name.clone())),
        (None, Principal::Operator(name)) if api.context.dialect.is_aws() => Ok(Some(name.clone())),
        (None, Principal::Session(_)) => Err(Rejection::validation(
            "Must specify userName when calling with non-User credentials",
        )),
        (named, _) => Ok(named),
    }
}

fn given(text: Option<String>) -> Option<String> {
    text.filter(|text| !text.is_empty())
}

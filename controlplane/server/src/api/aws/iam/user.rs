//! IAM users. A created user has the permissions that its policies grant. These operations have no gRPC clients, so
//! their messages are defined here.

pub(in crate::api) mod credential;
mod policy;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::document::user::{is_valid_name, stored_name};
use roadstead_core::{ClusterState, Exception, Rejection, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::boundary;
use crate::api::aws::Nothing;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::convert::tag::{Tag, Tags};
use crate::convert::{date, given};
use crate::error::ApiError;
use crate::store::document;
use crate::{clock, id};

pub(in crate::api) use roadstead_core::state::document::user::{User, arn};

operations! {
    [aws(Iam)] {
        CreateUser: create, write(Global(Admin)).on(&[on::iam::user]);
        GetUser: get, read(Global(Admin)).on(&[on::iam::user, on::iam::caller]);
        ListUsers: list, read(Global(Admin));
        PutUserPermissionsBoundary: boundary::put_for_user, write(Global(Admin)).on(&[on::iam::user]);
        DeleteUserPermissionsBoundary: boundary::delete_for_user, write(Global(Admin)).on(&[on::iam::user]);
        UpdateUser: update, write(Global(Admin)).on(&[on::iam::user]);
        DeleteUser: delete, write(Global(Admin)).on(&[on::iam::user]);
        TagUser: add_tags, write(Global(Admin)).on(&[on::iam::user]);
        UntagUser: remove_tags, write(Global(Admin)).on(&[on::iam::user]);
        PutUserPolicy: policy::put_policy, write(Global(Admin)).on(&[on::iam::user]);
        GetUserPolicy: policy::get_policy, read(Global(Admin)).on(&[on::iam::user]);
        DeleteUserPolicy: policy::delete_policy, write(Global(Admin)).on(&[on::iam::user]);
        ListUserPolicies: policy::list_policies, read(Global(Admin)).on(&[on::iam::user]);
        AttachUserPolicy: policy::attach, write(Global(Admin)).on(&[on::iam::user, on::iam::policy]);
        DetachUserPolicy: policy::detach, write(Global(Admin)).on(&[on::iam::user, on::iam::policy]);
        ListAttachedUserPolicies: policy::list_attached, read(Global(Admin)).on(&[on::iam::user]);
        ListGroupsForUser: list_groups, read(Global(Admin)).on(&[on::iam::user]);
    }
}

/// AWS's limit, in characters.
const MAX_INLINE_POLICY_CHARS: usize = 2_048;
const MAX_ATTACHED: usize = 20;

/// Returns the users that a policy is attached to.
pub(super) fn with_policy(state: &ClusterState, arn: &str) -> impl Iterator<Item = String> {
    let users = crate::store::document::readable::<User>(state).into_iter();
    let found = users.filter(move |user| user.attached_policies.contains(arn));
    found.map(|user| user.name)
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct UserDescription {
    path: String,
    user_name: String,
    user_id: String,
    arn: String,
    create_date: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    permissions_boundary: Option<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    tags: Vec<Tag>,
}

fn to_description(state: &ClusterState, user: User) -> UserDescription {
    UserDescription {
        arn: arn(state, &user.name),
        path: user.path,
        user_name: user.name,
        user_id: user.id,
        create_date: date(user.created_at),
        permissions_boundary: user.permissions_boundary.as_deref().map(boundary::describe),
        tags: Tags::print(&user.tags),
    }
}

fn unknown(name: &str) -> ApiError {
    let text = format!("The user with name {name} cannot be found.");
    Rejection::new(Exception::NoSuchEntity, text).into()
}

pub(in crate::api) fn found(state: &ClusterState, name: &str) -> Result<User, ApiError> {
    document::find(state, name)?.ok_or_else(|| unknown(name))
}

pub(super) async fn change(
    api: &Api,
    name: Option<&str>,
    change: impl Fn(&mut User) -> Result<(), ApiError> + Sync,
) -> Result<Nothing, ApiError> {
    let name = given(name, "UserName")?;
    let changed = document::change(api, name, |_, known: Option<User>| {
        let mut user = known.ok_or_else(|| unknown(name))?;
        change(&mut user)?;
        let inline = user.inline_policies.iter();
        let length: usize = inline.map(|(name, text)| name.len() + text.len()).sum();
        if length > MAX_INLINE_POLICY_CHARS || user.attached_policies.len() > MAX_ATTACHED {
            let text = format!(
                "User {name} may have at most {MAX_INLINE_POLICY_CHARS} characters of inline policies and {MAX_ATTACHED} attached policies."
            );
            return Err(Rejection::new(Exception::LimitExceeded, text).into());
        }
        Ok(Some(user))
    });
    changed.await.map(|_| Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct CreateUserRequest {
    user_name: Option<String>,
    path: Option<String>,
    permissions_boundary: Option<String>,
    tags: Tags,
}

async fn create(api: &Api, request: CreateUserRequest) -> Result<Value, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    let tags = request.tags.checked()?;
    let boundary = boundary::checked(api, request.permissions_boundary).await?;
    let state = document::change(api, name, |state, known: Option<User>| {
        if known.is_some() {
            let text = format!("User with name {name} already exists.");
            return Err(Rejection::new(Exception::EntityAlreadyExists, text).into());
        }
        let user = new_user(state, name)?;
        Ok(Some(User {
            path: request.path.clone().unwrap_or(user.path),
            tags: tags.clone(),
            permissions_boundary: boundary.clone(),
            ..user
        }))
    });
    let state = state.await?;
    let user = to_description(&state, found(&state, name)?);
    Ok(json!({"User": user}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct UpdateUserRequest {
    user_name: Option<String>,
    new_path: Option<String>,
    new_user_name: Option<String>,
}

async fn update(api: &Api, request: UpdateUserRequest) -> Result<Nothing, ApiError> {
    let name = request.user_name.as_deref();
    if request.new_user_name.is_some() && request.new_user_name.as_deref() != name {
        let text = "A user cannot be renamed: create a new user, and delete this one.";
        return Err(Rejection::validation(text).into());
    }
    let updated = change(api, name, |user| {
        if let Some(path) = &request.new_path {
            user.path.clone_from(path);
        }
        Ok(())
    });
    updated.await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UserRequest {
    pub(super) user_name: Option<String>,
}

/// Defaults to the caller, which need not exist as an IAM user.
async fn get(api: &Api, request: UserRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let own = api.context.caller.name();
    let name = request.user_name.as_deref().unwrap_or(own);
    let user = match document::find(&state, name)? {
        Some(user) => to_description(&state, user),
        None if name == own => UserDescription {
            path: "/".to_owned(),
            user_name: name.to_owned(),
            user_id: api.context.caller.id(),
            arn: api.context.caller.arn(&state),
            create_date: date(Timestamp(0)),
            permissions_boundary: None,
            tags: Vec::new(),
        },
        None => return Err(unknown(name)),
    };
    Ok(json!({"User": user}))
}

/// Results are not paginated.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListUsersRequest {
    path_prefix: Option<String>,
    _marker: Option<String>,
    _max_items: Option<i32>,
}

async fn list(api: &Api, request: ListUsersRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let prefix = request.path_prefix.unwrap_or_default();
    let users = document::readable::<User>(&state).into_iter();
    let users = users.filter(|user| user.path.starts_with(&prefix));
    Ok(json!({
        "Users": users.map(|user| to_description(&state, user)).collect::<Vec<_>>(),
        "IsTruncated": false,
    }))
}

async fn delete(api: &Api, request: UserRequest) -> Result<Nothing, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    let deleted = document::change(api, name, |state, known: Option<User>| {
        let user = known.ok_or_else(|| unknown(name))?;
        // A key left without its user would become an operator key.
        let has_key = state.access_keys.values().any(|key| key.user == name);
        let has_policy = !user.inline_policies.is_empty() || !user.attached_policies.is_empty();
        if has_key || has_policy {
            let what = if has_key { "access keys" } else { "policies" };
            let text = format!("Cannot delete entity, must delete {what} of user {name} first.");
            return Err(Rejection::new(Exception::DeleteConflict, text).into());
        }
        Ok(None)
    });
    deleted.await.map(|_| Nothing {})
}

tag_handlers!(tagged, "UserName", Vec<Tag>);

pub(super) fn tagged(state: &ClusterState, name: &str) -> Result<Tagged, ApiError> {
    let user = found(state, name)?;
    Ok(Tagged::document(name.to_owned(), user, |user| {
        &mut user.tags
    }))
}

/// Always empty: groups are not supported.
async fn list_groups(api: &Api, request: policy::UserListRequest) -> Result<Value, ApiError> {
    let name = given(request.user_name.as_deref(), "UserName")?;
    found(&*api.read().await?, name)?;
    Ok(json!({"Groups": [], "IsTruncated": false}))
}

/// Returns a user without permissions.
pub(in crate::api) fn new_user(state: &ClusterState, name: &str) -> Result<User, Rejection> {
    if !is_valid_name(name) {
        return Err(Rejection::validation(
            "UserName must have 1 to 64 letters, digits and _+=,.@-.",
        ));
    }
    let stored = stored_name(state, name);
    if stored != name {
        let text = format!("User with name {stored} already exists.");
        return Err(Rejection::new(Exception::EntityAlreadyExists, text));
    }

    let mut keys = state.access_keys.iter();
    // Operator keys have full access. A user with the same name must not restrict them, or appear to.
    if let Some((id, _)) = keys.find(|(_, key)| key.user == name && !key.of_user) {
        let text = format!(
            "An operator has access key {id} with the name {name}. Delete it first, or choose another name."
        );
        return Err(Rejection::new(Exception::EntityAlreadyExists, text));
    }
    Ok(User {
        name: name.to_owned(),
        id: id::user(),
        path: "/".to_owned(),
        created_at: clock::now(),
        tags: Vec::new(),
        inline_policies: BTreeMap::new(),
        attached_policies: BTreeSet::new(),
        grants: Vec::new(),
        membership: None,
        permissions_boundary: None,
    })
}

//! Instance profiles. They are stored and grant nothing, because hosts authenticate with certificates.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::id::RoleName;
use roadstead_core::state::document::compute::InstanceProfile;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::dns::require;
use crate::convert::tag::{Tag, Tags};
use crate::convert::{date, is_name};
use crate::error::{ApiError, limit_exceeded, not_found};
use crate::store::document;

operations! {
    [aws(Iam)] {
        CreateInstanceProfile: create, write(Global(Admin)).on(&[on::iam::instance_profile]);
        GetInstanceProfile: get, read(Global(Admin)).on(&[on::iam::instance_profile]);
        AddRoleToInstanceProfile: add_role, write(Global(Admin)).on(&[on::iam::instance_profile]);
        RemoveRoleFromInstanceProfile: remove_role, write(Global(Admin)).on(&[on::iam::instance_profile]);
        TagInstanceProfile: add_tags, write(Global(Admin)).on(&[on::iam::instance_profile]);
        UntagInstanceProfile: remove_tags, write(Global(Admin)).on(&[on::iam::instance_profile]);
        DeleteInstanceProfile: delete, write(Global(Admin)).on(&[on::iam::instance_profile]);
    }
}

/// Each operation reads the fields that it has in AWS.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ProfileRequest {
    instance_profile_name: String,
    path: Option<String>,
    role_name: String,
    tags: Tags,
}

async fn create(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    let profile = InstanceProfile {
        name: request.instance_profile_name,
        path: request.path.unwrap_or_else(|| "/".to_owned()),
        role: None,
        tags: request.tags.checked()?,
        created_at: clock::now(),
    };
    require(
        is_name(&profile.name, 1..=128, "_+=,.@-"),
        "InstanceProfileName must have 1 to 128 letters, digits or _+=,.@- characters.",
    )?;
    require(
        profile.path.starts_with('/') && profile.path.ends_with('/'),
        "Path must begin and end with a slash.",
    )?;
    let name = &profile.name;
    let text = format!("Instance profile {name} already exists.");
    let state = document::create(api, name, &profile, "EntityAlreadyExists", &text).await?;
    Ok(json!({"InstanceProfile": describe(&state, &profile)}))
}

async fn get(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(json!({"InstanceProfile": describe(&state, &find(&state, &request.instance_profile_name)?)}))
}

pub(super) async fn list_for_role(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let role = state.role(&RoleName::new(request.role_name))?;
    let mut profiles = document::readable::<InstanceProfile>(&state);
    profiles.retain(|profile| profile.role.as_ref() == Some(&role.name));
    Ok(
        json!({"InstanceProfiles": Vec::from_iter(profiles.iter().map(|profile| describe(&state, profile))), "IsTruncated": false}),
    )
}

async fn add_role(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    let role = api
        .read()
        .await?
        .role(&RoleName::new(&request.role_name))?
        .name
        .clone();
    change(
        api,
        &request,
        &|profile| match profile.role.replace(role.clone()) {
            Some(other) if other != role => Err(limit_exceeded(
                "LimitExceeded",
                format!("The instance profile already has the role {other}."),
            )),
            _ => Ok(()),
        },
    )
    .await
}

async fn remove_role(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    change(api, &request, &|profile| {
        let removed = profile
            .role
            .take_if(|role| role.as_str() == request.role_name);
        removed.map(drop).ok_or_else(|| {
            not_found(
                "NoSuchEntity",
                "The instance profile does not have this role.",
            )
        })
    })
    .await
}

tag_handlers!(tagged, "InstanceProfileName", Vec<Tag>);

pub(super) fn tagged(state: &ClusterState, name: &str) -> Result<Tagged, ApiError> {
    let profile = find(state, name)?;
    Ok(Tagged::document(name.to_owned(), profile, |profile| {
        &mut profile.tags
    }))
}

async fn delete(api: &Api, request: ProfileRequest) -> Result<Value, ApiError> {
    let name = &request.instance_profile_name;
    document::change::<InstanceProfile>(api, name, |state, _| find(state, name).map(|_| None))
        .await?;
    Ok(json!({}))
}

async fn change(
    api: &Api,
    request: &ProfileRequest,
    change: &(dyn Fn(&mut InstanceProfile) -> Result<(), ApiError> + Sync),
) -> Result<Value, ApiError> {
    let name = &request.instance_profile_name;
    document::change(api, name, |state, _| {
        let mut profile = find(state, name)?;
        change(&mut profile)?;
        Ok(Some(profile))
    })
    .await?;
    Ok(json!({}))
}

pub(super) fn find(state: &ClusterState, name: &str) -> Result<InstanceProfile, ApiError> {
    document::find(state, name)?.ok_or_else(|| {
        not_found(
            "NoSuchEntity",
            format!("Instance profile {name} cannot be found."),
        )
    })
}

fn describe(state: &ClusterState, profile: &InstanceProfile) -> Value {
    let InstanceProfile { name, path, .. } = profile;
    let roles = profile.role.iter().filter_map(|role| state.role(role).ok());
    json!({
        "InstanceProfileName": name,
        "InstanceProfileId": format!("AIPA{}", name_id(name).to_ascii_uppercase()),
        "Arn": format!("arn:aws:iam::{}:instance-profile{path}{name}", state.identity.account),
        "Path": path,
        "CreateDate": date(profile.created_at),
        "Roles": Vec::from_iter(roles.map(|role| super::role::to_description(state, role))),
        "Tags": Tags::print::<Vec<Tag>>(&profile.tags),
    })
}

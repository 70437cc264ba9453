//! Access points: a root directory and a POSIX user for the tasks that mount them.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::state::document::file_system::{AccessPoint, PosixUser, RootDirectory, arn};
use roadstead_wire::ErrorKind;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Kind, MAX_PAGE_SIZE, change, change_owner, check_token, conflict, find, invalid, page, tag,
    without_nulls,
};
use crate::api::Api;
use crate::convert::tag::{Tag, Tags};
use crate::error::{ApiError, limit_exceeded};
use crate::id;
use crate::store::document;

const MAX_ACCESS_POINTS: usize = 120;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateAccessPointRequest {
    client_token: String,
    file_system_id: String,
    posix_user: Option<PosixUser>,
    root_directory: RootDirectory,
    tags: Tags,
}

pub(super) async fn create(
    api: &Api,
    request: CreateAccessPointRequest,
) -> Result<Value, ApiError> {
    let mut point = AccessPoint {
        client_token: request.client_token,
        tags: request.tags.checked()?,
        user: request.posix_user,
        root: request.root_directory,
    };
    if point.root.path.is_empty() {
        point.root.path.push('/');
    }
    check(&point)?;
    let id = id::ec2("fsap", None);
    let system = change(api, &request.file_system_id, &|_, system| {
        let points = &mut system.access_points;
        if let Some((other, _)) = points
            .iter()
            .find(|(_, other)| other.client_token == point.client_token)
        {
            return Err(conflict(
                ErrorKind::AlreadyExists,
                "AccessPointAlreadyExists",
                format!("Access point {other} already has this client token."),
            ));
        }
        if points.len() >= MAX_ACCESS_POINTS {
            return Err(limit_exceeded(
                "AccessPointLimitExceeded",
                format!("A file system can have {MAX_ACCESS_POINTS} access points."),
            ));
        }
        points.insert(id.clone(), point.clone());
        Ok(())
    })
    .await?;
    Ok(description(&api.newest(), &system.id, &id, &point))
}

fn check(point: &AccessPoint) -> Result<(), ApiError> {
    check_token("ClientToken", &point.client_token)?;
    let RootDirectory {
        path,
        creation_info,
    } = &point.root;
    if !path.starts_with('/')
        || path.len() > 100
        || path.contains("/.")
        || path.contains(char::is_control)
    {
        return Err(invalid(
            "RootDirectory.Path must be an absolute path of up to 100 characters, in which no name starts with a dot.",
        ));
    }
    if creation_info.as_ref().is_some_and(|info| {
        info.owner_uid
            .and(info.owner_gid)
            .and(info.mode())
            .is_none()
    }) {
        return Err(invalid(
            "CreationInfo needs OwnerUid, OwnerGid and octal Permissions, such as 755.",
        ));
    }
    if point
        .user
        .as_ref()
        .is_some_and(|user| user.uid.and(user.gid).is_none() || user.secondary_gids.len() > 16)
    {
        return Err(invalid(
            "PosixUser needs Uid and Gid, and can have 16 SecondaryGids.",
        ));
    }
    Ok(())
}

fn description(state: &ClusterState, system: &str, id: &str, point: &AccessPoint) -> Value {
    without_nulls(json!({
        "AccessPointId": id,
        "AccessPointArn": arn(state, id),
        "FileSystemId": system,
        "ClientToken": point.client_token,
        "Name": tag::value(&point.tags, "Name"),
        "Tags": Tags::print::<Vec<Tag>>(&point.tags),
        "PosixUser": point.user,
        "RootDirectory": point.root,
        "OwnerId": state.identity.account,
        "LifeCycleState": "available",
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAccessPointsRequest {
    access_point_id: Option<String>,
    file_system_id: Option<String>,
    max_results: Option<u32>,
    next_token: String,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeAccessPointsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let only = request.access_point_id.as_deref().map(short_name);
    let systems = match (only, &request.file_system_id) {
        (Some(_), Some(_)) => {
            return Err(invalid("Specify AccessPointId or FileSystemId, not both."));
        }
        (Some(id), None) => vec![find(&state, Kind::AccessPoint, id)?],
        (None, Some(id)) => vec![find(&state, Kind::FileSystem, id)?],
        (None, None) => document::readable(&state),
    };
    let mut points = BTreeMap::new();
    for system in &systems {
        for (id, point) in &system.access_points {
            if *id >= request.next_token && only.is_none_or(|only| only == id) {
                points.insert(id, (&system.id, point));
            }
        }
    }
    // There can be 120,000. Describe one page, and one more for the next token.
    let items = points
        .into_iter()
        .take(MAX_PAGE_SIZE + 1)
        .map(|(id, (system, point))| (id.clone(), description(&state, system, id, point)));
    page(
        ["AccessPoints", "NextToken"],
        items.collect(),
        &request.next_token,
        request.max_results,
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteAccessPointRequest {
    access_point_id: String,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteAccessPointRequest,
) -> Result<Value, ApiError> {
    let id = short_name(&request.access_point_id);
    change_owner(api, Kind::AccessPoint, id, &|_, system| {
        system.access_points.remove(id);
        Ok(())
    })
    .await?;
    Ok(json!({}))
}

//! Amazon EFS: file systems, access points and mount targets. `session/agent_file_systems.rs` turns them into mounts.

mod access_point;
mod file_system;
mod mount_target;
mod policy;
mod tag;

use std::collections::BTreeMap;

use http::StatusCode;
use roadstead_core::ClusterState;
use roadstead_core::arn::short_name;
use roadstead_core::difference::EFS_BACKUPS;
use roadstead_core::state::document::file_system::FileSystem;
use roadstead_core::state::settings::efs::Assumption;
use roadstead_wire::{ErrorKind, Fault};
use serde_json::{Value, json};

use super::without_nulls;
use crate::api::{Api, operations};
use crate::error::{ApiError, fault};
use crate::store::document;

const MAX_PAGE_SIZE: usize = 100;

operations! {
    [aws(Efs)] {
        CreateFileSystem: file_system::create, write(Global(Operator)).also(needs::to_create_file_system);
        DescribeFileSystems: file_system::describe, read(Global(Viewer)).on(&[on::efs]);
        UpdateFileSystem: file_system::update, write(Global(Operator)).on(&[on::efs]);
        DeleteFileSystem: file_system::delete, write(Global(Operator)).on(&[on::efs]);
        PutLifecycleConfiguration: policy::put_lifecycle, write(Global(Operator)).on(&[on::efs]);
        DescribeLifecycleConfiguration: policy::describe_lifecycle, read(Global(Viewer)).on(&[on::efs]);
        UpdateFileSystemProtection: policy::update_protection, write(Global(Operator)).on(&[on::efs]);
        PutBackupPolicy: policy::put_backup, write(Global(Operator)).on(&[on::efs]);
        DescribeBackupPolicy: policy::describe_backup, read(Global(Viewer)).on(&[on::efs]);
        PutFileSystemPolicy: policy::put, write(Global(Admin)).on(&[on::efs]);
        DescribeFileSystemPolicy: policy::describe, read(Global(Viewer)).on(&[on::efs]);
        DeleteFileSystemPolicy: policy::delete, write(Global(Admin)).on(&[on::efs]);
        CreateAccessPoint: access_point::create, write(Global(Operator)).on(&[on::efs]);
        DescribeAccessPoints: access_point::describe, read(Global(Viewer)).on(&[on::efs]);
        DeleteAccessPoint: access_point::delete, write(Global(Operator)).on(&[on::efs]);
        CreateMountTarget: mount_target::create, write(Global(Operator)).on(&[on::efs]);
        DescribeMountTargets: mount_target::describe, read(Global(Viewer)).on(&[on::efs]);
        DescribeMountTargetSecurityGroups: mount_target::describe_groups, read(Global(Viewer)).on(&[on::efs]);
        ModifyMountTargetSecurityGroups: mount_target::modify_groups, write(Global(Operator)).on(&[on::efs]);
        DeleteMountTarget: mount_target::delete, write(Global(Operator)).on(&[on::efs]);
        ListTagsForResource: tag::list, read(Global(Viewer)).on(&[on::efs]);
        TagResource: tag::add_tags, write(Global(Operator)).on(&[on::efs]);
        UntagResource: tag::remove_tags, write(Global(Operator)).on(&[on::efs]);
    }
}

#[derive(Debug, Clone, Copy)]
enum Kind {
    FileSystem,
    AccessPoint,
    MountTarget,
}

/// Returns the file system that is, or contains, the resource with this ID or ARN.
fn find(state: &ClusterState, kind: Kind, reference: &str) -> Result<FileSystem, ApiError> {
    let (prefix, code) = match kind {
        Kind::FileSystem => ("fs-", "FileSystemNotFound"),
        Kind::AccessPoint => ("fsap-", "AccessPointNotFound"),
        Kind::MountTarget => ("fsmt-", "MountTargetNotFound"),
    };
    let id = short_name(reference);
    FileSystem::find(state, id)
        .filter(|_| id.starts_with(prefix))
        .ok_or_else(|| not_found(code, format!("'{id:.128}' does not exist.")))
}

type Edit<'a> = dyn Fn(&ClusterState, &mut FileSystem) -> Result<(), ApiError> + Sync + 'a;

/// Edits the file system that [`find`] returns, and returns the result.
async fn change_owner(
    api: &Api,
    kind: Kind,
    reference: &str,
    edit: &Edit<'_>,
) -> Result<FileSystem, ApiError> {
    let id = find(&*api.read().await?, kind, reference)?.id;
    let state = document::change(api, &id, |state, _| {
        let mut system = find(state, kind, reference)?;
        edit(state, &mut system)?;
        Ok(Some(system))
    })
    .await?;
    find(&state, Kind::FileSystem, &id)
}

/// Changes the file system with this ID or ARN.
async fn change(api: &Api, reference: &str, edit: &Edit<'_>) -> Result<FileSystem, ApiError> {
    change_owner(api, Kind::FileSystem, reference, edit).await
}

/// Returns the page that starts at the key `start`, as a response with the given names for its list and token.
fn page(
    [list, token]: [&str; 2],
    mut items: BTreeMap<String, Value>,
    start: &str,
    size: Option<u32>,
) -> Result<Value, ApiError> {
    if size == Some(0) {
        return Err(invalid("The page size must be at least 1."));
    }
    let size = size.map_or(MAX_PAGE_SIZE, |size| MAX_PAGE_SIZE.min(size as usize));
    let rest = items.split_off(start);
    let page = Vec::from_iter(rest.values().take(size));
    Ok(without_nulls(
        json!({list: page, token: rest.keys().nth(size)}),
    ))
}

/// Returns the value of an enumeration. The first allowed value is the default.
fn choice(field: &str, value: Option<&str>, allowed: &[&str]) -> Result<String, ApiError> {
    let value = value.unwrap_or(allowed[0]);
    if allowed.contains(&value) {
        return Ok(value.to_owned());
    }
    Err(invalid(format!(
        "{field} must be {}.",
        allowed.join(" or ")
    )))
}

fn check_token(field: &str, token: &str) -> Result<(), ApiError> {
    if (1..=64).contains(&token.len()) {
        return Ok(());
    }
    Err(invalid(format!("{field} must have 1 to 64 characters.")))
}

/// Rejects automatic backups unless an admin makes them, or has accepted their absence.
fn require_backups(state: &ClusterState) -> Result<(), ApiError> {
    let mut assumptions = state.settings.efs.assumptions.clone();
    if !assumptions.insert(Assumption::BackedUp) || state.settings.accepts(&EFS_BACKUPS) {
        return Ok(());
    }
    let value = Vec::from_iter(assumptions.into_iter().map(Assumption::name)).join(",");
    Err(invalid(format!(
        "This option does not make Roadstead back up the file system. Turn it off, or back up the storage yourself and run \
         `ctl setting set efs-assume {value}`. {}",
        state.settings.how_to_accept(&EFS_BACKUPS)
    )))
}

fn invalid(message: impl Into<String>) -> ApiError {
    fault("BadRequest", message)
}

fn not_found(code: &str, message: String) -> ApiError {
    Fault::new(code, message)
        .with_status(StatusCode::NOT_FOUND)
        .with_kind(ErrorKind::NotFound)
        .into()
}

fn conflict(kind: ErrorKind, code: &str, message: String) -> ApiError {
    Fault::new(code, message)
        .with_status(StatusCode::CONFLICT)
        .with_kind(kind)
        .into()
}

//! Creates, describes and deletes file systems.

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::file_system::{EXPORT_TAG, FileSystem, Storage, arn};
use roadstead_core::state::document::kms::is_aws_managed;
use roadstead_core::state::settings::efs::{Assumption, check_export};
use roadstead_core::{ClusterState, Rejection};
use roadstead_wire::ErrorKind;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{
    Kind, change, check_token, choice, conflict, find, invalid, page, policy, require_backups, tag,
    without_nulls,
};
use crate::api::Api;
use crate::convert::seconds;
use crate::convert::tag::{Tag, Tags};
use crate::error::{ApiError, limit_exceeded};
use crate::store::document;
use crate::{clock, id};

const MAX_FILE_SYSTEMS: usize = 1000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateFileSystemRequest {
    creation_token: String,
    performance_mode: Option<String>,
    encrypted: bool,
    kms_key_id: Option<String>,
    throughput_mode: Option<String>,
    provisioned_throughput_in_mibps: Option<f64>,
    availability_zone_name: Option<String>,
    backup: bool,
    tags: Tags,
}

pub(super) async fn create(api: &Api, request: CreateFileSystemRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    check_token("CreationToken", &request.creation_token)?;
    let settings = &state.settings;
    let own_key = request
        .kms_key_id
        .as_deref()
        .filter(|key| !is_aws_managed(key));
    if own_key.is_some() && !request.encrypted {
        return Err(invalid("KmsKeyId needs Encrypted to be true."));
    }
    let bad_request = |error: Rejection| invalid(error.message);
    settings
        .check_storage_key("KmsKeyId", own_key)
        .map_err(bad_request)?;
    if request.encrypted
        && !settings
            .efs
            .assumptions
            .contains(&Assumption::EncryptedStorage)
    {
        settings
            .require_encrypted_disks("Encrypted")
            .map_err(bad_request)?;
    }
    if request.backup {
        require_backups(&state)?;
    }
    let tags = request.tags.checked()?;
    let storage = match (tag::value(&tags, EXPORT_TAG), &state.settings.efs.export) {
        (Some(export), _) => {
            check_export(export)?;
            Storage::Export(export.to_owned())
        }
        (None, Some(export)) => Storage::Subdirectory(export.clone()),
        (None, None) => Storage::Local,
    };
    let mut system = FileSystem {
        // Random, so that a reused token does not expose the files of a deleted file system.
        id: id::ec2("fs", None),
        creation_token: request.creation_token,
        created_at: clock::now(),
        tags,
        storage,
        encrypted: request.encrypted,
        kms_key_id: request.kms_key_id.filter(|_| request.encrypted),
        backed_up: request.backup,
        performance_mode: choice(
            "PerformanceMode",
            request.performance_mode.as_deref(),
            &["generalPurpose", "maxIO"],
        )?,
        zone: request.availability_zone_name,
        ..FileSystem::default()
    };
    set_throughput(
        &mut system,
        request.throughput_mode.as_deref(),
        request.provisioned_throughput_in_mibps,
    )?;
    document::change(api, &system.id, |state, _| {
        check_new(state, &system)?;
        Ok(Some(system.clone()))
    })
    .await?;
    Ok(description(&state, &system))
}

fn check_new(state: &ClusterState, new: &FileSystem) -> Result<(), ApiError> {
    if state.documents_of(DocumentKind::FileSystem).count() >= MAX_FILE_SYSTEMS {
        return Err(limit_exceeded(
            "FileSystemLimitExceeded",
            format!("There can be at most {MAX_FILE_SYSTEMS} file systems."),
        ));
    }
    let all = document::readable::<FileSystem>(state);
    match all
        .iter()
        .find(|other| other.creation_token == new.creation_token)
    {
        Some(other) => Err(conflict(
            ErrorKind::AlreadyExists,
            "FileSystemAlreadyExists",
            format!("File system {} already has this creation token.", other.id),
        )),
        None => Ok(()),
    }
}

fn set_throughput(
    system: &mut FileSystem,
    mode: Option<&str>,
    mibps: Option<f64>,
) -> Result<(), ApiError> {
    system.throughput_mode = choice(
        "ThroughputMode",
        mode,
        &["bursting", "provisioned", "elastic"],
    )?;
    system.provisioned_mibps = mibps;
    if (system.throughput_mode == "provisioned") != mibps.is_some_and(|rate| rate >= 1.0) {
        return Err(invalid(
            "Set ProvisionedThroughputInMibps to at least 1 if ThroughputMode is provisioned, and omit it otherwise.",
        ));
    }
    Ok(())
}

fn description(state: &ClusterState, system: &FileSystem) -> Value {
    without_nulls(json!({
        "OwnerId": state.identity.account,
        "CreationToken": system.creation_token,
        "FileSystemId": system.id,
        "FileSystemArn": arn(state, &system.id),
        "CreationTime": seconds(system.created_at),
        "LifeCycleState": "available",
        "Name": tag::value(&system.tags, "Name"),
        "NumberOfMountTargets": system.mount_targets.len(),
        "SizeInBytes": {"Value": 0, "ValueInIA": 0, "ValueInStandard": 0},
        "PerformanceMode": system.performance_mode,
        "Encrypted": system.encrypted,
        "KmsKeyId": system.kms_key_id,
        "ThroughputMode": system.throughput_mode,
        "ProvisionedThroughputInMibps": system.provisioned_mibps,
        "AvailabilityZoneName": system.zone,
        "Tags": Tags::print::<Vec<Tag>>(&system.tags),
        "FileSystemProtection": policy::protection(system),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeFileSystemsRequest {
    file_system_id: Option<String>,
    creation_token: Option<String>,
    marker: String,
    max_items: Option<u32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeFileSystemsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let mut systems = match &request.file_system_id {
        Some(id) => vec![find(&state, Kind::FileSystem, id)?],
        None => document::readable(&state),
    };
    if let Some(token) = &request.creation_token {
        systems.retain(|system| system.creation_token == *token);
    }
    let items = systems
        .iter()
        .map(|system| (system.id.clone(), description(&state, system)));
    page(
        ["FileSystems", "NextMarker"],
        items.collect(),
        &request.marker,
        request.max_items,
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct UpdateFileSystemRequest {
    file_system_id: String,
    throughput_mode: Option<String>,
    provisioned_throughput_in_mibps: Option<f64>,
}

pub(super) async fn update(api: &Api, request: UpdateFileSystemRequest) -> Result<Value, ApiError> {
    let system = change(api, &request.file_system_id, &|_, system| {
        let current = system.throughput_mode.clone();
        let mode = request.throughput_mode.as_deref().unwrap_or(&current);
        set_throughput(system, Some(mode), request.provisioned_throughput_in_mibps)
    })
    .await?;
    Ok(description(&api.newest(), &system))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct FileSystemRequest {
    pub(super) file_system_id: String,
}

impl FileSystemRequest {
    pub(super) async fn find(&self, api: &Api) -> Result<FileSystem, ApiError> {
        find(&*api.read().await?, Kind::FileSystem, &self.file_system_id)
    }
}

/// The files stay on the storage.
pub(super) async fn delete(api: &Api, request: FileSystemRequest) -> Result<Value, ApiError> {
    let id = request.find(api).await?.id;
    document::change(api, &id, |_, stored: Option<FileSystem>| {
        if stored.is_some_and(|system| !system.mount_targets.is_empty()) {
            return Err(conflict(
                ErrorKind::InUse,
                "FileSystemInUse",
                format!("File system {id} has mount targets. Delete them first."),
            ));
        }
        Ok(None)
    })
    .await?;
    Ok(json!({}))
}

//! EFS file systems.

use serde_json::json;

use super::tags::{Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress};
use crate::value::at;

macro_rules! efs {
    ($operation:literal) => {
        concat!("elasticfilesystem:", $operation)
    };
}

const TAGS: Tags = style(
    efs!("TagResource"),
    efs!("UntagResource"),
    |change| json!({"ResourceId": change.id}),
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EFS::FileSystem",
        properties: properties! {
            Replacing: Encrypted = false, KmsKeyId, PerformanceMode = "generalPurpose", AvailabilityZoneName;
            Updatable: ThroughputMode = "bursting", ProvisionedThroughputInMibps, BackupPolicy = {"Status": "DISABLED"}, FileSystemPolicy,
                LifecyclePolicies;
        },
        attributes: &["Arn"],
        id_attribute: Some("FileSystemId"),
        tags: Some(Tags {
            property: "FileSystemTags",
            ..TAGS
        }),
        put: put_file_system,
        delete: |change| change.send_id(efs!("DeleteFileSystem"), "FileSystemId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EFS::MountTarget",
        properties: properties! {
            Replacing: FileSystemId, SubnetId, IpAddress;
            Updatable: SecurityGroups;
        },
        attributes: &["IpAddress"],
        id_attribute: Some("Id"),
        put: |change| {
            let request = change.new.clone();
            let created = change.create(efs!("CreateMountTarget"), request, "MountTargetId")?;
            change.set("IpAddress", at(&created, "IpAddress"));
            if change.updated(&["SecurityGroups"]) {
                let request =
                    json!({"MountTargetId": change.id, "SecurityGroups": change["SecurityGroups"]});
                change.send(efs!("ModifyMountTargetSecurityGroups"), request)?;
            }
            Ok(())
        },
        delete: |change| change.send_id(efs!("DeleteMountTarget"), "MountTargetId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EFS::AccessPoint",
        properties: properties! { Replacing: FileSystemId, PosixUser, RootDirectory = {"Path": "/"}, ClientToken; },
        attributes: &["Arn"],
        id_attribute: Some("AccessPointId"),
        tags: Some(Tags {
            property: "AccessPointTags",
            ..TAGS
        }),
        put: |change| {
            let request = change.new.except(&["AccessPointTags"]);
            let request = request.with_default("ClientToken", change.context.nonce);
            let created = change.create(efs!("CreateAccessPoint"), request, "AccessPointId")?;
            change.set("Arn", at(&created, "AccessPointArn"));
            Ok(())
        },
        delete: |change| change.send_id(efs!("DeleteAccessPoint"), "AccessPointId"),
        ..BASE
    },
];

fn put_file_system(change: &mut Change<'_>) -> Progress {
    // A tag can choose the NFS export, so the tags are part of the creation.
    let request = change
        .new
        .except(&["BackupPolicy", "FileSystemPolicy", "LifecyclePolicies"])
        .renamed("FileSystemTags", "Tags")
        .with("Backup", false)
        .with("CreationToken", change.context.nonce);
    let created = change.create(efs!("CreateFileSystem"), request, "FileSystemId")?;
    change.set("Arn", at(&created, "FileSystemArn"));

    let system = json!({"FileSystemId": change.id});
    if !change.is_new() {
        let throughput = ["ThroughputMode", "ProvisionedThroughputInMibps"];
        change.sync(&throughput, efs!("UpdateFileSystem"), &system)?;
    }
    change.sync(&["BackupPolicy"], efs!("PutBackupPolicy"), &system)?;
    change.sync(
        &["LifecyclePolicies"],
        efs!("PutLifecycleConfiguration"),
        &system,
    )?;

    let calls = [efs!("PutFileSystemPolicy"), efs!("DeleteFileSystemPolicy")];
    change.put_or_remove("FileSystemPolicy", calls, &system, "Policy")
}

//! EFS file systems.

use super::tags::{Tags, style};
use super::{BASE, ResourceType};
use crate::change::{Change, Progress};

macro_rules! efs {
    ($operation:literal) => {
        concat!("elasticfilesystem:", $operation)
    };
}

const TAGS: Tags = style(efs!("TagResource"), efs!("UntagResource"), "ResourceId=$");

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::EFS::FileSystem",
        fixed: "Encrypted KmsKeyId PerformanceMode AvailabilityZoneName",
        mutable: "ThroughputMode ProvisionedThroughputInMibps BackupPolicy FileSystemPolicy LifecyclePolicies",
        attributes: "FileSystemId=$ Arn",
        tags: Some(Tags {
            property: "FileSystemTags",
            ..TAGS
        }),
        put: put_file_system,
        delete: |change| change.send(efs!("DeleteFileSystem"), "FileSystemId=$"),
    },
    ResourceType {
        name: "AWS::EFS::MountTarget",
        fixed: "FileSystemId SubnetId IpAddress",
        mutable: "SecurityGroups",
        attributes: "Id=$ IpAddress",
        put: |change| {
            let target = change.create(efs!("CreateMountTarget"), "*", "MountTargetId")?;
            change.keep(&target, "IpAddress=IpAddress");
            if change.updated("SecurityGroups") {
                change.send(
                    efs!("ModifyMountTargetSecurityGroups"),
                    "MountTargetId=$ SecurityGroups",
                )?;
            }
            Ok(())
        },
        delete: |change| change.send(efs!("DeleteMountTarget"), "MountTargetId=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::EFS::AccessPoint",
        fixed: "FileSystemId PosixUser RootDirectory ClientToken",
        attributes: "AccessPointId=$ Arn",
        tags: Some(Tags {
            property: "AccessPointTags",
            ..TAGS
        }),
        put: |change| {
            let fields = format!("* -AccessPointTags ClientToken|t{}", change.context.nonce);
            let point = change.create(efs!("CreateAccessPoint"), &fields, "AccessPointId")?;
            change.keep(&point, "Arn=AccessPointArn");
            Ok(())
        },
        delete: |change| change.send(efs!("DeleteAccessPoint"), "AccessPointId=$"),
        ..BASE
    },
];

fn put_file_system(change: &mut Change<'_>) -> Progress {
    // A tag can choose the NFS export, so the tags are part of the creation.
    let fields = format!(
        "Encrypted KmsKeyId PerformanceMode AvailabilityZoneName ThroughputMode ProvisionedThroughputInMibps Tags=FileSystemTags \
         Backup='false CreationToken='{}",
        change.context.nonce
    );
    let system = change.create(efs!("CreateFileSystem"), &fields, "FileSystemId")?;
    change.keep(&system, "Arn=FileSystemArn");

    if change.updated("ThroughputMode ProvisionedThroughputInMibps") {
        change.send(
            efs!("UpdateFileSystem"),
            "FileSystemId=$ ThroughputMode|bursting ProvisionedThroughputInMibps",
        )?;
    }
    change.sync(
        "BackupPolicy",
        efs!("PutBackupPolicy"),
        r#"FileSystemId=$ BackupPolicy|{"Status":"DISABLED"}"#,
    )?;
    change.sync(
        "LifecyclePolicies",
        efs!("PutLifecycleConfiguration"),
        "FileSystemId=$ LifecyclePolicies",
    )?;
    change.put_or_remove(
        "FileSystemPolicy",
        (
            efs!("PutFileSystemPolicy"),
            "FileSystemId=$ Policy=~FileSystemPolicy",
        ),
        (efs!("DeleteFileSystemPolicy"), "FileSystemId=$"),
    )
}

//! The routes of Amazon EFS.

use crate::rest_json::Route;

pub(crate) const SCOPE: &str = "elasticfilesystem";
pub(crate) const PREFIX: &str = "/2015-02-01/";

pub(crate) const ROUTES: &[Route] = &[
    ("POST", "file-systems", "CreateFileSystem"),
    ("GET", "file-systems", "DescribeFileSystems"),
    ("PUT", "file-systems/FileSystemId", "UpdateFileSystem"),
    ("DELETE", "file-systems/FileSystemId", "DeleteFileSystem"),
    (
        "PUT",
        "file-systems/FileSystemId/lifecycle-configuration",
        "PutLifecycleConfiguration",
    ),
    (
        "GET",
        "file-systems/FileSystemId/lifecycle-configuration",
        "DescribeLifecycleConfiguration",
    ),
    (
        "PUT",
        "file-systems/FileSystemId/protection",
        "UpdateFileSystemProtection",
    ),
    (
        "PUT",
        "file-systems/FileSystemId/backup-policy",
        "PutBackupPolicy",
    ),
    (
        "GET",
        "file-systems/FileSystemId/backup-policy",
        "DescribeBackupPolicy",
    ),
    (
        "PUT",
        "file-systems/FileSystemId/policy",
        "PutFileSystemPolicy",
    ),
    (
        "GET",
        "file-systems/FileSystemId/policy",
        "DescribeFileSystemPolicy",
    ),
    (
        "DELETE",
        "file-systems/FileSystemId/policy",
        "DeleteFileSystemPolicy",
    ),
    ("POST", "access-points", "CreateAccessPoint"),
    ("GET", "access-points", "DescribeAccessPoints"),
    ("DELETE", "access-points/AccessPointId", "DeleteAccessPoint"),
    ("POST", "mount-targets", "CreateMountTarget"),
    ("GET", "mount-targets", "DescribeMountTargets"),
    (
        "GET",
        "mount-targets/MountTargetId/security-groups",
        "DescribeMountTargetSecurityGroups",
    ),
    (
        "PUT",
        "mount-targets/MountTargetId/security-groups",
        "ModifyMountTargetSecurityGroups",
    ),
    ("DELETE", "mount-targets/MountTargetId", "DeleteMountTarget"),
    ("GET", "resource-tags/ResourceId", "ListTagsForResource"),
    ("POST", "resource-tags/ResourceId", "TagResource"),
    ("DELETE", "resource-tags/ResourceId", "UntagResource"),
];

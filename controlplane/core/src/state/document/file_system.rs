//! EFS file systems. One document includes the access points and mount targets, so that they change atomically.

use std::collections::BTreeMap;

use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};

use super::{Document, TagPairs};
use crate::{ClusterState, Timestamp};

/// The tag that maps a new file system to an existing NFS export.
pub const EXPORT_TAG: &str = "roadstead:nfs-export";

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct FileSystem {
    pub id: String,
    pub creation_token: String,
    pub created_at: Timestamp,
    pub tags: TagPairs,
    pub storage: Storage,
    pub encrypted: bool,
    pub backed_up: bool,
    pub policy: Option<String>,
    pub access_points: BTreeMap<String, AccessPoint>,
    pub mount_targets: BTreeMap<String, MountTarget>,
    // The remaining fields are only stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub kms_key_id: Option<String>,
    pub performance_mode: String,
    pub throughput_mode: String,
    pub provisioned_mibps: Option<f64>,
    pub zone: Option<String>,
    pub lifecycle: Vec<BTreeMap<String, String>>,
    pub allows_overwrite: bool,
}

/// The location of the files. It never changes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Storage {
    /// A shared volume that is named after the file system's ID.
    #[default]
    Local,
    /// A directory of this NFS export that is named after the file system's ID.
    Subdirectory(String),
    /// This whole NFS export.
    Export(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct AccessPoint {
    pub client_token: String,
    pub tags: TagPairs,
    pub user: Option<PosixUser>,
    pub root: RootDirectory,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct PosixUser {
    pub uid: Option<u32>,
    pub gid: Option<u32>,
    pub secondary_gids: Vec<u32>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct RootDirectory {
    pub path: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub creation_info: Option<CreationInfo>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct CreationInfo {
    pub owner_uid: Option<u32>,
    pub owner_gid: Option<u32>,
    pub permissions: String,
}

impl CreationInfo {
    /// Returns `None` unless the permissions are three or four octal digits.
    #[must_use]
    pub fn mode(&self) -> Option<u32> {
        let text = &self.permissions;
        u32::from_str_radix(text, 8)
            .ok()
            .filter(|_| (3..=4).contains(&text.len()) && !text.starts_with('+'))
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct MountTarget {
    pub subnet: String,
    pub vpc: String,
    pub zone: String,
    /// The range of the subnet.
    pub range: Ipv4Net,
    /// A placeholder: nothing listens there.
    pub address: String,
    pub security_groups: Vec<String>,
}

impl FileSystem {
    /// Finds a file system by its own ID, or by that of an access point or mount target.
    #[must_use]
    pub fn find(state: &ClusterState, id: &str) -> Option<Self> {
        if id.starts_with("fs-") {
            return super::find(state, id).ok().flatten();
        }
        Self::mentioning(state, id).find(|system| {
            system.access_points.contains_key(id) || system.mount_targets.contains_key(id)
        })
    }

    /// Parses only the documents that contain an ID.
    fn mentioning(state: &ClusterState, id: &str) -> impl Iterator<Item = Self> {
        state
            .documents_of(Self::KIND)
            .filter(move |(_, text)| text.contains(id))
            .filter_map(|(_, text)| serde_json::from_str(text).ok())
    }
}

/// Returns the ID of a mount target that uses a subnet or security group.
#[must_use]
pub fn mount_target_using(state: &ClusterState, id: &str) -> Option<String> {
    FileSystem::mentioning(state, id)
        .flat_map(|system| system.mount_targets)
        .find(|(_, target)| {
            target.subnet == id || target.security_groups.iter().any(|group| group == id)
        })
        .map(|(id, _)| id)
}

/// Returns the ARN of a file system or access point.
#[must_use]
pub fn arn(state: &ClusterState, id: &str) -> String {
    let kind = if id.starts_with("fsap-") {
        "access-point"
    } else {
        "file-system"
    };
    state
        .arns()
        .of("elasticfilesystem", &format!("{kind}/{id}"))
}

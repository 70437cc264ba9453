//! Volumes with an `efsVolumeConfiguration`.

use serde::{Deserialize, Serialize};

use super::validate::refuse;
use super::volume::is_path;
use super::{NewTaskDefinition, VolumeSource};
use crate::state::document::file_system::{FileSystem, Storage};
use crate::{ClusterState, Rejection};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EfsVolume {
    pub file_system_id: String,
    pub root_directory: Option<String>,
    pub transit_encryption: Option<bool>,
    pub transit_encryption_port: Option<i32>,
    pub authorization: Option<EfsAuthorization>,
    /// The file system is a shared volume. Set at registration.
    pub is_local: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EfsAuthorization {
    pub access_point_id: Option<String>,
    pub iam: Option<bool>,
}

impl EfsVolume {
    #[must_use]
    pub fn access_point(&self) -> Option<&str> {
        self.authorization.as_ref()?.access_point_id.as_deref()
    }

    #[must_use]
    pub fn uses_iam(&self) -> bool {
        self.authorization
            .as_ref()
            .is_some_and(|config| config.iam == Some(true))
    }

    #[must_use]
    pub fn uses_tls(&self) -> bool {
        self.transit_encryption == Some(true)
    }

    #[must_use]
    pub fn root(&self) -> &str {
        self.root_directory.as_deref().unwrap_or("/")
    }

    pub(super) fn check(
        &self,
        name: &str,
        definition: &NewTaskDefinition,
    ) -> Result<(), Rejection> {
        let point = self.access_point();
        let problem = if !is_id("fs-", &self.file_system_id) {
            "'fileSystemId' must be an ID such as fs-0123456789abcdef0."
        } else if point.is_some_and(|id| !is_id("fsap-", id)) {
            "'accessPointId' must be an ID such as fsap-0123456789abcdef0."
        } else if !is_path(&format!("/{}", self.root())) {
            "'rootDirectory' must be a path without '..'."
        } else if point.is_some() && self.root() != "/" {
            "With an access point, 'rootDirectory' must be / or omitted."
        } else if (point.is_some() || self.uses_iam()) && !self.uses_tls() {
            "Access points and IAM authorization require 'transitEncryption' ENABLED."
        } else if self.uses_iam() && definition.task_role_arn.is_none() {
            "IAM authorization requires a 'taskRoleArn'."
        } else if self
            .transit_encryption_port
            .is_some_and(|port| u16::try_from(port).is_err())
        {
            "'transitEncryptionPort' must be 0 to 65535."
        } else {
            return Ok(());
        };
        refuse(format!("Invalid setting for volume '{name}'. {problem}"))
    }
}

fn is_id(prefix: &str, text: &str) -> bool {
    text.strip_prefix(prefix).is_some_and(|digits| {
        (1..=40).contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit())
    })
}

impl NewTaskDefinition {
    /// Returns the EFS volumes and their names.
    pub fn efs_volumes(&self) -> impl Iterator<Item = (&str, &EfsVolume)> {
        self.volumes
            .iter()
            .filter_map(|volume| match &volume.source {
                VolumeSource::Efs(efs) => Some((volume.name.as_str(), efs)),
                VolumeSource::Task
                | VolumeSource::AtLaunch
                | VolumeSource::HostPath(_)
                | VolumeSource::Docker(_) => None,
            })
    }

    /// Records which file systems are shared volumes. Call it before registering the definition.
    pub fn resolve_file_systems(&mut self, state: &ClusterState) -> Result<(), Rejection> {
        let is_local = |id: &str| {
            let stored = crate::state::document::find::<FileSystem>(state, id);
            stored.map(|system| system.is_some_and(|system| system.storage == Storage::Local))
        };
        for volume in &mut self.volumes {
            let name = &volume.name;
            match &mut volume.source {
                VolumeSource::Efs(efs) => efs.is_local = is_local(&efs.file_system_id)?,
                // It would bypass the file system's policy and security groups.
                VolumeSource::Docker(_) if is_local(name)? => {
                    return refuse(format!(
                        "Volume '{name}' is an EFS file system. Mount it with 'efsVolumeConfiguration'."
                    ));
                }
                VolumeSource::Task
                | VolumeSource::AtLaunch
                | VolumeSource::HostPath(_)
                | VolumeSource::Docker(_) => {}
            }
        }
        Ok(())
    }
}

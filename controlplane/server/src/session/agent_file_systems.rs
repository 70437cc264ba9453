//! Tells an agent how to mount the EFS volumes of a task, or why the task may not mount them.

use roadstead_core::ClusterState;
use roadstead_core::id::VolumeId;
use roadstead_core::network::mount_targets;
use roadstead_core::state::document;
use roadstead_core::state::document::file_system::{FileSystem, Storage};
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::state::settings::efs::Assumption;
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_core::state::task_definition::{EfsVolume, TaskDefinition};
use roadstead_proto::ecs::FileSystemMount;

use crate::access::{file_system, task_role};

/// The options that AWS recommends for mounting EFS without its helper.
const EFS_OPTIONS: &str =
    "nfsvers=4.1,rsize=1048576,wsize=1048576,hard,timeo=600,retrans=2,noresvport";

/// The agent records them when it admits the task, so a running task needs none.
pub(crate) fn mounts(
    state: &ClusterState,
    task: &Task,
    definition: &TaskDefinition,
) -> Vec<FileSystemMount> {
    if task.last_status != LastStatus::Pending {
        return Vec::new();
    }
    definition
        .content
        .efs_volumes()
        .map(|(name, volume)| {
            let mut mount = FileSystemMount {
                volume: Some(name.to_owned()),
                root_directory: Some(volume.root().to_owned()),
                ..FileSystemMount::default()
            };
            let resolver = Resolver {
                state,
                task,
                definition,
                volume,
            };
            mount.error = resolver
                .resolve(&mut mount)
                .err()
                .map(|error| format!("file system {} {error}", volume.file_system_id));
            mount
        })
        .collect()
}

struct Resolver<'a> {
    state: &'a ClusterState,
    task: &'a Task,
    definition: &'a TaskDefinition,
    volume: &'a EfsVolume,
}

impl Resolver<'_> {
    fn resolve(&self, mount: &mut FileSystemMount) -> Result<(), String> {
        match FileSystem::find(self.state, &self.volume.file_system_id) {
            Some(system) => {
                self.authorize(&system, mount)?;
                self.locate(&system, mount)?;
                self.apply_access_point(&system, mount)
            }
            // Mounting it as a file system of AWS would skip its policy and security groups.
            None if document::is_stored::<FileSystem>(self.state, &self.volume.file_system_id) => {
                Err("cannot be read; run `ctl doctor`".to_owned())
            }
            None if self.volume.is_local => Err("has been deleted".to_owned()),
            None => self.in_aws(mount),
        }
    }

    fn assumes(&self, assumption: Assumption) -> bool {
        self.state.settings.efs.assumptions.contains(&assumption)
    }

    fn authorize(&self, system: &FileSystem, mount: &mut FileSystemMount) -> Result<(), String> {
        let Self {
            state,
            task,
            definition,
            volume,
        } = *self;
        if !mount_targets::admit(state, system, task, definition.content.network_mode) {
            return Err(
                "needs a mount target whose security groups allow TCP port 2049 from this task"
                    .to_owned(),
            );
        }
        let client = if volume.uses_iam() {
            let role = task_role::role_of(state, task, definition)
                .ok_or("needs a task role that exists here and trusts ecs-tasks.amazonaws.com")?;
            Some(Principal::Session(Session::new(role, task.id.to_string())))
        } else {
            None
        };
        let allows =
            |action: &str| file_system::allows(state, system, volume, client.as_ref(), action);
        if !allows("ClientMount") {
            return Err(
                "denies access: allow elasticfilesystem:ClientMount in its policy or the task role"
                    .to_owned(),
            );
        }
        mount.read_only = Some(!allows("ClientWrite"));
        mount.denies_root =
            Some(!allows("ClientRootAccess") && !self.assumes(Assumption::TrustedUsers));
        Ok(())
    }

    fn locate(&self, system: &FileSystem, mount: &mut FileSystemMount) -> Result<(), String> {
        let export = match &system.storage {
            Storage::Local => {
                let id = VolumeId::new(&self.task.cluster, &system.id);
                if self.volume.is_local && self.state.volumes.contains_key(&id) {
                    return Ok(());
                }
                return Err(
                    "is a local volume of another cluster; use an NFS export to share files"
                        .to_owned(),
                );
            }
            Storage::Subdirectory(export) => {
                mount.subdirectory = Some(system.id.clone());
                export
            }
            Storage::Export(export) => export,
        };
        mount.device = Some(export.clone());
        if self.volume.uses_tls() && !self.assumes(Assumption::EncryptedNetwork) {
            mount.options.push("xprtsec=tls".to_owned());
        }
        Ok(())
    }

    fn apply_access_point(
        &self,
        system: &FileSystem,
        mount: &mut FileSystemMount,
    ) -> Result<(), String> {
        let Some(id) = self.volume.access_point() else {
            return Ok(());
        };
        let point = system
            .access_points
            .get(id)
            .ok_or_else(|| format!("has no access point {id}"))?;
        mount.root_directory = Some(point.root.path.clone());
        if let Some(info) = &point.root.creation_info {
            mount.mode = info.mode();
            mount.owner_uid = info.owner_uid;
            mount.owner_gid = info.owner_gid;
        }
        if let Some(user) = &point.user
            && !self.assumes(Assumption::TrustedUsers)
        {
            mount.uid = user.uid;
            mount.gids = user
                .gid
                .iter()
                .chain(&user.secondary_gids)
                .copied()
                .collect();
        }
        Ok(())
    }

    /// AWS enforces the access point, the policy and the security groups.
    fn in_aws(&self, mount: &mut FileSystemMount) -> Result<(), String> {
        let Self {
            state,
            task,
            definition,
            volume,
        } = *self;
        let id = &volume.file_system_id;
        let region = state.settings.aws.region.as_ref().ok_or(
            "does not exist here; if it is in AWS, run `ctl setting set aws-region REGION`",
        )?;
        if !volume.uses_tls() {
            mount.device = Some(format!("{id}.efs.{region}.amazonaws.com:/"));
            mount.options.push(EFS_OPTIONS.to_owned());
            return Ok(());
        }
        mount.efs_helper = Some(true);
        mount.device = Some(format!("{id}:/"));
        mount.options.push(format!("tls,region={region}"));
        mount
            .options
            .extend(volume.access_point().map(|id| format!("accesspoint={id}")));
        if volume.uses_iam() {
            task_role::aws_role_of(state, task, definition)
                .ok_or("needs a task role in an account of the setting aws-accounts")?;
            mount.options.push("iam".to_owned());
        }
        Ok(())
    }
}

//! CDI's `containerEdits`, and their effect on a container's OCI runtime specification.
//!
//! An unknown field is an error, because a container that lacks some of its edits would fail in obscure ways.

use std::collections::BTreeSet;
use std::fs;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::sys::stat::{major, minor};
use oci_spec::runtime::{self as oci, LinuxDeviceType};
use serde::Deserialize;

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct Edits {
    env: Vec<String>,
    device_nodes: Vec<DeviceNode>,
    mounts: Vec<Mount>,
    hooks: Vec<Hook>,
    additional_gids: Vec<u32>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct DeviceNode {
    path: PathBuf,
    host_path: Option<PathBuf>,
    r#type: Option<LinuxDeviceType>,
    #[serde(default)]
    major: i64,
    #[serde(default)]
    minor: i64,
    file_mode: Option<u32>,
    /// Letters of `rwm`, or `none`. Empty means `rwm`.
    #[serde(default)]
    permissions: String,
    uid: Option<u32>,
    gid: Option<u32>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Mount {
    host_path: PathBuf,
    container_path: PathBuf,
    r#type: Option<String>,
    #[serde(default)]
    options: Vec<String>,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Hook {
    hook_name: Stage,
    path: PathBuf,
    args: Option<Vec<String>>,
    env: Option<Vec<String>>,
    timeout: Option<i64>,
}

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Stage {
    Prestart,
    CreateRuntime,
    CreateContainer,
    StartContainer,
    Poststart,
    Poststop,
}

impl Edits {
    pub(super) fn host_nodes(&self) -> BTreeSet<&Path> {
        self.device_nodes.iter().map(DeviceNode::on_host).collect()
    }

    /// Validates the edits, and completes the device nodes from those of the host.
    pub(super) fn resolve(&self) -> Result<Self, String> {
        if let Some(variable) = self
            .env
            .iter()
            .find(|variable| matches!(variable.find('='), None | Some(0)))
        {
            return Err(format!(
                "the environment variable `{variable}` must be NAME=VALUE"
            ));
        }
        let mut resolved = self.clone();
        for node in &mut resolved.device_nodes {
            node.resolve()
                .map_err(|error| format!("{}: {error}", node.on_host().display()))?;
        }
        Ok(resolved)
    }

    /// Applies resolved edits. They replace a variable, device or mount of the same name.
    pub(crate) fn apply(&self, spec: &mut oci::Spec) {
        let process = spec.process_mut().get_or_insert_default();
        let env = process.env_mut().get_or_insert_default();
        for variable in &self.env {
            env.retain(|existing| existing.split('=').next() != variable.split('=').next());
            env.push(variable.clone());
        }
        let groups = process
            .user_mut()
            .additional_gids_mut()
            .get_or_insert_default();
        for gid in &self.additional_gids {
            // CDI never grants the root group.
            if *gid != 0 && !groups.contains(gid) {
                groups.push(*gid);
            }
        }
        let user = process.user().clone();
        for node in &self.device_nodes {
            node.add_to(spec.linux_mut().get_or_insert_default(), &user);
        }
        for mount in &self.mounts {
            mount.add_to(spec.mounts_mut().get_or_insert_default());
        }
        for hook in &self.hooks {
            hook.add_to(spec.hooks_mut().get_or_insert_default());
        }
    }
}

impl DeviceNode {
    fn on_host(&self) -> &Path {
        self.host_path.as_deref().unwrap_or(&self.path)
    }

    fn resolve(&mut self) -> Result<(), String> {
        if self.permissions != "none"
            && !self
                .permissions
                .chars()
                .all(|letter| "rwm".contains(letter))
        {
            return Err("`permissions` must be letters of rwm, or none".to_owned());
        }
        match self.r#type {
            Some(LinuxDeviceType::C | LinuxDeviceType::B) if self.major != 0 => return Ok(()),
            Some(LinuxDeviceType::C | LinuxDeviceType::B) | None => {}
            Some(_) => return Err("`type` must be c or b".to_owned()),
        }
        let metadata = fs::metadata(self.on_host()).map_err(|error| error.to_string())?;
        self.r#type = Some(match metadata.file_type() {
            kind if kind.is_char_device() => LinuxDeviceType::C,
            kind if kind.is_block_device() => LinuxDeviceType::B,
            _ => return Err("not a device".to_owned()),
        });
        // The host's numbers win: those of nvidia-uvm can change at each boot.
        self.major = major(metadata.rdev()).cast_signed();
        self.minor = minor(metadata.rdev()).cast_signed();
        self.file_mode.get_or_insert(metadata.mode());
        Ok(())
    }

    fn add_to(&self, linux: &mut oci::Linux, user: &oci::User) {
        let mut device = oci::LinuxDevice::default();
        device
            .set_path(self.path.clone())
            .set_typ(self.r#type.unwrap_or(LinuxDeviceType::C))
            .set_major(self.major)
            .set_minor(self.minor)
            .set_file_mode(self.file_mode.map(|mode| mode & 0o777))
            .set_uid(self.uid.or(Some(user.uid())))
            .set_gid(self.gid.or(Some(user.gid())));
        if self.permissions != "none" {
            let access = if self.permissions.is_empty() {
                "rwm"
            } else {
                &self.permissions
            };
            let mut rule = oci::LinuxDeviceCgroup::from(&device);
            rule.set_access(Some(access.to_owned()));
            let resources = linux.resources_mut().get_or_insert_default();
            resources.devices_mut().get_or_insert_default().push(rule);
        }
        let devices = linux.devices_mut().get_or_insert_default();
        devices.retain(|existing| *existing.path() != self.path);
        devices.push(device);
    }
}

impl Mount {
    fn add_to(&self, mounts: &mut Vec<oci::Mount>) {
        let mut mount = oci::Mount::default();
        mount
            .set_destination(self.container_path.clone())
            .set_source(Some(self.host_path.clone()))
            .set_typ(self.r#type.clone())
            .set_options(Some(self.options.clone()));
        mounts.retain(|existing| *existing.destination() != self.container_path);
        // It must not hide the mounts inside it.
        let inside = mounts
            .iter()
            .position(|existing| existing.destination().starts_with(&self.container_path));
        mounts.insert(inside.unwrap_or(mounts.len()), mount);
    }
}

impl Hook {
    fn add_to(&self, hooks: &mut oci::Hooks) {
        let mut hook = oci::Hook::default();
        hook.set_path(self.path.clone())
            .set_args(self.args.clone())
            .set_env(self.env.clone())
            .set_timeout(self.timeout);
        let stage = match self.hook_name {
            Stage::Prestart => hooks.prestart_mut(),
            Stage::CreateRuntime => hooks.create_runtime_mut(),
            Stage::CreateContainer => hooks.create_container_mut(),
            Stage::StartContainer => hooks.start_container_mut(),
            Stage::Poststart => hooks.poststart_mut(),
            Stage::Poststop => hooks.poststop_mut(),
        };
        stage.get_or_insert_default().push(hook);
    }
}

//! Exposes host devices to containers.

use std::fs;
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use nix::sys::stat::{major, minor};
use oci_spec::OciSpecError;
use oci_spec::runtime::{LinuxDevice, LinuxDeviceBuilder, LinuxDeviceType};
use roadstead_client::proto::ecs::{ContainerDefinition, Device};

/// Paths under `/dev` that are specific to the host and are never passed to containers.
const NOT_DEVICES: [&str; 7] = [
    "/dev/pts",
    "/dev/shm",
    "/dev/fd",
    "/dev/mqueue",
    "/dev/.lxc",
    "/dev/.udev",
    "/dev/console",
];

/// An error exposing a device to a container.
#[derive(Debug, thiserror::Error)]
pub(super) enum DeviceError {
    #[error("cannot read the device {path}")]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{0} is no device")]
    None(PathBuf),
    #[error("cannot describe a device")]
    Build(#[from] OciSpecError),
}

/// A device and its cgroup permissions: `r`, `w`, `m`.
#[derive(Debug, Clone)]
pub(super) struct Granted {
    pub(super) device: LinuxDevice,
    pub(super) access: String,
}

/// Returns the devices that a container requests, or all devices if it is privileged.
pub(super) fn granted(definition: &ContainerDefinition) -> Result<Vec<Granted>, DeviceError> {
    let mut granted = Vec::new();
    let privileged = definition.privileged == Some(true);
    if privileged {
        let dev = Path::new("/dev");
        find(dev, dev, "rwm", &mut granted)?;
    }
    let devices = definition.linux_parameters.iter();
    for device in devices.flat_map(|linux| &linux.devices) {
        let host = Path::new(device.host_path.as_deref().unwrap_or_default());
        let inside = device.container_path.as_deref().map_or(host, Path::new);
        if privileged && inside == host {
            continue;
        }
        let before = granted.len();
        find(host, inside, &access(device), &mut granted)?;
        if granted.len() == before {
            return Err(DeviceError::None(host.to_owned()));
        }
    }
    Ok(granted)
}

fn access(device: &Device) -> String {
    let letter = |name: &String| match name.as_str() {
        "read" => 'r',
        "write" => 'w',
        _ => 'm',
    };
    if device.permissions.is_empty() {
        return "rwm".to_owned();
    }
    device.permissions.iter().map(letter).collect()
}

/// Adds the device at a path, or all below a directory.
fn find(
    host: &Path,
    inside: &Path,
    access: &str,
    granted: &mut Vec<Granted>,
) -> Result<(), DeviceError> {
    if NOT_DEVICES.iter().any(|path| host == Path::new(path)) {
        return Ok(());
    }
    let error = |cause| DeviceError::Read {
        path: host.to_owned(),
        cause,
    };
    let metadata = fs::metadata(host).map_err(error)?;
    let kind = metadata.file_type();
    if kind.is_dir() {
        for entry in fs::read_dir(host).map_err(error)? {
            let entry = entry.map_err(error)?;
            // Skip symlinks: they point to devices that are found anyway, or outside this directory.
            if !entry.file_type().map_err(error)?.is_symlink() {
                find(
                    &entry.path(),
                    &inside.join(entry.file_name()),
                    access,
                    granted,
                )?;
            }
        }
        return Ok(());
    }
    let kind = if kind.is_char_device() {
        LinuxDeviceType::C
    } else if kind.is_block_device() {
        LinuxDeviceType::B
    } else {
        return Ok(());
    };
    let number = |number: u64| i64::try_from(number).unwrap_or_default();
    let device = LinuxDeviceBuilder::default()
        .path(inside)
        .typ(kind)
        .major(number(major(metadata.rdev())))
        .minor(number(minor(metadata.rdev())))
        .file_mode(metadata.mode() & 0o777)
        .uid(metadata.uid())
        .gid(metadata.gid());
    granted.push(Granted {
        device: device.build()?,
        access: access.to_owned(),
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use roadstead_client::proto::ecs::LinuxParameters;

    #[test]
    fn a_privileged_container_also_gets_a_device_at_its_container_path() {
        let definition = ContainerDefinition {
            privileged: Some(true),
            linux_parameters: Some(LinuxParameters {
                devices: vec![Device {
                    host_path: Some("/dev/null".into()),
                    container_path: Some("/dev/sink".into()),
                    permissions: Vec::new(),
                }],
                ..LinuxParameters::default()
            }),
            ..ContainerDefinition::default()
        };
        let devices = granted(&definition).unwrap();
        let last = &devices.last().unwrap().device;
        assert_eq!(last.path().as_path(), Path::new("/dev/sink"));
    }
}

//! Runs `mount.nfs` or `mount.efs`.

use std::path::Path;
use std::process::Stdio;

use roadstead_client::proto::ecs::{ContainerDefinition, FileSystemMount};
use tokio::process::Command;

pub(super) async fn run(
    mount: &FileSystemMount,
    container: &ContainerDefinition,
    point: &Path,
) -> Result<(), String> {
    let (binary, package) = if mount.efs_helper() {
        ("mount.efs", "amazon-efs-utils")
    } else {
        ("mount.nfs", "nfs-common or nfs-utils")
    };
    let has_option = |name: &str| mount.options.iter().any(|option| option == name);
    let mut options = mount.options.clone();
    // Without `retry=0`, the timeout would hide the helper's error.
    options.push("nodev,nosuid,retry=0".to_owned());
    if has_option("iam") {
        // Otherwise the helper would use the host's role.
        let path =
            credentials_path(container).ok_or("the container has no credentials of a task role")?;
        options.push(format!("awscredsuri={path}"));
    }
    let device = mount.device();
    let output = Command::new(binary)
        .arg(device)
        .arg(point)
        .arg("-o")
        .arg(options.join(","))
        .stdin(Stdio::null())
        .kill_on_drop(true)
        .output()
        .await
        .map_err(|error| format!("cannot run {binary}: {error}; install {package} on this host"))?;
    if output.status.success() {
        return Ok(());
    }
    let hint = if has_option("xprtsec=tls") {
        "; transitEncryption needs NFS over TLS, or encrypted-network in the setting efs-assume"
    } else {
        ""
    };
    let mut message = String::from_utf8_lossy(&output.stderr).into_owned();
    if let Some(path) = credentials_path(container) {
        message = message.replace(path, "/...");
    }
    Err(format!("{device}: {:.600}{hint}", message.trim()))
}

/// A task definition can override the variable, so it must not be able to add mount options.
fn credentials_path(container: &ContainerDefinition) -> Option<&str> {
    let path = container
        .environment
        .iter()
        .find(|variable| variable.name() == "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI")?
        .value();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"/-_.".contains(&byte);
    (path.starts_with('/') && path.bytes().all(is_plain)).then_some(path)
}

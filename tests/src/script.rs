//! Runs a Python script of `tests/e2e` against several hosts.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::{Hosts, binaries, debian};

/// Starts the hosts, and returns the command that runs the script.
pub async fn prepare(
    ctl: &Path,
    script: &str,
    count: u8,
    images: &[&str],
) -> anyhow::Result<(Hosts, Command)> {
    let archives = anyhow::Result::<Vec<_>>::from_iter(
        images.iter().map(|name| Ok((name, debian::archive(name)?))),
    )?;
    let mut hosts = Hosts::new(count + 1)?;
    anyhow::ensure!(
        ctl.ends_with("ctl"),
        "the script needs a binary named ctl, not {}",
        ctl.display()
    );
    for host in 0..count {
        ctl.clone_into(&mut hosts.host(host.into()).program);
    }
    hosts.start_control_plane(&[0]).await?;
    for host in 0..count.into() {
        hosts.start_agent(host).await?;
    }
    hosts.start_load_balancer(0).await?;
    let described = Vec::from_iter((0..=count.into()).map(|host: usize| json!({"address": hosts[host].address(), "namespace": hosts[host].namespace(), "instance": hosts[host].container_instance_id().ok(), "data": hosts[host].data_directory("agent")})));
    let mut command = Command::new("nsenter");
    command
        .arg(format!("--net=/run/netns/{}", hosts[0].namespace()))
        .args([
            binaries::python_with_boto3()?,
            "-uB",
            &format!("{}/e2e/{script}.py", env!("CARGO_MANIFEST_DIR")),
        ])
        .env(
            "PYTHONPATH",
            concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/projects"),
        )
        .env(
            "PATH",
            format!(
                "{}:{}",
                ctl.with_file_name("").display(),
                std::env::var("PATH")?
            ),
        )
        .env(
            "ROADSTEAD_ENDPOINT",
            format!(
                "unix:{}",
                hosts[0]
                    .data_directory("controlplane")
                    .join("server.sock")
                    .display()
            ),
        )
        .env("HOSTS", json!(described).to_string())
        .env("ARCHIVES", json!(archives).to_string());
    Ok((hosts, command))
}

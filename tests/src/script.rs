//! Runs a Python script of `tests/e2e` against several hosts.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context as _, bail, ensure};
use serde_json::json;

use crate::cluster::Role;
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
    ensure!(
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
            format!(
                "{0}/python:{0}/e2e/projects:{0}/e2e/volume_snapshots",
                env!("CARGO_MANIFEST_DIR")
            ),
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

/// Runs a script in `directory`. It causes a fault by printing `!FAULT HOST`, and then reads one line. Host 0 has the only server.
pub async fn run_with_faults(
    script: &str,
    count: u8,
    images: &[&str],
    directory: &Path,
) -> anyhow::Result<()> {
    let (mut hosts, mut command) = prepare(&binaries::ctl(), script, count, images).await?;
    let mut child = command
        .current_dir(directory)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let (mut replies, output) = child
        .stdin
        .take()
        .zip(child.stdout.take())
        .context("no pipes")?;
    for line in BufReader::new(output).lines() {
        let line = line?;
        println!("{line}");
        let Some((fault, host)) = line
            .strip_prefix('!')
            .and_then(|request| request.split_once(' '))
        else {
            continue;
        };
        let (host, mut reply) = (hosts.host(host.parse()?), String::new());
        match fault {
            "power_off" => host.power_off().await?,
            "power_on" => host.power_on()?,
            "cut_off" => host.cut_off()?,
            "heal" => host.heal()?,
            "kill_agent" => host.role(Role::Agent)?.kill()?,
            "start_agent" => host.role(Role::Agent)?.start_again()?,
            "kill_server" => host.role(Role::Server)?.kill()?,
            "start_server" => host.role(Role::Server)?.start_again()?,
            "lose_server" => {
                host.lose_server()?;
                reply = host.data_directory("controlplane").display().to_string();
            }
            "start_restored_server" => host.start_server()?,
            "init_output" => reply = host.init_output.replace('\n', " "),
            "agent_pid" => reply = host.role(Role::Agent)?.pid()?.to_string(),
            _ => bail!("unknown fault {fault}"),
        }
        writeln!(replies, "{reply}")?;
    }
    let status = child.wait()?;
    ensure!(status.success(), "{script}.py: {status}");
    hosts.finish().await
}

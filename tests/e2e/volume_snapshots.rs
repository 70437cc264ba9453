//! Snapshots, moves, failovers and replicas on several hosts. The steps are in the Python files beside this one.

use std::io::{BufRead as _, BufReader, Write as _};
use std::process::Stdio;

use anyhow::{Context as _, bail, ensure};
use roadstead_tests::cluster::Role;

/// Runs a script, which causes a fault by printing `!FAULT HOST` and then reads one line. Host 0 has the only server.
async fn run(script: &str, count: u8, images: &[&str]) -> anyhow::Result<()> {
    let (mut hosts, mut command) = roadstead_tests::script::prepare(
        &roadstead_tests::binaries::ctl(),
        &format!("volume_snapshots/{script}"),
        count,
        images,
    )
    .await?;
    let directory = tempfile::tempdir()?;
    let mut child = command
        .current_dir(&directory)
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
            "agent_pid" => reply = host.role(Role::Agent)?.pid()?.to_string(),
            _ => bail!("unknown fault {fault}"),
        }
        writeln!(replies, "{reply}")?;
    }
    let status = child.wait()?;
    ensure!(status.success(), "{script}.py: {status}");
    hosts.finish().await
}

#[tokio::test]
async fn a_volume_is_snapshotted_restored_moved_and_failed_over() -> anyhow::Result<()> {
    run("lifecycle", 2, &[]).await
}

#[tokio::test]
async fn a_backup_from_before_a_failover_does_not_bring_back_older_data() -> anyhow::Result<()> {
    run("restore", 2, &[]).await
}

#[tokio::test]
#[ignore = "waits for timeouts: `make test-long`"]
async fn interrupted_snapshots_and_moves_lose_nothing() -> anyhow::Result<()> {
    run("faults", 2, &[]).await
}

#[tokio::test]
#[ignore = "waits for leases to expire: `make test-long`"]
async fn clients_never_reach_two_writers() -> anyhow::Result<()> {
    run("fencing", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs MinIO: `make test-long`"]
async fn a_compose_project_fails_over_from_a_bucket() -> anyhow::Result<()> {
    run("bucket", 2, &[]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgresql_keeps_its_rows_through_moves_and_a_lost_host() -> anyhow::Result<()> {
    run("postgresql", 3, &["postgres"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn the_patroni_guide_loses_no_acknowledged_write() -> anyhow::Result<()> {
    run("patroni_guide", 4, &["patroni"]).await
}

#[tokio::test]
#[ignore = "`make bench-volumes` runs it with large databases, and `make test-long` with a small one"]
async fn the_volume_benchmark_runs() -> anyhow::Result<()> {
    run("benchmark", 2, &["postgres"]).await
}

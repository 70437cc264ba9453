//! `ctl why` traces a stopped task back to the command that caused it, and the action log survives the loss of any
//! server.

use std::fs;
use std::path::Path;
use std::process::{Command, Output};
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Client, Cluster, Process, binaries, eventually, sample};

const DEADLINE: Duration = Duration::from_secs(30);

fn printed(output: Output) -> anyhow::Result<String> {
    ensure!(
        output.status.success(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    Ok(String::from_utf8(output.stdout)?)
}

/// Waits until the output of `read` contains all `parts` in order, and returns it.
async fn wait_for_output(
    parts: &[&str],
    read: impl Fn() -> anyhow::Result<String>,
) -> anyhow::Result<String> {
    eventually(DEADLINE, "the actions", async || {
        let text = read()?;
        let mut rest = text.as_str();
        for part in parts {
            (_, rest) = rest
                .split_once(part)
                .with_context(|| format!("no {part:?} in its place:\n{text}"))?;
        }
        Ok(Some(text))
    })
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_task_is_explained_from_its_command_to_its_end_and_a_host_by_its_notice()
-> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let notice = cluster.directory().join("end-notice");
    cluster
        .add_agent(&["--end-notice-file", &notice.to_string_lossy()])
        .await?;
    cluster.add_load_balancer(&[]).await?;
    cluster.import_archive(&sample::archive("v1")?)?;
    Web::start(&cluster.client, 1).await?;
    let task = cluster.client.tasks(WEB, "RUNNING").await?.remove(0);
    let why = |cluster: &Cluster, name: &str| printed(cluster.ctl(&["why", name])?);

    fs::write(&notice, "new disk\n")?;
    let drained = [
        "is DRAINING",
        "registered",
        "began to drain",
        "end notice: new disk",
    ];
    wait_for_output(&drained, || why(&cluster, task.container_instance_arn())).await?;
    let waits = [
        "1 running, 1 desired. It was unable to place",
        "is draining",
        "was created",
    ];
    wait_for_output(&waits, || why(&cluster, WEB)).await?;

    cluster.client.scale(WEB, 0).await?;
    let chain = [
        "is STOPPED",
        "Service web was created",
        "[CreateService by root (local)]",
        "was placed on",
        "wanted 1 and had none",
        "pull",
        "started its containers",
        "became healthy in target group web",
        "began to drain",
        "from 1 to 0. [UpdateService by root (local)]",
        "was asked to stop",
        "left the load balancers",
        "stopped: ",
        "exit code",
    ];
    let before = wait_for_output(&chain, || why(&cluster, task.task_arn())).await?;
    cluster.role(Role::Server)?.kill()?;
    cluster.role(Role::Server)?.start_again()?;
    assert_eq!(
        wait_for_output(&chain, || why(&cluster, task.task_arn())).await?,
        before
    );

    let refusal = why(&cluster, "nothing").unwrap_err().to_string();
    assert!(refusal.contains("has no task, service or"), "{refusal}");
    cluster.finish().await
}

fn endpoint(directory: &Path, server: usize) -> String {
    format!("unix:{}/{server}.sock", directory.display())
}

fn start_server(directory: &Path, id: usize) -> anyhow::Result<Process> {
    let members = [1, 2, 3].map(|id| format!("{id}={}", endpoint(directory, id)));
    let arguments = [
        "controlplane".to_owned(),
        format!("--id={id}"),
        format!("--data-dir={}/{id}", directory.display()),
        format!("--listen={}", endpoint(directory, id)),
        format!("--member={}", members.join(",")),
        "--aws-bind=127.0.0.1:0".to_owned(),
    ];
    Process::start(
        "server",
        &binaries::ctl(),
        arguments,
        directory.join(format!("{id}.log")),
    )
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn events_are_followed_through_a_failover_and_read_without_a_quorum() -> anyhow::Result<()> {
    let directory = tempfile::Builder::new().prefix("rsw").tempdir()?;
    let directory = directory.path();
    let mut servers = (1..=3)
        .map(|id| start_server(directory, id))
        .collect::<anyhow::Result<Vec<_>>>()?;
    let flag = |server| format!("--endpoint={}", endpoint(directory, server));
    let ctl = |server, arguments: &[&str]| {
        printed(
            Command::new(binaries::ctl())
                .arg(flag(server))
                .args(arguments)
                .output()?,
        )
    };
    let create = async |server, name: &str| {
        wait_for_output(&[name], || ctl(server, &["cluster", "create", name])).await
    };
    // Two of these requests are forwarded to the leader, along with the caller's identity.
    for (server, name) in [(1, "default"), (2, "second"), (3, "third")] {
        create(server, name).await?;
    }
    let lines = ["default", "second", "third", "after"]
        .map(|name| format!("Cluster created: {name}. [CreateCluster by root (local)]"));
    let lines = lines.each_ref().map(String::as_str);
    let members = Client::new(&directory.join("1.sock"))?.members().await?;
    let leader = 1 + members
        .iter()
        .position(|member| member.leader == Some(true))
        .context("no leader")?;
    let (stays, other) = (leader % 3 + 1, (leader + 1) % 3 + 1);

    let log = directory.join("events.log");
    let arguments = ["events", "-f", &flag(leader), &flag(stays)];
    let _follower = Process::start("events", &binaries::ctl(), arguments, log.clone())?;
    let followed = || Ok(fs::read_to_string(&log)?);
    wait_for_output(&lines[..3], followed).await?;
    servers[leader - 1].kill()?;
    create(stays, "after").await?;
    assert_eq!(
        wait_for_output(&lines, followed)
            .await?
            .matches("Cluster created")
            .count(),
        4
    );

    // A server that lacks the history, like one that has just joined, asks the others.
    fs::remove_dir_all(directory.join(format!("{other}/actions")))?;
    wait_for_output(&lines, || ctl(other, &["events"])).await?;
    servers[other - 1].kill()?;
    wait_for_output(&lines, || ctl(stays, &["events", "--since", "1h"])).await?;
    Ok(())
}

//! Container logs remain available after their host is lost.

use std::fs;
use std::path::Path;

use anyhow::Context;
use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Hosts, eventually};

use super::story::{AGENT, DEADLINE, SERVERS};

/// The sample service's startup message.
const LINE: &str = "v1 serves on port 8080";

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_log_outlives_its_host_and_one_of_the_servers() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    let client = hosts.client()?;
    Web::start(&client, 2).await?;
    let instance = hosts.host(AGENT).container_instance_id()?;
    let tasks = client.tasks(WEB, "RUNNING").await?;
    let there = tasks.iter().find(|task| {
        let on = task.container_instance_arn.as_deref().unwrap_or_default();
        on.ends_with(&instance)
    });
    let arn = there.and_then(|task| task.task_arn.as_deref());
    let arn = arn.context("no task is on the host that will be lost")?;
    let task = arn.rsplit('/').next().unwrap_or(arn);

    let mut copies = Vec::new();
    for host in SERVERS {
        let data = hosts.host(host).data_directory("controlplane");
        copies.push((host, data.join("logs").join(task).join(WEB)));
    }
    let keepers = eventually(DEADLINE, "two copies of the log", async || {
        let has = copies.iter().filter(|(_, folder)| has_line(folder));
        let keepers: Vec<usize> = has.map(|(host, _)| *host).collect();
        Ok((keepers.len() == 2).then_some(keepers))
    })
    .await?;
    hosts.host(AGENT).cut_off()?;
    // The loss of the host is not detected yet, so the server first tries its agent and fails.
    let early = hosts.host(keepers[0]).ctl(&["task", "logs", task], "")?;
    assert!(early.contains(LINE), "{early}");
    hosts.host(keepers[0]).role(Role::Server)?.kill()?;

    let others = SERVERS.into_iter().filter(|host| *host != keepers[0]);
    for host in others {
        let of_task = hosts.host(host).ctl(&["task", "logs", task], "")?;
        assert!(of_task.contains(LINE), "{of_task}");
        let of_service = hosts.host(host).ctl(&["logs", WEB], "")?;
        assert!(of_service.matches(LINE).count() >= 2, "{of_service}");
    }

    hosts.host(keepers[0]).role(Role::Server)?.start_again()?;
    hosts.host(AGENT).heal()?;
    hosts.finish().await
}

fn has_line(folder: &Path) -> bool {
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let mut texts = files.filter_map(|file| fs::read_to_string(file.path()).ok());
    texts.any(|text| text.contains(LINE))
}

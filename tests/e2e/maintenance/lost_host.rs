//! Follows docs/guides/operations/lost-host.md on three hosts that each have all roles.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use roadstead_tests::http::{self, Url};
use roadstead_tests::web::Web;
use roadstead_tests::{Host, Hosts, eventually};
use serde_json::{Value, json};
use tokio::task::JoinSet;

use super::story::{DEADLINE, SERVERS, ctl, json, until_healthy};
use crate::fault_reports::notifications::Webhook;

const RUNBOOK: &str = include_str!("../../../docs/guides/operations/lost-host.md");
const SPARE: usize = 3;
/// A request that takes longer hangs.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Copy)]
enum Victim {
    /// It is also the first server.
    Leader,
    Follower,
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow: `make test-long`"]
async fn the_runbook_replaces_the_leaders_host() -> anyhow::Result<()> {
    follow_runbook(Hosts::new(4)?.tolerating_stalls(), Victim::Leader)
        .await
        .map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a quiet machine: `make test-long`"]
async fn no_request_hangs_later_than_three_seconds_after_losing_the_leader() -> anyhow::Result<()> {
    let last_failure = follow_runbook(Hosts::new(4)?, Victim::Leader).await?;
    assert!(last_failure < Duration::from_secs(3), "{last_failure:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a quiet machine: `make test-long`"]
async fn no_request_hangs_later_than_three_seconds_after_losing_a_follower() -> anyhow::Result<()> {
    let last_failure = follow_runbook(Hosts::new(4)?, Victim::Follower).await?;
    assert!(last_failure < Duration::from_secs(3), "{last_failure:?}");
    Ok(())
}

/// Returns how long after the loss the last failed request began.
async fn follow_runbook(mut hosts: Hosts, victim: Victim) -> anyhow::Result<Duration> {
    // The operator has joined while there was only one server.
    hosts.start_control_plane(&[0]).await?;
    let token = ctl(&hosts[0], "token create --role operator")?;
    run(
        &hosts[SPARE],
        &format!(
            "ctl join --server {} <<<{}",
            hosts[0].endpoint(),
            token.trim()
        ),
    )?;
    hosts.add_servers(0, &SERVERS[1..]).await?;
    run(&hosts[SPARE], "ctl cluster list")?;
    for host in SERVERS {
        hosts.start_agent(host).await?;
        hosts.start_load_balancer(host).await?;
    }
    let leader = hosts.leader().await?;
    let lost = match victim {
        Victim::Leader => leader,
        Victim::Follower => (leader + 1) % SERVERS.len(),
    };
    let survivor = (lost + 1) % SERVERS.len();
    start_database(&hosts, lost).await?;
    let web = Web::start(&hosts.client()?, 3).await?;
    schedule_backups(&hosts[survivor]).await?;
    let mut webhook = Webhook::add(&hosts).await?;

    let (instance, server) = (
        hosts[lost].container_instance_id()?,
        server_id(&hosts[lost])?,
    );
    let runbook = RUNBOOK.replace("3f2a91c0", &instance);
    let runbook = runbook.replace("server delete 2", &format!("server delete {server}"));
    let [removal, addition, check] = code_blocks(&runbook)
        .try_into()
        .ok()
        .context("three steps")?;

    let traffic = tokio::spawn(send_requests(web.url_at(hosts[survivor].address())));
    http::get(&web.url_at(hosts[survivor].address()), DEADLINE).await?;
    let lost_at = Instant::now();
    hosts.host(lost).power_off().await?;
    hosts.host(lost).kill_all();

    let address = hosts[lost].address().to_string();
    let page = webhook
        .expect("down", &["Host ", &address, "shop-db", "web"])
        .await?;
    let suggested = page["nextStep"]
        .as_str()
        .context("no next step")?
        .split('`');
    assert_eq!(Vec::from_iter(suggested.skip(1).step_by(2)), removal);
    for line in removal {
        let confirmation = if line.contains("failover") {
            " --yes"
        } else {
            ""
        };
        run(&hosts[SPARE], &format!("{line}{confirmation}"))?;
    }

    // `ctl host add` needs SSH and systemd, so tests/systemd covers it.
    assert!(addition[0].ends_with("--role server,agent,load-balancer"));
    hosts.add_servers(survivor, &[SPARE]).await?;
    hosts.start_agent(SPARE).await?;
    hosts.start_load_balancer(SPARE).await?;
    for line in check {
        run(&hosts[SPARE], line)?;
    }

    until_recovered(&hosts, survivor).await?;
    let backup = last_backup(&hosts[survivor])?.context("no backup")?;
    assert!(
        !backup.ends_with(&format!("on server {server}")),
        "{backup}"
    );
    let failures = traffic.await??.into_iter();
    let last_failure = failures
        .map(|start| start.saturating_duration_since(lost_at))
        .max();
    println!("{victim:?}: the last failed request began {last_failure:?} after the loss");
    hosts.finish().await?;
    Ok(last_failure.unwrap_or_default())
}

fn code_blocks(page: &str) -> Vec<Vec<&str>> {
    let blocks = page.split("```sh\n").skip(1);
    blocks
        .map(|rest| rest.lines().take_while(|line| *line != "```").collect())
        .collect()
}

/// Runs a line of shell as a remote operator.
fn run(host: &Host, line: &str) -> anyhow::Result<()> {
    let (home, program) = (host.data_directory("operator"), host.program.display());
    let output = host.shell(&format!(
        "export HOME={}; ctl() {{ {program} \"$@\"; }}; {line}",
        home.display()
    ))?;
    println!("{output}");
    Ok(())
}

fn server_id(host: &Host) -> anyhow::Result<String> {
    let status = json(host, "status")?;
    let mut members = status["members"].as_array().context("no members")?.iter();
    let own = members.find(|member| member["endpoint"] == host.endpoint().to_string());
    Ok(own.context("no server")?["id"].to_string().replace('"', ""))
}

/// Starts the service `shop-db` on a host, with a file in its volume and a snapshot.
async fn start_database(hosts: &Hosts, host: usize) -> anyhow::Result<()> {
    let others = SERVERS.iter().filter(|other| **other != host);
    let others = others.map(|other| hosts[*other].container_instance_id());
    let (others, host) = (
        others.collect::<anyhow::Result<Vec<_>>>()?.join(" "),
        &hosts[host],
    );
    let definition = json!({
        "family": "shop-db",
        "volumes": [{"name": "shop-db", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}}],
        "containerDefinitions": [{
            "name": "db", "image": "sample:v1", "memory": 64, "mountPoints": [{"sourceVolume": "shop-db", "containerPath": "/data"}],
        }],
    });

    ctl(host, &format!("instance drain {others}"))?;
    host.ctl(
        &["task-definition", "register", "--file", "-"],
        &definition.to_string(),
    )?;
    ctl(host, "service create shop-db --task-definition shop-db")?;
    let note = host.data_directory("note");
    fs::write(&note, "rows")?;
    eventually(DEADLINE, "the database", async || {
        ctl(host, &format!("cp {} shop-db:/data/note", note.display())).map(Some)
    })
    .await?;
    ctl(host, &format!("instance activate {others}"))?;
    ctl(host, "volume snapshot shop-db").map(drop)
}

/// Waits for the first daily backup, which the leader writes to its own disk.
async fn schedule_backups(host: &Host) -> anyhow::Result<()> {
    let [key, folder] = ["key", "backups"].map(|name| host.data_directory(name));
    fs::create_dir(&folder)?;
    let recipient = ctl(host, &format!("backup key {}", key.display()))?;
    ctl(
        host,
        &format!(
            "backup schedule --every 24h --to {} --recipient {}",
            folder.display(),
            recipient.trim()
        ),
    )?;
    eventually(DEADLINE, "the first backup", async || last_backup(host))
        .await
        .map(drop)
}

fn last_backup(host: &Host) -> anyhow::Result<Option<String>> {
    let status = json(host, "status")?;
    Ok(status["backupSchedule"]["lastBackup"]
        .as_str()
        .map(str::to_owned))
}

/// Sends 20 requests a second for 20 seconds, and returns the start of each that has failed.
async fn send_requests(url: Url) -> anyhow::Result<Vec<Instant>> {
    let (mut ticks, mut requests) = (
        tokio::time::interval(Duration::from_millis(50)),
        JoinSet::new(),
    );
    for _ in 0..400 {
        ticks.tick().await;
        let (url, start) = (url.clone(), Instant::now());
        requests.spawn(async move {
            let answer = http::get(&url, REQUEST_TIMEOUT).await;
            (!answer.is_ok_and(|answer| answer.status == 200)).then_some(start)
        });
    }
    Ok(requests.join_all().await.into_iter().flatten().collect())
}

async fn until_recovered(hosts: &Hosts, survivor: usize) -> anyhow::Result<()> {
    let host = &hosts[survivor];
    until_healthy(host, 3 * SERVERS.len()).await?;
    let note = host.data_directory("note");
    eventually(DEADLINE, "the database's file", async || {
        ctl(host, &format!("cp shop-db:/data/note {}", note.display())).map(Some)
    })
    .await?;
    assert_eq!(fs::read_to_string(note)?, "rows");

    eventually(DEADLINE, "a healthy cluster", async || {
        let status = json(host, "status")?;
        let is_afterglow =
            |problem: &Value| problem["kind"] == "service" && problem["health"] == "degraded";
        let problems = status["problems"].as_array().context("no problems")?;
        ensure!(problems.iter().all(is_afterglow), "{}", status["problems"]);
        Ok(Some(()))
    })
    .await?;
    eventually(DEADLINE, "a backup on the new host", async || {
        let files = fs::read_dir(hosts[SPARE].data_directory("agent").join("recovery"))?;
        let mut paths = files.flatten().map(|file| file.path());
        Ok(paths
            .any(|path| path.extension().is_some_and(|extension| extension == "age"))
            .then_some(()))
    })
    .await
}

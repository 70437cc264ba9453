//! Schedules, hooks, alarms and policies on several hosts, in real time.

use std::net::Ipv4Addr;
use std::num::NonZeroU32;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use roadstead_tests::Hosts;
use roadstead_tests::cluster::Role;
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{self, WEB, Web};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::time::interval;

use super::{called, soon, words};

/// The hosts, and the index of the one on which `ctl` runs.
struct Story {
    hosts: Hosts,
    desk: usize,
}

impl Story {
    /// Starts `count` agents, and a server on the first host.
    async fn with_agents(count: u8) -> anyhow::Result<Self> {
        let mut hosts = Hosts::new(count)?;
        hosts.start_control_plane(&[0]).await?;
        for host in 0..count {
            hosts.start_agent(host.into()).await?;
        }
        Ok(Self { hosts, desk: 0 })
    }

    fn ctl(&mut self, line: &str) -> anyhow::Result<String> {
        self.hosts.host(self.desk).ctl(&words(line), "")
    }

    /// Waits until a command prints `text`. Polls infrequently because other tests run concurrently.
    async fn says(&mut self, minutes: u64, line: &str, text: &str) -> anyhow::Result<String> {
        let (began, mut looks) = (Instant::now(), interval(Duration::from_secs(2)));
        loop {
            looks.tick().await;
            match self.ctl(line) {
                Ok(output) if output.contains(text) => {
                    println!("after {:.0?}: $ ctl {line}\n{output}", began.elapsed());
                    return Ok(output);
                }
                other => ensure!(
                    began.elapsed().as_secs() < minutes * 60,
                    "`ctl {line}` does not say `{text}`: {other:?}"
                ),
            }
        }
    }
}

#[tokio::test]
#[ignore = "takes a minute and a half: `make test-long`"]
async fn schedules_and_a_hook_outlive_the_leader_of_three() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    let web = Web::start(&hosts.client()?, 2).await?;
    let address = hosts.host(0).address();
    let load = Load::start(Options {
        rate: NonZeroU32::try_from(20)?,
        ..Options::new(web.url_at(address))
    })?;
    let [a, b, c, _] = address.octets();
    let bridge = Ipv4Addr::new(a, b, c, 1);
    let hook = TcpListener::bind((bridge, 0)).await?;
    let leader = hosts.leader().await?;
    let mut story = Story {
        hosts,
        desk: (leader + 1) % 3,
    };

    story.ctl(&format!("schedule set before web --when {}", soon()))?;
    story
        .says(1, "schedule describe before", " started")
        .await?;
    let url = format!("http://{}/", hook.local_addr()?);
    story.ctl(&format!(
        "service update web --image sample:v2 --hook pre-scale-up={url} --no-wait"
    ))?;
    let (first, _unanswered) = called(&hook).await?;
    story.ctl("schedule set after web --when 'rate(1 minute)'")?;
    story.ctl(&format!("schedule set meanwhile web --when {}", soon()))?;
    story.hosts.host(leader).role(Role::Server)?.kill()?;

    let (again, mut stream) = called(&hook).await?;
    assert_eq!(again, first);
    let client = story.hosts.client_of(story.desk)?;
    let tasks = client.tasks(WEB, "RUNNING").await?;
    assert_eq!(tasks.len(), 2, "the deployment waits for its hook");
    let answer = b"HTTP/1.1 200 OK\r\n\r\n{\"hookStatus\": \"SUCCEEDED\"}";
    stream.write_all(answer).await?;
    drop(stream);
    client
        .wait_for_rollout(WEB, &web.revision.replace("web:1", "web:2"))
        .await?;

    story.hosts.host(leader).role(Role::Server)?.start_again()?;
    story.says(2, "schedule describe after", " started").await?;
    for name in ["before", "meanwhile", "after"] {
        let started = story.ctl(&format!("task list --started-by schedule/{name} -o json"))?;
        assert_eq!(started.matches(":task/").count(), 1, "{name}: {started}");
    }
    let report = load.stop();
    println!("{report}");
    assert_eq!(report.failed, 0);
    story.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn an_alarm_rolls_a_managed_daemon_back_before_it_reaches_the_second_host()
-> anyhow::Result<()> {
    let mut story = Story::with_agents(2).await?;
    let client = story.hosts.client()?;
    let mut revisions = Vec::new();
    // The second revision is healthy, and leaks memory with each check.
    for (reserved, path) in [(32, "health"), (6, "memory?mib=8")] {
        let mut container = web::container("sample:v1", &[]);
        let check =
            serde_json::json!({"command": ["HTTP", format!(":8080/{path}")], "interval": 5});
        container.health_check = Some(serde_json::from_value(check)?);
        container.memory = Some(256);
        container.memory_reservation = Some(reserved);
        revisions.push(client.register(web::definition(&[container])).await?);
    }
    story.ctl("daemon create guard --task-definition web:1")?;
    client.wait_for_rollout("guard", &revisions[0]).await?;
    story.ctl("alarm set leak --service guard --when memory>90 --period 10s")?;
    story.says(1, "alarm list", " OK ").await?;

    let update = "daemon update guard --task-definition web:2 --bake-minutes 5 --alarm leak";
    let output = story
        .ctl(update)
        .err()
        .context("the rollout has succeeded")?
        .to_string();
    println!("{output}");
    assert!(output.contains("exit status: 5"));
    client.wait_for_rollout("guard", &revisions[0]).await?;
    story.says(1, "service deployments guard", "leak").await?;
    let stopped = client.tasks("guard", "STOPPED").await?;
    let hosts: Vec<_> = stopped
        .iter()
        .map(|task| &task.container_instance_arn)
        .collect();
    assert!(matches!(hosts[..], [old, new] if old == new), "{hosts:?}");
    assert!(!story.ctl("service events guard")?.contains("is draining"));

    // With the alarm, the deployment would be monitored for five minutes, which exceeds the command timeout.
    story.ctl("daemon update guard --task-definition web:2 --bake-minutes 0 --alarm none")?;
    story.hosts.finish().await
}

#[tokio::test]
#[ignore = "waits for eighteen minutes: `make test-long`"]
async fn a_service_tracks_its_requests_per_target_out_and_in() -> anyhow::Result<()> {
    let mut story = Story::with_agents(1).await?;
    story.hosts.start_load_balancer(0).await?;
    let client = story.hosts.client()?;
    let web = Web::start(&client, 1).await?;
    let url = web.url_at(story.hosts.host(0).address());
    let load = |rate: u32| {
        let rate = NonZeroU32::try_from(rate)?;
        anyhow::Ok(Load::start(Options {
            rate,
            ..Options::new(url.clone())
        })?)
    };
    // 420 requests a minute need four tasks, and 180 need two.
    let (trickle, rush) = (load(3)?, load(4)?);
    story.ctl("scaling set web --min 1 --max 6 --track requests=120")?;
    story
        .says(1, "service events web", "from 1 to 4 tasks")
        .await?;
    let rush = rush.stop();
    let events = story
        .says(18, "service events web", "from 4 to 2 tasks")
        .await?;
    assert_eq!(events.matches("is scaled").count(), 2);
    client.wait_for_rollout(WEB, &web.revision).await?;
    assert_eq!(client.tasks(WEB, "RUNNING").await?.len(), 2);
    for report in [rush, trickle.stop()] {
        println!("{report}");
        assert_eq!(report.failed, 0);
    }
    story.hosts.finish().await
}

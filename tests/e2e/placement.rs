//! Placement on two hosts, driven by `ctl`. Daemons run on every host, tasks move to a new host, constraints are
//! enforced, a plan matches the outcome, and a failing critical daemon drains its host.

use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::{Client, Hosts, eventually};

const DEADLINE: Duration = Duration::from_secs(60);

const PROJECT: &str = r"
taskDefinitions:
  - family: app
    containerDefinitions:
      - {name: app, image: 'sample:v1', memory: 32, healthCheck: {command: [HTTP, ':8080/health'], interval: 5}}
services:
  - {serviceName: web, taskDefinition: app, desiredCount: 2, placementStrategy: [{type: spread, field: host}]}
  - serviceName: disks
    taskDefinition: app
    schedulingStrategy: DAEMON
    placementConstraints: [{type: memberOf, expression: 'attribute:disk == ssd'}]
";

struct Story {
    hosts: Hosts,
    client: Client,
    ids: Vec<String>,
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn tasks_go_where_they_belong() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(2)?;
    hosts.start_control_plane(&[0]).await?;
    let mut story = Story {
        client: hosts.client()?,
        hosts,
        ids: Vec::new(),
    };
    let first = story.join().await?;
    // Join the second host now and drain it. If it joined later, a daemon would start before the host had the image.
    let second = story.join().await?;
    story.ctl(&format!("instance drain {second}"), "DRAINING")?;
    story.ctl("apply -f -", "disks")?;
    story.ctl("daemon create guard --task-definition app", "guard")?;
    story.refused(
        &format!("plan loss {first}"),
        "service web runs 0 of 2 tasks",
    )?;

    story.ctl(&format!("instance activate {second}"), "ACTIVE")?;
    story.ctl(
        &format!("instance set {second} disk=ssd capacity-provider=fast"),
        "ssd",
    )?;
    story.runs("guard", [1, 1]).await?;
    story.runs("disks", [0, 1]).await?;
    let listed = story.ctl("instance list --filter attribute:disk==ssd", &second)?;
    ensure!(!listed.contains(&first), "{listed}");
    story.refused("task run app --constraint attribute:disk==tape", "MemberOf")?;
    story.refused("task run app --constraint disk", "expected attribute:NAME")?;
    story.refused(
        "service update disks --desired-count 3",
        "Remove desiredCount",
    )?;
    let again = story.ctl("apply -f -", "")?;
    ensure!(!again.contains("placement"), "{again}");
    story.ctl("plan update web --image sample:v2", "app:2")?;
    story.refused("plan update web --no-wait", "unexpected argument")?;
    story.refused("task-definition describe app:2", "not registered")?;
    story.runs("web", [1, 1]).await?;

    let plan = story.ctl(&format!("plan drain {second}"), "This would finish")?;
    let stops = plan
        .lines()
        .filter_map(|line| line.split_once(" stops ")?.0.split_whitespace().next_back());
    let stops: Vec<_> = stops.collect();
    assert_eq!(stops, ["web", "disks", "guard"]);
    story.ctl(&format!("instance drain {second}"), "DRAINING")?;
    story.runs("guard", [1, 0]).await?;
    story.runs("web", [2, 0]).await?;
    let mut stop_times = Vec::new();
    for service in stops {
        let stopped = story.client.tasks(service, "STOPPED").await?;
        let there = stopped
            .iter()
            .find(|task| task.container_instance_arn().ends_with(&second));
        stop_times.push(
            there
                .context("the plan has stopped a task there")?
                .stopping_at(),
        );
    }
    ensure!(stop_times.is_sorted(), "{stop_times:?}");

    let guard = story.client.tasks("guard", "RUNNING").await?;
    story.ctl(&format!("task stop {}", guard[0].task_arn()), "")?;
    eventually(DEADLINE, "the end of the drain", async || {
        let service = story
            .client
            .service_view("guard")
            .await?
            .service
            .unwrap_or_default();
        Ok(service
            .events
            .into_iter()
            .find(|event| event.message().contains("no longer drains")))
    })
    .await?;
    story.ctl(
        "daemon describe guard",
        &format!("is draining (container-instance {first})"),
    )?;
    story.ctl("instance list --status ACTIVE", &first)?;
    story.ctl(
        "cluster update --capacity-provider fast:2",
        "fast (weight 2",
    )?;
    story.refused("task run app", "none of the capacity providers")?;
    story.ctl("daemon delete guard", "being deleted")?;
    story.runs("guard", [0, 0]).await?;
    story.hosts.finish().await
}

impl Story {
    /// Starts the agent of the next host, and returns its container instance.
    async fn join(&mut self) -> anyhow::Result<String> {
        let number = self.ids.len();
        self.hosts.start_agent(number).await?;
        self.ids
            .push(self.hosts.host(number).container_instance_id()?);
        Ok(self.ids[number].clone())
    }

    fn ctl(&mut self, line: &str, expected: &str) -> anyhow::Result<String> {
        let input = if line.starts_with("apply") {
            PROJECT
        } else {
            ""
        };
        let output = self
            .hosts
            .host(0)
            .ctl(&line.split(' ').collect::<Vec<_>>(), input)?;
        println!("$ ctl {line}\n{output}");
        ensure!(
            output.contains(expected),
            "ctl {line} does not say `{expected}`"
        );
        Ok(output)
    }

    fn refused(&mut self, line: &str, expected: &str) -> anyhow::Result<()> {
        let error = self
            .ctl(line, "")
            .err()
            .with_context(|| format!("ctl {line} has succeeded"))?;
        println!("{error}");
        ensure!(
            error.to_string().contains(expected),
            "ctl {line} does not say `{expected}`"
        );
        Ok(())
    }

    /// Waits until a service has the expected number of tasks on each host, all healthy.
    async fn runs(&self, service: &str, expected: [usize; 2]) -> anyhow::Result<()> {
        eventually(
            DEADLINE,
            &format!("{expected:?} tasks of {service}"),
            async || {
                let tasks = self.client.tasks(service, "RUNNING").await?;
                let on = |id: &String| {
                    tasks
                        .iter()
                        .filter(|task| task.container_instance_arn().ends_with(id))
                        .count()
                };
                let healthy = tasks.iter().all(|task| task.health_status() == "HEALTHY");
                Ok((healthy && self.ids.iter().map(on).eq(expected)).then_some(()))
            },
        )
        .await
    }
}

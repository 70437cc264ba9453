//! Measures the time from an accepted `run task`, or an accepted update to fifty tasks, until the control plane reports
//! RUNNING.

use std::time::{Duration, Instant};

use anyhow::Context;
use roadstead_tests::proto::console::WatchServiceRequest;
use roadstead_tests::proto::ecs::{
    CreateServiceRequest, DescribeTasksRequest, RunTaskRequest, StopTaskRequest,
};
use roadstead_tests::{Client, eventually, web};

use crate::bare::Ctr;
use crate::samples::{Samples, heading};

const SERVICE: &str = "fifty";
/// Lets the host finish removing the previous container.
const PAUSE: Duration = Duration::from_millis(300);
const DEADLINE: Duration = Duration::from_mins(5);

pub(crate) async fn one(client: &Client, ctr: &Ctr, rounds: usize) -> anyhow::Result<()> {
    let definition = web::definition(&[web::container("sample:v1", &[])]);
    let revision = client.register(definition).await?;
    let (mut bare, mut tasks) = (Samples::default(), Samples::default());
    let mut crun = Samples::default();
    for round in 0..=rounds {
        tokio::time::sleep(PAUSE).await;
        let without = ctr.start("runc", 1)?;
        tokio::time::sleep(PAUSE).await;
        let with_crun = ctr.start("crun", 1)?;
        tokio::time::sleep(PAUSE).await;
        // Polling earlier would only take CPU time from the start.
        let with = run_one(client, &revision, with_crun / 2, Duration::from_millis(1)).await?;
        // The first round fills the caches.
        if round > 0 {
            bare.push(without);
            crun.push(with_crun);
            tasks.push(with);
        }
    }
    heading("one container, warm image", "ctr");
    for (name, peer) in [
        ("ctr run -d with runc", &bare),
        ("ctr run -d with crun", &crun),
    ] {
        println!("{}", peer.row(name, peer));
        println!("{}", tasks.row("run task, accepted to RUNNING", peer));
    }
    Ok(())
}

pub(crate) async fn fifty(client: &Client, ctr: &Ctr, rounds: usize) -> anyhow::Result<()> {
    let definition = web::definition(&[web::container("sample:v1", &[])]);
    let request = CreateServiceRequest {
        service_name: Some(SERVICE.to_owned()),
        task_definition: Some(client.register(definition).await?),
        desired_count: Some(0),
        ..CreateServiceRequest::default()
    };
    client.ecs().await?.create_service(request).await?;
    let (mut bare, mut tasks) = (Samples::default(), Samples::default());
    for _ in 0..rounds {
        tokio::time::sleep(10 * PAUSE).await;
        bare.push(ctr.start("runc", 50)?);
        client.scale(SERVICE, 50).await?;
        let accepted = Instant::now();
        wait_for_running(client, SERVICE, 50).await?;
        tasks.push(accepted.elapsed());
        client.scale(SERVICE, 0).await?;
        eventually(DEADLINE, "the end of the tasks", async || {
            let stopped = client.tasks(SERVICE, "STOPPED").await?;
            let ended = stopped
                .iter()
                .all(|task| task.last_status.as_deref() == Some("STOPPED"));
            let none_left = client.tasks(SERVICE, "RUNNING").await?.is_empty();
            Ok((ended && none_left).then_some(()))
        })
        .await?;
    }
    heading("fifty at once", "ctr");
    println!("{}", bare.row("50 times ctr run -d", &bare));
    println!("{}", tasks.row("service from 0 to 50 tasks RUNNING", &bare));
    Ok(())
}

/// Returns the time until the task runs. `poll` is the resolution of that time.
pub(crate) async fn run_one(
    client: &Client,
    revision: &str,
    first_poll: Duration,
    poll: Duration,
) -> anyhow::Result<Duration> {
    let mut ecs = client.ecs().await?;
    let request = RunTaskRequest {
        task_definition: Some(revision.to_owned()),
        ..RunTaskRequest::default()
    };
    let answer = ecs.run_task(request).await?.into_inner();
    let accepted = Instant::now();
    let task = answer
        .tasks
        .into_iter()
        .next()
        .context("no task was placed")?;
    let task = task.task_arn.context("a task has an ARN")?;
    tokio::time::sleep(first_poll).await;
    wait_for_status(client, &task, "RUNNING", poll).await?;
    let took = accepted.elapsed();
    let request = StopTaskRequest {
        task: Some(task.clone()),
        ..StopTaskRequest::default()
    };
    ecs.stop_task(request).await?;
    wait_for_status(client, &task, "STOPPED", Duration::from_millis(20)).await?;
    Ok(took)
}

/// Polls frequently on one connection, because polling latency is included in the measurement.
async fn wait_for_status(
    client: &Client,
    task: &str,
    status: &str,
    every: Duration,
) -> anyhow::Result<()> {
    let mut ecs = client.ecs().await?;
    let request = DescribeTasksRequest {
        tasks: vec![task.to_owned()],
        ..DescribeTasksRequest::default()
    };
    let looks = async {
        loop {
            let answer = ecs.describe_tasks(request.clone()).await?.into_inner();
            let found = answer
                .tasks
                .first()
                .and_then(|task| task.last_status.as_deref());
            if found == Some(status) {
                return anyhow::Ok(());
            }
            tokio::time::sleep(every).await;
        }
    };
    tokio::time::timeout(DEADLINE, looks)
        .await
        .with_context(|| format!("{task} did not become {status}"))?
}

pub(crate) async fn wait_for_running(
    client: &Client,
    service: &str,
    count: i32,
) -> anyhow::Result<()> {
    let request = WatchServiceRequest {
        service: Some(service.to_owned()),
        ..WatchServiceRequest::default()
    };
    let mut views = client
        .console()
        .await?
        .watch_service(request)
        .await?
        .into_inner();
    let all_run = async {
        while let Some(view) = views.message().await? {
            if view.service.and_then(|service| service.running_count) == Some(count) {
                return anyhow::Ok(());
            }
        }
        anyhow::bail!("the view of the service ended")
    };
    tokio::time::timeout(DEADLINE, all_run)
        .await
        .context("the tasks did not all run in time")?
}

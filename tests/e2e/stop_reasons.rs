//! When a revision cannot run, its tasks report ECS's stop reasons and the old revision keeps serving.

use std::time::Duration;

use roadstead_tests::http::{self, Url};
use roadstead_tests::load::{Load, Options};
use roadstead_tests::proto::ecs::{ContainerDefinition, Task};
use roadstead_tests::web::{self, WEB, Web};
use roadstead_tests::{Client, Cluster, eventually};

const DEADLINE: Duration = Duration::from_secs(60);

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_that_cannot_be_pulled() -> anyhow::Result<()> {
    // Nothing listens on port 1 of this machine.
    let task = stopped_in_rollout_to(web::container("127.0.0.1:1/missing:v1", &[])).await?;
    assert_eq!(task.stop_code.as_deref(), Some("TaskFailedToStart"));
    let reason = task.stopped_reason.unwrap_or_default();
    assert!(reason.starts_with("CannotPullContainerError: "), "{reason}");
    assert_eq!(task.started_at, None);
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_that_exits_at_once() -> anyhow::Result<()> {
    let exits = web::container("sample:v2", &[("AT_START", "/exit?code=3")]);
    let task = stopped_in_rollout_to(exits).await?;
    assert_eq!(task.stop_code.as_deref(), Some("EssentialContainerExited"));
    assert_eq!(
        task.stopped_reason.as_deref(),
        Some("Essential container in task exited")
    );
    assert_eq!(task.containers[0].exit_code, Some(3));
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_container_that_is_killed_for_memory() -> anyhow::Result<()> {
    let eats = web::container("sample:v2", &[("AT_START", "/memory?mib=256")]);
    let task = stopped_in_rollout_to(eats).await?;
    assert_eq!(task.stop_code.as_deref(), Some("EssentialContainerExited"));
    assert_eq!(
        task.stopped_reason.as_deref(),
        Some("Essential container in task exited")
    );
    let container = &task.containers[0];
    assert_eq!(container.exit_code, Some(137));
    assert_eq!(
        container.reason.as_deref(),
        Some("OutOfMemoryError: Container killed due to memory usage")
    );
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn a_rollout_that_cannot_succeed_ends_and_the_old_revision_serves_on() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let client = &cluster.client;
    let web = Web::start(client, 2).await?;
    let exits = web::container("sample:v2", &[("AT_START", "/exit?code=3")]);
    let bad = client.register(web::definition(&[exits])).await?;
    let rolls = |more: &[&str]| {
        let update = ["service", "update", WEB, "--task-definition", &bad];
        let output = cluster.ctl(&[&update, more].concat())?;
        let streams =
            [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
        anyhow::Ok((output.status.code(), streams.concat()))
    };
    let why = "Essential container in task exited (web: exit code 3)";

    let (code, output) = rolls(&["--progress-timeout", "5s"])?;
    assert_eq!(code, Some(4), "{output}");
    assert_eq!(
        output.matches(&format!("a task failed: {why}")).count(),
        1,
        "{output}"
    );
    assert!(output.contains("no progress within 5s"), "{output}");

    let old = running(client, &web.revision).await?;
    assert_eq!(old.len(), 2);
    // Bypass the load balancer, which might retry the request on a second task.
    let port = old[0].containers[0].network_bindings[0].host_port;
    let exit = Url::local(u16::try_from(port.unwrap_or(0))?, "/exit?code=1");
    drop(http::get(&exit, DEADLINE).await);
    eventually(DEADLINE, "a new task of the old revision", async || {
        let now = running(client, &web.revision).await?;
        let dead = now.iter().any(|task| task.task_arn == old[0].task_arn);
        Ok((now.len() == 2 && !dead).then_some(()))
    })
    .await?;
    assert!(
        http::get(&web.url, DEADLINE)
            .await?
            .text()
            .starts_with("v1 ")
    );

    let (code, output) = rolls(&["--force-new-deployment", "--circuit-breaker", "rollback"])?;
    assert_eq!(code, Some(5), "{output}");
    assert!(output.contains("tasks failed to start"), "{output}");
    assert!(
        output.contains("the service continues with web:1"),
        "{output}"
    );
    client.wait_for_rollout(WEB, &web.revision).await?;
    cluster.finish().await
}

/// Returns the revision's tasks whose desired and last status are both RUNNING.
async fn running(client: &Client, revision: &str) -> anyhow::Result<Vec<Task>> {
    let mut tasks = client.tasks(WEB, "RUNNING").await?;
    tasks.retain(|task| {
        task.task_definition_arn.as_deref() == Some(revision)
            && task.last_status.as_deref() == Some("RUNNING")
    });
    Ok(tasks)
}

/// Rolls a running service out to a bad revision and back again under load. Returns the first task of the bad
/// revision that stopped, after checking that only the good one ever answered and that no request was lost.
async fn stopped_in_rollout_to(bad: ContainerDefinition) -> anyhow::Result<Task> {
    let cluster = Cluster::start().await?;
    let client = &cluster.client;
    let web = Web::start(client, 2).await?;
    let load = Load::start(Options {
        expect: Some("v1 ".to_owned()),
        ..Options::new(web.url)
    })?;
    let revision = client.register(web::definition(&[bad])).await?;
    client.update_to(WEB, &revision).await?;
    let stopped = eventually(DEADLINE, "a stopped task", async || {
        let tasks = client.tasks(WEB, "STOPPED").await?;
        Ok(tasks.into_iter().find(|task| {
            task.task_definition_arn.as_deref() == Some(revision.as_str())
                && task.last_status.as_deref() == Some("STOPPED")
        }))
    })
    .await?;
    load.wait_for_answers(600).await?;
    client.update_to(WEB, &web.revision).await?;
    client.wait_for_rollout(WEB, &web.revision).await?;
    let report = load.stop();
    assert_eq!(report.failed, 0, "{report}");
    cluster.finish().await?;
    Ok(stopped)
}

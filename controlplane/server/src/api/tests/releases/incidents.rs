//! Tests of commands that are repeated, overlap, or meet a lost host.

use roadstead_core::Command;
use roadstead_core::health::{self, HealthObservations, Kind, Row};
use roadstead_core::state::task::StopCode;
use roadstead_proto::console::{RunScheduleRequest, schedules_rpc};
use serde_json::json;

use super::fixture::{File, Fixture, tag};
use super::project_problems;
use crate::clock;

/// Returns a project whose rollback from `app:2` to its first release is running.
async fn rolling_back() -> (Fixture, roadstead_proto::console::ReleasePlan) {
    let fixture = Fixture::start().await;
    fixture.holds_slow_tasks.set(false);
    for file in ["web=app:slow", "web=app:2"] {
        fixture.release(File::new(file), "SUCCEEDED").await;
    }

    fixture.holds_slow_tasks.set(true);
    let rollback = fixture.submit(File::rollback(None)).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    (fixture, rollback)
}

#[tokio::test]
async fn a_repeated_rollback_joins_the_running_one() {
    let (fixture, first) = rolling_back().await;
    for number in [None, Some(1)] {
        let second = fixture.submit(File::rollback(number)).await.unwrap();
        assert_eq!(second.release.unwrap().number, Some(3));
    }

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&first, "SUCCEEDED").await;
    assert_eq!(fixture.services(), "web=app:slow");
}

#[tokio::test]
async fn a_failing_release_cannot_undo_a_running_rollback() {
    let (fixture, rollback) = rolling_back().await;
    let error = fixture
        .submit(File::new("web=app:crash"))
        .await
        .unwrap_err();
    assert!(
        error.message().contains("release 3 of shop is a rollback"),
        "{error}"
    );

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&rollback, "SUCCEEDED").await;
    fixture
        .release(File::new("web=app:crash"), "ROLLED_BACK")
        .await;
    assert_eq!(fixture.services(), "web=app:slow");
}

#[tokio::test]
async fn a_job_on_a_lost_host_is_a_problem_until_its_task_is_stopped() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let plan = fixture
        .submit(File::new("web=app:2").job("app:slow"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;

    let (api, state) = (&fixture.server.api, fixture.server.api.newest());
    let job = state
        .tasks
        .values()
        .find(|task| tag(&state, task) == "slow")
        .unwrap();
    let lose = Command::SetAgentConnected {
        id: job.container_instance.clone(),
        connected: false,
        at: clock::now(),
    };
    api.write(lose).await.unwrap();

    // A time limit does not end the wait.
    let stop = |code| Command::StopTasks {
        tasks: vec![job.id.clone()],
        code,
        reason: String::new(),
        at: clock::now(),
    };
    api.write(stop(StopCode::EssentialContainerExited))
        .await
        .unwrap();

    let host = state.host_name(&job.container_instance);
    let waiting_for = fixture.get(&plan).await.waiting_for().to_owned();
    for text in [project_problems(&fixture).concat(), waiting_for] {
        assert!(text.contains(&format!("on host {host}")), "{text}");
        assert!(
            text.contains(&format!("`ctl task stop {} --cluster default`", job.id)),
            "{text}"
        );
    }

    api.write(stop(StopCode::UserInitiated)).await.unwrap();
    // No agent reports the stop.
    let mut states = api.node.watch();
    let has_failed = states.wait_for(|state| {
        state
            .releases
            .values()
            .any(|release| !release.failures.is_empty())
    });
    drop(
        tokio::time::timeout(std::time::Duration::from_secs(30), has_failed)
            .await
            .unwrap()
            .unwrap(),
    );
    let release = fixture.get(&plan).await;
    assert!(
        release.failures[0]
            .reason()
            .contains("its result is unknown"),
        "{release:?}"
    );
}

fn problems(fixture: &Fixture, kind: Kind) -> Vec<Row> {
    let (state, observed) = (fixture.server.api.newest(), HealthObservations::default());
    let mut rows = health::problems(health::rows(&state, &observed, clock::now()));
    rows.retain(|row| row.kind == kind);
    rows
}

#[tokio::test]
async fn a_scheduled_run_on_a_lost_host_is_a_problem_until_its_task_is_stopped() {
    let schedule = json!({"name": "report", "scheduleExpression": "rate(1 day)", "skipIfRunning": true, "runTask": {"taskDefinition": "report"}});
    let file = File::new("").definition("report", "app:slow");
    let fixture = Fixture::with(file.add("schedules", schedule)).await;
    let server = &fixture.server;
    let run = RunScheduleRequest {
        cluster: None,
        name: Some("report".to_owned()),
    };
    server
        .grpc(&schedules_rpc::RunSchedule.0, &run)
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;

    let state = server.api.newest();
    let task = state.tasks.values().next().unwrap();
    let lose = Command::SetAgentConnected {
        id: task.container_instance.clone(),
        connected: false,
        at: clock::now(),
    };
    server.api.write(lose).await.unwrap();
    let commands = || {
        let rows = problems(&fixture, Kind::Schedule).into_iter();
        Vec::from_iter(rows.filter_map(|row| Some(row.remedy?.command())))
    };
    assert_eq!(
        commands(),
        [format!("ctl task stop {} --cluster default", task.id)]
    );

    server
        .ok("ecs:StopTask", json!({"task": task.id.as_str()}))
        .await;
    assert_eq!(commands(), [""; 0]);
}

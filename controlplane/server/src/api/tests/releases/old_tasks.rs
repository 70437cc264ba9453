//! A release succeeds while its old tasks are still stopping, and only the steps that could harm them wait.

use roadstead_core::state::release::Status;
use roadstead_core::state::service::{DeploymentChange, Failure};
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::ReleasePlan;
use serde_json::json;

use super::fixture::{File, Fixture, tag};
use crate::{clock, id};

/// The old task of `web` keeps stopping until the test lets it go.
async fn retiring() -> Fixture {
    let fixture = Fixture::with(File::new("web=app:lingering cache=cache:1")).await;
    fixture
        .release(File::new("web=app:2 cache=cache:1"), "SUCCEEDED")
        .await;
    assert!(lingers(&fixture.server.api.newest()));
    fixture
}

fn lingers(state: &ClusterState) -> bool {
    let mut tasks = state.tasks.values();
    tasks.any(|task| !task.stopped() && tag(state, task) == "lingering")
}

/// Runs the release until it waits for the old task, lets that task stop, and finishes the release.
async fn finish_after_wait(fixture: &Fixture, plan: &ReleasePlan, has_harmed: impl Fn() -> bool) {
    let is_next = |state: &ClusterState| {
        let release = state.releases.values().next_back().unwrap();
        assert_eq!(release.status, Status::Running);
        let step = &release.steps[release.next];
        step.is_final || step.kind == roadstead_core::state::release::Kind::Job
    };
    fixture.until(is_next).await;
    let release = fixture.get(plan).await;
    assert_eq!(release.waiting_for(), "the tasks of web to stop");
    assert!(!has_harmed());

    fixture.holds_slow_tasks.set(false);
    fixture.finish(plan, "SUCCEEDED").await;
    assert!(has_harmed());
}

#[tokio::test]
async fn the_next_release_does_not_wait_for_the_old_tasks() {
    let fixture = retiring().await;
    fixture
        .release(File::new("web=app:3 cache=cache:1"), "SUCCEEDED")
        .await;
    assert!(lingers(&fixture.server.api.newest()));
}

#[tokio::test]
async fn a_migration_waits_for_the_tasks_of_the_release_before_last() {
    let fixture = retiring().await;
    let file = File::new("web=app:2 cache=cache:1").job("app:3");
    let plan = fixture.submit(file).await.unwrap();
    finish_after_wait(&fixture, &plan, || fixture.tasks_of("migrate") > 0).await;
}

#[tokio::test]
async fn a_service_is_not_pruned_under_the_old_tasks_that_may_use_it() {
    let fixture = retiring().await;
    let plan = fixture.submit(File::new("web=app:2")).await.unwrap();
    finish_after_wait(&fixture, &plan, || !fixture.services().contains("cache")).await;
}

#[tokio::test]
async fn a_release_that_replaces_a_secret_waits_for_the_tasks_with_the_earlier_value() {
    let fixture = Fixture::with(File::new("web=app:lingering").source(&json!({}))).await;
    fixture.holds_slow_tasks.set(false);
    let first = File::variables("shop", "secret:KEY=old");
    fixture.release(first, "SUCCEEDED").await;
    let is_retiring = |state: &ClusterState| state.services.values().any(|own| own.is_retiring());
    fixture.until(|state| !is_retiring(state)).await;

    fixture.holds_slow_tasks.set(true);
    let rotation = File::variables("shop", "KEY=new");
    let plan = fixture.submit(rotation).await.unwrap();
    fixture.until(is_retiring).await;
    let release = fixture.get(&plan).await;
    assert_eq!(release.waiting_for(), "the deployment of web");

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&plan, "SUCCEEDED").await;
}

/// Sends the monitor's command for an alarm of the retiring service, and returns whether it is accepted.
async fn fail_late(fixture: &Fixture) -> bool {
    let state = fixture.server.api.newest();
    let mut services = state.services.values();
    let web = services.find(|service| service.is_retiring()).unwrap();
    let command = Command::ChangeDeployment {
        service: web.id.clone(),
        deployment: web.primary().id,
        change: DeploymentChange::Fail {
            failure: Failure::Alarm("errors".to_owned()),
            rollback: Some(id::deployment()),
        },
        at: clock::now(),
    };
    fixture.server.api.write(command).await.is_ok()
}

#[tokio::test]
async fn a_late_alarm_rolls_a_successful_release_back() {
    let fixture = retiring().await;
    assert!(fail_late(&fixture).await);

    fixture.holds_slow_tasks.set(false);
    let is_undone = |state: &ClusterState| {
        state.releases.values().next_back().unwrap().status == Status::RolledBack
    };
    fixture.until(is_undone).await;
    assert_eq!(fixture.services(), "cache=cache:1 web=app:lingering");
}

#[tokio::test]
async fn a_late_alarm_does_not_return_to_the_version_before_the_next_migration() {
    let fixture = retiring().await;
    let file = File::new("web=app:2 cache=cache:1").job("app:3");
    fixture.submit(file).await.unwrap();
    assert!(!fail_late(&fixture).await);
}

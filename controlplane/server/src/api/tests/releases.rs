//! Releases from their submission to their end, with the real scheduler and no client that follows them.

mod access;
mod data;
mod delegation;
mod environments;
mod fixture;
mod growth;
mod incidents;
mod old_tasks;
mod removal;
mod retirement;
mod retries;
mod rollbacks;
mod routing_tables;
mod sealed;
mod sites;
mod variables;
mod verdicts;

use futures_util::future::join_all;
use roadstead_core::health;
use roadstead_proto::console::{
    DeleteProjectRequest, TransactRequest, console_rpc, projects_rpc, releases_rpc,
};
use roadstead_proto::ecs::ecs_rpc;
use serde_json::json;

use super::transactions::call;
use fixture::{File, Fixture};

fn project_problems(fixture: &Fixture) -> Vec<String> {
    let rows = health::rows(
        &fixture.server.api.newest(),
        &Default::default(),
        crate::clock::now(),
    );
    health::problems(rows)
        .into_iter()
        .filter(|row| row.name == "project shop")
        .filter_map(|row| row.reason)
        .collect()
}

#[tokio::test]
async fn a_service_waits_for_its_dependency_and_runs_the_registered_revision() {
    let fixture = Fixture::with(File::new("api=app:1 web=app:1")).await;
    let plan = fixture
        .submit(File::new("api=app:slow web=app:2").after("web", "api"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    assert_eq!(fixture.services(), "api=app:slow web=app:1");
    assert_eq!(
        fixture.get(&plan).await.waiting_for(),
        "the deployment of api"
    );

    let foreign = json!({"family": "web", "containerDefinitions": [{"name": "app", "image": "foreign", "memory": 16}]});
    fixture
        .server
        .ok("ecs:RegisterTaskDefinition", foreign)
        .await;
    fixture.holds_slow_tasks.set(false);
    fixture.finish(&plan, "SUCCEEDED").await;
    assert_eq!(fixture.services(), "api=app:slow web=app:2");
}

#[tokio::test]
async fn an_unchanged_file_and_a_repeated_token_start_no_other_release() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    assert_eq!(
        fixture
            .submit(File::new("web=app:1"))
            .await
            .unwrap()
            .release,
        None
    );
    let file = File::new("web=app:slow").set("/clientToken", json!("once"));
    for file in [file.clone(), file] {
        assert_eq!(
            fixture
                .submit(file)
                .await
                .unwrap()
                .release
                .unwrap()
                .number(),
            2
        );
    }
}

#[tokio::test]
async fn a_rejected_change_or_an_unconfirmed_deletion_changes_nothing() {
    let fixture = Fixture::with(File::new("api=app:1 web=app:1")).await;
    let invalid = File::new("api=app:2 web=app:2")
        .add(
            "newSecrets",
            json!({"Name": "shop/env/KEY", "SecretString": "x"}),
        )
        .set("/spec/services/1/desiredCount", json!(9999));
    let unconfirmed = File::new("web=app:2").set("/confirmed", json!({}));
    for (file, expected) in [
        (invalid, "service web: desiredCount"),
        (unconfirmed, "also delete service api"),
    ] {
        let error = fixture.submit(file).await.unwrap_err();
        assert!(error.message().contains(expected), "{error}");
    }
    let state = fixture.server.api.newest();
    assert_eq!(
        (
            state.task_definitions.len(),
            state.secrets.len(),
            state.releases.len()
        ),
        (2, 0, 1)
    );
}

#[tokio::test]
async fn a_certificate_can_be_planned_before_the_cluster_has_a_sealing_key() {
    let certificate = json!({"DomainName": "shop.example", "ValidationMethod": "DNS"});
    let request = File::new("web=app:1")
        .set("/spec/newCertificate", certificate)
        .request();
    let fixture = Fixture::start().await;
    let plan = fixture
        .server
        .grpc(&releases_rpc::PlanRelease.0, &request)
        .await
        .unwrap();
    assert_eq!((plan.changes.len(), plan.rejection), (3, None));
    assert!(fixture.server.api.newest().certificates.is_empty());
}

#[tokio::test]
async fn a_renamed_service_gets_the_port_only_when_it_is_healthy() {
    let fixture = Fixture::with(File::new("web=app:1").port(80, "TCP")).await;
    let renamed = File::new("site=app:slow").port(80, "TCP");
    let error = fixture
        .submit(renamed.clone().set("/spec/prune", json!(false)))
        .await
        .unwrap_err();
    assert!(error.message().contains("pass --prune"), "{error}");

    let plan = fixture.submit(renamed).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    assert_eq!(
        [fixture.services(), fixture.routes()],
        ["site=app:slow web=app:1", "TCP:80>web"]
    );
    fixture.holds_slow_tasks.set(false);
    fixture.finish(&plan, "SUCCEEDED").await;
    assert_eq!(
        [fixture.services(), fixture.routes()],
        ["site=app:slow", "TCP:80>site"]
    );

    let rollback = fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(
        [fixture.services(), fixture.routes()],
        ["web=app:1", "TCP:80>web"]
    );
    assert!(
        rollback
            .steps
            .iter()
            .all(|step| step.is_final() == (step.action() != "create"))
    );
}

#[tokio::test]
async fn a_second_release_waits_for_the_running_job_and_does_not_repeat_it() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let first = fixture
        .submit(File::new("web=app:2").job("app:slow"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    let second = fixture
        .submit(File::new("web=app:3").job("app:slow"))
        .await
        .unwrap();
    let remarks = second.remarks.concat();
    assert!(remarks.contains("release 2 of shop, by operator, has not finished; this release takes over after its job"), "{remarks}");
    assert_eq!(fixture.get(&first).await.status(), "SUPERSEDED");
    assert!(
        fixture
            .get(&second)
            .await
            .waiting_for()
            .contains("ctl task stop")
    );

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&second, "SUCCEEDED").await;
    assert_eq!(
        (fixture.services().as_str(), fixture.tasks_of("migrate")),
        ("web=app:3", 1)
    );
}

#[tokio::test]
async fn concurrent_first_releases_create_each_resource_once() {
    let fixture = Fixture::start().await;
    let submit = async |_| fixture.submit(File::new("web=app:1")).await.unwrap();
    let plans = join_all((0..4).map(submit)).await;

    let numbered = plans.iter().filter(|plan| plan.release.is_some());
    let last = numbered.max_by_key(|plan| plan.release.as_ref().map(|release| release.number));
    fixture.finish(last.unwrap(), "SUCCEEDED").await;
    assert_eq!(fixture.services(), "web=app:1");
    assert_eq!(fixture.server.api.newest().task_definitions.len(), 1);
}

#[tokio::test]
async fn a_job_is_retried_unless_a_user_stops_it() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let file = |image| {
        File::new("web=app:2")
            .job(image)
            .set("/spec/jobs/0/restarts", json!(2))
    };
    let release = fixture.release(file("app:crash"), "ROLLED_BACK").await;
    assert!(release.failures[0].reason().ends_with("exit code 1"));
    assert_eq!(fixture.tasks_of("migrate"), 3);

    let plan = fixture.submit(file("app:slow")).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    let task = fixture.get(&plan).await.steps[1].tasks[0].clone();
    fixture
        .server
        .ok("ecs:StopTask", json!({"task": task}))
        .await;
    fixture.finish(&plan, "ROLLED_BACK").await;
    assert_eq!(
        (fixture.services().as_str(), fixture.tasks_of("migrate")),
        ("web=app:1", 4)
    );
}

#[tokio::test]
async fn a_restart_continues_a_release_and_another_revision_ends_it() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let plan = fixture.submit(File::new("web=app:slow")).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    fixture
        .server
        .ok(
            "ecs:UpdateService",
            json!({"service": "web", "forceNewDeployment": true}),
        )
        .await;
    assert_eq!(
        fixture.get(&plan).await.waiting_for(),
        "the deployment of web"
    );
    fixture
        .server
        .ok(
            "ecs:UpdateService",
            json!({"service": "web", "taskDefinition": "web:1"}),
        )
        .await;
    assert_eq!(
        fixture.finish(&plan, "FAILED").await.failures[0].cause(),
        "REPLACED"
    );
    assert!(project_problems(&fixture)[0].contains("another client updated it to web:1"));
}

#[tokio::test]
async fn deleting_a_project_stops_its_release() {
    let fixture = Fixture::start().await;
    fixture
        .submit(File::new("api=app:slow web=app:1").after("web", "api"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    let request = DeleteProjectRequest {
        name: Some("shop".to_owned()),
        follow: Some(false),
        ..Default::default()
    };
    let delete = async || {
        fixture
            .server
            .grpc(&projects_rpc::DeleteProject.0, &request)
            .await
            .unwrap()
    };
    while delete().await.deleted.is_empty() {}
    fixture
        .until(|state| state.tasks.values().all(|task| task.stopped()))
        .await;
    assert_eq!(
        (
            fixture.services().as_str(),
            fixture.server.api.newest().releases.len()
        ),
        ("", 0)
    );
}

#[tokio::test]
async fn the_history_is_bounded_but_keeps_the_rollback_target() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    for number in 0..22 {
        let services = format!("web=app{number}:slow");
        fixture.submit(File::new(&services)).await.unwrap();
        fixture.until(|_| fixture.services() == services).await;
    }
    fixture
        .release(File::new("web=app:crash"), "ROLLED_BACK")
        .await;
    assert_eq!(fixture.services(), "web=app:1");
    fixture.release(File::new("web=app:2"), "SUCCEEDED").await;
    assert_eq!(fixture.server.api.newest().releases.len(), 20);
}

#[tokio::test]
async fn a_transaction_whose_task_has_no_room_registers_no_revision() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let definition = json!({"family": "web", "containerDefinitions": [{"name": "app", "image": "app:2", "memory": 99_999}]});
    let calls = vec![
        call(&ecs_rpc::RegisterTaskDefinition, definition),
        call(&ecs_rpc::RunTask, json!({"taskDefinition": "web"})),
    ];

    let request = TransactRequest {
        calls,
        dry_run: None,
    };
    let response = fixture
        .server
        .grpc(&console_rpc::Transact.0, &request)
        .await
        .unwrap();
    let run = ecs_rpc::RunTask
        .decode_response(response.results[1].message())
        .unwrap();
    assert_eq!(run.failures[0].reason(), "RESOURCE:MEMORY");
    assert_eq!(fixture.server.api.newest().task_definitions.len(), 1);
}

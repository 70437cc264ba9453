//! Tests of releases that follow an unfinished one.

use std::time::Duration;

use roadstead_core::Command;
use serde_json::json;

use super::fixture::{File, Fixture};
use super::project_problems;

fn without_rollback(file: File) -> File {
    file.set(
        "/spec/services/0/deploymentConfiguration/deploymentCircuitBreaker/rollback",
        json!(false),
    )
}

#[tokio::test]
async fn a_repeated_failure_does_not_prune_the_service_that_works() {
    for (services, timeout) in [("site=app:crash", 60_000), ("site=app:slow", 500)] {
        let fixture = Fixture::with(File::new("web=app:1").port(80, "TCP")).await;
        let renamed = without_rollback(File::new(services).port(80, "TCP"))
            .set("/progressTimeoutMs", json!(timeout));
        for _ in 0..2 {
            fixture.release(renamed.clone(), "FAILED").await;
            assert_eq!(
                (fixture.routes().as_str(), project_problems(&fixture).len()),
                ("TCP:80>web", 1)
            );
        }
    }
}

#[tokio::test]
async fn a_project_that_has_never_worked_is_not_rolled_back() {
    let fixture = Fixture::start().await;
    for services in ["web=app:crash worker=app:1", "web=app:2 worker=app:crash"] {
        fixture.release(File::new(services), "FAILED").await;
    }
    assert!(fixture.services().starts_with("web=app:2"));
}

#[tokio::test]
async fn a_release_of_one_service_does_not_abandon_the_others() {
    let fixture = Fixture::with(File::new("api=app:1 docs=app:1 web=app:1")).await;
    let file = File::new("api=app:slow docs=app:1 web=app:2").after("web", "api");
    fixture.submit(file.clone()).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    let error = fixture
        .submit(
            file.set("/spec/prune", json!(false))
                .add("only", json!("docs")),
        )
        .await
        .unwrap_err();
    assert!(
        error
            .message()
            .contains("has not finished deploying api, web"),
        "{error}"
    );
}

#[tokio::test]
async fn a_restore_does_not_repeat_a_migration() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let plan = fixture
        .submit(File::new("web=app:2").job("app:slow"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    let restore = Command::BeginRestore {
        lost_servers: Vec::new(),
        grace: Duration::ZERO,
        checks_copies: false,
        at: crate::clock::now(),
    };
    fixture.server.api.command(restore).await.unwrap();
    fixture.finish(&plan, "FAILED").await;
    assert!(project_problems(&fixture)[0].contains("restored from a backup"));
}

//! A release has exactly the permissions of its submitter, and stores no secret in plain text.

use prost::Message as _;
use roadstead_core::Command;
use roadstead_core::state::encoding;
use roadstead_core::state::task::StopCode;
use roadstead_proto::console::{GetReleaseRequest, Release, releases_rpc};
use serde_json::json;

use super::fixture::{File, Fixture};
use super::project_problems;
use crate::api::tests::permissions::user;
use crate::clock;

/// A policy for the `ctl apply` of version 0.2.0, which had no projects.
const APPLY: [&str; 1] = ["ecs:*"];

#[tokio::test]
async fn a_step_is_checked_again_when_its_turn_comes() {
    let fixture = Fixture::with(File::new("api=app:1 web=app:1")).await;
    let ci = user(
        &fixture.server,
        "ci",
        &[&APPLY[..], &["roadstead:PutProject"]].concat(),
        &[],
    )
    .await;
    let plan = fixture
        .submit_as(&ci, File::new("api=app:slow web=app:2").after("web", "api"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    fixture
        .server
        .ok(
            "iam:DeleteUserPolicy",
            json!({"UserName": "ci", "PolicyName": "own"}),
        )
        .await;
    fixture.holds_slow_tasks.set(false);
    let release = fixture.finish(&plan, "FAILED").await;
    assert_eq!(
        (release.author(), release.failures[0].code()),
        ("ci", "AccessDeniedException")
    );
    assert_eq!(
        (
            fixture.services().as_str(),
            project_problems(&fixture).len()
        ),
        ("api=app:slow web=app:1", 1)
    );
}

#[tokio::test]
async fn a_user_without_write_access_to_the_project_can_apply_but_not_interrupt_its_release() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let ci = user(&fixture.server, "ci", &APPLY, &[]).await;
    let apply = || File::new("web=app:2").set("/spec/up", json!(false));
    let plan = fixture.submit_as(&ci, apply()).await.unwrap();
    assert!(plan.remarks.concat().contains("not recorded"));
    fixture.finish(&plan, "SUCCEEDED").await;
    for (project, is_allowed) in [("", true), ("shop", false)] {
        let request = GetReleaseRequest {
            cluster: None,
            project: Some(project.to_owned()),
            number: Some(1),
        };
        let response = fixture
            .server
            .grpc_as(
                &ci,
                releases_rpc::GetRelease.0.path,
                request.encode_to_vec(),
            )
            .await;
        assert_eq!(response.is_ok(), is_allowed, "{project}");
    }

    let running = fixture.submit(File::new("web=app:slow")).await.unwrap();
    for file in [apply(), File::rollback(None)] {
        assert_eq!(
            fixture.submit_as(&ci, file).await.unwrap_err().code(),
            tonic::Code::PermissionDenied
        );
    }
    assert_eq!(fixture.get(&running).await.status(), "RUNNING");
}

#[tokio::test]
async fn a_release_names_displaced_services_only_to_a_user_who_can_list_them() {
    let fixture = Fixture::with(File::new("batch=app:1 web=app:1")).await;
    let api = &fixture.server.api;
    let state = api.newest();
    let mut tasks = state.tasks.values();
    let task = tasks.find(|task| task.group == "service:batch").unwrap();
    let id = task.id.clone();
    let stop = Command::StopTasks {
        tasks: vec![id.clone()],
        code: StopCode::Displaced,
        reason: "no room".to_owned(),
        at: clock::now(),
    };
    api.write(stop).await.unwrap();

    // The host reports the stop, and does not start the replacement.
    let state = api.newest();
    let stopped = fixture.report(&state, &state.tasks[&id]).unwrap();
    api.write(stopped).await.unwrap();

    let request = GetReleaseRequest {
        cluster: None,
        project: Some("shop".to_owned()),
        number: Some(1),
    };
    for (name, action, expected) in [
        ("lister", "ecs:ListServices", &["batch"][..]),
        ("other", "ecs:ListTasks", &[]),
    ] {
        let reader = user(
            &fixture.server,
            name,
            &["roadstead:GetProject", action],
            &[],
        )
        .await;
        let path = releases_rpc::GetRelease.0.path;
        let response = fixture
            .server
            .grpc_as(&reader, path, request.encode_to_vec())
            .await;
        let release = Release::decode(response.unwrap().as_slice()).unwrap();
        assert_eq!(release.displaced, expected, "{name}");
    }
}

#[tokio::test]
async fn a_plan_shows_only_resources_that_its_user_can_read() {
    let fixture = Fixture::with(File::new("web=app:1").port(80, "TCP")).await;
    for denied in [
        "ecs:DescribeClusters",
        "ecs:DescribeServices",
        "ecs:DescribeTaskDefinition",
        "elasticloadbalancing:DescribeRules",
    ] {
        let caller = user(
            &fixture.server,
            &denied.replace(':', "-"),
            &["*"],
            &[denied],
        )
        .await;
        let request = File::new("web=app:2")
            .port(80, "TCP")
            .request()
            .encode_to_vec();
        let error = fixture
            .server
            .grpc_as(&caller, releases_rpc::PlanRelease.0.path, request)
            .await
            .unwrap_err();
        assert!(error.message().contains(denied), "{error}");
    }
}

#[tokio::test]
async fn a_waiting_step_has_no_secret_in_plain_text() {
    let fixture = Fixture::with(File::new("api=app:1 web=app:1")).await;
    let hooks = json!([{"hookTargetArn": "http://127.0.0.1:1/hunter2", "lifecycleStages": ["PRE_SCALE_UP"]}]);
    let file = File::new("api=app:slow web=app:1")
        .after("web", "api")
        .set(
            "/spec/services/1/deploymentConfiguration/lifecycleHooks",
            hooks,
        )
        .add(
            "newSecrets",
            json!({"Name": "shop/env/KEY", "SecretString": "hunter2"}),
        );
    let plan = fixture.submit(file).await.unwrap();
    fixture.until_a_slow_task_runs().await;
    let stored = encoding::encode_state(&fixture.server.api.newest()).unwrap();
    assert!(!String::from_utf8_lossy(&stored).contains("hunter2"));

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&plan, "SUCCEEDED").await;
    let described = fixture
        .server
        .ok("ecs:DescribeServices", json!({"services": ["web"]}))
        .await;
    assert!(described.to_string().contains("hunter2"));
}

//! The revisions of forgotten releases are retired, and those of users are only listed.

use roadstead_core::retirement::Retirement;
use roadstead_proto::console::DiagnoseRequest;
use roadstead_proto::console::hosts_rpc::Diagnose;
use serde_json::{Value, json};

use super::fixture::{File, Fixture};
use crate::clock;

async fn list(fixture: &Fixture, status: &str) -> Vec<String> {
    let response = fixture
        .server
        .native("ListTaskDefinitions", &json!({"status": status}))
        .await
        .unwrap();
    let arns = response["taskDefinitionArns"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(Value::as_str);
    arns.map(|arn| arn.rsplit('/').next().unwrap().to_owned())
        .collect()
}

#[tokio::test]
async fn the_oldest_stored_release_can_still_be_restored_after_a_retirement() {
    let fixture = Fixture::start().await;
    let release = async |api: u32, web: u32| {
        let file = File::new(&format!("api=app:{api} web=app:{web}"));
        let file = file
            .set("/spec/services/0/desiredCount", json!(0))
            .set("/spec/services/1/desiredCount", json!(0));
        fixture.release(file, "SUCCEEDED").await
    };
    // Only a forgotten release has registered the revision of `api` that release 6 runs.
    for web in 1..=25 {
        release(if web < 20 { 1 } else { web }, web).await;
    }

    let api = &fixture.server.api;
    let retirement = Retirement::default().decide(&api.newest(), clock::now());
    api.write_each(Vec::from_iter(retirement)).await.unwrap();
    let active = list(&fixture, "ACTIVE").await;
    assert_eq!(
        (active[0].as_str(), active[7].as_str(), active.len()),
        ("api:1", "web:5", 28)
    );

    fixture.release(File::rollback(Some(6)), "SUCCEEDED").await;
    assert_eq!(fixture.services(), "api=app:1 web=app:6");
}

#[tokio::test]
async fn doctor_lists_the_unused_revisions_that_a_user_has_registered() {
    let fixture = Fixture::start().await;
    let server = &fixture.server;
    for _ in 0..23 {
        let definition = json!({"family": "web", "containerDefinitions": [{"name": "app", "image": "app", "memory": 16}]});
        server.ok("ecs:RegisterTaskDefinition", definition).await;
    }
    server
        .ok(
            "ecs:CreateService",
            json!({"serviceName": "old", "taskDefinition": "web:2", "desiredCount": 0}),
        )
        .await;

    assert_eq!(
        Retirement::default().decide(&server.api.newest(), clock::now()),
        None
    );
    assert_eq!(list(&fixture, "UNUSED").await, ["web:1", "web:3"]);
    server
        .rejects(
            "ecs:ListTaskDefinitions",
            json!({"status": "UNUSED"}),
            "is unknown",
        )
        .await;

    let findings = server
        .grpc(&Diagnose.0, &DiagnoseRequest {})
        .await
        .unwrap()
        .findings;
    let finding = findings
        .iter()
        .find(|finding| finding.about() == "task definitions")
        .unwrap();
    assert!(
        finding.found().ends_with("web (2)")
            && finding.advice().contains("ctl task-definition prune"),
        "{finding:?}"
    );
}

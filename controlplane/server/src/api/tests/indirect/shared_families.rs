//! An operator of one cluster adds a revision to a family that another cluster uses.

use roadstead_core::id::Family;
use roadstead_proto::console::projects_rpc;
use roadstead_proto::ecs::ecs_rpc;
use serde_json::{Value, json};

use super::fixture::{Call, Fixture, plain};

const REGISTER: &str = "ecs:RegisterTaskDefinition";

fn with_check(command: &str) -> Value {
    let mut definition = plain("pay");
    definition["containerDefinitions"][0]["roadstead"] = json!({"warningCheck": ["CMD", command]});
    definition
}

async fn register_as_outsider(fixture: &Fixture, definition: Value) {
    let call = Call::grpc(&ecs_rpc::RegisterTaskDefinition.0, definition);
    fixture
        .call(&fixture.operator_of("default").await, &call)
        .await
        .unwrap();
}

fn newest_check(fixture: &Fixture) -> Option<String> {
    let state = fixture.server.api.newest();
    let newest = state
        .usable_task_definition(&Family::new("pay"), None)
        .unwrap();
    Some(
        newest.content.containers[0]
            .advanced
            .extensions
            .as_ref()?
            .warning_check[1]
            .clone(),
    )
}

#[tokio::test]
async fn a_revision_inherits_only_from_a_registrant_with_its_own_rights() {
    let fixture = Fixture::create().await;
    fixture
        .rpc(&ecs_rpc::RegisterTaskDefinition.0, with_check("admin"))
        .await;

    for (cluster, expected) in [("default", "outsider"), ("prod", "admin")] {
        register_as_outsider(&fixture, with_check("outsider")).await;
        let user = fixture.operator_of(cluster).await;
        fixture
            .call(&user, &Call::Json(REGISTER, plain("pay")))
            .await
            .unwrap();
        assert_eq!(newest_check(&fixture).unwrap(), expected);
    }

    register_as_outsider(&fixture, with_check("outsider")).await;
    fixture.server.ok(REGISTER, plain("pay")).await;
    assert_eq!(newest_check(&fixture).unwrap(), "admin");
}

#[tokio::test]
async fn a_pipeline_keeps_the_extensions_from_the_operators_of_its_project() {
    for (cluster, expected) in [("default", Some("outsider")), ("prod", None)] {
        let fixture = Fixture::create().await;
        fixture
            .rpc(
                &projects_rpc::PutProject.0,
                json!({"cluster": cluster, "project": {"name": "my_pay"}}),
            )
            .await;
        register_as_outsider(&fixture, with_check("outsider")).await;

        let mut copy = plain("pay");
        copy["containerDefinitions"][0]["dockerLabels"] =
            json!({"com.docker.compose.project": "my-pay"});
        fixture.server.ok(REGISTER, copy).await;
        assert_eq!(newest_check(&fixture).as_deref(), expected);
    }
}

#[tokio::test]
async fn networks_that_cannot_be_inherited_are_not_dropped() {
    let (fixture, mut copy) = (Fixture::create().await, plain("pay"));
    copy["networkMode"] = "awsvpc".into();
    let mut isolated = copy.clone();
    isolated["roadstead"] = json!({"networks": [{"name": "private"}]});

    register_as_outsider(&fixture, isolated).await;
    fixture
        .server
        .rejects(REGISTER, copy, "pay:1 has networks")
        .await;
}

#[tokio::test]
async fn a_family_name_does_not_launch_the_revision_of_an_outsider() {
    let fixture = Fixture::create().await;
    register_as_outsider(&fixture, plain("pay")).await;

    let service = |cluster, definition| json!({"cluster": cluster, "serviceName": "pay", "taskDefinition": definition, "desiredCount": 0});
    fixture
        .server
        .ok("ecs:CreateService", service("default", "pay"))
        .await;
    fixture
        .server
        .ok("ecs:CreateService", service("prod", "pay:1"))
        .await;

    for (action, request) in [
        ("ecs:CreateService", service("prod", "pay")),
        (
            "ecs:UpdateService",
            json!({"cluster": "prod", "service": "pay", "taskDefinition": "pay"}),
        ),
        (
            "ecs:RunTask",
            json!({"cluster": "prod", "taskDefinition": "pay"}),
        ),
    ] {
        fixture
            .server
            .rejects(action, request, "without a role in cluster prod")
            .await;
    }
}

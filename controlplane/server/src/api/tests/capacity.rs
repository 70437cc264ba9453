//! Requests that meet a full host: the queue, priorities and CPU overcommit.

use roadstead_core::Command;
use roadstead_core::state::priority::Priority::{Low, Normal};
use serde_json::{Value, from_value, json};

use super::server::Server;
use crate::clock;

/// Starts a server whose host has the CPU for two tasks of `job`.
async fn start() -> Server {
    let server = Server::start().await;
    let instance = json!({
        "id": "1".repeat(32), "cluster": "default", "host_name": "a", "address": "192.0.2.1", "agent_version": "1", "attributes": {},
        "registered": {"cpu_units": 1024, "memory_mib": 1024, "ports": []},
    });
    server
        .api
        .write(Command::RegisterContainerInstance {
            instance: from_value(instance).unwrap(),
            at: clock::now(),
        })
        .await
        .unwrap();
    server
        .ok("ecs:RegisterTaskDefinition", definition(&json!({})))
        .await;
    server
}

fn definition(labels: &Value) -> Value {
    json!({"family": "job", "containerDefinitions": [{"name": "app", "image": "app", "cpu": 512, "memory": 64, "dockerLabels": labels}]})
}

/// Returns the first failure, or else the status of the last task.
async fn run(server: &Server, mut request: Value) -> Value {
    request["taskDefinition"] = "job".into();
    let response = server.ok("ecs:RunTask", request).await;
    let failure = response.pointer("/failures/0/reason");
    failure
        .unwrap_or_else(|| &response["tasks"].as_array().unwrap().last().unwrap()["lastStatus"])
        .clone()
}

fn strategy(providers: &[&str]) -> Value {
    Value::from_iter(
        providers
            .iter()
            .map(|name| json!({"capacityProvider": name, "weight": 1})),
    )
}

#[tokio::test]
async fn only_a_fargate_task_that_could_fit_waits_and_the_queue_has_a_limit() {
    let server = start().await;
    assert_eq!(run(&server, json!({"count": 2})).await, "PENDING");

    for refused in [
        json!({}),
        json!({"launchType": "EC2"}),
        json!({"launchType": "FARGATE", "overrides": {"cpu": "2048"}}),
    ] {
        assert_eq!(run(&server, refused).await, "RESOURCE:CPU");
    }
    for _ in 0..50 {
        assert_eq!(
            run(&server, json!({"launchType": "FARGATE", "count": 10})).await,
            "PROVISIONING"
        );
    }
    assert_eq!(
        run(
            &server,
            json!({"capacityProviderStrategy": strategy(&["FARGATE"])})
        )
        .await,
        "CAPACITY"
    );
}

#[tokio::test]
async fn a_task_without_a_launch_type_waits_for_the_spot_task_that_it_displaces() {
    let server = start().await;
    run(
        &server,
        json!({"count": 2, "capacityProviderStrategy": strategy(&["FARGATE_SPOT"])}),
    )
    .await;
    super::services::until(&server, |state| state.provisioning_tasks().is_empty()).await;

    assert_eq!(
        run(&server, json!({"launchType": "EC2"})).await,
        "RESOURCE:CPU"
    );
    assert_eq!(run(&server, json!({})).await, "PROVISIONING");
}

#[tokio::test]
async fn a_service_is_low_while_all_of_its_tasks_are_on_spot() {
    let server = start().await;
    let priority = || {
        let state = server.api.newest();
        state.service_priority(state.services.values().next().unwrap())
    };
    let request = json!({"serviceName": "web", "taskDefinition": "job", "desiredCount": 0, "capacityProviderStrategy": strategy(&["FARGATE_SPOT"])});
    server.ok("ecs:CreateService", request).await;
    assert_eq!(priority(), Low);

    for (providers, expected) in [
        (&["FARGATE", "FARGATE_SPOT"][..], Normal),
        (&["FARGATE_SPOT"], Low),
    ] {
        server
            .ok(
                "ecs:UpdateService",
                json!({"service": "web", "capacityProviderStrategy": strategy(providers)}),
            )
            .await;
        assert_eq!(priority(), expected);
    }

    server
        .ok(
            "ecs:RegisterTaskDefinition",
            definition(&json!({"roadstead.priority": "Normal"})),
        )
        .await;
    server
        .ok(
            "ecs:UpdateService",
            json!({"service": "web", "taskDefinition": "job"}),
        )
        .await;
    assert_eq!(priority(), Normal);
    server
        .rejects(
            "ecs:RegisterTaskDefinition",
            definition(&json!({"roadstead.priority": "high"})),
            "low, normal or critical",
        )
        .await;
}

#[tokio::test]
async fn cpu_overcommit_adds_room_and_cannot_drop_below_the_reservations() {
    let server = start().await;
    let set = async |value: &str| {
        let request = roadstead_proto::console::PutSettingRequest {
            name: Some("cpu-overcommit".to_owned()),
            value: Some(value.to_owned()),
        };
        server
            .grpc(
                &roadstead_proto::console::settings_rpc::PutSetting.0,
                &request,
            )
            .await
    };

    set("1.5").await.unwrap();
    assert_eq!(run(&server, json!({"count": 3})).await, "PENDING");
    assert_eq!(run(&server, json!({})).await, "RESOURCE:CPU");

    for (value, cause) in [
        ("1", "reserve 1536 CPU units"),
        ("0.5", "from 1 to 20"),
        ("NaN", "from 1 to 20"),
    ] {
        assert!(format!("{:?}", set(value).await.unwrap_err()).contains(cause));
    }
}

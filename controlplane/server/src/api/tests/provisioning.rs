//! Standalone tasks that wait for a capacity provider.

use roadstead_core::id::ClusterName;
use roadstead_core::no_effect;
use roadstead_core::state::document;
use roadstead_core::state::document::host_group::HostGroup;
use serde_json::json;

use super::server::Server;

#[tokio::test]
async fn a_task_waits_only_if_its_provider_has_a_driver() {
    let server = Server::start().await;
    let definition = json!({"family": "job", "containerDefinitions": [{"name": "app", "image": "app", "memory": 64}]});
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    let provider = |status: &str, target: i32| json!({"name": "pool", "autoScalingGroupProvider": {"managedScaling": {"status": status, "targetCapacity": target}}});
    server
        .rejects(
            "ecs:CreateCapacityProvider",
            provider("ENABLED", 0),
            "targetCapacity must be 1 to 100",
        )
        .await;
    server
        .ok("ecs:CreateCapacityProvider", provider("ENABLED", 100))
        .await;
    let run = || json!({"taskDefinition": "job", "clientToken": "once"});
    server
        .rejects("ecs:RunTask", run(), "No Container Instances")
        .await;
    assert_eq!(
        no_effect::notes(&server.api.newest())[0].resources,
        ["pool"]
    );

    let group = HostGroup::new(ClusterName::new("default"), "pool".to_owned());
    let command = document::replacement(&server.api.newest(), &group.key(), &group).unwrap();
    server.api.node.write(command).await.unwrap().unwrap();
    assert_eq!(no_effect::notes(&server.api.newest()), []);
    let task = server.ok("ecs:RunTask", run()).await["tasks"][0].take();
    assert_eq!(task["lastStatus"], "PROVISIONING");
    assert!(task["containerInstanceArn"].is_null());
    assert_eq!(
        task["taskArn"],
        server.field("ecs:RunTask", run(), "/tasks/0/taskArn").await
    );
    server
        .rejects(
            "ecs:DeleteCluster",
            json!({"cluster": "default"}),
            "ClusterContainsTasks",
        )
        .await;
    assert_eq!(
        server
            .field(
                "ecs:StopTask",
                json!({"task": task["taskArn"]}),
                "/task/lastStatus"
            )
            .await,
        "STOPPED"
    );

    server
        .ok("ecs:UpdateCapacityProvider", provider("DISABLED", 100))
        .await;
    assert_eq!(
        server
            .field(
                "ecs:RunTask",
                json!({"taskDefinition": "job"}),
                "/failures/0/reason"
            )
            .await,
        "CAPACITY"
    );
}

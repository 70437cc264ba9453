//! Dry runs, previews, and Roadstead's extensions as AWS clients see them.

use roadstead_core::Command;
use roadstead_core::state::document::project::unused_uploads;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::projects_rpc::{DeleteProject, GetProject, PutProject};
use roadstead_proto::console::{TransactRequest, console_rpc, scaling_rpc};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::permissions::user;
use super::server::Server;
use super::transactions::call;
use crate::access::permission::Origin;

fn request<T: DeserializeOwned>(input: Value) -> T {
    serde_json::from_value(input).unwrap()
}

fn call_as(server: &mut Server, caller: Principal) {
    server.api.context.caller = caller;
    server.api.context.origin = Some(Origin {
        address: "127.0.0.1:1".parse().unwrap(),
        secure: true,
    });
}

fn definition() -> Value {
    json!({
        "family": "web",
        "networkMode": "awsvpc",
        "roadstead": {"networks": [{"name": "back", "access": "internal"}]},
        "containerDefinitions": [{"name": "web", "image": "web:1", "memory": 64, "roadstead": {"cpuLimit": 512}}],
    })
}

#[tokio::test]
async fn aws_clients_do_not_see_extensions_and_cannot_lose_them() {
    let server = Server::start().await;
    server.ok("ecs:RegisterTaskDefinition", definition()).await;
    let described = server
        .ok(
            "ecs:DescribeTaskDefinition",
            json!({"taskDefinition": "web"}),
        )
        .await;
    assert!(!described.to_string().contains("roadstead"), "{described}");

    let copy = json!({"family": "web", "networkMode": "awsvpc", "containerDefinitions": described["taskDefinition"]["containerDefinitions"]});
    server.ok("ecs:RegisterTaskDefinition", copy).await;
    let state = server.api.newest();
    let [first, second] = Vec::from_iter(state.task_definitions.values())[..] else {
        panic!("expected two revisions")
    };
    assert!(second.content.has_extensions() && first.content == second.content);
}

#[tokio::test]
async fn a_dry_run_of_new_scaling_limits_does_not_scale() {
    let server = Server::start().await;
    let limits = |max: u32| json!({"ServiceNamespace": "ecs", "ScalableDimension": "ecs:service:DesiredCount", "ResourceId": "service/default/web", "MinCapacity": 1, "MaxCapacity": max});
    let action = "application-autoscaling:RegisterScalableTarget";
    server.ok("ecs:RegisterTaskDefinition", definition()).await;
    server
        .ok(
            "ecs:CreateService",
            json!({"serviceName": "web", "taskDefinition": "web", "desiredCount": 10}),
        )
        .await;
    server.ok(action, limits(20)).await;

    let input = json!({"operation": "RegisterScalableTarget", "input": limits(2).to_string()});
    let dry_run = TransactRequest {
        calls: vec![call(&scaling_rpc::ApplicationAutoScaling, input)],
        dry_run: Some(true),
    };
    server
        .grpc(&console_rpc::Transact.0, &dry_run)
        .await
        .unwrap();
    assert_eq!(
        server
            .api
            .newest()
            .services
            .values()
            .next()
            .unwrap()
            .spec
            .desired_count,
        10
    );
}

#[tokio::test]
async fn a_name_belongs_to_one_cluster_and_unused_uploads_are_deleted() {
    let server = Server::start().await;
    server
        .ok("ecs:CreateCluster", json!({"clusterName": "staging"}))
        .await;
    server
        .grpc(
            &PutProject.0,
            &request(json!({"project": {"name": "shop"}})),
        )
        .await
        .unwrap();
    let error = server
        .grpc(
            &PutProject.0,
            &request(json!({"cluster": "staging", "project": {"name": "Shop"}})),
        )
        .await
        .unwrap_err();
    assert!(error.message().contains("default:shop"), "{error}");

    let [used, unused] = ["a", "b"].map(|digit| format!("shop/files/{}", digit.repeat(24)));
    for name in [&used, &unused, "shop/files/mine"] {
        server
            .ok(
                "secretsmanager:CreateSecret",
                json!({"Name": name, "SecretString": "x"}),
            )
            .await;
    }
    let mut definition = definition();
    definition["containerDefinitions"][0]["secrets"] =
        json!([{"name": "/part", "valueFrom": used}]);
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    let after = |days: u64| {
        unused_uploads(
            &server.api.newest(),
            crate::clock::now().after(std::time::Duration::from_hours(24 * days)),
        )
    };
    assert!(after(0).is_empty());
    assert!(
        matches!(&after(2)[..], [Command::DeleteSecret { name, .. }] if name.as_str() == unused)
    );
}

#[tokio::test]
async fn a_project_deletes_nothing_that_its_author_may_not_delete() {
    let mut server = Server::start().await;
    server
        .ok(
            "secretsmanager:CreateSecret",
            json!({"Name": "prod", "SecretString": "x"}),
        )
        .await;
    let author = user(&server, "author", &["roadstead:*", "ecs:*"], &[]).await;
    let viewer = user(&server, "viewer", &["roadstead:GetProject"], &[]).await;
    let mut project = json!({"name": "pr", "previewOf": "shop", "salt": "pepper", "resources": [{"kind": "secret", "name": "prod"}]});
    server
        .grpc(&PutProject.0, &request(json!({"project": project})))
        .await
        .unwrap();

    call_as(&mut server, author);
    server
        .grpc(
            &PutProject.0,
            &request(json!({"project": {"name": "own", "resources": project["resources"]}})),
        )
        .await
        .unwrap();
    assert_eq!(
        server
            .grpc(&GetProject.0, &request(json!({"name": "own"})))
            .await
            .unwrap()
            .project
            .unwrap()
            .resources,
        []
    );
    let error = server
        .grpc(
            &DeleteProject.0,
            &request(json!({"name": "pr", "follow": false})),
        )
        .await
        .unwrap_err();
    assert!(
        error.message().contains("secretsmanager:DeleteSecret"),
        "{error}"
    );

    project["expiresAtMs"] = 1.into();
    let error = server
        .grpc(&PutProject.0, &request(json!({"project": project})))
        .await
        .unwrap_err();
    assert!(
        error.message().contains("secretsmanager:DeleteSecret"),
        "{error}"
    );
    project["resources"] = json!([{"kind": "volume", "name": "shop_db"}]);
    let error = server
        .grpc(&PutProject.0, &request(json!({"project": project})))
        .await
        .unwrap_err();
    assert!(
        error.message().contains("does not belong to the preview"),
        "{error}"
    );

    call_as(&mut server, viewer);
    let response = server
        .grpc(&GetProject.0, &request(json!({"name": "pr"})))
        .await
        .unwrap();
    assert_eq!(response.project.unwrap().salt, None);
}

#[tokio::test]
async fn a_project_is_deleted_with_the_auto_scaling_of_its_present_and_former_services() {
    let server = Server::start().await;
    server.ok("ecs:RegisterTaskDefinition", definition()).await;
    let names = ["former", "other", "web"];
    for name in names {
        let project = if name == "other" { "blog" } else { "shop" };
        let tags = json!([{"key": "roadstead:project", "value": project}]);
        let service =
            json!({"serviceName": name, "taskDefinition": "web", "desiredCount": 0, "tags": tags});
        server.ok("ecs:CreateService", service).await;
        let id = format!("service/default/{name}");
        let target = json!({"ServiceNamespace": "ecs", "ScalableDimension": "ecs:service:DesiredCount", "ResourceId": id, "MinCapacity": 0, "MaxCapacity": 2});
        server
            .ok("application-autoscaling:RegisterScalableTarget", target)
            .await;
        let alarm = json!({
            "AlarmName": format!("{id}/out"), "Namespace": "AWS/ECS", "MetricName": "Unknown", "Statistic": "Sum",
            "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
        });
        server.ok("cloudwatch:PutMetricAlarm", alarm).await;
    }
    let families = names.map(|name| json!({"kind": "task definition", "name": name}));
    let project = json!({"project": {"name": "shop", "resources": families}});
    server.grpc(&PutProject.0, &request(project)).await.unwrap();
    server
        .ok("ecs:DeleteService", json!({"service": "former"}))
        .await;

    let dry_run = request(json!({"name": "shop", "dryRun": true}));
    let response = server.grpc(&DeleteProject.0, &dry_run).await.unwrap();
    let scaling = response
        .deleted
        .iter()
        .filter(|resource| resource.kind().starts_with("scal"));
    assert_eq!(
        Vec::from_iter(scaling.map(|resource| resource.name().to_owned())),
        [
            "service/default/former/out",
            "service/default/web/out",
            "former",
            "web"
        ]
    );
}

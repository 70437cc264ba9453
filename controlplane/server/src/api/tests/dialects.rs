//! Where AWS's tools and `ctl` get different results.

use serde_json::json;

use super::server::Server;

#[tokio::test]
async fn only_aws_tools_may_delete_a_listener_that_a_service_uses() {
    let server = Server::start().await;
    let elb = async |name, input| {
        server
            .aws(&format!("elasticloadbalancing:{name}"), input)
            .await
            .unwrap()
    };
    let created = elb("CreateTargetGroup", json!({"Name": "web"})).await;
    let group = &created["TargetGroups"][0]["TargetGroupArn"];
    let created = elb("CreateLoadBalancer", json!({"Name": "web"})).await;
    let listener = json!({
        "LoadBalancerArn": created["LoadBalancers"][0]["LoadBalancerArn"], "Protocol": "HTTP", "Port": 8080,
        "DefaultActions": [{"Type": "forward", "TargetGroupArn": group}],
    });
    let created = elb("CreateListener", listener).await;
    let container = json!({"name": "web", "image": "web", "memory": 32, "portMappings": [{"containerPort": 80}]});
    let definition = json!({"family": "web", "containerDefinitions": [container]});
    server
        .aws("ecs:RegisterTaskDefinition", definition)
        .await
        .unwrap();
    let service = json!({
        "serviceName": "web", "taskDefinition": "web", "desiredCount": 1,
        "loadBalancers": [{"targetGroupArn": group, "containerName": "web", "containerPort": 80}],
    });
    server.aws("ecs:CreateService", service).await.unwrap();

    let request = json!({"ListenerArn": created["Listeners"][0]["ListenerArn"]});
    let fault = server.native("DeleteListener", &request).await.unwrap_err();
    assert_eq!(fault.code, "ResourceInUse", "{}", fault.message);
    elb("DeleteListener", request).await;
    assert!(server.api.newest().listeners.is_empty());
}

#[tokio::test]
async fn only_an_aws_client_deletes_a_secret_in_use_or_at_once() {
    let server = Server::start().await;
    for name in ["used", "spare"] {
        let secret = json!({"Name": name, "SecretString": "hunter2"});
        server.ok("secretsmanager:CreateSecret", secret).await;
    }
    let container = json!({"name": "db", "image": "db:1", "memory": 64, "secrets": [{"name": "PASSWORD", "valueFrom": "used"}]});
    let definition = json!({"family": "db", "containerDefinitions": [container]});
    server
        .ok("ecs:CreateCluster", json!({"clusterName": "shop"}))
        .await;
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    let service =
        json!({"cluster": "shop", "serviceName": "db", "taskDefinition": "db", "desiredCount": 0});
    server.ok("ecs:CreateService", service).await;
    let deletion = |name| json!({"SecretId": name, "ForceDeleteWithoutRecovery": true});

    let fault = server
        .native("DeleteSecret", &deletion("used"))
        .await
        .unwrap_err();
    assert!(
        fault.message.contains("Service db in cluster shop"),
        "{}",
        fault.message
    );

    server
        .native("DeleteSecret", &deletion("spare"))
        .await
        .unwrap();
    server
        .ok("secretsmanager:RestoreSecret", json!({"SecretId": "spare"}))
        .await;

    server
        .ok("secretsmanager:DeleteSecret", deletion("used"))
        .await;
    assert!(server.api.newest().find_secret("used").is_none());
}

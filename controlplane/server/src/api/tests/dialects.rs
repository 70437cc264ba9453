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

//! A service's ARN in place of a task definition.

use roadstead_core::state::principal::Principal;
use serde_json::json;

use super::server::Server;
use crate::api::table::{Check, fields};

#[tokio::test]
async fn policies_apply_to_the_revision_that_the_service_runs() {
    let server = Server::start().await;
    let container = json!({"name": "app", "image": "app", "memory": 32});
    let definition = json!({"family": "payroll", "containerDefinitions": [container]});
    for _ in 0..2 {
        server
            .aws("ecs:RegisterTaskDefinition", definition.clone())
            .await
            .unwrap();
    }
    let service =
        json!({"serviceName": "office", "taskDefinition": "payroll:1", "desiredCount": 0});
    let service = server.aws("ecs:CreateService", service).await.unwrap()["service"].take();
    let arn = service["serviceArn"].as_str().unwrap();

    let described = server
        .aws("ecs:DescribeTaskDefinition", json!({"taskDefinition": arn}))
        .await
        .unwrap();
    assert_eq!(
        described["taskDefinition"]["taskDefinitionArn"],
        service["taskDefinition"]
    );
    let check = Check::like("ecs:RunTask", fields([("taskDefinition", arn.to_owned())]));
    let resources = check.resources(
        &server.api.newest(),
        &Principal::Operator("operator".to_owned()),
    );
    assert_eq!(json!(resources), json!([service["taskDefinition"]]));
}

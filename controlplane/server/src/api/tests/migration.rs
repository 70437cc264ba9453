//! `ctl doctor` finds the tasks that need AWS, but have no access to it.

use roadstead_proto::console::DiagnoseRequest;
use roadstead_proto::console::hosts_rpc::Diagnose;
use serde_json::{Value, json};

use super::server::Server;

const SECRETS: &str = "arn:aws:secretsmanager:eu-west-1:111122223333:secret";

/// Registers a revision, and returns the findings about task definitions.
async fn findings(server: &Server, role: Option<&str>, secret: Option<&str>) -> String {
    let secrets = Vec::from_iter(secret.map(|arn| json!({"name": "PASSWORD", "valueFrom": arn})));
    let container = json!({"name": "app", "image": "app", "memory": 64, "secrets": secrets});
    let definition =
        json!({"family": "web", "taskRoleArn": role, "containerDefinitions": [container]});
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    let report = server.grpc(&Diagnose.0, &DiagnoseRequest {}).await.unwrap();
    let own = report
        .findings
        .iter()
        .filter(|finding| finding.about().starts_with("task definition web"));
    Vec::from_iter(own.flat_map(|finding| [finding.found(), finding.advice()])).join("\n")
}

fn policy(statement: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": [statement]}).to_string()
}

#[tokio::test]
async fn a_local_role_for_services_in_aws_is_reported() {
    let server = Server::start().await;
    let trust = policy(
        &json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "ecs-tasks.amazonaws.com"}}),
    );
    server
        .ok(
            "iam:CreateRole",
            json!({"RoleName": "web", "AssumeRolePolicyDocument": trust}),
        )
        .await;
    for (effect, action, resource, expected) in [
        ("Allow", "dynamodb:GetItem", "*", "(dynamodb)"),
        (
            "Allow",
            "sns:Publish",
            "arn:aws:sns:eu-west-1:111122223333:orders",
            "(account 111122223333)",
        ),
        ("Allow", "SNS:Publish", "arn:aws:sns:*:*:orders", ""),
        ("Allow", "cloudwatch:PutMetricData", "*", ""),
        ("Allow", "ssmmessages:OpenDataChannel", "*", ""),
        ("Deny", "s3:*", "*", ""),
    ] {
        let document = policy(&json!({"Effect": effect, "Action": action, "Resource": resource}));
        server
            .ok(
                "iam:PutRolePolicy",
                json!({"RoleName": "web", "PolicyName": "app", "PolicyDocument": document}),
            )
            .await;
        let found = findings(&server, Some("web"), None).await;
        assert!(
            found.contains(expected) && found.is_empty() == expected.is_empty(),
            "{action}: {found}"
        );
    }
    server
        .ok(
            "iam:AttachRolePolicy",
            json!({"RoleName": "web", "PolicyArn": "arn:aws:iam::aws:policy/AmazonSQSFullAccess"}),
        )
        .await;
    let found = findings(&server, Some("web"), None).await;
    assert!(found.contains("(AmazonSQSFullAccess)"), "{found}");
    assert_eq!(findings(&server, None, None).await, "");
}

#[tokio::test]
async fn roles_and_secrets_in_aws_name_their_settings() {
    let server = Server::start().await;
    let found = findings(&server, Some("arn:aws:iam::111122223333:role/web"), None).await;
    assert!(
        found.contains("`ctl setting set aws-accounts 111122223333`"),
        "{found}"
    );

    let found = findings(
        &server,
        None,
        Some(&format!("{SECRETS}:rds!db-1-AbC123:password::")),
    )
    .await;
    assert!(
        found.contains("aws-secrets true") && !found.contains("ctl secret set"),
        "{found}"
    );

    let ordinary = format!("{SECRETS}:db-AbC123");
    let found = findings(&server, None, Some(&ordinary)).await;
    assert!(
        found.contains("aws-secrets true") && found.contains("`ctl secret set db`"),
        "{found}"
    );
    server
        .ok(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "copy"}),
        )
        .await;
    assert_eq!(findings(&server, None, Some(&ordinary)).await, "");
}

#[tokio::test]
async fn an_image_id_from_aws_has_a_placeholder() {
    let server = Server::start().await;
    let request = json!({"ImageId": ["ami-12345678"]});
    assert_eq!(
        server
            .field("ec2:DescribeImages", request, "/imagesSet/0/imageId")
            .await,
        "ami-12345678"
    );
}

#[tokio::test]
async fn the_id_of_a_saved_query_is_a_valid_uuid() {
    let server = Server::start().await;
    let query = json!({"name": "errors", "queryString": "limit 1"});
    let id = server
        .field("logs:PutQueryDefinition", query, "/queryDefinitionId")
        .await;
    assert_eq!((id.len(), &id[13..15], &id[18..20]), (36, "-4", "-8"));
}

//! Permissions boundaries, session policies and the resource policies of secrets.

use roadstead_core::id::AccessKeyId;
use roadstead_core::state::principal::Principal;
use serde_json::{Value, json};

use super::permissions::user;
use super::server::Server;
use crate::api::aws::sts;

pub(super) fn policy(statements: &[Value]) -> String {
    json!({"Version": "2012-10-17", "Statement": statements}).to_string()
}

fn allow(action: &str) -> String {
    policy(&[json!({"Effect": "Allow", "Action": action, "Resource": "*"})])
}

fn new_role(name: &str) -> Value {
    json!({"RoleName": name, "AssumeRolePolicyDocument": policy(&[json!({"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": "*", "Service": "ecs-tasks.amazonaws.com"}})])})
}

/// Creates the role `app`, and returns its ARN.
pub(super) async fn role(server: &Server, allowed: &str) -> String {
    let arn = server
        .field("iam:CreateRole", new_role("app"), "/Role/Arn")
        .await;
    server
        .ok(
            "iam:PutRolePolicy",
            json!({"RoleName": "app", "PolicyName": "own", "PolicyDocument": allow(allowed)}),
        )
        .await;
    arn
}

pub(super) fn task_with_secret(role: &str, value_from: &str) -> Value {
    let container = json!({"name": "app", "image": "app", "memory": 32, "secrets": [{"name": "A", "valueFrom": value_from}]});
    json!({"family": "app", "executionRoleArn": role, "containerDefinitions": [container]})
}

async fn managed(server: &Server, allowed: &str) -> String {
    server
        .field(
            "iam:CreatePolicy",
            json!({"PolicyName": "limit", "PolicyDocument": allow(allowed)}),
            "/Policy/Arn",
        )
        .await
}

#[tokio::test]
async fn a_boundary_limits_permissions_and_grants_none() {
    let server = Server::start().await;
    let (dev, limit) = (
        user(&server, "dev", &["*:List*"], &[]).await,
        managed(&server, "ecs:*").await,
    );
    server
        .rejects(
            "iam:PutUserPermissionsBoundary",
            json!({"UserName": "dev", "PermissionsBoundary": "typo"}),
            "does not exist",
        )
        .await;
    server
        .ok(
            "iam:PutUserPermissionsBoundary",
            json!({"UserName": "dev", "PermissionsBoundary": limit}),
        )
        .await;
    for (action, expected) in [
        ("ecs:ListClusters", Ok(())),
        ("iam:ListRoles", Err("no permissions boundary allows")),
        ("ecs:CreateCluster", Err("no identity-based policy")),
    ] {
        server.expect(&dev, action, &json!({}), expected).await;
    }
    server
        .rejects(
            "iam:DeletePolicy",
            json!({"PolicyArn": limit}),
            "dev has it",
        )
        .await;
    server
        .ok(
            "iam:DeleteUserPermissionsBoundary",
            json!({"UserName": "dev"}),
        )
        .await;
    server
        .expect(&dev, "iam:ListRoles", &json!({}), Ok(()))
        .await;
}

#[tokio::test]
async fn a_policy_can_require_a_boundary_on_new_roles() {
    let server = Server::start().await;
    let (dev, limit) = (
        user(&server, "dev", &["ecs:*"], &[]).await,
        managed(&server, "ecs:*").await,
    );
    let delegated = policy(&[
        json!({"Effect": "Allow", "Action": "iam:CreateRole", "Resource": "*", "Condition": {"StringEquals": {"iam:PermissionsBoundary": limit}}}),
    ]);
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": "dev", "PolicyName": "roles", "PolicyDocument": delegated}),
        )
        .await;
    let mut request = new_role("app");
    server
        .expect(&dev, "iam:CreateRole", &request, Err("not authorized"))
        .await;
    request["PermissionsBoundary"] = limit.into();
    server
        .expect(&dev, "iam:CreateRole", &request, Ok(()))
        .await;
}

#[tokio::test]
async fn session_policies_travel_in_the_token() {
    let server = Server::start().await;
    let (role, limit) = (
        role(&server, "*:List*").await,
        managed(&server, "kms:*").await,
    );
    let request = json!({"RoleArn": role, "RoleSessionName": "ci", "Policy": allow("ecs:*"), "PolicyArns": [{"arn": limit}]});
    let response = server.ok("sts:AssumeRole", request).await;
    let field = |name: &str| response["Credentials"][name].as_str().unwrap();
    let opened = sts::open(
        &server.api,
        &AccessKeyId::new(field("AccessKeyId")),
        field("SessionToken"),
    )
    .await;
    let session = Principal::Session(opened.unwrap().session);
    for (action, expected) in [
        ("ecs:ListClusters", Ok(())),
        ("kms:ListKeys", Ok(())),
        ("iam:ListRoles", Err("no session policy allows")),
        ("ecs:CreateCluster", Err("no identity-based policy")),
    ] {
        server.expect(&session, action, &json!({}), expected).await;
    }
    server
        .rejects(
            "sts:AssumeRole",
            json!({"RoleArn": role, "RoleSessionName": "ci", "Policy": "{"}),
            "MalformedPolicyDocument",
        )
        .await;
}

#[tokio::test]
async fn a_secret_policy_applies_to_callers_and_to_execution_roles() {
    let server = Server::start().await;
    let (admin, role) = (
        user(&server, "admin", &["*"], &[]).await,
        role(&server, "logs:*").await,
    );
    let secret = server
        .field(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "x"}),
            "/ARN",
        )
        .await;
    let read = "secretsmanager:GetSecretValue";
    let only_role = policy(&[
        json!({"Effect": "Allow", "Principal": {"AWS": role}, "Action": read, "Resource": secret}),
        json!({"Effect": "Deny", "Principal": "*", "Action": read, "Resource": "*", "Condition": {"ArnNotEquals": {"aws:PrincipalArn": role}}}),
    ]);
    server
        .ok(
            "secretsmanager:PutResourcePolicy",
            json!({"SecretId": "db", "ResourcePolicy": only_role, "BlockPublicPolicy": true}),
        )
        .await;
    let denied = Err("explicit deny in a resource-based policy");
    server
        .expect(&admin, read, &json!({"SecretId": "db"}), denied)
        .await;
    server
        .expect(
            &admin,
            "secretsmanager:BatchGetSecretValue",
            &json!({"SecretIdList": [secret]}),
            denied,
        )
        .await;
    server
        .expect(
            &admin,
            "ecs:RegisterTaskDefinition",
            &task_with_secret("", &format!("{secret}::AWSPENDING:")),
            denied,
        )
        .await;
    server
        .expect(
            &admin,
            "ecs:RegisterTaskDefinition",
            &task_with_secret(&role, &secret),
            Ok(()),
        )
        .await;
    server
        .ok(
            "iam:PutRolePermissionsBoundary",
            json!({"RoleName": "app", "PermissionsBoundary": managed(&server, "logs:*").await}),
        )
        .await;
    server
        .expect(
            &admin,
            "ecs:RegisterTaskDefinition",
            &task_with_secret(&role, &secret),
            denied,
        )
        .await;
    let not_role = policy(&[
        json!({"Effect": "Deny", "Principal": {"AWS": role}, "Action": read, "Resource": "*"}),
    ]);
    server
        .ok(
            "secretsmanager:PutResourcePolicy",
            json!({"SecretId": "db", "ResourcePolicy": not_role}),
        )
        .await;
    server
        .expect(
            &admin,
            "ecs:RegisterTaskDefinition",
            &task_with_secret(&role, &secret),
            Err("assumed-role/app/task is not authorized"),
        )
        .await;
    let public = policy(&[
        json!({"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": read, "Resource": "*"}),
    ]);
    server
        .rejects(
            "secretsmanager:PutResourcePolicy",
            json!({"SecretId": "db", "ResourcePolicy": public, "BlockPublicPolicy": true}),
            "PublicPolicy",
        )
        .await;
}

#[tokio::test]
async fn an_empty_override_does_not_skip_pass_role() {
    let server = Server::start().await;
    let (dev, arn) = (
        user(&server, "dev", &["ecs:*", "iam:PassRole"], &[]).await,
        role(&server, "*").await,
    );
    let deny = policy(&[json!({"Effect": "Deny", "Action": "iam:PassRole", "Resource": arn})]);
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": "dev", "PolicyName": "deny", "PolicyDocument": deny}),
        )
        .await;
    for field in ["taskRoleArn", "executionRoleArn"] {
        let definition = json!({"family": "app", field: arn, "containerDefinitions": [{"name": "app", "image": "app", "memory": 32}]});
        server.ok("ecs:RegisterTaskDefinition", definition).await;
        let request = json!({"taskDefinition": "app", "overrides": {field: ""}});
        server
            .expect(&dev, "ecs:RunTask", &request, Err("iam:PassRole"))
            .await;
    }
}

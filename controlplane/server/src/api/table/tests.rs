use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Command};
use roadstead_wire::protocol::Protocol;
use roadstead_wire::{Fault, json};

use super::*;
use crate::access::permission::Origin;

const POLICY: &str = r#"{"Statement": [
    {"Effect": "Allow", "Action": ["ecs:UpdateService", "ecs:DescribeServices"], "Resource": "arn:aws:ecs:*:*:service/prod/web"},
    {"Effect": "Allow", "Action": "ecs:RegisterTaskDefinition", "Resource": "*"},
    {"Effect": "Allow", "Action": "iam:PassRole", "Resource": "arn:aws:iam::*:role/plain",
     "Condition": {"StringEquals": {"iam:PassedToService": "ecs-tasks.amazonaws.com"}}},
    {"Effect": "Allow", "Action": ["ecs:RunTask", "ecs:StartTask"], "Resource": "*"},
    {"Effect": "Allow", "Action": ["ecs:DeleteTaskDefinitions", "ecs:StopServiceDeployment"], "Resource": "*",
     "Condition": {"ArnEquals": {"ecs:cluster": "arn:aws:ecs:*:*:cluster/default"}}},
    {"Effect": "Allow", "Action": "ecs:PutAttributes", "Resource": "arn:aws:ecs:*:*:container-instance/prod/*"},
    {"Effect": "Allow", "Action": "ssm:GetParameter", "Resource": "*"},
    {"Effect": "Deny", "Action": "ssm:*", "Resource": "arn:aws:ssm:*:*:parameter/app/secret"},
    {"Effect": "Allow", "Action": "logs:*", "Resource": "arn:aws:logs:*:*:log-group:/ecs/web:*"}
]}"#;

fn check(service: Service, operation: &str, input: &str) -> Result<(), Fault> {
    let mut state = ClusterState::default();
    let user = serde_json::json!({
        "name": "ci", "id": "", "path": "/", "created_at": 0, "tags": [], "attached_policies": [],
        "inline_policies": {"own": POLICY},
    });
    let id = DocumentId {
        kind: DocumentKind::User,
        name: "ci".to_owned(),
    };
    let create = Command::ChangeDocument {
        id,
        before: None,
        after: Some(user.to_string()),
    };
    state.apply(create).unwrap();
    let check = Check::of(
        aws(service, operation).unwrap(),
        json::parse(input).unwrap(),
    );
    let origin = Origin {
        address: "127.0.0.1:1".parse().unwrap(),
        secure: false,
    };
    let caller = Principal::User("ci".to_owned());
    let checked = check.authorize(&state, &caller, origin);
    checked.map_err(|denial| denial.into_fault(Protocol::Json))
}

#[test]
fn policies_apply_to_every_spelling_of_a_request() {
    for (service, operation, input, allowed) in [
        (
            Service::Ecs,
            "UpdateService",
            r#"{"cluster": "prod", "service": "web"}"#,
            true,
        ),
        (
            Service::Ecs,
            "UpdateService",
            r#"{"CLUSTER": "arn:aws:ecs:r:1:cluster/prod", "Service": "web"}"#,
            true,
        ),
        (
            Service::Ecs,
            "UpdateService",
            r#"{"service": "arn:aws:ecs:r:1:service/test/web", "cluster": "prod"}"#,
            true,
        ),
        (
            Service::Ecs,
            "UpdateService",
            r#"{"cluster": "test", "service": "web"}"#,
            false,
        ),
        (
            Service::Ecs,
            "DescribeServices",
            r#"{"cluster": "prod", "services": ["web", "api"]}"#,
            false,
        ),
        (
            Service::Ecs,
            "DeleteService",
            r#"{"cluster": "prod", "service": "web"}"#,
            false,
        ),
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"family": "web"}"#,
            true,
        ),
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"taskRoleArn": "arn:aws:iam::1:role/plain"}"#,
            true,
        ),
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"taskRoleArn": "arn:aws:iam::1:role/admin"}"#,
            false,
        ),
        // The output of `describe` is also accepted as a request.
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"taskDefinition": {"taskRoleArn": "arn:aws:iam::1:role/admin"}}"#,
            false,
        ),
        (
            Service::Logs,
            "PutRetentionPolicy",
            r#"{"logGroupName": "/ecs/web"}"#,
            true,
        ),
        (
            Service::Logs,
            "PutRetentionPolicy",
            r#"{"logGroupName": "/ecs/api"}"#,
            false,
        ),
        (
            Service::Ssm,
            "GetParameter",
            r#"{"Name": "/app/host"}"#,
            true,
        ),
        (
            Service::Ssm,
            "GetParameter",
            r#"{"Name": "/app/secret:1"}"#,
            false,
        ),
        // This mount exposes the control plane's files.
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"volumes": [{"name": "all", "host": {"sourcePath": "/"}}]}"#,
            false,
        ),
        // The task would expose a secret that the caller may not read.
        (
            Service::Ecs,
            "RegisterTaskDefinition",
            r#"{"containerDefinitions": [{"name": "a", "image": "a", "memory": 64,
                "secrets": [{"name": "A", "valueFrom": "prod/db"}]}]}"#,
            false,
        ),
        (
            Service::Ecs,
            "UpdateService",
            r#"{"cluster": 2024, "service": "web"}"#,
            false,
        ),
        // A name can be given as a non-string value.
        (
            Service::Ecs,
            "RunTask",
            r#"{"taskDefinition": true, "overrides": {"taskRoleArn": "arn:aws:iam::1:role/admin"}}"#,
            false,
        ),
        (
            Service::Ecs,
            "RunTask",
            r#"{"taskDefinition": "web", "overrides": {"TaskRoleArn": "arn:aws:iam::1:role/plain"}}"#,
            true,
        ),
        (
            Service::Ecs,
            "StartTask",
            r#"{"taskDefinition": "web", "Overrides": {"taskRoleArn": "admin"}}"#,
            false,
        ),
        (
            Service::Ecs,
            "CreateService",
            r#"{"cluster": "prod", "serviceName": "api", "services": false, "taskDefinition": "web"}"#,
            false,
        ),
        (
            Service::Ecs,
            "PutAttributes",
            r#"{"cluster": "prod", "attributes": [{"name": "a", "TargetId": "one"}]}"#,
            true,
        ),
        (
            Service::Ecs,
            "PutAttributes",
            r#"{"cluster": "test", "attributes": [{"name": "a", "targetId": "one"}]}"#,
            false,
        ),
        (
            Service::Ecs,
            "DeleteTaskDefinitions",
            r#"{"taskDefinitions": ["web:1"]}"#,
            false,
        ),
        (
            Service::Ecs,
            "StopServiceDeployment",
            r#"{"serviceDeploymentArn": "arn:aws:ecs:r:1:service-deployment/default/web/7"}"#,
            true,
        ),
        (
            Service::Ecs,
            "StopServiceDeployment",
            r#"{"serviceDeploymentArn": "arn:aws:ecs:r:1:service-deployment/prod/web/7"}"#,
            false,
        ),
        (Service::Iam, "CreateAccessKey", "{}", false),
        (Service::Sts, "GetCallerIdentity", "{}", true),
        (
            Service::Sts,
            "AssumeRole",
            r#"{"RoleArn": "arn:aws:iam::1:role/admin"}"#,
            false,
        ),
    ] {
        let found = check(service, operation, input);
        assert_eq!(found.is_ok(), allowed, "{operation} {input}: {found:?}");
    }
    let refused = check(Service::Iam, "CreateAccessKey", "{}").unwrap_err();
    assert_eq!(refused.code, "AccessDeniedException");
}

#[test]
fn every_entry_is_unique_and_every_reference_resolves() {
    let paths = all().filter(|operation| operation.grpc.is_some()).count();
    assert_eq!(
        INDEX.len(),
        all().count() + paths,
        "two entries have the same action or path"
    );
    for operation in all() {
        // Both panic if they name an action that is not in the table.
        Check::of(operation, fields([]));
        operation.spec.console_alias.map(|alias| alias(&fields([])));
        assert!(
            operation.json.is_some() || operation.grpc.is_some(),
            "{}",
            operation.name
        );
        let by_request = matches!(operation.spec.source, spec::Source::ByRequest(_));
        assert!(
            !by_request || operation.json.is_none(),
            "only gRPC evaluates by_request: {}",
            operation.name
        );
    }
}

//! The kinds of the errors on which stacks and removals decide.

use roadstead_wire::ErrorKind;
use serde_json::{Value, json};

use super::server::Server;

async fn assert_kind(server: &Server, action: &str, input: Value, kind: ErrorKind) {
    let fault = server.aws(action, input).await.expect_err(action);
    assert_eq!(fault.kind, kind, "{action}: {fault:?}");
}

#[tokio::test]
async fn deleting_a_missing_resource_is_not_found_regardless_of_the_error_code() {
    let server = Server::start().await;
    let requests = r#"autoscaling:DeleteAutoScalingGroup {"AutoScalingGroupName":"a"}
autoscaling:DeleteLaunchConfiguration {"LaunchConfigurationName":"a"}
autoscaling:DeleteLifecycleHook {"AutoScalingGroupName":"a","LifecycleHookName":"a"}
ec2:DeleteVpc {"VpcId":"vpc-1"}
ecr:DeleteRepository {"repositoryName":"shop"}
ecs:DeleteCapacityProvider {"capacityProvider":"a"}
ecs:DeleteService {"service":"a"}
ecs:DeregisterTaskDefinition {"taskDefinition":"a:1"}
elasticfilesystem:DeleteFileSystem {"FileSystemId":"fs-1"}
iam:DeleteInstanceProfile {"InstanceProfileName":"a"}
iam:DeleteRole {"RoleName":"a"}
kms:DeleteAlias {"AliasName":"alias/a"}
logs:DeleteLogGroup {"logGroupName":"a"}
route53:DeleteHostedZone {"Id":"Z1"}
servicediscovery:DeleteNamespace {"Id":"ns-1"}
sns:GetTopicAttributes {"TopicArn":"arn:aws:sns:us-east-1:000000000000:a"}"#;
    for request in requests.lines() {
        let (action, input) = request.split_once(' ').unwrap();
        let input = serde_json::from_str(input).unwrap();
        assert_kind(&server, action, input, ErrorKind::NotFound).await;
    }
}

#[tokio::test]
async fn a_key_or_secret_that_is_pending_deletion_is_not_found() {
    let server = Server::start().await;
    let key = server
        .field("kms:CreateKey", json!({}), "/KeyMetadata/KeyId")
        .await;
    let secret = json!({"Name": "a", "SecretString": "x"});
    server.ok("secretsmanager:CreateSecret", secret).await;

    for (action, input) in [
        ("kms:ScheduleKeyDeletion", json!({"KeyId": key})),
        ("secretsmanager:DeleteSecret", json!({"SecretId": "a"})),
    ] {
        server.ok(action, input.clone()).await;
        assert_kind(&server, action, input, ErrorKind::NotFound).await;
    }
}

#[tokio::test]
async fn a_capacity_provider_s_client_exceptions_have_different_kinds() {
    let server = Server::start().await;
    let create = "ecs:CreateCapacityProvider";
    let provider = json!({"name": "a", "autoScalingGroupProvider": {"autoScalingGroupArn": "a"}});
    server.ok(create, provider.clone()).await;
    assert_kind(&server, create, provider, ErrorKind::AlreadyExists).await;

    let association = json!({"cluster": "default", "capacityProviders": ["a"]});
    server
        .ok("ecs:PutClusterCapacityProviders", association)
        .await;
    let provider = json!({"capacityProvider": "a"});
    assert_kind(
        &server,
        "ecs:DeleteCapacityProvider",
        provider,
        ErrorKind::InUse,
    )
    .await;
}

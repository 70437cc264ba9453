//! No secret appears in an event, a change set, an error or the stored state.

use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::{Server, failing, merged, parameter, request};

const HIDDEN: &str =
    "a-hidden-parameter-that-is-long-enough-to-be-truncated-when-an-error-quotes-it";
const RESOLVED: &str = "from-secrets-manager";

#[tokio::test]
async fn hidden_parameters_and_resolved_secrets_stay_hidden() {
    let server = Server::start().await;
    let secret = json!({"Name": "db", "SecretString": json!({"password": RESOLVED}).to_string()});
    server.ok("secretsmanager:CreateSecret", secret).await;
    let (hidden, resolved) = (
        json!({"Ref": "Password"}),
        json!("{{resolve:secretsmanager:db:SecretString:password}}"),
    );

    let request = |resources: Value, value: &str| {
        let template = json!({"Parameters": {"Password": {"Type": "String", "NoEcho": true}}, "Resources": resources});
        merged(
            request("app", &template),
            &json!({"Parameters": [{"ParameterKey": "Password", "ParameterValue": value}]}),
        )
    };
    let good =
        json!({"A": parameter("/a", hidden.clone()), "B": parameter("/b", resolved.clone())});
    server.submit(request(good, HIDDEN)).await.unwrap();
    assert_eq!(server.parameter_value("/a").await.unwrap(), HIDDEN);
    assert_eq!(server.parameter_value("/b").await.unwrap(), RESOLVED);

    let mut seen = Vec::new();
    for value in [hidden, resolved] {
        // The error quotes the value.
        let broken = json!({"Group": {"Type": "AWS::Logs::LogGroup", "Properties": {"RetentionInDays": value}}});
        let change_set = merged(
            request(broken.clone(), HIDDEN),
            &json!({"ChangeSetName": "broken"}),
        );
        seen.push(
            server
                .aws("cloudformation:CreateChangeSet", change_set)
                .await
                .unwrap_err()
                .message,
        );
        let stack = server.submit(request(broken, HIDDEN)).await.unwrap();
        assert!(stack.reason.unwrap().contains("****"));
    }

    let plain = json!({"A": parameter("/a", "plain"), "B": parameter("/b", "plain")});
    server
        .ok(
            "cloudformation:CreateChangeSet",
            merged(request(plain, "another"), &json!({"ChangeSetName": "next"})),
        )
        .await;
    let change_set =
        json!({"StackName": "app", "ChangeSetName": "next", "IncludePropertyValues": true});
    seen.push(
        server
            .ok("cloudformation:DescribeChangeSet", change_set)
            .await
            .to_string(),
    );
    for operation in [
        "DescribeStacks",
        "DescribeStackEvents",
        "DescribeStackResources",
        "GetTemplate",
    ] {
        seen.push(
            server
                .ok(
                    &format!("cloudformation:{operation}"),
                    json!({"StackName": "app"}),
                )
                .await
                .to_string(),
        );
    }
    seen.extend(
        server
            .api
            .newest()
            .documents
            .values()
            .map(ToString::to_string),
    );

    for text in seen {
        assert!(
            !text.contains(&HIDDEN[..16]) && !text.contains(RESOLVED),
            "{text}"
        );
    }
}

#[tokio::test]
async fn a_rollback_restores_a_generated_password() {
    let server = Server::start().await;
    let secret = |length| json!({"Type": "AWS::SecretsManager::Secret", "Properties": {"Name": "db", "GenerateSecretString": {"PasswordLength": length}}});
    let value = async || {
        server
            .field(
                "secretsmanager:GetSecretValue",
                json!({"SecretId": "db"}),
                "/SecretString",
            )
            .await
    };

    server
        .deploy(
            "app",
            &json!({"Resources": {"Secret": secret(20)}}),
            Status::CreateComplete,
        )
        .await;
    let password = value().await;
    assert_eq!(password.len(), 20);

    let broken = json!({"Resources": {"Secret": secret(30), "Broken": failing(&["Secret"])}});
    server
        .deploy("app", &broken, Status::UpdateRollbackComplete)
        .await;
    assert_eq!(value().await, password);
}

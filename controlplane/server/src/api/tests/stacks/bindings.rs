//! Stacks that also declare resources of other AWS services.

use roadstead_core::state::document::stack::Status;
use roadstead_proto::console::{
    StackBinding, StackBindingAttribute, StackBindingList, stack_bindings_rpc,
};
use serde_json::{Value, json};

use super::{Server, merged, parameter, request};

async fn bind(server: &Server, name: &str, value: &str, attributes: &[(&str, &str)]) {
    bind_in(server, "app", name, value, attributes).await;
}

async fn bind_in(
    server: &Server,
    stack: &str,
    name: &str,
    value: &str,
    attributes: &[(&str, &str)],
) {
    let attributes = attributes
        .iter()
        .map(|(name, value)| StackBindingAttribute {
            name: Some((*name).to_owned()),
            value: Some((*value).to_owned()),
        });
    let binding = StackBinding {
        name: Some(name.to_owned()),
        value: Some(value.to_owned()),
        attributes: attributes.collect(),
    };
    let request = StackBindingList {
        stack_name: Some(stack.to_owned()),
        bindings: vec![binding],
    };
    server
        .grpc(&stack_bindings_rpc::PutStackBindings.0, &request)
        .await
        .unwrap();
}

fn with_database(size: u32) -> Value {
    let password = json!({"Fn::Sub": "{{resolve:secretsmanager:${Password}}}"});
    json!({"Resources": {
        "Password": {"Type": "AWS::SecretsManager::Secret", "Properties": {"GenerateSecretString": {}}},
        "Database": {"Type": "AWS::RDS::DBInstance", "DeletionPolicy": "Snapshot", "Properties": {"MasterUserPassword": password, "AllocatedStorage": size}},
        "Url": parameter("/url", json!({"Fn::Sub": ["${Database.Endpoint.Address} ${Password} ${Zone}", {"Zone": {"Fn::ImportValue": "zone"}}]})),
    }})
}

#[tokio::test]
async fn one_error_names_every_foreign_resource_and_every_difference() {
    let server = Server::start().await;
    let template = json!({"Resources": {
        "Fine": parameter("/a", "1"),
        "Queue": {"Type": "AWS::SQS::Queue"},
        "Bucket": {"Type": "AWS::S3::Bucket"},
        "Files": {"Type": "AWS::EFS::FileSystem", "Properties": {"Encrypted": true, "BackupPolicy": {"Status": "ENABLED"}}},
        "Rule": {"Type": "AWS::Events::Rule", "Properties": {"Targets": [{"DeadLetterConfig": {"Arn": {"Fn::GetAtt": "Queue.Arn"}}}]}},
        "Typo": {"Type": "AWS::ECS::Cluster", "Properties": {"Name": "a"}},
    }});

    let message = server
        .submit(request("app", &template))
        .await
        .unwrap_err()
        .message;
    for expected in [
        "Queue (AWS::SQS::Queue)",
        "Bucket (AWS::S3::Bucket)",
        "accept-differences efs-backups,encryption-at-rest`",
        "(dead-letter-queues)",
        "Typo (AWS::ECS::Cluster): unknown or unsupported properties: Name",
    ] {
        assert!(message.contains(expected), "{expected}: {message}");
    }
    assert_eq!(server.parameter_value("/a").await, None);
}

#[tokio::test]
async fn a_bound_database_needs_its_password_and_is_never_changed() {
    let server = Server::start().await;
    let rejects = async |size, expected: &str| {
        let message = server
            .submit(request("app", &with_database(size)))
            .await
            .unwrap_err()
            .message;
        assert!(message.contains(expected), "{message}");
    };

    rejects(10, "--export zone=VALUE").await;
    bind(&server, "export:zone", "example.com", &[]).await;
    bind(&server, "Database", "db", &[]).await;
    rejects(
        10,
        "Password (AWS::SecretsManager::Secret): It belongs to Database",
    )
    .await;

    let secret = server
        .field(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "real"}),
            "/ARN",
        )
        .await;
    bind(&server, "Password", &secret, &[]).await;
    rejects(10, "--attribute Endpoint.Address=VALUE").await;

    bind(
        &server,
        "Database",
        "db",
        &[("Endpoint.Address", "db.example.com")],
    )
    .await;
    server
        .deploy("app", &with_database(10), Status::CreateComplete)
        .await;
    assert_eq!(
        server.parameter_value("/url").await.unwrap(),
        format!("db.example.com {secret} example.com")
    );
    rejects(20, "Database is bound").await;

    bind(
        &server,
        "Database",
        "db2",
        &[("Endpoint.Address", "new.example.com")],
    )
    .await;
    let stack = server
        .deploy("app", &with_database(20), Status::UpdateComplete)
        .await;
    assert!(
        server
            .parameter_value("/url")
            .await
            .unwrap()
            .starts_with("new.example.com")
    );

    server.destroy(&stack).await;
    let secrets = server.ok("secretsmanager:ListSecrets", json!({})).await;
    assert_eq!(
        Vec::from_iter(
            secrets["SecretList"]
                .as_array()
                .unwrap()
                .iter()
                .map(|secret| &secret["Name"])
        ),
        ["db"]
    );
}

#[tokio::test]
async fn a_resource_in_a_nested_stack_is_bound_by_its_logical_path() {
    let server = Server::start().await;
    let mut template = json!({"Resources": {"Jobs": {"Type": "AWS::SQS::Queue"}, "Url": parameter("/url", json!({"Ref": "Jobs"}))}});
    for logical_id in ["Inner", "Child"] {
        let properties = json!({"TemplateURL": server.stage(&template).await});
        template = json!({"Resources": {logical_id: {"Type": "AWS::CloudFormation::Stack", "Properties": properties}}});
    }

    let change_set = merged(
        request("app", &template),
        &json!({"ChangeSetName": "first", "ChangeSetType": "CREATE"}),
    );
    server
        .rejects(
            "cloudformation:CreateChangeSet",
            change_set,
            "ctl stack bind app/Child/Inner LOGICAL_ID",
        )
        .await;

    bind_in(&server, "app/Child/Inner", "Jobs", "first", &[]).await;
    server
        .deploy("app", &template, Status::CreateComplete)
        .await;
    assert_eq!(server.parameter_value("/url").await.unwrap(), "first");

    // The other spelling names the same binding. A new value needs no change of any template.
    bind(&server, "Child/Inner/Jobs", "second", &[]).await;
    server
        .deploy("app", &template, Status::UpdateComplete)
        .await;
    assert_eq!(server.parameter_value("/url").await.unwrap(), "second");
}

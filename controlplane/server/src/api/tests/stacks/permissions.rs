//! A stack has the permissions of its author or its role, and no others.

use roadstead_core::state::document::stack::Status;
use roadstead_core::state::principal::Principal;
use serde_json::{Value, json};

use super::{Server, merged, parameter, request};

const CREATE: &str = "cloudformation:CreateStack";

fn allow(actions: &[&str], resource: &str) -> Value {
    json!({"Effect": "Allow", "Action": actions, "Resource": resource})
}

async fn user(server: &Server, name: &str, statements: &[Value]) -> Principal {
    server.ok("iam:CreateUser", json!({"UserName": name})).await;
    let document = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": name, "PolicyName": "own", "PolicyDocument": document}),
        )
        .await;
    Principal::User(name.to_owned())
}

async fn role(server: &Server, name: &str, trusted: &str) -> String {
    let trust = json!({"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": trusted}}]});
    let arn = server
        .field(
            "iam:CreateRole",
            json!({"RoleName": name, "AssumeRolePolicyDocument": trust.to_string()}),
            "/Role/Arn",
        )
        .await;
    server
        .ok(
            "iam:AttachRolePolicy",
            json!({"RoleName": name, "PolicyArn": "arn:aws:iam::aws:policy/AdministratorAccess"}),
        )
        .await;
    arn
}

#[tokio::test]
async fn every_call_of_a_stack_needs_its_authors_permission() {
    let server = Server::start().await;
    server
        .ok(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "password"}),
        )
        .await;
    let task_role = role(&server, "admin", "ecs-tasks.amazonaws.com").await;
    let alice = user(
        &server,
        "alice",
        &[allow(&["cloudformation:*", "ssm:*", "ecs:*"], "*")],
    )
    .await;

    let definition = json!({"TaskRoleArn": task_role, "ContainerDefinitions": [{"Name": "c", "Image": "i", "Memory": 64}]});
    let url = server
        .stage(&json!({"Resources": {"Value": parameter("/a", "1")}}))
        .await;
    for (name, resource, lacking) in [
        (
            "direct",
            json!({"Type": "AWS::EC2::InternetGateway"}),
            "ec2:CreateInternetGateway",
        ),
        (
            "secret",
            parameter("/copy", "{{resolve:secretsmanager:db}}"),
            "secretsmanager:GetSecretValue",
        ),
        (
            "role",
            json!({"Type": "AWS::ECS::TaskDefinition", "Properties": definition}),
            "iam:PassRole",
        ),
        (
            "nested",
            json!({"Type": "AWS::CloudFormation::Stack", "Properties": {"TemplateURL": url}}),
            "s3:GetObject",
        ),
    ] {
        server
            .expect(
                &alice,
                CREATE,
                &request(name, &json!({"Resources": {"Denied": resource}})),
                Ok(()),
            )
            .await;
        let stack = server.settled(name).await;
        assert_eq!(stack.status, Status::RollbackComplete);
        assert!(
            stack
                .reason
                .as_ref()
                .unwrap()
                .contains(&format!("not authorized to perform: {lacking} ")),
            "{:?}",
            stack.reason
        );
    }
}

#[tokio::test]
async fn every_operation_with_a_role_needs_pass_role() {
    let server = Server::start().await;
    let (deployer, other) = (
        role(&server, "deployer", "cloudformation.amazonaws.com").await,
        role(&server, "other", "ecs.amazonaws.com").await,
    );
    let alice = user(
        &server,
        "alice",
        &[allow(&["cloudformation:*", "iam:PassRole"], "*")],
    )
    .await;
    let bob = user(&server, "bob", &[allow(&["cloudformation:*"], "*")]).await;
    let template = |value| json!({"Resources": {"Value": parameter("/a", value)}});
    let with_role = |arn: &str| merged(request("app", &template("1")), &json!({"RoleARN": arn}));

    server
        .expect(&bob, CREATE, &with_role(&deployer), Err("iam:PassRole"))
        .await;
    server
        .expect(&alice, CREATE, &with_role(&other), Err("does not trust"))
        .await;
    server
        .expect(&alice, CREATE, &with_role(&deployer), Ok(()))
        .await;
    assert_eq!(server.settled("app").await.status, Status::CreateComplete);

    let change_set = merged(
        request("app", &template("2")),
        &json!({"ChangeSetName": "next"}),
    );
    server
        .expect(
            &alice,
            "cloudformation:CreateChangeSet",
            &change_set,
            Ok(()),
        )
        .await;
    for (operation, input) in [
        ("UpdateStack", request("app", &template("2"))),
        (
            "ExecuteChangeSet",
            json!({"StackName": "app", "ChangeSetName": "next"}),
        ),
        ("DeleteStack", json!({"StackName": "app"})),
    ] {
        server
            .expect(
                &bob,
                &format!("cloudformation:{operation}"),
                &input,
                Err("iam:PassRole"),
            )
            .await;
    }
}

#[tokio::test]
async fn a_policy_for_one_stack_does_not_reach_another_through_a_change_set() {
    let server = Server::start().await;
    let template = json!({"Resources": {"Value": parameter("/a", "1")}});
    let request = merged(
        request("other", &template),
        &json!({"ChangeSetName": "next", "ChangeSetType": "CREATE"}),
    );
    let id = server
        .field("cloudformation:CreateChangeSet", request, "/Id")
        .await;

    let alice = user(
        &server,
        "alice",
        &[allow(
            &["cloudformation:*"],
            "arn:aws:cloudformation:*:*:stack/own/*",
        )],
    )
    .await;
    let input = json!({"StackName": "own", "ChangeSetName": id});
    for operation in ["ExecuteChangeSet", "DescribeChangeSet", "GetTemplate"] {
        server
            .expect(
                &alice,
                &format!("cloudformation:{operation}"),
                &input,
                Err("not authorized"),
            )
            .await;
    }
}

#[tokio::test]
async fn read_only_access_reads_parameters_but_does_not_decrypt_them() {
    let server = Server::start().await;
    server
        .ok("iam:CreateUser", json!({"UserName": "reader"}))
        .await;
    server
        .ok(
            "iam:AttachUserPolicy",
            json!({"UserName": "reader", "PolicyArn": "arn:aws:iam::aws:policy/ReadOnlyAccess"}),
        )
        .await;
    server
        .ok(
            "ssm:PutParameter",
            json!({"Name": "/key", "Type": "SecureString", "Value": "password"}),
        )
        .await;
    let reader = Principal::User("reader".to_owned());

    server
        .expect(
            &reader,
            "ssm:GetParameter",
            &json!({"Name": "/key"}),
            Ok(()),
        )
        .await;
    assert_ne!(server.parameter_value("/key").await.unwrap(), "password");
    server
        .expect(
            &reader,
            "ssm:GetParameter",
            &json!({"Name": "/key", "WithDecryption": "TRUE"}),
            Err("not authorized"),
        )
        .await;
}

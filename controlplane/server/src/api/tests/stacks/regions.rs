//! Stacks in several regions, and the outputs that they read from each other.

use roadstead_core::state::document::is_stored;
use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_core::state::principal::Principal;
use serde_json::{Value, json};

use super::{Server, parameter, request};

/// As in `cdk bootstrap`, one name has the region, and one does not.
fn bootstrap() -> Value {
    let group = json!({"LogGroupName": {"Fn::Sub": "assets-${AWS::Region}"}});
    json!({
        "Resources": {
            "Assets": {"Type": "AWS::Logs::LogGroup", "Properties": group},
            "CdkBootstrapVersion": parameter("/cdk-bootstrap/hnb659fds/version", "34"),
        },
        "Outputs": {"Name": {"Value": {"Ref": "Assets"}, "Export": {"Name": "assets"}}},
    })
}

fn copy(value: Value) -> Value {
    json!({"Resources": {"Copy": parameter("/copy", value)}})
}

async fn count(server: &Server, action: &str, field: &str) -> usize {
    let response = server
        .ok(&format!("cloudformation:{action}"), json!({}))
        .await;
    response[field].as_array().unwrap().len()
}

#[tokio::test]
async fn each_region_has_its_own_stacks_and_exports() {
    let mut server = Server::start().await;
    let mut stacks = Vec::new();
    for region in ["eu-west-1", "us-east-1"] {
        server.api = server.api.in_region(Some(region));
        server
            .rejects(
                "cloudformation:DescribeStacks",
                json!({"StackName": "Toolkit"}),
                "does not exist",
            )
            .await;

        stacks.push(
            server
                .deploy("Toolkit", &bootstrap(), Status::CreateComplete)
                .await,
        );
        assert_eq!(count(&server, "DescribeStacks", "Stacks").await, 1);
        assert_eq!(count(&server, "ListExports", "Exports").await, 1);
    }
    server
        .deploy(
            "app",
            &copy(json!({"Fn::ImportValue": "assets"})),
            Status::CreateComplete,
        )
        .await;
    assert_eq!(
        server.parameter_value("/copy").await.unwrap(),
        "assets-us-east-1"
    );

    // The console has no region.
    server.api = server.api.in_region(None);
    assert_eq!(count(&server, "ListStacks", "StackSummaries").await, 3);

    // The import does not hold the other region's stack, and the remaining region keeps its bootstrap version.
    server.api = server.api.in_region(Some("eu-west-1"));
    assert_eq!(
        server.destroy(&stacks[0]).await.status,
        Status::DeleteComplete
    );
    assert_eq!(
        server
            .parameter_value("/cdk-bootstrap/hnb659fds/version")
            .await
            .unwrap(),
        "34"
    );
}

#[tokio::test]
async fn only_the_second_stack_of_a_name_is_stored_with_its_region() {
    let mut server = Server::start().await;
    let template = |value: &str| json!({"Resources": {"Note": {"Type": "AWS::SSM::Parameter", "Properties": {"Type": "String", "Value": value}}}});
    let mut stacks = Vec::new();
    for region in ["eu-west-1", "us-east-1"] {
        server.api = server.api.in_region(Some(region));
        let status = Status::CreateComplete;
        stacks.push(server.deploy("app", &template("1"), status).await);
    }
    let is_under = |server: &Server, key: &str| is_stored::<Stack>(&server.api.newest(), key);
    assert!(is_under(&server, "app") && is_under(&server, "app:us-east-1"));

    // The second stack keeps its document after the plain name has become free.
    server.api = server.api.in_region(Some("eu-west-1"));
    server.destroy(&stacks[0]).await;
    server.api = server.api.in_region(Some("us-east-1"));
    server
        .deploy("app", &template("2"), Status::UpdateComplete)
        .await;
    assert!(!is_under(&server, "app"));

    server.destroy(&stacks[1]).await;
    assert!(!is_under(&server, "app:us-east-1"));
}

#[tokio::test]
async fn a_stack_reads_an_output_from_another_region_without_holding_it() {
    let mut server = Server::start().await;
    let producer = |value: &str| json!({"Resources": {"Note": parameter("/note", value)}, "Outputs": {"Name": {"Value": value}}});
    let consumer = copy(
        json!({"Fn::GetStackOutput": {"StackName": "base", "OutputName": "Name", "Region": "eu-west-1"}}),
    );
    server
        .rejects(
            "cloudformation:CreateStack",
            request("web", &consumer),
            "No output Name of a stack base",
        )
        .await;

    for (value, status) in [
        ("first", Status::CreateComplete),
        ("second", Status::UpdateComplete),
    ] {
        server.api = server.api.in_region(Some("eu-west-1"));
        server.deploy("base", &producer(value), status).await;

        server.api = server.api.in_region(Some("us-east-1"));
        server.deploy("web", &consumer, status).await;
        assert_eq!(server.parameter_value("/copy").await.unwrap(), value);
    }

    let policy = json!({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "*", "Resource": "*"},
        {"Effect": "Deny", "Action": "cloudformation:*", "Resource": "arn:aws:cloudformation:eu-west-1:000000000000:stack/base/*"},
    ]});
    server.ok("iam:CreateUser", json!({"UserName": "ci"})).await;
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": "ci", "PolicyName": "own", "PolicyDocument": policy.to_string()}),
        )
        .await;
    let user = Principal::User("ci".to_owned());
    server
        .expect(
            &user,
            "cloudformation:CreateStack",
            &request("other", &consumer),
            Err("allow cloudformation:DescribeStacks"),
        )
        .await;
}

//! Change sets, and the errors that clients look for.

use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::{Server, failing, merged, parameter, request};

fn change_set(name: &str, template: &Value) -> Value {
    merged(request("app", template), &json!({"ChangeSetName": name}))
}

fn named(name: &str) -> Value {
    json!({"StackName": "app", "ChangeSetName": name, "IncludePropertyValues": true})
}

#[tokio::test]
async fn a_change_set_lists_the_changes_that_its_execution_makes() {
    let server = Server::start().await;
    let template = |name, other: &str| json!({"Resources": {"First": parameter(name, "1"), "Second": parameter("/second", json!({"Ref": "First"})), other: parameter(other, "1")}});
    let first = template("/a", "Old");
    let created = server
        .ok(
            "cloudformation:CreateChangeSet",
            merged(
                change_set("one", &first),
                &json!({"ChangeSetType": "CREATE"}),
            ),
        )
        .await;
    assert_eq!(
        (
            server.settled("app").await.status,
            server.parameter_value("/a").await
        ),
        (Status::ReviewInProgress, None)
    );

    // A client repeats a request whose response was lost.
    for _ in 0..2 {
        server
            .ok(
                "cloudformation:ExecuteChangeSet",
                json!({"ChangeSetName": created["Id"], "ClientRequestToken": "t"}),
            )
            .await;
    }
    assert_eq!(server.settled("app").await.status, Status::CreateComplete);

    server
        .ok("cloudformation:CreateChangeSet", change_set("same", &first))
        .await;
    let reason = server
        .field(
            "cloudformation:DescribeChangeSet",
            named("same"),
            "/StatusReason",
        )
        .await;
    assert!(reason.starts_with("The submitted information didn't contain changes."));
    server
        .rejects(
            "cloudformation:ExecuteChangeSet",
            named("same"),
            "InvalidChangeSetStatus",
        )
        .await;
    server
        .rejects(
            "cloudformation:UpdateStack",
            request("app", &first),
            "No updates are to be performed.",
        )
        .await;

    server
        .ok(
            "cloudformation:CreateChangeSet",
            change_set("two", &template("/b", "New")),
        )
        .await;
    let described = server
        .ok("cloudformation:DescribeChangeSet", named("two"))
        .await;
    let changes = described["Changes"]
        .as_array()
        .unwrap()
        .iter()
        .map(|change| {
            let (change, target) = (
                &change["ResourceChange"],
                &change["ResourceChange"]["Details"][0]["Target"],
            );
            json!([
                change["LogicalResourceId"],
                change["Action"],
                change["Replacement"],
                target["Name"],
                target["RequiresRecreation"]
            ])
        });
    let expected = json!([
        ["First", "Modify", "True", "Name", "Always"],
        ["New", "Add", null, null, null],
        ["Second", "Modify", "False", "Value", "Never"],
        ["Old", "Remove", null, null, null],
    ]);
    assert_eq!(changes.collect::<Value>(), expected);
    assert_eq!(server.parameter_value("/b").await, None);

    server
        .ok("cloudformation:ExecuteChangeSet", named("two"))
        .await;
    assert_eq!(server.settled("app").await.status, Status::UpdateComplete);
    assert_eq!(server.parameter_value("/second").await.unwrap(), "/b");
    server
        .rejects(
            "cloudformation:DescribeChangeSet",
            named("same"),
            "ChangeSetNotFound",
        )
        .await;
    server
        .ok("cloudformation:DeleteChangeSet", named("same"))
        .await;
}

#[tokio::test]
async fn a_change_set_names_every_failure_and_stores_nothing() {
    let server = Server::start().await;
    let template = json!({"Resources": {"Fine": parameter("/a", "1"), "Early": failing(&[]), "Late": failing(&["Fine"])}});
    let before = server.api.newest().documents.len();

    let request = merged(
        change_set("one", &template),
        &json!({"ChangeSetType": "CREATE"}),
    );
    let message = server
        .aws("cloudformation:CreateChangeSet", request)
        .await
        .unwrap_err()
        .message;
    assert!(
        message.contains("\nEarly: ") && message.contains("\nLate: "),
        "{message}"
    );
    assert_eq!(
        (
            server.api.newest().documents.len(),
            server.parameter_value("/a").await
        ),
        (before, None)
    );
    server
        .rejects(
            "cloudformation:DescribeStacks",
            json!({"StackName": "app"}),
            "Stack with id app does not exist",
        )
        .await;
}

#[tokio::test]
async fn tags_and_parameters_are_kept_changed_and_cleared() {
    let server = Server::start().await;
    let template = json!({"Parameters": {"Value": {"Type": "String", "Default": "default"}}, "Resources": {"Stored": parameter("/a", json!({"Ref": "Value"}))}});
    let tags = async || {
        server
            .ok(
                "ssm:ListTagsForResource",
                json!({"ResourceType": "Parameter", "ResourceId": "/a"}),
            )
            .await["TagList"]
            .clone()
    };
    let team = json!([{"Key": "team", "Value": "shop"}]);

    let given =
        json!({"Tags": team, "Parameters": [{"ParameterKey": "Value", "ParameterValue": "given"}]});
    server
        .submit(merged(request("app", &template), &given))
        .await
        .unwrap();
    assert_eq!(tags().await, team);

    let previous = json!({"StackName": "app", "UsePreviousTemplate": true, "Parameters": [{"ParameterKey": "Value", "UsePreviousValue": true}]});
    server
        .rejects("cloudformation:UpdateStack", previous.clone(), "No updates")
        .await;
    server
        .submit(merged(previous, &json!({"Tags": ""})))
        .await
        .unwrap();
    assert_eq!(
        (tags().await, server.parameter_value("/a").await.unwrap()),
        (json!([]), "given".to_owned())
    );

    server
        .deploy("app", &template, Status::UpdateComplete)
        .await;
    assert_eq!(server.parameter_value("/a").await.unwrap(), "default");
}

#[tokio::test]
async fn deployments_without_changes_never_block_the_next_one() {
    const CREATE: &str = "cloudformation:CreateChangeSet";
    let server = Server::start().await;
    let template = |value| json!({"Resources": {"First": parameter("/a", value)}});
    server
        .ok("cloudformation:CreateStack", request("app", &template("1")))
        .await;
    assert_eq!(server.settled("app").await.status, Status::CreateComplete);
    server.ok(CREATE, change_set("kept", &template("2"))).await;

    // More than a stack may have.
    for second in 0..52 {
        let name = format!("deploy-{second}");
        server.ok(CREATE, change_set(&name, &template("1"))).await;
    }
    server
        .ok(CREATE, change_set("deploy-51", &template("3")))
        .await;

    server
        .rejects(CREATE, change_set("kept", &template("3")), "already exists")
        .await;
    server
        .ok("cloudformation:ExecuteChangeSet", named("kept"))
        .await;
    assert_eq!(server.settled("app").await.status, Status::UpdateComplete);
}

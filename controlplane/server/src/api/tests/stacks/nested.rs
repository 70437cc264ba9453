//! Nested stacks, and the staging of their templates.

use roadstead_core::id::ParameterName;
use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::{Server, failing, merged, parameter, request};

async fn nested(server: &Server, template: &Value) -> Value {
    json!({"Type": "AWS::CloudFormation::Stack", "Properties": {"TemplateURL": server.stage(template).await}})
}

/// Returns a template with a VPC two levels down, whose ID the outermost stack stores.
async fn three_levels(server: &Server, range: &str, inner: &Value, outer: &Value) -> Value {
    let vpc = json!({"Vpc": {"Type": "AWS::EC2::VPC", "Properties": {"CidrBlock": range}}});
    let innermost =
        json!({"Resources": merged(vpc, inner), "Outputs": {"Id": {"Value": {"Ref": "Vpc"}}}});
    let id = json!({"Fn::GetAtt": "Child.Outputs.Id"});
    let middle = json!({"Resources": {"Child": nested(server, &innermost).await}, "Outputs": {"Id": {"Value": id}}});
    json!({"Resources": merged(json!({"Child": nested(server, &middle).await, "Id": parameter("/id", id)}), outer)})
}

#[tokio::test]
async fn a_failure_at_any_level_restores_every_level() {
    let (server, none) = (Server::start().await, json!({}));
    let kept = json!({"Kept": parameter("/kept", "1")});
    server
        .deploy(
            "app",
            &three_levels(&server, "10.1.0.0/16", &kept, &none).await,
            Status::CreateComplete,
        )
        .await;
    let id = server.parameter_value("/id").await;

    for (inner, outer) in [
        (json!({"Broken": failing(&["Vpc"])}), none.clone()),
        (none.clone(), json!({"Broken": failing(&["Id"])})),
    ] {
        let template = three_levels(&server, "10.2.0.0/16", &inner, &outer).await;
        let change_set = merged(request("app", &template), &json!({"ChangeSetName": "next"}));
        server
            .rejects("cloudformation:CreateChangeSet", change_set, "Broken: ")
            .await;

        let stack = server
            .deploy("app", &template, Status::UpdateRollbackComplete)
            .await;
        assert!(stack.reason.unwrap().contains("Broken failed"));
        assert_eq!(server.parameter_value("/id").await, id);
        // The removed parameter was never deleted and created again.
        assert!(
            server.api.newest().parameters[&ParameterName::new("kept")].changed_at
                < stack.updated_at
        );
    }

    let template = three_levels(&server, "10.2.0.0/16", &none, &none).await;
    server
        .ok(
            "cloudformation:CreateChangeSet",
            merged(request("app", &template), &json!({"ChangeSetName": "next"})),
        )
        .await;
    let stack = server
        .deploy("app", &template, Status::UpdateComplete)
        .await;
    assert_ne!(server.parameter_value("/id").await, id);
    assert_eq!(server.parameter_value("/kept").await, None);

    assert_eq!(server.destroy(&stack).await.status, Status::DeleteComplete);
    assert_eq!(
        server.ok("cloudformation:DescribeStacks", json!({})).await["Stacks"],
        json!([])
    );
    assert_eq!(
        server.ok("ec2:DescribeVpcs", json!({})).await["vpcSet"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
}

#[tokio::test]
async fn a_serverless_application_is_a_nested_stack() {
    let server = Server::start().await;
    let child = json!({
        "Parameters": {"Size": {"Type": "Number"}},
        "Resources": {"Copy": parameter("/size", json!({"Ref": "Size"}))},
    });
    let properties = json!({"Location": server.stage(&child).await, "Parameters": {"Size": 2}, "Tags": {"team": "shop"}});
    let template = json!({
        "Transform": "AWS::Serverless-2016-10-31",
        "Resources": {"Child": {"Type": "AWS::Serverless::Application", "Properties": properties}},
    });

    server
        .deploy("app", &template, Status::CreateComplete)
        .await;
    assert_eq!(server.parameter_value("/size").await.unwrap(), "2");

    for (stage, type_name) in [
        ("Original", "AWS::Serverless::Application"),
        ("Processed", "AWS::CloudFormation::Stack"),
    ] {
        let request = json!({"StackName": "app", "TemplateStage": stage});
        let body = server
            .field("cloudformation:GetTemplate", request, "/TemplateBody")
            .await;
        assert!(body.contains(type_name), "{body}");
    }
}

#[tokio::test]
async fn a_template_that_contains_itself_ends_at_the_limit() {
    let server = Server::start().await;
    let key = format!("{}.template", "0".repeat(32));
    let template = json!({"Resources": {"Again": {"Type": "AWS::CloudFormation::Stack", "Properties": {"TemplateURL": format!("s3://artifacts/{key}")}}}});
    server
        .ok(
            "s3:PutObject",
            json!({"Bucket": "artifacts", "Key": key, "Text": template.to_string()}),
        )
        .await;

    let stack = server
        .deploy("app", &template, Status::RollbackComplete)
        .await;
    assert!(stack.reason.unwrap().contains("at most 5 levels"));
}

#[tokio::test]
async fn only_templates_are_staged_and_no_url_is_fetched() {
    let server = Server::start().await;
    server
        .rejects(
            "s3:PutObject",
            json!({"Bucket": "uploads", "Key": "avatar.png"}),
            "NoSuchBucket",
        )
        .await;
    server
        .rejects(
            "s3:CreateBucket",
            json!({"Bucket": "uploads"}),
            "cdk bootstrap",
        )
        .await;

    let bucket = json!({"Resources": {"StagingBucket": {"Type": "AWS::S3::Bucket", "Properties": {"BucketName": "uploads"}}}});
    server
        .rejects(
            "cloudformation:CreateStack",
            request("app", &bucket),
            "StagingBucket (AWS::S3::Bucket)",
        )
        .await;
    let request =
        json!({"StackName": "app", "TemplateURL": "https://templates.example/bucket/app.yaml"});
    server
        .rejects(
            "cloudformation:CreateStack",
            request,
            "is not a template that was staged here",
        )
        .await;
}

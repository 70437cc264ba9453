//! Rollbacks, deletions and their policies.

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::{Server, failing, merged, parameter, request};

fn vpc(range: &str) -> Value {
    json!({"Type": "AWS::EC2::VPC", "Properties": {"CidrBlock": range}})
}

async fn vpc_count(server: &Server) -> usize {
    server.ok("ec2:DescribeVpcs", json!({})).await["vpcSet"]
        .as_array()
        .unwrap()
        .len()
}

#[tokio::test]
async fn a_failed_update_returns_to_the_resources_that_it_has_replaced() {
    let server = Server::start().await;
    let template = |range, extra: Value| {
        let resources = json!({"Vpc": vpc(range), "Id": parameter("/id", json!({"Ref": "Vpc"}))});
        json!({"Resources": merged(resources, &extra), "Outputs": {"Id": {"Value": {"Ref": "Vpc"}}}})
    };
    let first = server
        .deploy(
            "app",
            &template("10.1.0.0/16", json!({"Old": parameter("/old", "kept")})),
            Status::CreateComplete,
        )
        .await;
    let (id, count) = (
        server.physical_id("app", "Vpc").await,
        vpc_count(&server).await,
    );

    let broken = template(
        "10.2.0.0/16",
        json!({"New": parameter("/new", "1"), "Broken": failing(&["Id", "New"])}),
    );
    let rolled_back = server
        .deploy("app", &broken, Status::UpdateRollbackComplete)
        .await;
    assert!(rolled_back.reason.unwrap().contains("Broken failed: "));
    assert_eq!(rolled_back.outputs, first.outputs);
    assert_eq!(server.physical_id("app", "Vpc").await, id);
    assert_eq!(server.parameter_value("/id").await, Some(id.clone()));
    assert_eq!(server.parameter_value("/old").await.unwrap(), "kept");
    assert_eq!(
        (
            server.parameter_value("/new").await,
            vpc_count(&server).await
        ),
        (None, count)
    );

    let updated = server
        .deploy(
            "app",
            &template("10.2.0.0/16", json!({})),
            Status::UpdateComplete,
        )
        .await;
    assert_ne!(server.parameter_value("/id").await, Some(id));
    assert_eq!(
        (
            server.parameter_value("/old").await,
            vpc_count(&server).await
        ),
        (None, count)
    );

    assert_eq!(
        server.destroy(&updated).await.status,
        Status::DeleteComplete
    );
    assert_eq!(vpc_count(&server).await, count - 1);
    for kind in [DocumentKind::StackResource, DocumentKind::StackDefinition] {
        assert_eq!(server.api.newest().documents_of(kind).count(), 0);
    }
}

#[tokio::test]
async fn retention_policies_hold() {
    let server = Server::start().await;
    let with = |name, policy: Value| merged(parameter(name, "1"), &policy);
    let resources = |name| {
        json!({
            "Retained": with("/retained", json!({"DeletionPolicy": "Retain"})),
            "Except": with("/except", json!({"DeletionPolicy": "RetainExceptOnCreate"})),
            "Renamed": with(name, json!({"UpdateReplacePolicy": "Retain"})),
        })
    };
    let exists = async |name| server.parameter_value(name).await.is_some();

    let broken = merged(
        resources("/first"),
        &json!({"Broken": failing(&["Retained", "Except", "Renamed"])}),
    );
    let stack = server
        .deploy(
            "app",
            &json!({"Resources": broken}),
            Status::RollbackComplete,
        )
        .await;
    assert!(exists("/retained").await && !exists("/except").await && !exists("/first").await);
    server.destroy(&stack).await;
    server
        .ok("ssm:DeleteParameter", json!({"Name": "/retained"}))
        .await;

    // A policy that an update adds must hold, although no property changes.
    let mut unprotected = resources("/first");
    unprotected["Retained"] = parameter("/retained", "1");
    server
        .deploy(
            "app",
            &json!({"Resources": unprotected}),
            Status::CreateComplete,
        )
        .await;
    let stack = server
        .deploy(
            "app",
            &json!({"Resources": resources("/second")}),
            Status::UpdateComplete,
        )
        .await;
    server.destroy(&stack).await;
    assert!(
        exists("/retained").await
            && exists("/except").await
            && exists("/first").await
            && !exists("/second").await
    );
}

#[tokio::test]
async fn a_stack_never_takes_over_a_resource() {
    let server = Server::start().await;
    server
        .ok("sns:CreateTopic", json!({"Name": "alerts"}))
        .await;

    for (name, type_name, properties) in [
        (
            "cluster",
            "AWS::ECS::Cluster",
            json!({"ClusterName": "default"}),
        ),
        ("topic", "AWS::SNS::Topic", json!({"TopicName": "alerts"})),
    ] {
        let template =
            json!({"Resources": {"Taken": {"Type": type_name, "Properties": properties}}});
        let stack = server
            .deploy(name, &template, Status::RollbackComplete)
            .await;
        assert!(stack.reason.unwrap().contains("already exists"));
    }
    assert_eq!(
        server.ok("sns:ListTopics", json!({})).await["Topics"]
            .as_array()
            .unwrap()
            .len(),
        1
    );
    assert_eq!(
        server
            .field("ecs:DescribeClusters", json!({}), "/clusters/0/status")
            .await,
        "ACTIVE"
    );
}

#[tokio::test]
async fn a_failed_rollback_and_a_failed_deletion_are_problems_and_can_continue() {
    let server = Server::start().await;
    let group = |protected: bool| json!({"Type": "AWS::Logs::LogGroup", "Properties": {"LogGroupName": "app", "DeletionProtectionEnabled": protected}});
    let problems = || {
        let rows = roadstead_core::health::rows(
            &server.api.newest(),
            &roadstead_core::health::HealthObservations::default(),
            crate::clock::now(),
        );
        Vec::from_iter(
            roadstead_core::health::problems(rows)
                .into_iter()
                .filter_map(|row| row.reason),
        )
        .join("\n")
    };
    server
        .deploy(
            "app",
            &json!({"Resources": {"Group": group(true)}}),
            Status::CreateComplete,
        )
        .await;

    // Without a rollback, the changed resource stays. Its deletion by hand then makes the rollback fail.
    let broken = json!({"Resources": {"Group": group(false), "Broken": failing(&["Group"])}});
    let stack = server
        .submit(merged(
            request("app", &broken),
            &json!({"DisableRollback": true}),
        ))
        .await
        .unwrap();
    assert_eq!(stack.status, Status::UpdateFailed);
    server
        .ok("logs:DeleteLogGroup", json!({"logGroupName": "app"}))
        .await;
    server
        .ok("cloudformation:RollbackStack", json!({"StackName": "app"}))
        .await;
    assert_eq!(
        server.settled("app").await.status,
        Status::UpdateRollbackFailed
    );
    assert!(
        problems().contains("continue-update-rollback"),
        "{}",
        problems()
    );

    server
        .ok("logs:CreateLogGroup", json!({"logGroupName": "app"}))
        .await;
    server
        .ok(
            "cloudformation:ContinueUpdateRollback",
            json!({"StackName": "app"}),
        )
        .await;
    assert_eq!(
        server.settled("app").await.status,
        Status::UpdateRollbackComplete
    );

    assert_eq!(server.destroy(&stack).await.status, Status::DeleteFailed);
    assert!(problems().contains("Group: "), "{}", problems());
    server
        .rejects(
            "cloudformation:DeleteStack",
            json!({"StackName": "app", "RetainResources": ["group"]}),
            "does not exist",
        )
        .await;
    server
        .ok(
            "cloudformation:DeleteStack",
            json!({"StackName": "app", "RetainResources": ["Group"]}),
        )
        .await;
    assert_eq!(
        server.settled(&stack.id).await.status,
        Status::DeleteComplete
    );
    assert_eq!(problems(), "");
}

#[tokio::test]
async fn other_resources_do_not_wait_for_a_service_and_a_cancelled_update_removes_it() {
    let server = Server::start().await;
    server
        .deploy(
            "app",
            &json!({"Resources": {"Value": parameter("/value", "1")}}),
            Status::CreateComplete,
        )
        .await;

    // Without a host, the service never becomes stable.
    let resources = json!({
        "Definition": {"Type": "AWS::ECS::TaskDefinition", "Properties": {"ContainerDefinitions": [{"Name": "c", "Image": "i", "Memory": 64}]}},
        "Service": {"Type": "AWS::ECS::Service", "Properties": {"TaskDefinition": {"Ref": "Definition"}}},
        "Step": merged(parameter("/step", "1"), &json!({"DependsOn": "Definition"})),
        "Value": merged(parameter("/value", "2"), &json!({"DependsOn": "Step"})),
    });
    server
        .ok(
            "cloudformation:UpdateStack",
            request("app", &json!({"Resources": resources})),
        )
        .await;
    let mut states = server.api.node.watch();
    let is_updated = states.wait_for(|state| {
        state
            .parameters
            .values()
            .any(|parameter| parameter.version == 2)
    });
    tokio::time::timeout(super::TIMEOUT, is_updated)
        .await
        .unwrap()
        .unwrap();
    assert_eq!(server.api.newest().services.len(), 1);
    server
        .rejects(
            "cloudformation:DeleteStack",
            json!({"StackName": "app"}),
            "UPDATE_IN_PROGRESS",
        )
        .await;

    server
        .ok(
            "cloudformation:CancelUpdateStack",
            json!({"StackName": "app"}),
        )
        .await;
    assert_eq!(
        server.settled("app").await.status,
        Status::UpdateRollbackComplete
    );
    assert_eq!(server.parameter_value("/value").await.unwrap(), "1");
    assert_eq!(
        server.ok("ecs:ListServices", json!({})).await["serviceArns"],
        json!([])
    );
}

#[tokio::test]
async fn an_export_cannot_change_while_it_is_imported() {
    let server = Server::start().await;
    let exporter = |value| json!({"Resources": {"Value": parameter("/a", value)}, "Outputs": {"Value": {"Value": value, "Export": {"Name": "shared"}}}});
    let importer =
        json!({"Resources": {"Value": parameter("/b", json!({"Fn::ImportValue": "shared"}))}});
    server
        .rejects(
            "cloudformation:CreateStack",
            request("b", &importer),
            "No export named shared",
        )
        .await;

    server
        .deploy("a", &exporter("1"), Status::CreateComplete)
        .await;
    server.deploy("b", &importer, Status::CreateComplete).await;
    assert_eq!(server.parameter_value("/b").await.unwrap(), "1");

    let stack = server
        .deploy("a", &exporter("2"), Status::UpdateRollbackComplete)
        .await;
    assert!(stack.reason.unwrap().contains("in use by b"));
    server
        .rejects(
            "cloudformation:DeleteStack",
            json!({"StackName": "a"}),
            "in use by b",
        )
        .await;

    server
        .deploy(
            "b",
            &json!({"Resources": {"Value": parameter("/b", "own")}}),
            Status::UpdateComplete,
        )
        .await;
    let stack = server
        .deploy("a", &exporter("2"), Status::UpdateComplete)
        .await;

    let protection = |is_on| json!({"StackName": "a", "EnableTerminationProtection": is_on});
    server
        .ok(
            "cloudformation:UpdateTerminationProtection",
            protection(true),
        )
        .await;
    server
        .rejects(
            "cloudformation:DeleteStack",
            json!({"StackName": "a"}),
            "TerminationProtection",
        )
        .await;
    server
        .ok(
            "cloudformation:UpdateTerminationProtection",
            protection(false),
        )
        .await;
    assert_eq!(server.destroy(&stack).await.status, Status::DeleteComplete);
}

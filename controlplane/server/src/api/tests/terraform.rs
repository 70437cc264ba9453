//! `ctl plan terraform` reports what the real handlers make of a plan, and changes nothing.

use prost::Message as _;
use roadstead_core::state::principal::Principal;
use roadstead_project::terraform::translate;
use roadstead_proto::console::{CheckPlanRequest, CheckPlanResponse, PlannedCall, terraform_rpc};
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};

use super::permissions::user;
use super::server::Server;
use crate::front::json_call::Via;

/// Builds the plan that creates these resources. A top-level value such as `$aws_vpc.a.id` is unknown, and refers to that name.
fn plan(resources: &Value) -> CheckPlanRequest {
    let (mut changes, mut blocks) = (Vec::new(), Vec::new());
    for (address, arguments) in resources.as_object().unwrap() {
        let mut change =
            json!({"actions": ["create"], "after": {}, "after_unknown": {"id": true, "arn": true}});
        let mut expressions = json!({});
        for (name, value) in arguments.as_object().unwrap() {
            match value.as_str().and_then(|text| text.strip_prefix('$')) {
                Some(reference) => {
                    change["after_unknown"][name] = true.into();
                    expressions[name] = json!({"references": [reference]});
                }
                None => change["after"][name] = value.clone(),
            }
        }
        changes
            .push(json!({"address": address, "type": address.split('.').next(), "change": change}));
        blocks.push(json!({"address": address, "expressions": expressions}));
    }

    let plan = json!({"planned_values": {}, "resource_changes": changes, "configuration": {"root_module": {"resources": blocks}}});
    translate(&plan.to_string(), &[]).unwrap()
}

/// Returns the findings other than those about settings without effect.
fn summary(response: &CheckPlanResponse) -> Vec<String> {
    let findings = response.findings.iter();
    let lines = findings
        .filter(|finding| finding.outcome() != "NO_EFFECT")
        .map(|finding| {
            let line = [
                finding.address(),
                finding.outcome(),
                finding.difference(),
                finding.argument(),
            ];
            Vec::from_iter(line.into_iter().filter(|word| !word.is_empty())).join(" ")
        });
    lines.collect()
}

async fn check(server: &Server, request: &CheckPlanRequest) -> Vec<String> {
    summary(
        &server
            .grpc(&terraform_rpc::CheckPlan.0, request)
            .await
            .unwrap(),
    )
}

#[tokio::test]
async fn later_resources_use_the_results_of_earlier_ones_and_nothing_is_stored() {
    let server = Server::start().await;
    let action = json!([{"type": "fixed-response", "fixed_response": [{"content_type": "text/plain", "status_code": "404"}], "forward": []}]);
    let condition = json!([{"path_pattern": [{"values": ["/a"]}], "host_header": []}]);
    let request = plan(&json!({
        "aws_vpc.a": {"cidr_block": "10.8.0.0/16"},
        "aws_subnet.a": {"vpc_id": "$aws_vpc.a.id", "cidr_block": "10.8.1.0/24"},
        "aws_alb.a": {"name": "shop"},
        "aws_lb_listener.a": {"load_balancer_arn": "$aws_alb.a.arn", "port": 8080, "protocol": "HTTP", "default_action": action},
        "aws_lb_listener_rule.a": {"listener_arn": "$aws_lb_listener.a.arn", "action": action, "condition": condition},
    }));

    assert_eq!(check(&server, &request).await, [""; 0]);
    assert!(server.api.newest().load_balancers.is_empty());
}

#[tokio::test]
async fn the_rejections_of_the_handlers_are_announced() {
    let server = Server::start().await;
    let key = "arn:aws:kms:us-east-1:123456789012:key/0f6e8f6a-1111-2222-3333-444455556666";
    for (address, arguments, expected) in [
        (
            "aws_lb_target_group.a",
            json!({"name": "a", "target_type": "lambda"}),
            "REJECTED unsupported-arguments",
        ),
        (
            "aws_lb_target_group.a",
            json!({"name": "a", "port": 80, "protocol": "TCP", "target_type": "ip", "preserve_client_ip": "true"}),
            "REJECTED unsupported-arguments",
        ),
        (
            "aws_secretsmanager_secret.a",
            json!({"name": "a", "kms_key_id": key}),
            "REJECTED unsupported-arguments",
        ),
        (
            "aws_lb.a",
            json!({"name": "a", "subnet_mapping": [{"subnet_id": "a"}]}),
            "REJECTED unsupported-arguments",
        ),
        (
            "aws_iam_group.a",
            json!({"name": "a"}),
            "REJECTED unsupported-resources",
        ),
        (
            "aws_efs_file_system.a",
            json!({"encrypted": true}),
            "NEEDS_ACCEPTANCE encryption-at-rest",
        ),
        ("aws_s3_bucket.a", json!({}), "STAYS_IN_AWS other-services"),
        (
            "aws_iam_role_policy_attachments_exclusive.a",
            json!({}),
            "UNKNOWN",
        ),
    ] {
        let findings = check(&server, &plan(&json!({address: arguments}))).await;
        assert_eq!(findings, [format!("{address} {expected}")]);
    }
    assert!(server.api.newest().settings.accepted_differences.is_empty());
}

#[tokio::test]
async fn a_lambda_hook_and_a_lack_of_hosts_are_announced() {
    let server = Server::start().await;
    let containers = json!([{"name": "app", "image": "app", "memory": 64}]).to_string();
    let hook = json!({"hook_target_arn": "arn:aws:lambda:us-east-1:123456789012:function:a", "lifecycle_stages": ["PRE_SCALE_UP"]});
    let request = plan(&json!({
        "aws_ecs_task_definition.a": {"family": "app", "container_definitions": containers},
        "aws_ecs_service.a": {"name": "app", "task_definition": "$aws_ecs_task_definition.a.arn",
            "deployment_configuration": [{"strategy": "BLUE_GREEN", "lifecycle_hook": [hook]}]},
    }));

    let expected = [
        "aws_ecs_task_definition.a NO_HOST",
        "aws_ecs_service.a REJECTED unsupported-arguments",
    ];
    assert_eq!(check(&server, &request).await, expected);
}

#[tokio::test]
async fn an_unsupported_value_is_a_stop_even_if_other_values_are_unknown() {
    let server = Server::start().await;
    let request = plan(&json!({
        "aws_vpc.a": {"cidr_block": "10.8.0.0/16"},
        "aws_lb_target_group.a": {"port": 80, "protocol": "TCP", "target_type": "ip", "vpc_id": "$local.vpc", "preserve_client_ip": "true"},
    }));

    let expected = [
        "aws_lb_target_group.a REJECTED unsupported-arguments",
        "aws_lb_target_group.a UNKNOWN vpc_id",
    ];
    assert_eq!(check(&server, &request).await, expected);
}

#[tokio::test]
async fn an_app_spec_is_read_as_a_deployment_would_read_it() {
    let server = Server::start().await;
    let service = json!({"TargetService": {"Type": "AWS::ECS::Service", "Properties": {"TaskDefinition": "web"}}});
    let plain = json!({"version": 1, "Resources": [service], "Hooks": null});
    let hooked = json!({"Resources": [service], "Hooks": [{"AfterAllowTestTraffic": "test"}]});
    let request = plan(&json!({
        "local_file.hooked": {"filename": "a/appspec.json", "content": hooked.to_string()},
        "local_file.later": {"filename": "b/appspec.json", "content": "$aws_ecs_task_definition.a.arn"},
        "local_file.plain": {"filename": "c/appspec.json", "content": plain.to_string()},
    }));

    let expected = ["local_file.hooked NO_RELEASE", "local_file.later UNKNOWN"];
    assert_eq!(check(&server, &request).await, expected);
}

#[tokio::test]
async fn a_data_source_of_another_service_must_stay_in_aws() {
    let server = Server::start().await;
    let changes = ["aws_s3_bucket", "aws_iam_policy_document", "aws_vpc"]
        .map(|kind| json!({"address": format!("data.{kind}.a"), "type": kind, "change": {"actions": ["read"], "after": {}}}));
    let plan = json!({"planned_values": {}, "resource_changes": changes});
    let request = translate(&plan.to_string(), &[]).unwrap();

    let expected = [
        "data.aws_s3_bucket.a STAYS_IN_AWS other-services",
        "data.aws_vpc.a UNKNOWN",
    ];
    assert_eq!(check(&server, &request).await, expected);
}

#[tokio::test]
async fn an_error_is_no_stop_if_the_dry_run_lacks_a_value_or_a_resource() {
    let server = Server::start().await;
    let request = plan(&json!({
        "aws_kms_external_key.a": {},
        "aws_secretsmanager_secret.a": {"name": "a", "kms_key_id": "alias/new"},
        "aws_vpc.a": {"cidr_block": "$local.range"},
    }));

    let expected = [
        "aws_kms_external_key.a UNKNOWN",
        "aws_secretsmanager_secret.a UNKNOWN",
        "aws_vpc.a UNKNOWN",
        "aws_vpc.a UNKNOWN cidr_block",
    ];
    assert_eq!(check(&server, &request).await, expected);
}

#[tokio::test]
async fn an_error_is_shown_only_if_no_stand_in_can_have_caused_it() {
    let server = Server::start().await;
    let messages = async |resources: Value| {
        let request = plan(&resources);
        let response = server.grpc(&terraform_rpc::CheckPlan.0, &request).await;
        let findings = response.unwrap().findings;
        Vec::from_iter(findings.iter().map(|finding| finding.message().to_owned())).join("\n")
    };
    let providers = json!({"cluster_name": "default", "capacity_providers": ["ASG"],
        "default_capacity_provider_strategy": [{"capacity_provider": "ASG", "weight": 1}]});

    let text = messages(json!({"aws_ecs_cluster_capacity_providers.a": providers})).await;
    assert!(text.contains("'ASG' was not found"), "{text}");

    let text = messages(json!({
        "aws_ecs_capacity_provider.a": {"name": "ASG"},
        "aws_ecs_cluster_capacity_providers.a": providers,
        "aws_appautoscaling_target.a": {"resource_id": "$local.id", "min_capacity": 1, "max_capacity": 2,
            "service_namespace": "ecs", "scalable_dimension": "ecs:service:DesiredCount"},
    }))
    .await;
    assert_eq!(text.matches("from the plan alone").count(), 2, "{text}");
    assert!(
        !text.contains("ASG") && !text.contains("ResourceId"),
        "{text}"
    );
}

#[tokio::test]
async fn only_the_calls_of_the_table_are_made_and_only_with_the_permissions_of_the_caller() {
    let server = Server::start().await;
    let mut request = plan(&json!({"aws_cloudwatch_log_group.a": {"name": "a"}}));
    assert_eq!(check(&server, &request).await, [""; 0]);

    let reader = user(&server, "reader", &["logs:DescribeLogGroups"], &[]).await;
    let path = terraform_rpc::CheckPlan.0.path;
    let response = server.grpc_as(&reader, path, request.encode_to_vec()).await;
    let response = CheckPlanResponse::decode(response.unwrap().as_slice()).unwrap();
    assert_eq!(summary(&response), ["aws_cloudwatch_log_group.a UNKNOWN"]);

    request.resources[0].calls = vec![PlannedCall {
        action: Some("ecs:ListClusters".to_owned()),
        input: Some("{}".to_owned()),
    }];
    assert_eq!(
        check(&server, &request).await,
        ["aws_cloudwatch_log_group.a UNKNOWN"]
    );
}

#[tokio::test]
async fn a_dry_run_does_not_create_the_sealing_key() {
    let server = Server::start().await;
    let before = server.api.newest().sealing_key.clone();
    let request = plan(&json!({
        "aws_kms_key.a": {},
        "aws_secretsmanager_secret.a": {"name": "a"},
        "aws_ssm_parameter.a": {"name": "a", "type": "SecureString"},
    }));

    check(&server, &request).await;
    assert_eq!(server.api.newest().sealing_key, before);
}

#[tokio::test]
async fn terraform_reads_the_weights_that_it_wrote() {
    let server = Server::start().await;
    let mut groups = Vec::new();
    for name in ["blue", "green"] {
        let input = json!({"Name": name, "Port": 80, "Protocol": "HTTP", "TargetType": "ip"});
        let pointer = "/TargetGroups/0/TargetGroupArn";
        groups.push(
            server
                .field("elasticloadbalancing:CreateTargetGroup", input, pointer)
                .await,
        );
    }
    let pointer = "/LoadBalancers/0/LoadBalancerArn";
    let balancer = server
        .field(
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": "a"}),
            pointer,
        )
        .await;
    let weights = json!([{"TargetGroupArn": groups[0], "Weight": 0}, {"TargetGroupArn": groups[1], "Weight": 100}]);
    let actions = json!([{"Type": "forward", "ForwardConfig": {"TargetGroups": weights}}]);
    let input = json!({"LoadBalancerArn": balancer, "Port": 8080, "Protocol": "HTTP", "DefaultActions": actions});
    let listener = server
        .field(
            "elasticloadbalancing:CreateListener",
            input,
            "/Listeners/0/ListenerArn",
        )
        .await;

    let container = json!({"name": "app", "image": "app", "memory": 64, "portMappings": [{"containerPort": 80}]});
    let definition =
        json!({"family": "app", "networkMode": "awsvpc", "containerDefinitions": [container]});
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    let advanced =
        json!({"alternateTargetGroupArn": groups[1], "productionListenerRule": listener});
    let target = json!({"targetGroupArn": groups[0], "containerName": "app", "containerPort": 80, "advancedConfiguration": advanced});
    let service = json!({"serviceName": "app", "taskDefinition": "app", "desiredCount": 0, "loadBalancers": [target]});
    server.ok("ecs:CreateService", service).await;

    for (caller, is_as_written) in [("terraform", true), ("operator", false)] {
        let caller = Principal::Operator(caller.to_owned());
        let action = "elasticloadbalancing:DescribeRules";
        let response = server
            .call(
                caller,
                Via::Aws(Protocol::Json),
                action,
                json!({"ListenerArn": listener}),
            )
            .await
            .unwrap();
        let read = &response["Rules"][0]["Actions"][0]["ForwardConfig"]["TargetGroups"];
        assert_eq!(read[1]["Weight"] == 100, is_as_written, "{read}");
    }
}

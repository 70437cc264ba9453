use serde_json::{Value, json};

use super::translate;

fn creation(address: &str, after: &Value, unknown: &Value) -> Value {
    let kind = address.split('.').find(|part| part.starts_with("aws_"));
    json!({"address": address, "type": kind, "change": {"actions": ["create"], "after": after, "after_unknown": unknown}})
}

fn plan(changes: &[Value], module: &Value) -> String {
    json!({"planned_values": {}, "resource_changes": changes, "configuration": {"root_module": module}}).to_string()
}

/// Returns the first request of the last resource, and its unknown arguments.
fn request(changes: &[Value], module: &Value) -> (Value, Vec<String>) {
    let mut request = translate(&plan(changes, module), &[]).unwrap();
    let resource = request.resources.pop().unwrap();
    let input = resource.calls[0].input().parse().unwrap();
    (input, resource.unknown_arguments)
}

#[test]
fn arguments_get_the_names_and_shapes_of_their_fields() {
    let after = json!({
        "name": "web", "wait_for_steady_state": true, "enable_execute_command": false, "tags": {"team": "a"},
        "network_configuration": [{"subnets": ["a"], "security_groups": null, "assign_public_ip": true}],
        "load_balancer": [{"container_name": "app", "container_port": 80, "elb_name": ""}],
    });
    let changes = [creation(
        "aws_ecs_service.a",
        &after,
        &json!({"cluster": true}),
    )];

    let expected = json!({
        "serviceName": "web", "desiredCount": 0, "tags": [{"key": "team", "value": "a"}],
        "networkConfiguration": {"awsvpcConfiguration": {"subnets": ["a"], "assignPublicIp": "ENABLED"}},
        "loadBalancers": [{"containerName": "app", "containerPort": 80}],
    });
    assert_eq!(request(&changes, &json!({})), (expected, Vec::new()));
}

#[test]
fn containers_lose_only_the_fields_that_the_provider_drops() {
    let containers = json!([{"name": "web", "essential": false, "comment": "ours"}]);
    let after = json!({"family": "web", "container_definitions": containers.to_string()});
    let changes = [creation("aws_ecs_task_definition.a", &after, &json!({}))];

    let (input, _) = request(&changes, &json!({}));
    assert_eq!(
        input["containerDefinitions"],
        json!([{"name": "web", "essential": false}])
    );
}

#[test]
fn an_unknown_value_is_traced_through_the_variables_of_modules() {
    let address = r#"module.app["a]\"b"].aws_cloudwatch_log_group.this[0]"#;
    let changes = [
        creation(address, &json!({"name": "a"}), &json!({"kms_key_id": true})),
        creation("aws_kms_key.logs[0]", &json!({}), &json!({"arn": true})),
    ];
    let with = |references: Value| {
        let block = json!({"address": "aws_cloudwatch_log_group.this", "expressions": {"kms_key_id": {"references": ["var.key"]}}});
        let call = json!({"expressions": {"key": {"references": references}}, "module": {"resources": [block]}});
        let (input, unknown) = request(&changes, &json!({"module_calls": {"app": call}}));
        (input["kmsKeyId"].clone(), unknown)
    };

    let key = json!([
        "aws_kms_key.logs[0].arn",
        "aws_kms_key.logs[0]",
        "aws_kms_key.logs"
    ]);
    assert_eq!(
        with(key),
        (json!({"$ref": "aws_kms_key.logs[0].arn"}), Vec::new())
    );
    assert_eq!(
        with(json!(["local.key"])),
        (
            json!({"$ref": "aws_kms_key.logs[0].id"}),
            vec!["kms_key_id".to_owned()]
        )
    );
    assert_eq!(with(json!(["var.unset"])), (Value::Null, Vec::new()));
}

#[test]
fn a_splat_gets_the_nearest_instance_as_a_guess() {
    let changes = [
        creation("aws_subnet.a[0]", &json!({}), &json!({})),
        creation("aws_subnet.a[1]", &json!({}), &json!({})),
        creation("aws_subnet.b[0]", &json!({}), &json!({})),
        creation(
            "aws_route_table_association.a[0]",
            &json!({}),
            &json!({"subnet_id": true}),
        ),
    ];
    let expressions = json!({"subnet_id": {"references": ["aws_subnet.a", "count.index"]}});
    let module = json!({"resources": [{"address": "aws_route_table_association.a", "expressions": expressions}]});

    let input = json!({"SubnetId": {"$ref": "aws_subnet.a[0].id"}});
    assert_eq!(
        request(&changes, &module),
        (input, vec!["subnet_id".to_owned()])
    );
}

#[test]
fn a_key_in_aws_gets_an_arn_of_another_account() {
    let changes = [
        creation("aws_kms_key.a", &json!({}), &json!({})),
        creation(
            "aws_secretsmanager_secret.a",
            &json!({}),
            &json!({"kms_key_id": true}),
        ),
    ];
    let module = json!({"resources": [
        {"address": "aws_kms_key.a", "provider_config_key": "aws.amazon"},
        {"address": "aws_secretsmanager_secret.a", "expressions": {"kms_key_id": {"references": ["aws_kms_key.a.key_id"]}}},
    ]});
    let request = translate(&plan(&changes, &module), &["aws.amazon".to_owned()]).unwrap();

    let input: Value = request.resources[0].calls[0].input().parse().unwrap();
    assert_eq!(
        input["KmsKeyId"],
        "arn:aws:kms:us-east-1:111111111111:key/aws_kms_key.a"
    );
}

#[test]
fn the_metric_of_an_alarm_s_query_is_split_from_its_statistic() {
    let metric = json!({"namespace": "Shop", "metric_name": "Orders", "dimensions": {"team": "a"}, "period": 60, "stat": "Sum", "unit": null});
    let after = json!({"alarm_name": "a", "metric_query": [{"id": "m", "metric": [metric]}]});
    let changes = [creation(
        "aws_cloudwatch_metric_alarm.a",
        &after,
        &json!({}),
    )];

    let metric = json!({"Namespace": "Shop", "MetricName": "Orders", "Dimensions": [{"Name": "team", "Value": "a"}]});
    let query = json!({"Id": "m", "MetricStat": {"Metric": metric, "Period": 60, "Stat": "Sum"}});
    let input = json!({"AlarmName": "a", "Metrics": [query], "Threshold": 0});
    assert_eq!(request(&changes, &json!({})), (input, Vec::new()));
}

#[test]
fn settings_without_a_request_are_listed() {
    let after = json!({"name_prefix": "a", "idle_timeout": 30, "internal": false, "subnets": ["a"], "tags_all": {"team": "a"}});
    let changes = [creation(
        "aws_lb.a",
        &after,
        &json!({"name": true, "arn": true}),
    )];
    let module = json!({"resources": [{"address": "aws_lb.a", "expressions": {"name": {"references": ["local.name"]}}}]});
    let resource = translate(&plan(&changes, &module), &[])
        .unwrap()
        .resources
        .remove(0);

    assert_eq!(resource.unsent_arguments, ["idle_timeout"]);
    assert_eq!(resource.unknown_arguments, [""; 0]);
}

#[test]
fn only_files_that_are_app_specs_for_ecs_are_sent() {
    let file = |name: &str, content: &str| {
        json!({"address": format!("local_file.{name}"), "type": "local_file",
            "change": {"actions": ["no-op"], "after": {"filename": format!("appspecs/{name}"), "content": content}}})
    };
    let changes = [
        file("appspec", "Type: AWS::ECS::Service"),
        file("template", "Type: AWS::ECS::Service"),
        file("ec2_appspec", "os: linux"),
    ];
    let request = translate(&plan(&changes, &json!({})), &[]).unwrap();

    assert_eq!(request.resources.len(), 1);
    assert_eq!(request.resources[0].address(), "local_file.appspec");
}

#[test]
fn the_values_of_other_services_and_of_parameters_are_not_sent() {
    let changes = [
        creation(
            "aws_db_instance.a",
            &json!({"password": "hunter2"}),
            &json!({}),
        ),
        creation(
            "aws_ssm_parameter.a",
            &json!({"name": "a", "value": "hunter2"}),
            &json!({}),
        ),
        creation("aws_vpc.a", &json!({}), &json!({})),
    ];
    let module =
        json!({"resources": [{"address": "aws_vpc.a", "provider_config_key": "aws.amazon"}]});
    let request = translate(&plan(&changes, &module), &["aws.amazon".to_owned()]).unwrap();

    assert_eq!(request.resources.len(), 2);
    assert!(!json!(request).to_string().contains("hunter2"));
}

#[test]
fn other_input_is_an_error_that_names_the_next_step() {
    let deep = format!(r#"{{"resource_changes": {}"#, "[".repeat(1000));
    for (text, skipped, expected) in [
        ("PK\u{3}", None, "terraform show -json"),
        (&deep, None, "recursion limit"),
        (r#"{"values": {}}"#, None, "is not a plan"),
        (
            r#"{"planned_values": {}, "errored": true}"#,
            None,
            "incomplete",
        ),
        (
            r#"{"planned_values": {}}"#,
            Some("aws.typo".to_owned()),
            "no provider aws.typo",
        ),
    ] {
        let error = translate(text, skipped.as_slice()).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

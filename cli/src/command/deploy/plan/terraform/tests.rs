use roadstead_client::proto::console::Setting;
use serde_json::{Value, from_value, json};

use super::arguments::{self, Switches};
use super::report::Report;
use super::{plan, tasks};

fn change(address: &str, after: &Value) -> Value {
    let kind = address.split('.').find(|part| part.contains('_')).unwrap();
    json!({"address": address, "mode": "managed", "type": kind, "change": {"actions": ["create"], "after": after}})
}

fn check(
    changes: &[Value],
    configuration: &Value,
    settings: &[(&str, &str)],
    skipped: &[String],
) -> Report {
    let text = json!({"planned_values": {}, "resource_changes": changes, "configuration": {"root_module": configuration}});
    let resources = plan::parse(&text.to_string(), skipped).unwrap();
    let settings = settings
        .iter()
        .map(|(name, value)| from_value::<Setting>(json!({"name": name, "value": value})).unwrap());
    let switches = Switches::from_settings(&Vec::from_iter(settings));

    let mut report = Report::new(resources.len(), &switches);
    for resource in &resources {
        arguments::check(resource, &switches, &mut report);
    }
    report
}

/// Returns each finding's outcome and difference.
fn summary(report: &Report) -> String {
    let report = json!(report);
    let findings = report["findings"].as_array().unwrap().iter();
    let findings = findings.map(|finding| {
        format!("{} {}", finding["outcome"], finding["difference"]).replace('"', "")
    });
    Vec::from_iter(findings).join(", ")
}

#[test]
fn the_report_groups_resources_by_cause_and_gives_one_command() {
    let entry = json!({"protocol": "-1", "cidr_block": "10.0.0.0/24", "ipv6_cidr_block": ""});
    let changes = [
        change("aws_s3_bucket.logs", &json!({})),
        change("aws_efs_file_system.data", &json!({"encrypted": true})),
        change("aws_network_acl.private", &json!({"ingress": [entry]})),
        change("aws_iam_group.admins", &json!({})),
        change("random_id.name", &json!({})),
    ];
    let report = check(
        &changes,
        &json!({}),
        &[("accept-differences", "efs-backups")],
        &[],
    );

    assert_eq!(
        report.failure().unwrap(),
        "the apply would stop at 4 of 4 resources"
    );
    expect_test::expect![[r#"
        Must stay in AWS:
          resources of other AWS services (other-services)
            Roadstead does not serve them. Keep them in AWS with a second provider: see docs/guides/terraform.md.
            - aws_s3_bucket.logs

        Rejected:
          other resources of the supported services (unsupported-resources)
            Their requests are rejected. Remove them.
            - aws_iam_group.admins

        Rejected until an admin accepts the difference:
          KMS encryption of repositories and other storage (encryption-at-rest)
            The data is not encrypted. Encrypt the disks and buckets, and run `ctl setting set encrypted-disks true`.
            - aws_efs_file_system.data: encrypted

          network ACL entries for an address range, a protocol or a port (network-acl-filters)
            Such a deny entry blocks nothing, and such an allow entry allows all traffic. Use security groups to filter by address or port.
            - aws_network_acl.private: ingress.cidr_block

        To store those settings without their effect, run `ctl setting set accept-differences efs-backups,encryption-at-rest,network-acl-filters`.
        Checked 4 resources."#]].assert_eq(&report.render());
}

#[test]
fn a_harmless_value_meets_no_difference() {
    let open = json!({"protocol": "all", "cidr_block": "0.0.0.0/0", "ipv6_cidr_block": "::/0"});
    let changes = [
        change(
            "aws_default_network_acl.a",
            &json!({"ingress": [open], "egress": []}),
        ),
        change(
            "aws_alb.a",
            &json!({"load_balancer_type": "application", "subnet_mapping": [], "tags": {"a_logs.enabled": "yes"}}),
        ),
        change(
            "aws_cloudwatch_event_target.a",
            &json!({"ecs_target": [{"task_count": 1}]}),
        ),
        change(
            "aws_ecs_service.a",
            &json!({"deployment_controller": [{"type": "ECS"}]}),
        ),
        change(
            "aws_efs_file_system.a",
            &json!({"encrypted": false, "kms_key_id": null}),
        ),
    ];
    assert_eq!(summary(&check(&changes, &json!({}), &[], &[])), "");
}

#[test]
fn each_switch_has_the_effect_that_it_has_on_the_server() {
    let changes = [change("aws_efs_file_system.a", &json!({"encrypted": true}))];
    for (setting, expected) in [
        (
            ("encrypted-disks", "false"),
            "NEEDS_ACCEPTANCE encryption-at-rest",
        ),
        (
            ("accept-differences", "encryption-at-rest"),
            "NO_EFFECT encryption-at-rest",
        ),
        (("encrypted-disks", "true"), ""),
        (("efs-assume", "backed-up,encrypted-storage"), ""),
    ] {
        assert_eq!(
            summary(&check(&changes, &json!({}), &[setting], &[])),
            expected
        );
    }
}

#[test]
fn an_unknown_value_counts_only_if_it_comes_from_another_resource() {
    let mut group = change(
        r#"module.app["a]\"b"].aws_cloudwatch_log_group.this[0]"#,
        &json!({}),
    );
    group["change"]["after_unknown"] = json!({"kms_key_id": true});
    let with = |inputs: Value| {
        let expressions = json!({"kms_key_id": {"references": ["var.key"]}});
        let block = json!({"address": "aws_cloudwatch_log_group.this", "provider_config_key": "aws.amazon", "expressions": expressions});
        json!({"module_calls": {"app": {"expressions": inputs, "module": {"resources": [block]}}}})
    };
    let (changes, configured) = (
        [group],
        with(json!({"key": {"references": ["aws_kms_key.logs.arn"]}})),
    );

    assert_eq!(summary(&check(&changes, &with(json!({})), &[], &[])), "");
    assert_eq!(
        summary(&check(&changes, &configured, &[], &[])),
        "NEEDS_ACCEPTANCE encryption-at-rest"
    );
    assert_eq!(
        summary(&check(
            &changes,
            &configured,
            &[],
            &["aws.amazon".to_owned()]
        )),
        ""
    );
}

#[test]
fn an_unknown_value_that_may_be_harmless_does_not_fail_the_check() {
    let mut rule = change("aws_network_acl_rule.a", &json!({}));
    rule["change"]["after_unknown"] = json!({"cidr_block": true});
    let expressions = json!({"cidr_block": {"references": ["aws_vpc.a.cidr_block"]}});
    let configuration =
        json!({"resources": [{"address": "aws_network_acl_rule.a", "expressions": expressions}]});
    let report = check(&[rule], &configuration, &[], &[]);

    assert_eq!(summary(&report), "UNKNOWN network-acl-filters");
    assert!(report.failure().is_none());
}

#[test]
fn an_update_is_checked_only_for_what_it_changes() {
    let mut balancer = change("aws_lb.a", &json!({"subnet_mapping": [{"subnet_id": "a"}]}));
    balancer["change"]["before"] = balancer["change"]["after"].clone();
    assert_eq!(
        summary(&check(
            std::slice::from_ref(&balancer),
            &json!({}),
            &[],
            &[]
        )),
        "REJECTED unsupported-arguments"
    );

    balancer["change"]["actions"] = json!(["update"]);
    assert_eq!(summary(&check(&[balancer], &json!({}), &[], &[])), "");
}

#[test]
fn other_input_is_an_error_that_names_the_next_step() {
    let deep = format!(
        r#"{{"resource_changes": [{{"change": {{"after": {}"#,
        "[".repeat(1000)
    );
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
        let error = plan::parse(text, skipped.as_slice()).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_task_needs_one_host_with_its_architecture_size_and_limits() {
    let host = |architecture: &str, memory: i32| {
        let resources = json!([{"name": "CPU", "integerValue": 2048}, {"name": "MEMORY", "integerValue": memory}]);
        from_value(json!({"attributes": [{"name": "ecs.cpu-architecture", "value": architecture}, {"name": "roadstead.open-files", "value": "20000"}], "registeredResources": resources})).unwrap()
    };
    let hosts = [host("x86_64", 8000), host("arm64", 1000)];
    let obstacle = |definition: Value, hosts| {
        tasks::obstacle(&from_value(definition).unwrap(), hosts).map(|(argument, _)| argument)
    };
    let arm = json!({"cpuArchitecture": "ARM64"});
    let with_files = |limit: i32| json!({"containerDefinitions": [{"ulimits": [{"name": "nofile", "hardLimit": limit}]}]});

    assert_eq!(obstacle(with_files(20_000), &hosts), None);
    assert_eq!(
        obstacle(with_files(20_001), &hosts),
        Some("container_definitions")
    );
    assert_eq!(obstacle(json!({"memory": "2048"}), &hosts), None);
    assert_eq!(
        obstacle(json!({"memory": "2048", "runtimePlatform": arm}), &hosts),
        Some("memory")
    );
    assert_eq!(
        obstacle(json!({"runtimePlatform": arm}), &hosts[..1]),
        Some("runtime_platform")
    );
    assert_eq!(
        obstacle(
            json!({"containerDefinitions": [{"cpu": 2000}, {"cpu": 100}]}),
            &hosts
        ),
        Some("cpu")
    );
}

#[test]
fn containers_may_have_fields_that_the_provider_drops() {
    let request = |container: Value| {
        tasks::request(&json!({"container_definitions": json!([container]).to_string()}))
    };
    assert_eq!(
        request(json!({"name": "web", "comment": "ours"}))
            .unwrap()
            .container_definitions[0]
            .name(),
        "web"
    );
    assert!(
        request(json!({"credentialSpecs": ["a"]}))
            .unwrap_err()
            .contains("not supported")
    );
}

//! The laws for each line of `fields.txt`.

use std::collections::BTreeSet;
use std::panic::AssertUnwindSafe;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures_util::FutureExt as _;
use prost::Message as _;
use serde_json::{Value, json};

use super::{Cluster, check_transition, merged};
use crate::api::tests::server::Server;

const FIELDS: &str = include_str!("fields.txt");

fn base() -> Value {
    let container = json!({"name": "app", "image": "web:1", "memory": 16, "portMappings": [{"name": "http", "containerPort": 80}]});
    let listener = json!({
        "Port": 443, "Protocol": "HTTPS", "Certificates": [{"CertificateArn": "$CERTIFICATE0"}],
        "DefaultActions": [{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404"}}],
    });
    let rules = [(1, "web"), (2, "spare")].map(|(priority, group)| json!({
        "Priority": priority, "Conditions": [{"Field": "path-pattern", "Values": ["/a"]}],
        "Actions": [{"Type": "forward", "ForwardConfig": {"TargetGroups": [{"TargetGroupArn": group}]}}],
    }));
    json!({
        "project": {"name": "shop"},
        "taskDefinitions": [
            {"family": "worker", "networkMode": "awsvpc", "containerDefinitions": [container], "volumes": [{"name": "disk", "configuredAtLaunch": true}]},
        ],
        "targetGroups": [{"Name": "web"}, {"Name": "spare"}],
        "loadBalancers": [{"loadBalancer": {"Name": "other"}}, {"loadBalancer": {"Name": "shop"}, "listeners": [{"listener": listener, "rules": rules}]}],
        "services": [
            {"serviceName": "web", "taskDefinition": "worker", "loadBalancers": [{"targetGroupArn": "web", "containerName": "app", "containerPort": 80}]},
            {"serviceName": "worker", "taskDefinition": "worker"},
        ],
    })
}

fn patch(resource: &str, fields: &Value) -> Value {
    match resource {
        "service" => json!({"services": [fields]}),
        "rollout" => json!({"services": [{}, {"deploymentConfiguration": fields}]}),
        "definition" => json!({"taskDefinitions": [fields]}),
        "group" => json!({"targetGroups": [fields]}),
        "balancer" => json!({"loadBalancers": [{"loadBalancer": fields}]}),
        "listener" => json!({"loadBalancers": [{}, {"listeners": [{"listener": fields}]}]}),
        _ => json!({"loadBalancers": [{}, {"listeners": [{"rules": [fields]}]}]}),
    }
}

fn lines(text: &str) -> impl Iterator<Item = Vec<&str>> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(|line| line.splitn(4, ' ').collect())
}

/// Creates the resources that the files refer to, and returns the base file and the table with their ARNs.
pub(super) async fn prepare(server: &Server) -> (Value, String) {
    let mut text = format!("{}\n{FIELDS}", base());
    server
        .ok(
            "servicediscovery:CreatePrivateDnsNamespace",
            json!({"Name": "shop.test", "Vpc": "vpc-1"}),
        )
        .await;
    let namespace = server
        .field(
            "servicediscovery:ListNamespaces",
            json!({}),
            "/Namespaces/0/Id",
        )
        .await;
    let authority = crate::pki::create_authority("test", crate::pki::YEAR).unwrap();

    let vpc = server
        .field(
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.9.0.0/16"}),
            "/vpc/vpcId",
        )
        .await;
    for index in 0..2 {
        let request = json!({"VpcId": vpc, "CidrBlock": format!("10.9.{index}.0/24")});
        text = text.replace(
            &format!("$SUBNET{index}"),
            &server
                .field("ec2:CreateSubnet", request, "/subnet/subnetId")
                .await,
        );
        let request = json!({"GroupName": format!("g{index}"), "GroupDescription": "test"});
        text = text.replace(
            &format!("$GROUP{index}"),
            &server
                .field("ec2:CreateSecurityGroup", request, "/groupId")
                .await,
        );

        let (certificate, key) =
            crate::pki::issue_for_names(&authority, "test", &[format!("{index}.example")]).unwrap();
        let request = json!({"Certificate": STANDARD.encode(certificate), "PrivateKey": STANDARD.encode(key)});
        text = text.replace(
            &format!("$CERTIFICATE{index}"),
            &server
                .field("acm:ImportCertificate", request, "/CertificateArn")
                .await,
        );

        let request = json!({"Name": format!("s{index}"), "NamespaceId": namespace, "DnsConfig": {"DnsRecords": [{"Type": "A", "TTL": 5}]}});
        text = text.replace(
            &format!("$REGISTRY{index}"),
            &server
                .field("servicediscovery:CreateService", request, "/Service/Arn")
                .await,
        );
    }

    let text = text.replace("\"$AUTHORITY\"", &json!(authority.certificate).to_string());
    let (base, table) = text.split_once('\n').unwrap();
    (base.parse().unwrap(), table.to_owned())
}

#[test]
fn the_table_has_every_field() {
    let descriptors = prost_types::FileDescriptorSet::decode(roadstead_proto::DESCRIPTORS).unwrap();
    for (resource, message) in [
        ("service", "CreateServiceRequest"),
        ("rollout", "DeploymentConfiguration"),
        ("group", "CreateTargetGroupRequest"),
        ("balancer", "CreateLoadBalancerRequest"),
        ("listener", "CreateListenerRequest"),
        ("rule", "CreateRuleRequest"),
    ] {
        let message = descriptors
            .file
            .iter()
            .flat_map(|file| &file.message_type)
            .find(|other| other.name() == message)
            .unwrap();
        let listed = lines(FIELDS)
            .filter(|line| line[0] == resource)
            .map(|line| line[1].to_lowercase());
        assert_eq!(
            BTreeSet::from_iter(listed),
            message
                .field
                .iter()
                .map(|field| field.name().replace('_', ""))
                .collect()
        );
    }
}

#[tokio::test]
async fn every_field_is_applied_or_rejected_by_name() {
    let server = Server::start().await.with_security_groups(&["sg-1"]).await;
    let (base, table) = prepare(&server).await;
    let (empty, mut failures) = (Cluster::new(&server).await, Vec::new());

    for line in lines(&table).filter(|line| line[2] != "external") {
        println!("{} {}", line[0], line[1]);
        if AssertUnwindSafe(Box::pin(check_field(&empty, &base, &line)))
            .catch_unwind()
            .await
            .is_err()
        {
            failures.push(line[1]);
        }
    }
    assert!(failures.is_empty(), "{failures:?}");
}

async fn check_field(empty: &Cluster, base: &Value, line: &[&str]) {
    let [resource, field, class, values] = line.try_into().unwrap();
    let values: [Value; 2] = serde_json::from_str(values).unwrap();
    let [first, second] =
        &values.map(|value| merged(base, &patch(resource, &json!({field: value}))));
    let names_field = |text: &str| {
        text.to_lowercase()
            .contains(&field.to_lowercase().replace("inminutes", "inseconds"))
    };

    if class == "immutable" {
        let rejection = check_transition(empty, [first, second, second])
            .await
            .unwrap_err();
        assert!(names_field(&rejection), "{rejection}");
        check_transition(empty, [first, first, first])
            .await
            .unwrap();
        return;
    }
    if class == "one-way" {
        let (cluster, fresh) = (empty.fork().await, empty.fork().await);
        for (cluster, file) in [(&cluster, first), (&cluster, second), (&fresh, second)] {
            cluster.apply(file).await.unwrap();
            cluster.assert_plans_nothing(file).await;
        }
        return cluster.assert_has(&fresh.snapshot(), "a new project");
    }

    let paths = check_transition(empty, [base, first, first]).await.unwrap();
    assert!(names_field(&paths), "{paths}");
    check_transition(empty, [first, second, second])
        .await
        .unwrap();

    if class == "reset" {
        check_transition(empty, [first, base, base]).await.unwrap();
    } else {
        check_transition(
            empty,
            [
                first,
                &merged(base, &patch(resource, &json!({field: null}))),
                first,
            ],
        )
        .await
        .unwrap();
    }
    if class == "kept" || ["Conditions", "Tags", "Transforms"].contains(&field) {
        check_survival(empty, base, first).await;
    }
}

/// An operator makes the change from `base` to `edited`, before or after a release that changes every resource.
async fn check_survival(empty: &Cluster, base: &Value, edited: &Value) {
    // Even a front end that resets omitted fields must keep it. A file without a project records nothing, like an operator's command.
    let (compose, by_hand) = (json!({"fromCompose": true}), json!({"project": null}));
    let others = json!({
        "taskDefinitions": [{"memory": "64"}],
        "targetGroups": [{"Tags": [{"Key": "release", "Value": "2"}]}],
        "loadBalancers": [{}, {"listeners": [{"listener": {"DefaultActions": [{"FixedResponseConfig": {"StatusCode": "500"}}]}, "rules": [{"Conditions": [{"Values": ["/b"]}]}]}]}],
    });
    let (old, new) = (
        merged(base, &compose),
        merged(&merged(base, &others), &compose),
    );

    let cluster = empty.fork().await;
    cluster.apply(&old).await.unwrap();
    let late = cluster.fork().await;
    cluster.apply(&merged(edited, &by_hand)).await.unwrap();
    let expected = cluster.snapshot();

    for file in [&new, &old] {
        cluster.apply(file).await.unwrap();
    }
    cluster.assert_has(&expected, "the operator's change, after two releases");

    late.apply(&new).await.unwrap();
    late.apply(&merged(
        &merged(edited, &merged(&others, &json!({"targetGroups": null}))),
        &by_hand,
    ))
    .await
    .unwrap();
    assert!(late.roll_back().await);
    late.assert_has(&expected, "the operator's change, after a rollback");
}

#[tokio::test]
async fn every_part_of_the_scaling_section_is_applied() {
    let server = Server::start().await.with_security_groups(&["sg-1"]).await;
    let (base, _) = prepare(&server).await;
    let empty = Cluster::new(&server).await;

    let scaling = json!({
        "Service": "web", "MinCapacity": 1, "MaxCapacity": 2,
        "Policies": [
            {"PolicyName": "cpu", "PolicyType": "TargetTrackingScaling", "TargetTrackingScalingPolicyConfiguration": {
                "TargetValue": 50, "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"},
            }},
            {"PolicyName": "out", "PolicyType": "StepScaling", "StepScalingPolicyConfiguration": {
                "AdjustmentType": "ChangeInCapacity", "StepAdjustments": [{"ScalingAdjustment": 1}],
            }, "Alarms": [{
                "AlarmName": "busy", "Namespace": "a", "MetricName": "b", "Statistic": "Sum", "Period": 60, "EvaluationPeriods": 2,
                "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
            }]},
        ],
        "ScheduledActions": [{"ScheduledActionName": "night", "Schedule": "cron(0 1 * * ? *)", "ScalableTargetAction": {"MaxCapacity": 1}}],
    });
    let file = |patch: &Value| {
        merged(
            &base,
            &json!({"scaling": [merged(&scaling, patch).to_string()]}),
        )
    };

    for (patch, is_reset) in [
        (json!({"MaxCapacity": 3}), true),
        (
            json!({"SuspendedState": {"DynamicScalingInSuspended": true}}),
            false,
        ),
        (
            json!({"Policies": [{"TargetTrackingScalingPolicyConfiguration": {"ScaleInCooldown": 9}}]}),
            true,
        ),
        (
            json!({"Policies": [{}, {"StepScalingPolicyConfiguration": {"Cooldown": 9}}]}),
            true,
        ),
        (
            json!({"Policies": [{}, {"Alarms": [{"Threshold": 2}]}]}),
            true,
        ),
        (
            json!({"Policies": [{}, {"Alarms": [{"DatapointsToAlarm": 1}]}]}),
            false,
        ),
        (
            json!({"ScheduledActions": [{"Timezone": "Europe/Paris"}]}),
            false,
        ),
        (
            json!({"ScheduledActions": [{"ScalableTargetAction": {"MinCapacity": 1}}]}),
            true,
        ),
    ] {
        println!("{patch}");
        let (plain, edited) = (&file(&json!({})), &file(&patch));
        check_transition(&empty, [plain, edited, edited])
            .await
            .unwrap();
        check_transition(
            &empty,
            [edited, plain, if is_reset { plain } else { edited }],
        )
        .await
        .unwrap();
    }

    // A change of one field must not drop another that the file omits.
    let [first, second] = [json!({"ActionsEnabled": false}), json!({"Threshold": 2})]
        .map(|alarm| json!({"Policies": [{}, {"Alarms": [alarm]}]}));
    check_transition(
        &empty,
        [
            &file(&first),
            &file(&second),
            &file(&merged(&first, &second)),
        ],
    )
    .await
    .unwrap();
}

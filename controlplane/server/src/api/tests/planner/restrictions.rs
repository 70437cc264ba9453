//! The restrictions that an operator adds to the routes of a Compose project.

use serde_json::{Value, json};

use super::compose::spec;
use super::{Cluster, deployed};
use crate::api::tests::server::Server;

const ALLOWED: &str = "roadstead.source_ips.allowed";

fn with_ports(ports: &[&str]) -> Value {
    let ports = ports.iter().map(|port| {
        let (address, port) = port.split_once(':').unwrap();
        json!({"target": 80, "published": port, "host_ip": address, "app_protocol": "http"})
    });
    spec(&json!({"ports": Vec::from_iter(ports)})).unwrap()
}

fn listener_arn(cluster: &Cluster) -> String {
    let state = cluster.0.newest();
    state
        .arns()
        .listener(state.listeners.keys().next().unwrap())
}

async fn allow_office(cluster: &Cluster) {
    let attributes = json!([{"Key": ALLOWED, "Value": "192.0.2.0/24"}]);
    let request = json!({"ListenerArn": listener_arn(cluster), "Attributes": attributes});
    cluster
        .call("elasticloadbalancing:ModifyListener", request)
        .await;
}

fn denial() -> Value {
    json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "403"}}])
}

#[tokio::test]
async fn a_restricted_port_cannot_move_and_a_second_one_is_a_warning() {
    let server = Server::start().await;
    let cluster = deployed(&server, &with_ports(&["0.0.0.0:80"])).await;
    allow_office(&cluster).await;

    let rejection = cluster
        .apply(&with_ports(&["0.0.0.0:81"]))
        .await
        .unwrap_err();
    assert!(
        rejection.contains(&format!("{ALLOWED} of listener shop:80")),
        "{rejection}"
    );

    let remarks = cluster
        .apply(&with_ports(&["0.0.0.0:80", "0.0.0.0:81"]))
        .await
        .unwrap();
    assert!(
        remarks.contains("warning: listener shop:81 is not restricted"),
        "{remarks}"
    );
}

#[tokio::test]
async fn a_port_that_the_file_restricts_can_move() {
    let server = Server::start().await;
    for is_adopted in [false, true] {
        let cluster = deployed(&server, &with_ports(&["127.0.0.1:80"])).await;
        if is_adopted {
            cluster.forget_declarations().await;
        }

        let remarks = cluster.apply(&with_ports(&["127.0.0.1:81"])).await.unwrap();
        assert!(!remarks.contains("not restricted"), "{remarks}");
    }
}

#[tokio::test]
async fn a_rollback_keeps_a_restriction_that_replaced_the_value_of_its_release() {
    let server = Server::start().await;
    let cluster = deployed(&server, &with_ports(&["0.0.0.0:80"])).await;
    let open = cluster.snapshot();
    cluster.apply(&with_ports(&["127.0.0.1:80"])).await.unwrap();

    let untouched = cluster.fork().await;
    assert!(untouched.roll_back().await);
    untouched.assert_has(&open, "the first release");

    allow_office(&cluster).await;
    let restricted = cluster.snapshot();
    assert!(cluster.roll_back().await);
    cluster.assert_has(&restricted, "the operator's change");
}

#[tokio::test]
async fn a_denial_in_a_generated_rule_and_the_rule_that_admits_a_cdn_survive_a_prune() {
    let server = Server::start().await;
    let mut file = with_ports(&["0.0.0.0:80"]);
    let listener = file.pointer_mut("/loadBalancers/0/listeners/0").unwrap();
    let forward = listener["listener"]["DefaultActions"].clone();
    let host = json!({"Field": "host-header", "Values": ["shop.example"]});
    listener["rules"] = json!([{"Priority": 40_000, "Conditions": [host], "Actions": forward}]);
    let cluster = deployed(&server, &file).await;

    let state = cluster.0.newest();
    let listener = state.listeners.values().next().unwrap();
    let rule = state.arns().rule(&listener.id, &listener.rules[0].0);
    let group = state
        .arns()
        .target_group(state.target_groups.keys().next().unwrap());
    let header = json!({"Field": "http-header", "HttpHeaderConfig": {"HttpHeaderName": "X-Origin", "Values": ["a"]}});
    let admission = json!({
        "ListenerArn": listener_arn(&cluster), "Priority": 1, "Conditions": [header],
        "Actions": [{"Type": "forward", "TargetGroupArn": group}],
    });
    cluster
        .call("elasticloadbalancing:CreateRule", admission)
        .await;
    cluster
        .call(
            "elasticloadbalancing:ModifyRule",
            json!({"RuleArn": rule, "Actions": denial()}),
        )
        .await;

    assert_eq!(file["prune"], true);
    cluster.assert_plans_nothing(&file).await;
}

//! Fields with another owner than the file, and projects that an earlier version deployed.

use serde_json::{Value, json};

use super::compose::spec;
use super::project_files::prepare;
use super::{Cluster, deployed, merged};
use crate::api::tests::server::Server;

fn on_host(name: &str) -> Value {
    spec(&json!({"deploy": {"placement": {"constraints": [format!("node.hostname == {name}")]}}}))
        .unwrap()
}

fn constraints(cluster: &Cluster) -> usize {
    cluster
        .0
        .newest()
        .services
        .values()
        .map(|service| service.spec.settings.placement_constraints.len())
        .sum()
}

#[tokio::test]
async fn an_earlier_project_keeps_its_settings_and_owns_those_that_its_file_repeats() {
    let (server, plain) = (Server::start().await, spec(&json!({})).unwrap());
    let cluster = deployed(&server, &on_host("a")).await;
    cluster.forget_declarations().await;

    let remarks = cluster.apply(&plain).await.unwrap();
    assert!(
        remarks.contains("shop-web keeps settings that differ from the file: placementConstraints"),
        "{remarks}"
    );
    assert_eq!(constraints(&cluster), 1);

    cluster.assert_plans_nothing(&on_host("a")).await;
    cluster.apply(&plain).await.unwrap();
    assert_eq!(constraints(&cluster), 0);
}

#[tokio::test]
async fn a_login_and_a_required_header_survive_a_change_of_their_rule() {
    let server = Server::start().await;
    let (base, _) = prepare(&server).await;
    let with_rule = |rule: Value| {
        merged(
            &base,
            &json!({"loadBalancers": [{}, {"listeners": [{"rules": [rule]}]}]}),
        )
    };
    let url = "https://login.example";
    let restricted = with_rule(json!({
        "Conditions": [{}, {"Field": "http-header", "HttpHeaderConfig": {"HttpHeaderName": "X-Origin", "Values": ["a"]}}],
        "Actions": [{}, {"Type": "authenticate-oidc", "AuthenticateOidcConfig": {
            "Issuer": url, "AuthorizationEndpoint": url, "TokenEndpoint": url, "UserInfoEndpoint": url, "ClientId": "web", "ClientSecret": "hunter2",
        }}],
    }));

    for is_adopted in [false, true] {
        let cluster = deployed(&server, &base).await;
        let plan = cluster
            .apply(&merged(&restricted, &json!({"project": null})))
            .await
            .unwrap();
        assert!(!plan.contains("hunter2"), "{plan}");
        let expected = cluster.snapshot();
        if is_adopted {
            cluster.forget_declarations().await;
        }

        cluster
            .apply(&with_rule(json!({"Conditions": [{"Values": ["/b"]}]})))
            .await
            .unwrap();
        cluster.apply(&base).await.unwrap();
        cluster.assert_has(&expected, "the restricted rule");
    }
}

#[tokio::test]
async fn an_operators_change_to_a_derived_value_or_a_denial_lasts() {
    let server = Server::start().await;
    let file = |grace: &str| {
        spec(&json!({"ports": [{"target": 80, "published": "80", "app_protocol": "http"}], "stop_grace_period": grace})).unwrap()
    };
    let cluster = deployed(&server, &file("100s")).await;

    let state = cluster.0.newest();
    let group = state
        .arns()
        .target_group(state.target_groups.keys().next().unwrap());
    let listener = state
        .arns()
        .listener(state.listeners.keys().next().unwrap());
    let delay = json!([{"Key": "deregistration_delay.timeout_seconds", "Value": "7"}]);
    cluster
        .call(
            "elasticloadbalancing:ModifyTargetGroup",
            json!({"TargetGroupArn": group, "HealthCheckIntervalSeconds": 60, "Attributes": delay}),
        )
        .await;
    cluster.call("elasticloadbalancing:CreateRule", json!({
        "ListenerArn": listener, "Priority": 1, "Conditions": [{"Field": "source-ip", "SourceIpConfig": {"Values": ["10.0.0.0/8"]}}],
        "Actions": [{"Type": "forward", "TargetGroupArn": group}],
    })).await;
    let denial = json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "403"}}]);
    cluster
        .call(
            "elasticloadbalancing:ModifyListener",
            json!({"ListenerArn": listener, "DefaultActions": denial}),
        )
        .await;

    let file = |grace| merged(&file(grace), &json!({"prune": false}));
    cluster.assert_plans_nothing(&file("100s")).await;
    let paths = cluster.apply(&file("200s")).await.unwrap();
    assert!(
        paths.contains("timeout_seconds 200") && !paths.contains("IntervalSeconds 5"),
        "{paths}"
    );
}

#[tokio::test]
async fn a_service_stays_on_the_host_of_its_bind_mount() {
    let server = Server::start().await;
    let cluster = deployed(
        &server,
        &spec(&json!({"volumes": ["/srv/data:/data"]})).unwrap(),
    )
    .await;

    let scaled = spec(&json!({"volumes": ["/srv/data:/data"], "scale": 2})).unwrap();
    assert!(
        cluster
            .apply(&scaled)
            .await
            .unwrap()
            .contains("placementConstraints.sameInstance")
    );
    assert_eq!(constraints(&cluster), 1);
}

#[tokio::test]
async fn a_plan_after_a_rollback_compares_with_the_running_revision() {
    let server = Server::start().await;
    let file = |database: &str, colour: &str| {
        spec(&json!({"environment": {"DATABASE": database, "COLOUR": colour}})).unwrap()
    };
    let cluster = deployed(&server, &file("good", "red")).await;
    cluster.apply(&file("bad", "red")).await.unwrap();
    assert!(cluster.roll_back().await);

    for colour in ["red", "blue"] {
        let paths = cluster
            .fork()
            .await
            .apply(&file("bad", colour))
            .await
            .unwrap();
        assert!(paths.contains("environment.DATABASE"), "{paths}");
    }
}

#[tokio::test]
async fn an_immutable_field_that_the_file_has_not_changed_blocks_no_release() {
    let server = Server::start().await;
    let (base, _) = prepare(&server).await;
    let file = merged(
        &base,
        &json!({"services": [{"launchType": "FARGATE"}], "targetGroups": [{"IpAddressType": "ipv6"}]}),
    );
    let cluster = deployed(&server, &file).await;

    cluster.apply(&merged(&base, &json!({"services": [{"capacityProviderStrategy": [{"capacityProvider": "FARGATE"}]}], "targetGroups": file["targetGroups"]}))).await.unwrap();
    assert!(cluster.roll_back().await);
    let remarks = cluster.apply(&file).await.unwrap();
    assert!(
        remarks.contains("launchType") && remarks.contains("ipAddressType"),
        "{remarks}"
    );
}

#[tokio::test]
async fn a_rollback_restores_the_declared_count_and_not_a_manual_one() {
    let server = Server::start().await;
    let file = |colour: &str, count: u32| {
        spec(&json!({"environment": {"COLOUR": colour}, "deploy": {"replicas": count}})).unwrap()
    };

    // Without declarations, the earlier file's count is unknown, and the newer one stays.
    for (manual, newer, is_adopted, expected) in [
        (0, 2, false, 2),
        (0, 3, false, 2),
        (5, 0, false, 2),
        (2, 3, false, 2),
        (0, 3, true, 3),
    ] {
        let cluster = deployed(&server, &file("red", 2)).await;
        if is_adopted {
            cluster.forget_declarations().await;
        }
        let state = cluster.0.newest();
        let mut ids = state.services.keys();
        let id = ids.find(|id| id.service.as_str() == "shop-web").unwrap();
        let scale =
            json!({"cluster": id.cluster.as_str(), "service": "shop-web", "desiredCount": manual});
        cluster.call("ecs:UpdateService", scale).await;

        cluster.apply(&file("blue", newer)).await.unwrap();
        assert!(cluster.roll_back().await);
        let count = cluster.0.newest().services[id].spec.desired_count;
        assert_eq!(
            count, expected,
            "scaled to {manual}, then released with {newer}"
        );
    }
}

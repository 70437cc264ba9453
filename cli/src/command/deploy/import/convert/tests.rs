use serde_json::{Value as Json, json};

use crate::command::deploy::import::Report;
use crate::command::deploy::import::snapshot::{Listener, LoadBalancer, Resource, Snapshot};

const GROUP: &str = "arn:aws:elasticloadbalancing:eu-west-1:1:targetgroup/web/1";

fn forward() -> Json {
    json!({"type": "forward", "targetGroupArn": GROUP})
}

fn definition(revision: u32) -> Json {
    let container =
        json!({"name": "web", "image": "web:1", "portMappings": [{"containerPort": 80}]});
    json!({"taskDefinition": {"family": "web", "revision": revision, "containerDefinitions": [container]}})
}

/// One service behind one unrestricted listener.
fn shop() -> Snapshot {
    let resource = |description| Resource {
        description,
        attributes: Vec::new(),
    };
    let listener = Listener {
        resource: resource(
            json!({"port": "80", "protocol": "HTTP", "defaultActions": [forward()]}),
        ),
        ..Listener::default()
    };
    let target = json!({"targetGroupArn": GROUP, "containerName": "web", "containerPort": 80});
    Snapshot {
        cluster: "shop".to_owned(),
        services: vec![
            json!({"serviceName": "web", "status": "ACTIVE", "taskDefinition": "web:1", "loadBalancers": [target]}),
        ],
        definitions: [("web:1".to_owned(), definition(1))].into(),
        target_groups: vec![resource(
            json!({"targetGroupName": "web", "protocol": "HTTP"}),
        )],
        load_balancers: vec![LoadBalancer {
            resource: resource(json!({"loadBalancerName": "front"})),
            listeners: vec![listener],
            ..LoadBalancer::default()
        }],
        ..Snapshot::default()
    }
}

/// Returns the project, after checking that the report contains `note`.
#[track_caller]
fn convert(snapshot: &Snapshot, note: &str) -> Json {
    let mut report = Report::default();
    let project = super::project(snapshot, false, &mut report);
    assert!(report.notes.concat().contains(note), "{report:#?}");
    serde_json::to_value(project).unwrap()
}

fn listener(project: &Json) -> &Json {
    &project["loadBalancers"][0]["listeners"][0]
}

#[track_caller]
fn assert_held(project: &Json) {
    assert_eq!(project["services"], json!([]));
    assert_eq!(project["x-held"]["services"][0]["serviceName"], "web");
}

#[test]
fn arns_become_names_and_unknown_fields_are_reported() {
    let mut source = shop();
    source.services[0]["futureField"] = json!(1);
    let project = convert(&source, "service web: left out futureField");
    assert_eq!(
        project["services"][0]["loadBalancers"][0]["targetGroupArn"],
        "web"
    );
    assert_eq!(
        listener(&project)["DefaultActions"][0]["TargetGroupArn"],
        "web"
    );
}

#[test]
fn an_unsupported_rule_denies_at_least_its_own_requests() {
    let path = json!({"field": "path-pattern", "values": ["/admin"]});
    let unknown = json!({"field": "host-header", "hostHeaderConfig": {"futureValues": ["a"]}});
    let login =
        json!({"type": "authenticate-oidc", "authenticateOidcConfig": {"clientSecret": "hunter2"}});
    let foreign = json!({"type": "forward", "targetGroupArn": "targetgroup/other/1"});
    for (field, value, denied) in [
        ("actions", json!([login, forward()]), "/admin"),
        ("actions", json!([foreign]), "/admin"),
        ("futureTransforms", json!(["a"]), "/admin"),
        ("conditions", json!([unknown, path]), "/admin"),
        ("conditions", json!([unknown]), "*"),
    ] {
        let mut rule = json!({"priority": "5", "conditions": [path], "actions": [forward()]});
        rule[field] = value;
        let mut source = shop();
        source.load_balancers[0].listeners[0].rules.push(rule);
        let project = convert(&source, "rule 5: returns 403");
        let rule = &listener(&project)["rules"][0];
        assert_eq!(
            rule["Conditions"],
            json!([{"Field": "path-pattern", "Values": [denied]}])
        );
        assert_eq!(
            rule["Actions"][0]["FixedResponseConfig"]["StatusCode"],
            "403"
        );
        assert!(!project.to_string().contains("hunter2"));
    }
}

#[test]
fn a_service_that_loses_its_route_is_held_back() {
    let mut source = shop();
    source.load_balancers[0].web_acl = Some("office".to_owned());
    assert_held(&convert(&source, "web ACL office"));
    for (field, value, note) in [
        (
            "defaultActions",
            json!([{"type": "authenticate-cognito"}, forward()]),
            "403 by default",
        ),
        (
            "defaultActions",
            json!([{"type": "authenticate-cognito"}, forward()]),
            "Use authenticate-oidc with the user pool's endpoints",
        ),
        (
            "mutualAuthentication",
            json!({"mode": "verify", "trustStoreArn": "a"}),
            "trustStoreArn",
        ),
    ] {
        let mut source = shop();
        source.load_balancers[0].listeners[0].resource.description[field] = value;
        assert_held(&convert(&source, note));
    }
}

#[test]
fn the_allow_list_satisfies_both_the_scheme_and_the_security_groups() {
    let rule = |port: &str, range: &str| json!({"ipProtocol": "tcp", "fromPort": port, "toPort": port, "ipRanges": [{"cidrIp": range}]});
    let mut source = shop();
    let balancer = &mut source.load_balancers[0];
    balancer.resource.description["scheme"] = json!("internal");
    balancer.resource.description["securityGroups"] = json!(["sg-1"]);
    balancer.ingress = vec![rule("22", "0.0.0.0/0"), rule("80", "203.0.113.0/24")];
    assert!(listener(&convert(&source, "admit no address range")).is_null());

    source.load_balancers[0]
        .ingress
        .extend([rule("80", "10.1.0.0/16"), rule("80", "192.0.0.0/8")]);
    let project = convert(&source, "allow list");
    assert_eq!(
        listener(&project)["Attributes"][0]["Value"],
        "10.1.0.0/16,192.168.0.0/16"
    );
}

#[test]
fn tasks_lose_their_security_groups_only_on_request() {
    let vpc = json!({"awsvpcConfiguration": {"securityGroups": ["sg-1"]}});
    for (field, value, note) in [
        ("networkConfiguration", vpc, "sg-1"),
        ("loadBalancers", json!([]), "host ports"),
    ] {
        let mut source = shop();
        source.services[0][field] = value;
        assert_held(&convert(&source, note));
        assert_eq!(
            super::project(&source, true, &mut Report::default())
                .active
                .services
                .len(),
            1
        );
    }
}

#[test]
fn a_persistent_volume_does_not_become_an_empty_one() {
    let mut source = shop();
    let volumes = json!([{"name": "data", "fsxWindowsFileServerVolumeConfiguration": {"fileSystemId": "fs-1"}}]);
    source.definitions.get_mut("web:1").unwrap()["taskDefinition"]["volumes"] = volumes;
    assert_held(&convert(
        &source,
        "volumes[0].fsxWindowsFileServerVolumeConfiguration",
    ));
}

#[test]
fn two_revisions_of_one_family_stay_separate() {
    let mut source = shop();
    source.definitions.insert("web:2".to_owned(), definition(2));
    source.services[0]["taskDefinition"] = json!("web:2");
    assert_eq!(
        convert(&source, "renamed")["services"][0]["taskDefinition"],
        "web-2"
    );
}

#[test]
fn step_policies_keep_their_alarms_and_predictive_policies_are_reported() {
    let (mut source, id) = (shop(), "service/shop/web");
    let steps = json!({"AdjustmentType": "ChangeInCapacity", "StepAdjustments": [{"ScalingAdjustment": 1}]});
    source.scalable_targets = vec![json!({"ResourceId": id, "MinCapacity": 1, "MaxCapacity": 3})];
    source.policies = vec![
        json!({"ResourceId": id, "PolicyName": "forecast", "PredictiveScalingPolicyConfiguration": {"Mode": "ForecastOnly"}}),
        json!({"ResourceId": id, "PolicyName": "out", "PolicyARN": "arn", "PolicyType": "StepScaling", "StepScalingPolicyConfiguration": steps}),
    ];
    source.alarms = vec![
        json!({"alarmName": "busy", "alarmActions": ["arn"], "stateValue": "OK", "dimensions": [{"name": "ClusterName", "value": "shop"}]}),
    ];
    let project = convert(&source, "web/forecast: left out");
    assert_eq!(
        project["scaling"][0]["Policies"][0]["Alarms"][0]["Dimensions"][0]["Value"],
        "${cluster}"
    );
}

use roadstead_proto::ecs::{
    ContainerDefinition, CreateServiceRequest, KeyValuePair, LinuxParameters,
    RegisterTaskDefinitionRequest,
};

use super::*;
use crate::json;

fn definition(text: &str) -> Result<RegisterTaskDefinitionRequest, Vec<String>> {
    let read = read(&json::parse(text).expect("it is JSON"));
    read.map_err(|problems| problems.iter().map(ToString::to_string).collect())
}

fn container(members: &str) -> ContainerDefinition {
    let text = format!("{{\"containerDefinitions\": [{{{members}}}]}}");
    definition(&text).unwrap().container_definitions.remove(0)
}

fn problems(text: &str) -> Vec<String> {
    definition(text).unwrap_err()
}

#[test]
fn a_value_takes_the_type_that_is_wanted() {
    let read = container(
        r#""Name": 7, "image": "web:1", "cpu": "256", "memory": 512.0, "essential": "False",
           "environment": [{"name": "VERSION", "value": 1.10}, {"name": "DEBUG", "value": true}]"#,
    );
    assert_eq!(read.name.as_deref(), Some("7"));
    assert_eq!((read.cpu, read.memory), (Some(256), Some(512)));
    assert_eq!(read.essential, Some(false));
    let values = read
        .environment
        .iter()
        .map(|variable| variable.value.as_deref());
    assert_eq!(values.collect::<Vec<_>>(), [Some("1.10"), Some("true")]);
}

#[test]
fn empty_values_are_dropped_at_every_level() {
    let read = container(
        r#""name": "web", "memoryReservation": "", "healthCheck": null, "ulimits": [], "links": [""],
           "linuxParameters": {"capabilities": {"add": []}, "initProcessEnabled": false}, "privileged": false,
           "logConfiguration": {"logDriver": null, "options": {}},
           "environment": [{}, {"name": "EMPTY", "value": ""}, {"name": "ABSENT", "value": null}]"#,
    );
    let empty = KeyValuePair {
        name: Some("EMPTY".to_owned()),
        value: Some(String::new()),
    };
    let expected = ContainerDefinition {
        name: Some("web".to_owned()),
        environment: vec![empty],
        // An explicit value is kept even if it equals the default.
        privileged: Some(false),
        linux_parameters: Some(LinuxParameters {
            init_process_enabled: Some(false),
            ..LinuxParameters::default()
        }),
        ..ContainerDefinition::default()
    };
    assert_eq!(read, expected);
}

#[test]
fn a_fixed_word_may_have_any_letter_case_but_free_text_keeps_its_own() {
    let with = |protocol: &str, limit: &str| {
        container(&format!(
            r#""name": "TCP", "portMappings": [{{"name": "UDP", "protocol": "{protocol}"}}, {{"protocol": "Sctp"}}], "ulimits": [{{"name": "{limit}"}}]"#
        ))
    };
    let read = with("TCP", "NoFile");

    assert_eq!(read, with("tcp", "nofile"));
    assert_eq!((read.name(), read.port_mappings[0].name()), ("TCP", "UDP"));
    assert_eq!(read.port_mappings[1].protocol(), "Sctp");
}

#[test]
fn an_empty_argument_and_an_empty_label_are_kept() {
    let read = container(
        r#""command": ["grep", "", "/etc/hosts"], "dockerLabels": {"public": "", "Team": "shop"}"#,
    );
    assert_eq!(read.command, ["grep", "", "/etc/hosts"]);
    let labels = read.docker_labels.iter();
    let labels: Vec<_> = labels
        .map(|(name, value)| (name.as_str(), value.as_str()))
        .collect();
    assert_eq!(labels, [("Team", "shop"), ("public", "")]);
}

#[test]
fn one_refusal_tells_of_every_member_that_does_not_fit() {
    let text = r#"{"family": "shop", "FAMILY": "web", "container_definitions": [{"name": "x"}],
        "volumes": [{"name": "data", "fsxWindowsFileServerVolumeConfiguration": {"fileSystemId": "fs-1"}}],
        "containerDefinitions": [
          {"name": "web", "networkMode": "awsvpc", "memory": "much", "cpu": "007", "essential": 1,
           "command": "npm start", "portMappings": [{"containerPort": 1.5}, {"port": 80}]},
          {"credentialSpecs": ["x"],
           "environment": [{"name": "A", "secrets": ["x"]}], "dockerLabels": ["a"]}]}"#;
    assert_eq!(
        problems(text),
        [
            "FAMILY: appears twice",
            "container_definitions: no such field; you may mean containerDefinitions",
            "volumes[0].fsxWindowsFileServerVolumeConfiguration: Amazon FSx is not supported",
            "containerDefinitions[0].networkMode: no such field here; it belongs to the top level",
            "containerDefinitions[0].memory: expected a whole number of MiB, found \"much\"",
            "containerDefinitions[0].cpu: expected a whole number, found \"007\"",
            "containerDefinitions[0].essential: expected true or false, found 1",
            "containerDefinitions[0].command: expected a list in [], found \"npm start\"",
            "containerDefinitions[0].portMappings[0].containerPort: expected a whole number, found 1.5",
            "containerDefinitions[0].portMappings[1].port: no such field here",
            "containerDefinitions[1].credentialSpecs: not supported: Active Directory's accounts are for Windows",
            "containerDefinitions[1].environment[0].secrets: no such field here; it belongs to containerDefinitions[1]",
            "containerDefinitions[1].dockerLabels: expected fields in {}, found a list",
        ]
    );
}

#[test]
fn a_description_is_a_request_again() {
    let text = r#"{"taskDefinition": {"taskDefinitionArn": "arn:x", "revision": 3, "status": "ACTIVE",
        "family": "shop", "requiresAttributes": [{"name": "x", "targetId": null}], "registeredBy": "me",
        "compatibilities": ["EC2"], "registeredAt": 1.5}, "tags": [{"key": "team", "value": "web"}]}"#;
    let read = definition(text).unwrap();
    assert_eq!(read.family.as_deref(), Some("shop"));
    assert_eq!(read.tags[0].key.as_deref(), Some("team"));
    let service = r#"{"services": [{"clusterArn": "arn:aws:ecs:::cluster/shop", "serviceName": "web",
        "platformFamily": "Linux", "runningCount": 2, "desiredCount": 2}], "failures": []}"#;
    let read: CreateServiceRequest = read_service(service).unwrap();
    assert_eq!(read.cluster.as_deref(), Some("arn:aws:ecs:::cluster/shop"));
    assert_eq!(read.desired_count, Some(2));
    let off = r#"{"deploymentConfiguration": {"strategy": "ROLLING", "bakeTimeInMinutes": 0,
        "alarms": {"alarmNames": [], "enable": false}, "maximumPercent": 150}}"#;
    let read = read_service(off).unwrap().deployment_configuration;
    assert_eq!(read.unwrap().maximum_percent, Some(150));
    let two = read_service(r#"{"services": [{"serviceName": "a"}, {"serviceName": "b"}]}"#);
    assert_eq!(two.unwrap_err()[0].path, "services");
}

fn read_service(text: &str) -> Result<CreateServiceRequest, Vec<Problem>> {
    read(&json::parse(text).expect("it is JSON"))
}

#[test]
fn a_bare_list_of_containers_is_rejected_with_the_expected_shape() {
    let problems = problems(r#"[{"name": "web", "image": "nginx"}]"#);
    assert!(
        problems[0].contains("{\"family\": \"NAME\""),
        "{problems:?}"
    );
}

#[test]
fn an_unsupported_field_is_accepted_only_if_it_changes_nothing() {
    assert!(
        definition(r#"{"DryRun": "false", "AlarmTypes": ["MetricAlarm"], "unmask": true}"#).is_ok()
    );
    for text in [
        r#"{"DryRun": true}"#,
        r#"{"AlarmTypes": ["MetricAlarm", "CompositeAlarm"]}"#,
        r#"{"containerDefinitions": [{"esential": false}]}"#,
        r#"{"containerDefinitions": [{"limit": 5}]}"#,
    ] {
        assert_eq!(problems(text).len(), 1, "{text}");
    }
}

#[test]
fn a_variable_without_a_value_is_dropped_and_an_empty_one_is_not() {
    let read = container(
        r#""environment": [{"name": "A"}, {"Name": "B", "value": null}, {"name": "C", "value": ""}]"#,
    );
    let empty = KeyValuePair {
        name: Some("C".to_owned()),
        value: Some(String::new()),
    };
    assert_eq!(read.environment, [empty]);
}

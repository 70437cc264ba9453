//! Bad requests to the operations of ECS on task definitions.

use serde_json::{Value, json};

use super::{Case, merge, refused};

const CLIENT: &str = "ClientException";
const EITHER: &str = "ClientException|InvalidParameterException";

pub(super) fn cases() -> Vec<Case> {
    let mut cases = task_definitions();
    cases.extend(containers());
    cases
}

fn task_definitions() -> Vec<Case> {
    let unknown = || json!({"taskDefinition": "nothing:1"});
    vec![
        refused(
            "DescribeTaskDefinition",
            unknown(),
            CLIENT,
            "task definition",
        ),
        refused(
            "DescribeTaskDefinition",
            json!({"taskDefinition": "web", "include": ["EVERYTHING"]}),
            EITHER,
            "include",
        ),
        refused(
            "DeleteTaskDefinitions",
            json!({"taskDefinitions": ["web"]}),
            EITHER,
            "revision",
        ),
        refused(
            "DeregisterTaskDefinition",
            unknown(),
            CLIENT,
            "task definition",
        ),
        refused(
            "DeregisterTaskDefinition",
            json!({"taskDefinition": "web"}),
            EITHER,
            "revision",
        ),
        refused(
            "DeregisterTaskDefinition",
            json!({"taskDefinition": "web:foo"}),
            EITHER,
            "revision",
        ),
        refused(
            "ListTaskDefinitions",
            json!({"status": "SLEEPING"}),
            EITHER,
            "status",
        ),
        refused(
            "ListTaskDefinitions",
            json!({"sort": "SIDEWAYS"}),
            EITHER,
            "sort",
        ),
        refused(
            "ListTaskDefinitions",
            json!({"maxResults": 101}),
            EITHER,
            "maxResults",
        ),
        refused(
            "ListTaskDefinitionFamilies",
            json!({"status": "SLEEPING"}),
            EITHER,
            "status",
        ),
        refused(
            "ListTaskDefinitionFamilies",
            json!({"nextToken": "nonsense"}),
            EITHER,
            "nextToken",
        ),
    ]
}

/// `RegisterTaskDefinition` requests with one error each.
fn containers() -> Vec<Case> {
    let definition = |change: Value, names| {
        let mut request = json!({"family": "bad", "containerDefinitions": [container(json!({}))]});
        merge(&mut request, change);
        refused("RegisterTaskDefinition", request, EITHER, names)
    };
    let with = |change: Value, names| {
        definition(json!({"containerDefinitions": [container(change)]}), names)
    };
    vec![
        definition(json!({"family": ""}), "family"),
        definition(json!({"family": "not a name"}), "family"),
        definition(json!({"containerDefinitions": []}), "container"),
        definition(
            json!({"containerDefinitions": [container(json!({})), container(json!({}))]}),
            "container.name",
        ),
        definition(json!({"networkMode": "overlay"}), "networkMode"),
        definition(
            json!({"networkMode": "awsvpc", "containerDefinitions": [
                container(json!({"portMappings": [{"containerPort": 80, "hostPort": 81}]})),
            ]}),
            "networkMode=awsvpc",
        ),
        definition(json!({"volumes": [{"name": "a/b"}]}), "Volume.name"),
        definition(json!({"cpu": "much"}), "cpu"),
        definition(json!({"memory": "1"}), "memory"),
        definition(
            json!({"requiresCompatibilities": ["EXTERNAL"]}),
            "requiresCompatibilities",
        ),
        definition(
            json!({"requiresCompatibilities": ["FARGATE"]}),
            "network mode 'awsvpc'",
        ),
        definition(
            json!({"requiresCompatibilities": ["FARGATE"], "networkMode": "awsvpc", "cpu": "256", "memory": "4 GB"}),
            "512, 1024 or 2048 MiB",
        ),
        definition(
            json!({"runtimePlatform": {"operatingSystemFamily": "WINDOWS_SERVER_2022_CORE"}}),
            "operatingSystemFamily",
        ),
        definition(
            json!({"tags": [{"key": "aws:team", "value": "shop"}]}),
            "tag",
        ),
        with(json!({"name": ""}), "container.name"),
        with(json!({"image": ""}), "container.image"),
        with(json!({"memory": null}), "memory"),
        with(json!({"memory": 1}), "memory"),
        with(
            json!({"memory": 32, "memoryReservation": 64}),
            "memoryReservation",
        ),
        with(json!({"cpu": -1}), "cpu"),
        with(json!({"essential": false}), "essential"),
        with(json!({"stopTimeout": -1}), "stopTimeout"),
        with(
            json!({"portMappings": [{"containerPort": 70_000}]}),
            "containerPort",
        ),
        with(
            json!({"portMappings": [{"containerPort": 80, "hostPort": -1}]}),
            "hostPort",
        ),
        with(
            json!({"portMappings": [{"containerPort": 80, "protocol": "sctp"}]}),
            "protocol",
        ),
        with(
            json!({"environment": [{"name": "", "value": "x"}]}),
            "environment",
        ),
        with(
            json!({"healthCheck": {"command": ["CMD", "true"], "interval": 1}}),
            "interval",
        ),
        with(
            json!({"healthCheck": {"command": ["CMD_SHELL", "true"]}}),
            "command",
        ),
        with(
            json!({"logConfiguration": {"logDriver": "gelf"}}),
            "log driver",
        ),
        with(
            json!({"logConfiguration": {"logDriver": "awslogs"}}),
            "awslogs-group",
        ),
        with(
            json!({"mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}]}),
            "Unknown volume",
        ),
    ]
}

/// A valid container with `change` applied.
fn container(change: Value) -> Value {
    let mut container = json!({"name": "web", "image": "sample:v1", "memory": 32});
    merge(&mut container, change);
    container
}

//! A request for every read operation of the table, and for some writes. They name the first site where they can.

use futures_util::{StreamExt as _, stream};
use prost::Message as _;
use prost_types::FileDescriptorSet;
use prost_types::field_descriptor_proto::Type;
use roadstead_proto::rpc::Incoming;
use roadstead_wire::shape::Shape;
use serde_json::{Value, json};

use super::Fixture;
use crate::api::table::{self, Check, Operation, fields};
use crate::api::tests::server::Server;

/// Smaller than the small cluster, so that both clusters fill a page.
const PAGE: i32 = 10;

pub(super) enum Request {
    Json(Value),
    Grpc(Vec<u8>),
}

/// Returns the value for a request's field, whatever its spelling.
fn value(fixture: &Fixture, action: &str, field: &str) -> Option<Value> {
    let state = fixture.server.api.newest();
    let (arns, listener) = (state.arns(), state.listeners.keys().next().unwrap());
    let is_list = action.contains(":List") && !action.contains("ForResource");

    Some(match field.replace('_', "").to_lowercase().as_str() {
        "maxresults" | "maxitems" | "limit" => json!(PAGE),
        "cluster" => json!("default"),
        "clusters" => json!(["default"]),
        "service" | "project" => json!("site-0"),
        "services" => json!(["site-0"]),
        "name" if action.contains("Project") || action.ends_with(":Explain") => json!("site-0"),
        "taskdefinition" if !is_list => json!("site-0:1"),
        "secretid" => json!("site-0/app-1"),
        "resourcearn" if action.starts_with("ecs:") => {
            json!(arns.service(state.services.keys().next().unwrap()))
        }
        "resourcearns" => json!([arns.listener(listener)]),
        "loadbalancerarn" if !action.ends_with("TargetGroups") => {
            json!(arns.load_balancer(&listener.load_balancer))
        }
        "listenerarn" => json!(arns.listener(listener)),
        "targetgrouparn" => json!(arns.target_group(state.target_groups.keys().next().unwrap())),
        "loggroupname" => json!(state.visible_log_groups().keys().next()),
        _ => return None,
    })
}

pub(super) fn reads(fixture: &Fixture) -> Vec<(&'static Operation, Request)> {
    let files = FileDescriptorSet::decode(roadstead_proto::DESCRIPTORS)
        .unwrap()
        .file;
    let reads = table::all().filter(|operation| {
        !Check::of(operation, fields([])).is_write()
            || ["ListProblems", "Diagnose"].contains(&operation.name)
    });

    Vec::from_iter(reads.map(|operation| {
        let action = operation.action();
        if let Some(json) = operation.json {
            let Shape::Message(_, names) = (json.request)() else {
                return (operation, Request::Json(json!({})));
            };
            let known = names
                .into_iter()
                .filter_map(|(name, _)| Some((name.to_owned(), value(fixture, &action, name)?)));
            return (operation, Request::Json(Value::Object(known.collect())));
        }

        let services = files.iter().flat_map(|file| &file.service);
        let method = services
            .flat_map(|service| &service.method)
            .find(|method| method.name() == operation.name)
            .unwrap();
        let mut messages = files.iter().flat_map(|file| &file.message_type);
        let message = messages
            .find(|message| {
                method
                    .input_type()
                    .ends_with(&format!(".{}", message.name()))
            })
            .unwrap();
        let mut encoded = Vec::new();
        for field in message
            .field
            .iter()
            .filter(|field| field.r#type() == Type::String)
        {
            if let Some(Value::String(text)) = value(fixture, &action, field.name()) {
                prost::encoding::string::encode(
                    field.number().cast_unsigned(),
                    &text,
                    &mut encoded,
                );
            }
        }
        (operation, Request::Grpc(encoded))
    }))
}

/// A request for a resource that no site has is rejected, which must be cheap too.
pub(super) async fn call(server: &Server, operation: &Operation, request: &Request) {
    match request {
        Request::Json(input) => {
            let input = roadstead_wire::json::parse(&input.to_string()).unwrap();
            drop(operation.call_json(&server.api, &input).await);
        }
        Request::Grpc(message) => {
            let incoming = Incoming {
                first: message.clone().into(),
                rest: Box::pin(stream::empty()),
            };
            // A stream may wait for its first event for ever.
            if let Ok(mut responses) = operation.call_grpc(&server.api, incoming).await {
                drop(
                    tokio::time::timeout(std::time::Duration::from_millis(50), responses.next())
                        .await,
                );
            }
        }
    }
}

/// `unique` makes the names of new resources.
pub(super) fn writes(fixture: &Fixture, unique: &str) -> Vec<(&'static str, Value)> {
    let (name, listener) = (format!("new-{unique}"), value(fixture, "", "listenerArn"));
    let definition = json!({"family": "new", "containerDefinitions": [{"name": "app", "image": "app", "memory": 16}]});
    let not_found =
        json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404"}}]);
    let tags = json!({"resourceArn": value(fixture, "ecs:", "resourceArn"), "tags": [{"key": "note", "value": name}]});

    vec![
        ("ecs:RegisterTaskDefinition", definition),
        (
            "ecs:CreateService",
            json!({"serviceName": name, "taskDefinition": "new", "desiredCount": 0}),
        ),
        (
            "ecs:UpdateService",
            json!({"service": name, "forceNewDeployment": true}),
        ),
        ("ecs:DeleteService", json!({"service": name})),
        ("ecs:TagResource", tags),
        (
            "secretsmanager:CreateSecret",
            json!({"Name": name, "SecretString": "x"}),
        ),
        ("logs:CreateLogGroup", json!({"logGroupName": name})),
        (
            "elasticloadbalancing:CreateTargetGroup",
            json!({"Name": name, "Protocol": "HTTP", "Port": 80}),
        ),
        (
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": name}),
        ),
        (
            "elasticloadbalancing:CreateListener",
            json!({"LoadBalancerArn": name, "Protocol": "HTTP", "Port": 80, "DefaultActions": not_found}),
        ),
        (
            "elasticloadbalancing:ModifyListener",
            json!({"ListenerArn": listener, "Port": 80}),
        ),
        (
            "elasticloadbalancing:DeleteLoadBalancer",
            json!({"LoadBalancerArn": name}),
        ),
    ]
}

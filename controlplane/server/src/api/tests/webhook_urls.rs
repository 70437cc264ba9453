//! The URLs of deployment hooks and alarms are encrypted, and redacted for viewers.

use std::fs;
use std::path::Path;
use std::time::Duration;

use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::state::principal::Principal;
use roadstead_core::state::sealed::Sealed;
use roadstead_core::state::service::{ServiceSpec, ServiceUpdate};
use roadstead_core::{ClusterState, Command, msgpack};
use roadstead_proto::console::{TransactRequest, console_rpc, scaling_rpc};
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::time::timeout;

use super::permissions::user;
use super::server::Server;
use crate::front::json_call::Via;
use crate::{clock, id};

/// An endpoint that accepts connections and never responds.
struct Endpoint {
    listener: TcpListener,
    url: String,
    redacted: String,
}

impl Endpoint {
    async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        Self {
            listener,
            url: format!("http://me:hunter2@{address}/hunter2?token=hunter2"),
            redacted: format!("http://{address}/****"),
        }
    }

    async fn assert_is_called(&self) {
        let accepted = timeout(Duration::from_secs(20), self.listener.accept()).await;
        let (stream, _) = accepted.unwrap().unwrap();
        let line = BufReader::new(stream).lines().next_line().await.unwrap();
        assert_eq!(line.unwrap(), "POST /hunter2?token=hunter2 HTTP/1.1");
    }
}

fn has_text(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries.flatten().any(|entry| has_text(&entry.path(), text)),
        Err(_) => fs::read(path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)),
    }
}

fn assert_token_is_not_on_disk(server: &Server) {
    let directory = &server.api.services.config.data_dir;
    assert!(has_text(directory, "sealed:"));
    assert!(!has_text(directory, "hunter2"));
}

async fn response(server: &Server, caller: &Principal, action: &str, input: &Value) -> String {
    let via = Via::Aws(Protocol::Json);
    let response = server.call(caller.clone(), via, action, input.clone());
    response.await.unwrap().to_string()
}

fn with_hook(name_field: &str, url: &str) -> Value {
    let hook = json!({"hookTargetArn": url, "lifecycleStages": ["PRE_SCALE_UP"]});
    json!({
        name_field: "web", "taskDefinition": "web", "desiredCount": 1,
        "deploymentConfiguration": {"lifecycleHooks": [hook]},
    })
}

async fn start_with_definition() -> Server {
    let server = Server::start().await;
    let container = json!({"name": "web", "image": "web", "memory": 32});
    let definition = json!({"family": "web", "containerDefinitions": [container]});
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    server
}

fn web() -> ServiceId {
    ServiceId {
        cluster: ClusterName::new("default"),
        service: ServiceName::new("web"),
    }
}

fn spec(server: &Server) -> ServiceSpec {
    server.api.newest().service(&web()).unwrap().spec.clone()
}

#[tokio::test]
async fn a_hook_url_is_called_but_neither_stored_nor_shown_to_viewers() {
    let (server, endpoint) = (start_with_definition().await, Endpoint::start().await);
    let create = with_hook("serviceName", &endpoint.url);
    server.ok("ecs:CreateService", create).await;
    endpoint.assert_is_called().await;
    assert_token_is_not_on_disk(&server);

    let viewer = user(&server, "viewer", &["ecs:Describe*"], &[]).await;
    let writer = user(
        &server,
        "writer",
        &["ecs:Describe*", "ecs:UpdateService"],
        &[],
    )
    .await;
    let (list, pointer) = (
        json!({"service": "web"}),
        "/serviceDeployments/0/serviceDeploymentArn",
    );
    let deployment = server
        .field("ecs:ListServiceDeployments", list, pointer)
        .await;
    for (action, input) in [
        ("ecs:DescribeServices", json!({"services": ["web"]})),
        (
            "ecs:DescribeServiceDeployments",
            json!({"serviceDeploymentArns": [deployment]}),
        ),
    ] {
        let text = response(&server, &viewer, action, &input).await;
        assert!(
            text.contains(&endpoint.redacted) && !text.contains("hunter2"),
            "{text}"
        );
        let text = response(&server, &writer, action, &input).await;
        assert!(
            text.contains(&endpoint.url) && !text.contains("****"),
            "{text}"
        );
    }
}

#[tokio::test]
async fn an_unchanged_or_redacted_hook_url_changes_nothing() {
    let (server, endpoint) = (start_with_definition().await, Endpoint::start().await);
    let create = with_hook("serviceName", &endpoint.url);
    server.ok("ecs:CreateService", create).await;
    let before = spec(&server);
    for url in [&endpoint.url, &endpoint.redacted] {
        let updated = server
            .ok("ecs:UpdateService", with_hook("service", url))
            .await;
        assert_eq!(
            updated["service"]["deployments"].as_array().unwrap().len(),
            1
        );
        assert_eq!(spec(&server), before);
    }
    let unknown = with_hook("service", "http://127.0.0.1:1/****");
    server
        .rejects("ecs:UpdateService", unknown, "Specify the full URL")
        .await;
}

#[tokio::test]
async fn a_clear_hook_url_is_redacted_and_is_sealed_by_the_next_write() {
    let (server, endpoint) = (start_with_definition().await, Endpoint::start().await);
    let create = with_hook("serviceName", &format!("{}-first", endpoint.url));
    server.ok("ecs:CreateService", create).await;
    let mut rollout = spec(&server).rollout;
    rollout.hooks.as_mut().unwrap()[0].url = Some(endpoint.url.clone());
    let as_released = Command::UpdateService {
        id: web(),
        update: ServiceUpdate {
            rollout,
            ..ServiceUpdate::default()
        },
        deployment: id::deployment(),
        at: clock::now(),
    };
    server.api.command(as_released).await.unwrap();

    let viewer = user(&server, "viewer", &["ecs:Describe*"], &[]).await;
    let input = json!({"services": ["web"]});
    let text = response(&server, &viewer, "ecs:DescribeServices", &input).await;
    assert!(!text.contains("hunter2"), "{text}");

    let update = with_hook("service", &endpoint.redacted);
    let pointer = "/service/deploymentConfiguration/lifecycleHooks/0/hookTargetArn";
    assert_eq!(
        server.field("ecs:UpdateService", update, pointer).await,
        endpoint.url
    );
    assert!(!format!("{:?}", spec(&server)).contains("hunter2"));
}

fn alarm(url: &str) -> Value {
    json!({
        "AlarmName": "jobs", "Namespace": "Shop", "MetricName": "Jobs", "Statistic": "Sum",
        "ComparisonOperator": "GreaterThanThreshold", "Threshold": 1,
        "AlarmActions": [url], "OKActions": [format!("arn:aws:roadstead:::call/{url}")],
    })
}

#[tokio::test]
async fn an_alarm_url_is_called_and_read_back_but_not_stored() {
    let (server, endpoint) = (Server::start().await, Endpoint::start().await);
    let expected = alarm(&endpoint.url);
    for url in [&endpoint.url, &endpoint.redacted] {
        server.ok("cloudwatch:PutMetricAlarm", alarm(url)).await;
        let described = server.ok("cloudwatch:DescribeAlarms", json!({})).await;
        for field in ["AlarmActions", "OKActions"] {
            assert_eq!(described["MetricAlarms"][0][field], expected[field]);
        }
    }
    let fire = json!({"AlarmName": "jobs", "StateValue": "ALARM", "StateReason": "test"});
    server.ok("cloudwatch:SetAlarmState", fire).await;
    endpoint.assert_is_called().await;
    assert_token_is_not_on_disk(&server);
}

#[tokio::test]
async fn a_key_rotation_reaches_every_copy_of_a_url() {
    let (server, endpoint) = (start_with_definition().await, Endpoint::start().await);
    let create = with_hook("serviceName", &endpoint.url);
    server.ok("ecs:CreateService", create).await;
    let redeploy = json!({"service": "web", "forceNewDeployment": true});
    server.ok("ecs:UpdateService", redeploy).await;
    server
        .ok("cloudwatch:PutMetricAlarm", alarm(&endpoint.url))
        .await;
    let fire = json!({"AlarmName": "jobs", "StateValue": "ALARM", "StateReason": "test"});
    server.ok("cloudwatch:SetAlarmState", fire).await;

    let mut state = ClusterState::clone(&server.api.newest());
    let old = format!("sealed:{}:", state.sealing_key.as_ref().unwrap());
    let count = |state: &ClusterState, text: &str| {
        let encoded = msgpack::encode(state).unwrap();
        String::from_utf8_lossy(&encoded).matches(text).count()
    };
    let copies = count(&state, &old);
    assert!(copies >= 7, "{copies}");
    state.replace_sealed_urls(&mut |value: &Sealed| {
        Some(Sealed {
            with: "new".to_owned(),
            ..value.clone()
        })
    });
    assert_eq!(
        (count(&state, &old), count(&state, "sealed:new:")),
        (0, copies)
    );
}

#[tokio::test]
async fn a_dry_run_with_a_url_creates_no_key() {
    let server = Server::start().await;
    let input = alarm("https://hooks.example/hunter2").to_string();
    let input = json!({"operation": "PutMetricAlarm", "input": input});
    let dry_run = TransactRequest {
        calls: vec![super::transactions::call(&scaling_rpc::Alarms, input)],
        dry_run: Some(true),
    };
    server
        .grpc(&console_rpc::Transact.0, &dry_run)
        .await
        .unwrap();
    assert_eq!(server.api.newest().sealing_key, None);
}

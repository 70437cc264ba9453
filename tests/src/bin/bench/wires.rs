//! Compares the server's cost for the same requests over gRPC and AWS's JSON protocol, in one interleaved run.

use std::time::{Duration, SystemTime};

use anyhow::{Context as _, ensure};
use http::Request;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Bytes;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use roadstead_tests::cluster::Role;
use roadstead_tests::proto::ecs::{
    CreateServiceRequest, DescribeServicesRequest, RunTaskRequest, StopTaskRequest,
};
use roadstead_tests::{Cluster, web};
use roadstead_wire::signature::{Credentials, sign};
use serde_json::{Value, json};
use tokio::net::TcpStream;

use crate::agents::Agents;
use crate::process::cpu;

const SERVICES: usize = 1_000;
/// The maximum number of services per request.
const SERVICES_PER_REQUEST: usize = 10;
const AGENTS: usize = 10;
/// CPU time has a resolution of 10 ms. Rounding errors cancel out over many turns.
const TURNS: usize = 100;
const RUNS: usize = 1_000;

/// A client connection that signs its requests.
struct Json {
    connection: SendRequest<Full<Bytes>>,
    host: String,
    access_key: String,
    secret: String,
}

impl Json {
    async fn connect(cluster: &Cluster) -> anyhow::Result<Self> {
        let said = cluster.ctl(&["aws", "env", "--output", "json"])?;
        let variables: Value = serde_json::from_slice(&said.stdout)?;
        let text = |name: &str| {
            variables[name]
                .as_str()
                .map(str::to_owned)
                .context("no variable")
        };
        let url = text("AWS_ENDPOINT_URL")?;
        let host = url.trim_start_matches("http://").to_owned();
        let stream = TcpStream::connect(&host).await?;
        stream.set_nodelay(true)?;
        let (connection, driver) = handshake(TokioIo::new(stream)).await?;
        tokio::spawn(driver);
        Ok(Self {
            connection,
            host,
            access_key: text("AWS_ACCESS_KEY_ID")?,
            secret: text("AWS_SECRET_ACCESS_KEY")?,
        })
    }

    async fn ask(&mut self, operation: &str, input: &Value) -> anyhow::Result<Value> {
        let body = input.to_string().into_bytes();
        let request = Request::post("/")
            .header("host", &self.host)
            .header("content-type", "application/x-amz-json-1.1")
            .header(
                "x-amz-target",
                format!("AmazonEC2ContainerServiceV20141113.{operation}"),
            );
        let (mut head, ()) = request.body(())?.into_parts();
        let credentials = Credentials {
            access_key: &self.access_key,
            secret: &self.secret,
            service: "ecs",
        };
        sign(&mut head, &body, credentials, SystemTime::now())
            .map_err(|error| anyhow::anyhow!("{error:?}"))?;
        self.connection.ready().await?;
        let request = Request::from_parts(head, Full::from(body));
        let response = self.connection.send_request(request).await?;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        ensure!(
            status.is_success(),
            "{operation}: {}",
            String::from_utf8_lossy(&body)
        );
        Ok(serde_json::from_slice(&body)?)
    }
}

pub(crate) async fn measure() -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    let server = i32::try_from(cluster.role(Role::Server)?.pid()?)?;
    let agents = Agents::connect(&[cluster.socket()], AGENTS, 1_000).await?;
    let definition = web::definition(&[web::container("sample:v1", &[])]);
    let revision = cluster.client.register(definition).await?;
    let mut ecs = cluster.client.ecs().await?;
    let names: Vec<String> = (0..SERVICES).map(|at| format!("service-{at}")).collect();
    for name in &names {
        let request = CreateServiceRequest {
            service_name: Some(name.clone()),
            task_definition: Some(revision.clone()),
            desired_count: Some(0),
            ..CreateServiceRequest::default()
        };
        ecs.create_service(request).await?;
    }
    let mut json = Json::connect(&cluster).await?;
    let (mut by_grpc, mut by_json) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..TURNS {
        let begun = cpu(server)?;
        for services in names.chunks(SERVICES_PER_REQUEST) {
            let request = DescribeServicesRequest {
                services: services.to_vec(),
                ..DescribeServicesRequest::default()
            };
            let answer = ecs.describe_services(request).await?.into_inner();
            ensure!(
                answer.services.len() == SERVICES_PER_REQUEST,
                "{:?}",
                answer.failures
            );
        }
        let between = cpu(server)?;
        for services in names.chunks(SERVICES_PER_REQUEST) {
            let answer = json
                .ask("DescribeServices", &json!({"services": services}))
                .await?;
            ensure!(
                answer["services"].as_array().map(Vec::len) == Some(SERVICES_PER_REQUEST),
                "{answer}"
            );
        }
        by_grpc += between - begun;
        by_json += cpu(server)? - between;
    }
    println!("\n| CPU of the server, ms | gRPC | JSON, signed | ratio |\n|---|---|---|---|");
    row(
        "DescribeServices of 1,000 services",
        TURNS,
        by_grpc,
        by_json,
    );

    (by_grpc, by_json) = (Duration::ZERO, Duration::ZERO);
    for _ in 0..TURNS {
        let mut started = Vec::new();
        let begun = cpu(server)?;
        for _ in 0..RUNS / TURNS {
            let request = RunTaskRequest {
                task_definition: Some(revision.clone()),
                ..RunTaskRequest::default()
            };
            let answer = ecs.run_task(request).await?.into_inner();
            started.extend(answer.tasks.into_iter().filter_map(|task| task.task_arn));
        }
        let between = cpu(server)?;
        for _ in 0..RUNS / TURNS {
            let answer = json
                .ask("RunTask", &json!({"taskDefinition": revision}))
                .await?;
            started.extend(answer["tasks"][0]["taskArn"].as_str().map(str::to_owned));
        }
        by_grpc += between - begun;
        by_json += cpu(server)? - between;
        ensure!(started.len() == 2 * RUNS / TURNS, "{} tasks", started.len());
        for task in started {
            let request = StopTaskRequest {
                task: Some(task),
                ..StopTaskRequest::default()
            };
            ecs.stop_task(request).await?;
        }
    }
    row("RunTask", RUNS, by_grpc, by_json);
    drop(agents);
    cluster.finish().await
}

fn row(what: &str, times: usize, grpc: Duration, json: Duration) {
    let each = |all: Duration| all.as_secs_f64() * 1000.0 / times as f64;
    let (grpc, json) = (each(grpc), each(json));
    println!("| {what} | {grpc:.2} | {json:.2} | {:.2} |", json / grpc);
}

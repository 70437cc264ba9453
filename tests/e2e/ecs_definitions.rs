//! A Fargate task definition runs unchanged, its tasks get their own IP addresses, and their logs are readable.

use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, ensure};
use roadstead_tests::http::{self, Url};
use roadstead_tests::web::free_port;
use roadstead_tests::{Cluster, binaries, eventually};

const DEADLINE: Duration = Duration::from_secs(30);

const DEFINITION: &str = r#"{"family": "poc-app", "networkMode": "awsvpc", "requiresCompatibilities": ["FARGATE"],
 "cpu": "256", "memory": "512", "executionRoleArn": "arn:aws:iam::123456789012:role/ecsTaskExecutionRole",
 "containerDefinitions": [{"name": "app", "image": "sample:v1", "essential": true, "portMappings": [{"containerPort": 8080}],
   "logConfiguration": {"logDriver": "awslogs", "options": {"awslogs-group": "/ecs/poc-app",
     "awslogs-region": "us-east-1", "awslogs-stream-prefix": "ecs"}}}]}"#;

const SERVICE: &str = r#"{"serviceName": "poc", "taskDefinition": "poc-app", "desiredCount": 2, "launchType": "FARGATE",
 "loadBalancers": [{"targetGroupArn": "poc", "containerName": "app", "containerPort": 8080}],
 "networkConfiguration": {"awsvpcConfiguration": {"subnets": ["subnet-0a1b2c3d"], "assignPublicIp": "ENABLED"}}}"#;

type Variables = BTreeMap<String, String>;

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn behind_a_load_balancer_with_a_log() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let ctl = |arguments: &[&str]| ctl_output(&cluster, arguments);
    let port = free_port()?;
    ctl(&["load-balancer", "create", "poc"])?;
    ctl(&["target-group", "create", "poc"])?;
    let listener = ["listener", "create", "--load-balancer", "poc"];
    let at = port.to_string();
    ctl(&[&listener[..], &["--port", &at, "--target-group", "poc"]].concat())?;

    // Register it as is, and as a Windows editor saves it (UTF-16 with BOM and CRLF).
    let plain = file(&cluster, "plain.json", DEFINITION.as_bytes())?;
    let lines = format!("\u{feff}{}", DEFINITION.replace('\n', "\r\n"));
    let wide: Vec<u8> = lines.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let wide = file(&cluster, "wide.json", &wide)?;
    for definition in [&plain, &wide] {
        ctl(&["task-definition", "register", "--file", definition])?;
    }
    let service = file(&cluster, "service.json", SERVICE.as_bytes())?;
    ctl(&["service", "create", "--file", &service, "--wait"])?;
    let answer = http::get(&Url::local(port, "/"), DEADLINE).await?;
    assert!(answer.text().starts_with("v1 "), "{}", answer.text());

    let tasks = cluster.client.tasks("poc", "RUNNING").await?;
    assert_eq!(tasks.len(), 2);
    for task in &tasks {
        let interfaces = &task.containers[0].network_interfaces;
        let address = interfaces[0].private_ipv4_address.as_ref();
        let address = address.context("no address")?.parse()?;
        let answer = http::get(&Url::local(8080, "/").at(address), DEADLINE).await?;
        assert!(answer.text().starts_with("v1 "), "{}", answer.text());
    }
    eventually(DEADLINE, "a line of each task", async || {
        let log = ctl(&["logs", "/ecs/poc-app"])?;
        Ok((log.matches("v1 serves on port 8080").count() == 2).then_some(()))
    })
    .await?;
    let variables: Variables = serde_json::from_str(&ctl(&["aws", "env", "--output", "json"])?)?;
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/aws_clients/logs.py");
    let mut read = Command::new(binaries::python_with_boto3()?);
    let status = read.arg(script).envs(&variables).status()?;
    ensure!(status.success(), "an SDK reads another log: {status}");
    cluster.finish().await
}

fn file(cluster: &Cluster, name: &str, content: &[u8]) -> anyhow::Result<String> {
    let path = cluster.directory().join(name);
    fs::write(&path, content)?;
    Ok(path.display().to_string())
}

fn ctl_output(cluster: &Cluster, arguments: &[&str]) -> anyhow::Result<String> {
    let output = cluster.ctl(arguments)?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "ctl {arguments:?}: {errors}");
    Ok(String::from_utf8(output.stdout)?)
}

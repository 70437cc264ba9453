//! Runs unmodified third-party clients of the AWS APIs against a cluster. `tests/setup.sh long` installs them.

use roadstead_tests::Cluster;

async fn run(script: &str) -> anyhow::Result<()> {
    let tests = env!("CARGO_MANIFEST_DIR");
    let command =
        format!("{tests}/../target/clients/bin/python -u {tests}/e2e/real_clients/{script}.py >&2");
    let mut cluster = Cluster::control_plane_alone().await?;
    cluster.add_agent(&[]).await?;
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn session_manager_plugin_opens_every_session() -> anyhow::Result<()> {
    run("exec_sessions").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn boto3_and_watchtower_need_no_configuration_in_a_task() -> anyhow::Result<()> {
    run("task_sdk").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn airflow_runs_a_task_and_reads_its_logs() -> anyhow::Result<()> {
    run("airflow_operators").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn a_pipeline_sees_that_its_deployment_was_rolled_back() -> anyhow::Result<()> {
    run("pipeline").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn traefik_routes_to_bridge_and_awsvpc_tasks() -> anyhow::Result<()> {
    run("traefik").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn dagster_launches_a_run_with_its_own_security_groups() -> anyhow::Result<()> {
    run("dagster_launcher").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn dask_computes_on_a_cluster_of_tasks() -> anyhow::Result<()> {
    run("dask_cluster").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn ansible_manages_security_groups_and_log_groups() -> anyhow::Result<()> {
    run("ansible_modules").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn opentelemetry_detects_the_task() -> anyhow::Result<()> {
    run("otel_detector").await
}

#[tokio::test]
#[ignore = "needs third-party clients: `make test-long`"]
async fn nginx_reaches_an_alias_across_a_deployment() -> anyhow::Result<()> {
    run("nginx_alias").await
}

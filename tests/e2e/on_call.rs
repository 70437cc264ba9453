//! Messages and log lines reach receivers that others wrote. The steps are in the Python files beside this one.

use roadstead_tests::{Cluster, debian};

const TESTS: &str = env!("CARGO_MANIFEST_DIR");

async fn run(script: &str) -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    cluster.import_archive(&debian::archive("python")?)?;
    let variables = format!("PATH=$PATH:/usr/sbin:{TESTS}/../target/conda/bin");
    let command = format!(
        "{variables} {TESTS}/../target/python/bin/python -B {TESTS}/e2e/on_call/{script}.py"
    );
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn every_kind_of_channel_gets_a_problem_and_its_resolution() -> anyhow::Result<()> {
    run("channels").await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn alarms_and_ecs_events_reach_topics_and_schedules_run_tasks() -> anyhow::Result<()> {
    run("events").await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn logs_are_searched_queried_and_counted() -> anyhow::Result<()> {
    run("search").await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn logs_are_forwarded_after_an_outage_and_through_firelens() -> anyhow::Result<()> {
    run("forwarding").await
}

#[tokio::test]
#[ignore = "needs SeaweedFS: `make test-long`"]
async fn archived_logs_stay_searchable() -> anyhow::Result<()> {
    run("archive").await
}

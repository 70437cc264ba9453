//! Tests that are generated from AWS's API model. `aws_model/main.py` and `aws_model/race.py` describe them.

use roadstead_tests::Cluster;

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn every_accepted_field_is_read_back_changed_and_cleared() -> anyhow::Result<()> {
    run_script(Cluster::start_with(&[]).await?, "main.py").await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn concurrent_creates_of_every_resource_have_the_outcome_of_sequential_ones()
-> anyhow::Result<()> {
    run_script(Cluster::control_plane_alone().await?, "race.py").await
}

async fn run_script(cluster: Cluster, script: &str) -> anyhow::Result<()> {
    let tests = env!("CARGO_MANIFEST_DIR");
    let command = format!("{tests}/../target/python/bin/python {tests}/e2e/aws_model/{script}");
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

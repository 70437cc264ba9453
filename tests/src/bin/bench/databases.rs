//! Runs the database scripts of the end-to-end tests, which print their own figures.

use roadstead_tests::script::run_with_faults;

pub(crate) async fn volumes() -> anyhow::Result<()> {
    run("volume_snapshots/benchmark", 2, "postgres").await
}

pub(crate) async fn postgres() -> anyhow::Result<()> {
    run("recipes/failover", 5, "patroni").await?;
    run("recipes/throughput", 4, "patroni").await
}

async fn run(script: &str, hosts: u8, image: &str) -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    run_with_faults(script, hosts, &[image], directory.path()).await
}

//! Snapshots, moves, failovers and replicas on several hosts. The steps are in the Python files beside this one.

use roadstead_tests::script::run_with_faults;

async fn run(script: &str, count: u8, images: &[&str]) -> anyhow::Result<()> {
    run_with_faults(
        &format!("volume_snapshots/{script}"),
        count,
        images,
        tempfile::tempdir()?.path(),
    )
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_volume_is_snapshotted_restored_moved_and_failed_over() -> anyhow::Result<()> {
    run("lifecycle", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_backup_from_before_a_failover_does_not_bring_back_older_data() -> anyhow::Result<()> {
    run("restore", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_recovery_key_and_the_second_host_recover_the_first_hosts_data() -> anyhow::Result<()> {
    run("recovery", 2, &[]).await
}

#[tokio::test]
#[ignore = "waits for timeouts: `make test-long`"]
async fn interrupted_snapshots_and_moves_lose_nothing() -> anyhow::Result<()> {
    run("faults", 2, &[]).await
}

#[tokio::test]
#[ignore = "waits for leases to expire: `make test-long`"]
async fn clients_never_reach_two_writers() -> anyhow::Result<()> {
    run("fencing", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs SeaweedFS: `make test-long`"]
async fn a_compose_project_fails_over_from_a_bucket() -> anyhow::Result<()> {
    run("bucket", 2, &[]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgresql_keeps_its_rows_through_moves_and_a_lost_host() -> anyhow::Result<()> {
    run("postgresql", 3, &["postgres"]).await
}

#[tokio::test]
#[ignore = "a small run of `make bench-volumes`: `make test-long`"]
async fn the_volume_benchmark_runs() -> anyhow::Result<()> {
    run("benchmark", 2, &["postgres"]).await
}

//! The recipes of `ctl compose add`, and the checks that they rely on. The steps are in the Python files beside this one.

use roadstead_tests::script::run_with_faults;

async fn run(script: &str, count: u8, images: &[&str]) -> anyhow::Result<()> {
    run_with_faults(
        &format!("recipes/{script}"),
        count,
        images,
        tempfile::tempdir()?.path(),
    )
    .await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn names_follow_the_primary_and_a_warning_stops_nothing() -> anyhow::Result<()> {
    run("status_checks", 1, &[]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn a_django_application_gets_a_database_a_cache_and_a_bucket() -> anyhow::Result<()> {
    run("first_day", 3, &["django", "patroni", "recipes"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgres_survives_the_loss_of_one_host_and_of_all() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    run_with_faults("recipes/failover", 5, &["patroni"], directory.path()).await?;
    run_with_faults("recipes/disaster", 3, &["patroni"], directory.path()).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgres_reports_its_problems_without_a_restart() -> anyhow::Result<()> {
    run("problems", 3, &["patroni"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgres_survives_full_disks_and_a_long_bucket_outage() -> anyhow::Result<()> {
    run("disks", 3, &["patroni"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn a_copy_of_postgres_never_takes_over_the_archive() -> anyhow::Result<()> {
    run("ownership", 1, &["patroni"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgres_is_imported_restored_upgraded_and_previewed() -> anyhow::Result<()> {
    run("migrations", 1, &["patroni", "postgres", "recipes"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn postgres_throughput_is_compared() -> anyhow::Result<()> {
    run("throughput", 4, &["patroni"]).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn one_request_is_one_trace() -> anyhow::Result<()> {
    run("traces", 2, &["django", "otlp"]).await
}

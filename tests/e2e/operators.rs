//! How operators get Roadstead and check their own installation. The steps are in the Python files beside this one.

use roadstead_tests::script::run_with_faults;

async fn run(script: &str, count: u8) -> anyhow::Result<()> {
    run_with_faults(
        &format!("operators/{script}"),
        count,
        &[],
        tempfile::tempdir()?.path(),
    )
    .await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_support_bundle_contains_no_secret() -> anyhow::Result<()> {
    run("bundle", 1).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_changed_download_is_rejected() -> anyhow::Result<()> {
    run("downloads", 1).await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn the_installation_drill_finds_faults_and_cleans_up() -> anyhow::Result<()> {
    run("drill", 3).await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn the_workflow_for_users_deploys_main_and_previews() -> anyhow::Result<()> {
    run("workflow", 1).await
}

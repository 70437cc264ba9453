//! `ctl up`, `ctl ps` and `ctl down` on several hosts. The steps are in the Python files beside this one.

use anyhow::ensure;
use roadstead_tests::binaries;
use roadstead_tests::script::{prepare, run_with_faults};

/// Runs a script on the first of `count` hosts. One more host, which has no role, stands for a client on the internet.
async fn run(script: &str, count: u8, images: &[&str]) -> anyhow::Result<()> {
    let (hosts, mut command) = prepare(
        &binaries::ctl(),
        &format!("projects/{script}"),
        count,
        images,
    )
    .await?;
    let directory = tempfile::tempdir()?;
    let status = command.current_dir(&directory).status()?;
    ensure!(status.success(), "{script}.py: {status}");
    hosts.finish().await
}

#[tokio::test]
#[ignore = "builds large images: `make test-long`"]
async fn a_django_application_goes_from_its_folder_to_https() -> anyhow::Result<()> {
    run("django_shop", 3, &["django", "postgres", "redis"]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_project_is_built_released_previewed_and_deleted() -> anyhow::Result<()> {
    run("lifecycle", 2, &[]).await
}

#[tokio::test]
#[ignore = "builds large images: `make test-long`"]
async fn a_team_follows_the_guide_to_staging_and_production() -> anyhow::Result<()> {
    run("team", 2, &["django", "postgres"]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn environments_keep_their_own_variables_and_sources() -> anyhow::Result<()> {
    run("environments", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn no_project_environment_preview_or_cluster_reaches_another() -> anyhow::Result<()> {
    run("boundaries", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_doubtful_release_in_a_script_changes_nothing() -> anyhow::Result<()> {
    run("mistakes", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_routes_and_restrictions_of_a_file_take_effect() -> anyhow::Result<()> {
    run("routing", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn compose_settings_take_effect_across_hosts() -> anyhow::Result<()> {
    run("semantics", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_operator_of_one_cluster_deploys_a_project() -> anyhow::Result<()> {
    run("delegation", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_database_keeps_its_volume_and_its_password() -> anyhow::Result<()> {
    run("passwords", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_renamed_service_waits_for_the_old_writer() -> anyhow::Result<()> {
    run("rename", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_release_ends_in_one_version_without_its_client() -> anyhow::Result<()> {
    run("releases", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_good_release_loses_nothing_between_services() -> anyhow::Result<()> {
    run("good_releases", 2, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_release_that_fails_its_requests_is_rolled_back() -> anyhow::Result<()> {
    run("bad_releases", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn all_views_agree_about_a_crashing_or_closed_task() -> anyhow::Result<()> {
    run("verdicts", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_service_that_does_not_start_names_its_cause() -> anyhow::Result<()> {
    run("causes", 1, &[]).await
}

#[tokio::test]
#[ignore = "installs Debian 13's Docker: `make test-long`"]
async fn every_builder_deploys_an_image_that_matches_its_inputs() -> anyhow::Result<()> {
    run("builders", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn services_and_previews_mount_the_layers_that_they_share() -> anyhow::Result<()> {
    run("layers", 1, &[]).await
}

#[tokio::test]
#[ignore = "installs Debian 13's Docker: `make test-long`"]
async fn a_fresh_runner_rebuilds_and_sends_no_dependencies() -> anyhow::Result<()> {
    run("fresh_runner", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn services_sleep_complete_and_time_out() -> anyhow::Result<()> {
    run("dormancy", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn images_are_pulled_while_the_release_job_runs() -> anyhow::Result<()> {
    run("prefetch", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn only_a_trusted_proxy_names_the_client() -> anyhow::Result<()> {
    run("cdn", 1, &[]).await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_deployment_and_incident_procedures_work() -> anyhow::Result<()> {
    run("procedures", 1, &[]).await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn production_displaces_a_preview_when_full_hosts_lose_one() -> anyhow::Result<()> {
    run_with_faults("projects/full_hosts", 3, &[], tempfile::tempdir()?.path()).await
}

#[tokio::test]
#[ignore = "starts 200 tasks: `make test-long`"]
async fn two_hundred_jobs_complete_on_a_host_that_fits_four() -> anyhow::Result<()> {
    run("job_queue", 1, &[]).await
}

#[tokio::test]
#[ignore = "waits for metrics and alarms: `make test-long`"]
async fn throttling_and_excess_memory_are_reported() -> anyhow::Result<()> {
    run("sizes", 1, &[]).await
}

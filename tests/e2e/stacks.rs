//! Runs the real CDK and the AWS CLI against a cluster, over HTTPS. The server's own tests cover each resource type.

use roadstead_tests::Cluster;

async fn run(script: &str) -> anyhow::Result<()> {
    let tests = env!("CARGO_MANIFEST_DIR");
    // The scripts mount empty directories for their own Docker daemon.
    let command = format!(
        "unshare --mount {tests}/../target/python/bin/python -u {tests}/e2e/stacks/{script}.py >&2"
    );

    let cluster = Cluster::start_with(&["--bind", "0.0.0.0"]).await?;
    crate::manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

#[tokio::test]
#[ignore = "takes five minutes: `make test-long`"]
async fn cdk_deploys_updates_rolls_back_and_destroys_without_a_failed_request() -> anyhow::Result<()>
{
    run("lifecycle").await
}

#[tokio::test]
#[ignore = "takes five minutes: `make test-long`"]
async fn cdk_deploys_every_ecs_pattern() -> anyhow::Result<()> {
    run("patterns").await
}

#[tokio::test]
#[ignore = "takes two minutes: `make test-long`"]
async fn the_cloudformation_guide_leads_to_a_url() -> anyhow::Result<()> {
    run("guide").await
}

#[tokio::test]
#[ignore = "takes two minutes: `make test-long`"]
async fn the_aws_cli_deploys_nested_stacks_and_binds_a_stack_in_aws() -> anyhow::Result<()> {
    run("aws_cli").await
}

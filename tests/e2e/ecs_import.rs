//! `ctl import ecs` turns a live cluster into a project that runs. The steps are in the scripts beside this file.

use roadstead_tests::Cluster;

use crate::manual;

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/ecs_import");

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn from_another_roadstead_with_its_image_and_secret() -> anyhow::Result<()> {
    let source = Cluster::control_plane_alone().await?;
    let destination = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let step = |cluster: &Cluster, name: &str| {
        manual::run(
            cluster,
            folder.path(),
            &format!("bash {SCRIPTS}/from_roadstead.sh {name}"),
        )
    };
    step(&source, "populate")?;
    step(&destination, "import")?;
    // The service must run from the copies.
    source.finish().await?;
    step(&destination, "apply")?;
    destination.finish().await
}

#[tokio::test]
#[ignore = "needs moto: `make test-long`"]
async fn from_moto_without_opening_a_restricted_route() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let python = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/python/bin/python");
    let command = format!(
        "AWS_EC2_METADATA_DISABLED=true no_proxy=127.0.0.1 {python} -B {SCRIPTS}/from_moto.py"
    );
    manual::run(&cluster, tempfile::tempdir()?.path(), &command)?;
    cluster.finish().await
}

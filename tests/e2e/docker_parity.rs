//! A container sees the same user, privileges, mounts and files under Roadstead as under Docker.

use roadstead_tests::Cluster;

use crate::manual::run;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/docker_parity/compare.py");

#[tokio::test]
async fn image_and_security_settings_have_the_same_effect() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let folder = tempfile::tempdir()?;
    let agent = cluster.directory().join("agent");
    let command = format!("python3 {SCRIPT} {}", agent.display());
    print!("{}", run(&cluster, folder.path(), &command)?);
    cluster.finish().await
}

//! A container sees the same user, privileges, mounts and files under Roadstead as under Docker.

use roadstead_tests::Cluster;

use crate::manual::run;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/docker_parity/compare.py");

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn image_and_security_settings_have_the_same_effect() -> anyhow::Result<()> {
    compare(&[]).await
}

/// The other tests use crun, but hosts without a recent one use runc.
#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn the_settings_have_the_same_effect_with_runc() -> anyhow::Result<()> {
    compare(&["--oci-runtime", "runc"]).await
}

async fn compare(agent_flags: &[&str]) -> anyhow::Result<()> {
    let mut cluster = Cluster::control_plane_alone().await?;
    cluster.add_agent(agent_flags).await?;
    let folder = tempfile::tempdir()?;
    let agent = cluster.directory().join("agent");
    let command = format!("python3 {SCRIPT} {}", agent.display());
    print!("{}", run(&cluster, folder.path(), &command)?);
    cluster.finish().await
}

//! Version 0.3.0 knows neither crun nor the separate logger, but must adopt their containers after a failed upgrade.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_tests::cluster::Role;
use roadstead_tests::leftovers::processes;
use roadstead_tests::proto::ecs::Secret;
use roadstead_tests::{Cluster, binaries, eventually, web};

use super::story::DEADLINE;
use crate::manual::run;

#[tokio::test]
#[ignore = "needs release 0.3.0: `make test-long`"]
async fn the_agent_of_0_3_0_adopts_and_stops_a_crun_container_with_a_secret() -> anyhow::Result<()>
{
    let released = PathBuf::from(
        std::env::var_os("ROADSTEAD_CTL_0_3_0").context("ROADSTEAD_CTL_0_3_0 is not set")?,
    );
    let folder = tempfile::tempdir()?;
    let (folder, installed) = (folder.path(), folder.path().join("ctl"));
    fs::copy(&released, &installed)?;
    let mut cluster = Cluster::start_binary(&installed, &[]).await?;
    replace_agent(&mut cluster, &installed, &binaries::ctl()).await?;

    run(&cluster, folder, "echo hunter2 | ctl secret set password")?;
    let mut container = web::container("sample:v1", &[]);
    container.secrets = vec![Secret {
        name: Some("PASSWORD".to_owned()),
        value_from: Some("password".to_owned()),
    }];
    let revision = cluster
        .client
        .register(web::definition(&[container]))
        .await?;
    run(
        &cluster,
        folder,
        &format!("ctl service create web --task-definition {revision} --min-ready 0 --wait"),
    )?;
    assert!(fs::read_to_string(cluster.role(Role::Agent)?.log())?.contains("using crun"));
    let before = shims(&cluster)?;
    assert_eq!(before.len(), 1);

    replace_agent(&mut cluster, &installed, &released).await?;
    run(&cluster, folder, "ctl service update web --desired-count 2")?;
    eventually(
        DEADLINE,
        "a second container beside the first",
        async || {
            let now = shims(&cluster)?;
            Ok((now.len() == 2 && now.contains(&before[0])).then_some(()))
        },
    )
    .await?;
    run(&cluster, folder, "ctl service update web --desired-count 0")?;
    eventually(DEADLINE, "the removal of both containers", async || {
        Ok(shims(&cluster)?.is_empty().then_some(()))
    })
    .await?;
    cluster.finish().await
}

async fn replace_agent(
    cluster: &mut Cluster,
    installed: &Path,
    binary: &Path,
) -> anyhow::Result<()> {
    let agent = cluster.role(Role::Agent)?;
    agent.terminate().await?;
    fs::remove_file(installed)?;
    fs::copy(binary, installed)?;
    agent.start_again()
}

fn shims(cluster: &Cluster) -> anyhow::Result<Vec<i32>> {
    let all = processes(cluster.name())?.into_iter();
    Ok(all
        .filter(|process| process.runs("containerd-shim-runc-v2"))
        .map(|process| process.pid)
        .collect())
}

//! A service scales with real load in real time, using policies created by AWS's own tools.

use std::collections::BTreeMap;
use std::num::NonZeroU32;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::Cluster;
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{self, WEB, Web};
use tokio::time::{interval, timeout};

use super::{ctl, runs};

/// Runs a step of `aws_clients/scaling.sh`.
fn step(cluster: &Cluster, step: &str) -> anyhow::Result<()> {
    let variables: BTreeMap<String, String> =
        serde_json::from_str(&ctl(cluster, "aws env --output json")?)?;
    let mut script = Command::new(concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/e2e/aws_clients/scaling.sh"
    ));
    let status = script
        .arg(step)
        .envs(variables)
        .current_dir(cluster.directory())
        .status()?;
    ensure!(status.success(), "scaling.sh {step}: {status}");
    Ok(())
}

/// Starts two tasks that reserve 80 CPU units each.
async fn start(cluster: &Cluster) -> anyhow::Result<Web> {
    let mut container = web::container("sample:v1", &[]);
    container.cpu = Some(80);
    Web::start_with(&cluster.client, 2, web::definition(&[container])).await
}

/// Each request takes 2 ms of CPU, so 100 per second is more than three tasks can serve at 70% utilization.
fn load(web: &Web, rate: u32) -> anyhow::Result<Load> {
    let rate = NonZeroU32::try_from(rate)?;
    Ok(Load::start(Options {
        rate,
        ..Options::new(web.url.path("/work?us=2000"))
    })?)
}

async fn until_tasks(
    cluster: &Cluster,
    minutes: u64,
    wanted: impl Fn(usize) -> bool,
) -> anyhow::Result<()> {
    let mut looks = interval(Duration::from_secs(1));
    let reached = timeout(Duration::from_secs(minutes * 60), async {
        loop {
            looks.tick().await;
            let count = cluster.client.tasks(WEB, "RUNNING").await?.len();
            if wanted(count) {
                return runs(cluster, count).await.map(drop);
            }
        }
    });
    reached.await.with_context(|| {
        format!(
            "after {minutes} minutes: {:?}",
            ctl(cluster, "scaling describe web")
        )
    })?
}

#[tokio::test]
#[ignore = "takes ten minutes: `make test-long`"]
async fn a_service_grows_from_two_and_shrinks_again_by_policies_of_the_aws_cli()
-> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let web = start(&cluster).await?;
    step(&cluster, "policies")?;
    let (trickle, rush) = (load(&web, 5)?, load(&web, 100)?);
    until_tasks(&cluster, 5, |count| count >= 4).await?;
    let rush = rush.stop();
    until_tasks(&cluster, 9, |count| count == 2).await?;
    step(&cluster, "curve")?;
    for report in [rush, trickle.stop()] {
        println!("{report}");
        assert_eq!(report.failed, 0);
    }
    cluster.finish().await
}

#[tokio::test]
#[ignore = "takes three minutes: `make test-long`"]
async fn a_target_and_a_policy_of_terraform_act() -> anyhow::Result<()> {
    let cluster = Cluster::start().await?;
    let web = start(&cluster).await?;
    let rush = load(&web, 100)?;
    step(&cluster, "apply")?;
    runs(&cluster, 3).await?;
    // The first tasks need a minute to warm up, and three samples follow.
    until_tasks(&cluster, 2, |count| count > 3).await?;
    step(&cluster, "curve")?;
    assert_eq!(rush.stop().failed, 0);
    step(&cluster, "destroy")?;
    assert_eq!(ctl(&cluster, "alarm list")?.lines().count(), 1);
    cluster.finish().await
}

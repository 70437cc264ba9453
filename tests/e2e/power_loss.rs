//! A host loses power, and with it every write that was not synced.

use std::fs;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_tests::proto::console::WatchServiceRequest;
use roadstead_tests::{Hosts, Process, eventually};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn only_synced_writes_survive() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts[0].share_one_disk(64)?;
    // The kernel may write a file back at any moment, so one of several must be lost.
    let mut lost = 0;
    for round in 0..3 {
        let [synced, unsynced] =
            ["synced", "unsynced"].map(|name| hosts[0].data_directory(&format!("{name}-{round}")));
        roadstead_client::durable::replace(&synced, b"data")?;
        fs::write(&unsynced, "data")?;
        hosts.host(0).lose_power().await?;
        hosts[0].boot().await?;
        assert_eq!(fs::read(&synced)?, b"data");
        lost += u32::from(fs::read(&unsynced).unwrap_or_default().is_empty());
    }
    assert!(lost > 0);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_image_runs_although_the_power_failed_right_after_its_import() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts[0].share_one_disk(2048)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;

    hosts.host(0).lose_power().await?;
    hosts[0].boot().await?;
    hosts
        .host(0)
        .processes()
        .try_for_each(Process::start_again)?;

    let ctl = |line: &str| hosts[0].ctl(&Vec::from_iter(line.split(' ')), "");
    eventually(Duration::from_secs(60), "the server", async || {
        ctl("service create web --image sample:v1").map(Some)
    })
    .await?;
    eventually(Duration::from_secs(60), "the task", async || {
        let logs = ctl("logs web")?;
        ensure!(logs.contains("v1 serves on port"), "{logs}");
        Ok(Some(()))
    })
    .await?;
    hosts.finish().await
}

/// The repair for an image that an earlier version did not sync. A layer that stayed would be reused by the next pull.
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn the_layers_of_a_deleted_image_are_gone_at_once() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;
    let data = hosts[0].data_directory("agent").display().to_string();
    let layers = || {
        hosts[0].shell(&format!(
            "find {data} -path '*/snapshots/*' -name sample-service"
        ))
    };
    assert_ne!(layers()?, "");
    hosts[0].ctl(
        &[
            "image",
            "delete",
            "sample:v1",
            "sample:v2",
            "--data-dir",
            &data,
        ],
        "",
    )?;
    assert_eq!(layers()?, "");
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_stream_ends_when_its_server_loses_power() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts.start_control_plane(&[0]).await?;
    hosts[0].ctl(&["service", "create", "web", "--image", "sample:v1"], "")?;
    let request = WatchServiceRequest {
        service: Some("web".to_owned()),
        cluster: None,
        ..WatchServiceRequest::default()
    };
    // Like `ctl`, this drops the client and keeps only the stream.
    let mut views = hosts
        .client()?
        .console()
        .await?
        .watch_service(request)
        .await?
        .into_inner();

    hosts[0].cut_off()?;
    let end = async { while let Ok(Some(_)) = views.message().await {} };
    tokio::time::timeout(Duration::from_secs(30), end)
        .await
        .context("the stream still waits")?;
    hosts.finish().await
}

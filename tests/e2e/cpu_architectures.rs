//! Tasks without a `runtimePlatform` end up on hosts that can run their image.
//!
//! Both hosts have this machine's CPU. They import different images under one name, and the host that registers as `arm64` rejects its image.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::image::{self, Config, Image};
use roadstead_tests::{Hosts, eventually};

/// Returns an image that claims to be for s390x, whatever its binary is.
fn busybox(binary: &[u8]) -> anyhow::Result<Image> {
    let root = image::root(&[(Path::new("/busybox"), 0o755, binary)])?;
    let config = Config {
        command: ["/busybox", "sleep", "600"].map(str::to_owned).into(),
        ..Config::default()
    };
    let mut image = Image::new("box:v1", &root, &config)?;
    image.config = String::from_utf8(image.config)?
        .replace(image::architecture(), "s390x")
        .into_bytes();
    Ok(image)
}

#[tokio::test]
#[ignore = "starts two hosts, which takes over 10 seconds: `make test-long`"]
async fn tasks_leave_a_host_that_cannot_run_their_image() -> anyhow::Result<()> {
    let native = fs::read("/bin/busybox")?;
    let mut foreign = native.clone();
    // An ELF machine for which no emulator exists.
    foreign[18..20].fill(0x7f);
    let mut hosts = Hosts::new(2)?;
    hosts.start_control_plane(&[0]).await?;
    for (host, registered, binary) in [(0, "x86_64", &native), (1, "arm64", &foreign)] {
        hosts
            .start_agent_with(
                host,
                &["--attribute", &format!("ecs.cpu-architecture={registered}")],
            )
            .await?;
        hosts.host(host).import(&busybox(binary)?)?;
    }
    let host = &*hosts.host(0);
    let supported = host.container_instance_id()?;
    let ctl = |line: &str| host.ctl(&Vec::from_iter(line.split(' ')), "");

    // Of each pair, one task is first placed on each host.
    ctl("task run --image box:v1 --count 2")?;
    ctl("service create web --task-definition run-box --desired-count 2")?;
    eventually(
        Duration::from_secs(30),
        "four tasks on the supported host",
        async || {
            let tasks = ctl("task list")?;
            let running = tasks
                .lines()
                .filter(|line| line.matches("RUNNING").count() == 2 && line.contains(&supported));
            ensure!(running.count() == 4, "{tasks}");
            Ok(Some(()))
        },
    )
    .await?;
    let service = ctl("service describe web")?;
    ensure!(
        service.contains("places tasks only on x86_64 hosts"),
        "{service}"
    );

    let pinned = ctl("task run run-box --wait --constraint attribute:ecs.cpu-architecture==arm64");
    let error = pinned.unwrap_err().to_string();
    ensure!(error.contains("it supports [linux/s390x]"), "{error}");
    hosts.finish().await
}

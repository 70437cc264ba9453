//! Load grows a service beyond its hosts. A driver adds hosts and later removes them, and no request fails.

use std::fs::{self, File};
use std::num::NonZeroU32;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use roadstead_tests::cluster::Role;
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Hosts, binaries, eventually, sample};

const TIMEOUT: Duration = Duration::from_secs(150);
const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e/host_scaling/driver.sh");

/// The directory of the driver program.
struct Driver(PathBuf);

impl Driver {
    fn install(hosts: &mut Hosts) -> anyhow::Result<Self> {
        let directory = hosts[0].data_directory("driver");
        fs::create_dir_all(directory.join("hosts"))?;
        let (program, config) = (directory.join("driver.sh"), directory.join("server.toml"));
        fs::copy(SCRIPT, &program)?;
        let image = sample::image("v1", &fs::read(binaries::sample_service())?)?;
        fs::write(directory.join("image.tar"), image.archive()?)?;
        let bridge = hosts[0]
            .namespace()
            .strip_suffix("h1")
            .context("hosts are named after the bridge")?;
        let ([a, b, c, _], ctl, pid) = (
            hosts[0].address().octets(),
            binaries::ctl(),
            std::process::id(),
        );
        fs::write(
            directory.join("settings"),
            format!(
                "CTL={ctl:?} BRIDGE={bridge} PREFIX={a}.{b}.{c} TEST_NETWORK=/proc/{pid}/ns/net"
            ),
        )?;
        fs::write(
            &config,
            format!(
                "[capacity_providers.pool]\nprogram = {program:?}\nmax_hosts = 5\nscale_in_after = '5s'\npoll_interval = '1s'"
            ),
        )?;
        let config: &str = config.display().to_string().leak();
        for host in 0..3 {
            hosts.host(host).server_flags.extend(["--config", config]);
        }
        Ok(Self(directory))
    }

    fn calls(&self, operation: &str) -> anyhow::Result<usize> {
        let calls = fs::read_to_string(self.0.join("calls"))?;
        Ok(calls
            .lines()
            .filter(|line| line.starts_with(operation))
            .count())
    }

    async fn until_called(&self, operation: &str, times: usize) -> anyhow::Result<()> {
        eventually(TIMEOUT, operation, async || {
            Ok((self.calls(operation)? >= times).then_some(()))
        })
        .await
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        // The log still exists only if the test has failed.
        if let Ok(log) = fs::read_to_string(self.0.join("log")) {
            println!("log of the driver and its agents:\n{log}");
        }
    }
}

async fn until_explained(hosts: &Hosts, name: &str, text: &str) -> anyhow::Result<()> {
    let (start, mut polls) = (
        Instant::now(),
        tokio::time::interval(Duration::from_millis(300)),
    );
    loop {
        polls.tick().await;
        match hosts[0].ctl(&["why", name], "") {
            Ok(output) if output.contains(text) => {
                println!("$ ctl why {name}\n{output}");
                return Ok(());
            }
            other => ensure!(
                start.elapsed() < TIMEOUT,
                "`ctl why {name}` lacks `{text}`: {other:?}"
            ),
        }
    }
}

/// Kills the leader, and restarts that server after its successor has made several passes.
async fn fail_over(hosts: &mut Hosts, driver: &Driver) -> anyhow::Result<()> {
    let leader = hosts.leader().await?;
    hosts.host(leader).role(Role::Server)?.kill()?;
    driver
        .until_called("list", driver.calls("list")? + 4)
        .await?;
    hosts.host(leader).role(Role::Server)?.start_again()?;
    Ok(())
}

#[tokio::test]
#[ignore = "takes three minutes: `make test-long`"]
async fn out_and_in_while_leaders_are_killed() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(4)?;
    let driver = Driver::install(&mut hosts)?;
    let gate = File::create(driver.0.join("gate"))?;
    gate.lock()?;
    hosts.start_control_plane(&[0, 1, 2]).await?;
    // Every host has room for two tasks.
    hosts.start_agent_with(3, &["--memory", "80MiB"]).await?;
    hosts.start_load_balancer(0).await?;
    let client = hosts.client()?;
    let url = Web::start(&client, 2).await?.url_at(hosts[0].address());
    let load = |rate: u32| {
        anyhow::Ok(Load::start(Options {
            rate: NonZeroU32::try_from(rate)?,
            ..Options::new(url.clone())
        })?)
    };
    let (base, rush) = (load(10)?, load(60)?);
    let policy = "scaling|set|web|--min=2|--max=6|--step=4|--period=10s|--cooldown=10s|--out=requests>150|--in=requests<40 for 30s";
    hosts[0].ctl(&Vec::from_iter(policy.split('|')), "")?;

    driver.until_called("add", 1).await?;
    until_explained(&hosts, WEB, "Tasks in PROVISIONING: 4.").await?;
    let tasks = client.tasks(WEB, "RUNNING").await?;
    assert_eq!(
        tasks
            .iter()
            .filter(|task| task.last_status() == "PROVISIONING")
            .count(),
        4
    );
    // The purchase is in flight, and the driver does not list it yet.
    fail_over(&mut hosts, &driver).await?;
    assert_eq!(driver.calls("add")?, 1);
    gate.unlock()?;
    until_explained(&hosts, WEB, "6 running, 6 desired").await?;

    let rush = rush.stop();
    until_explained(&hosts, "pool", "is draining").await?;
    fail_over(&mut hosts, &driver).await?;
    until_explained(&hosts, "pool", "0 joined, 0 starting, 0 leaving").await?;
    until_explained(&hosts, WEB, "2 running, 2 desired").await?;
    assert_eq!(driver.calls("add")?, 2);
    assert_eq!(fs::read_dir(driver.0.join("hosts"))?.count(), 0);
    assert_eq!(client.container_instances().await?.len(), 1);
    for report in [rush, base.stop()] {
        println!("{report}");
        assert_eq!(report.failed, 0);
    }
    hosts.finish().await
}

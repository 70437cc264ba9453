//! `ctl host patch` under load. No machine reboots: the test restarts a host's processes, and changes the boot ID that they see.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use roadstead_tests::cluster::Role;
use roadstead_tests::http::{self, Url};
use roadstead_tests::load::{Load, Options};
use roadstead_tests::web::{Web, free_port};
use roadstead_tests::{Hosts, Process, eventually};

use super::keepalived::{self, floating_address, has_floating_address};
use super::story::{DEADLINE, SERVERS, assert_none_failed, ctl, json, refused, until_healthy};

/// The update waits for the file `result` and exits with the code in it.
async fn start(directory: &Path) -> anyhow::Result<Hosts> {
    ensure!(
        std::env::var_os("ROADSTEAD_HOST_NETWORK").is_some(),
        "this test needs the mount namespace of tests/tools/isolate.sh"
    );
    fs::write(directory.join("boot"), "first")?;
    ensure!(
        Command::new("mount")
            .args(["--bind", "boot", "/proc/sys/kernel/random/boot_id"])
            .current_dir(directory)
            .status()?
            .success()
    );
    let mut hosts = Hosts::new(4)?;
    hosts.start_control_plane(&SERVERS).await?;
    for host in SERVERS {
        let enter = format!("cd {}", directory.display());
        let update = format!(
            "{enter}; printf {host} >>updates; until test -s result; do sleep 0.1; done; exit $(cat result)"
        );
        let reboot = format!("{enter}; printf {host} >>reboots");
        hosts
            .start_agent_with(
                host,
                &["--update-command", &update, "--reboot-command", &reboot],
            )
            .await?;
    }
    hosts.start_agent(3).await?;
    Ok(hosts)
}

struct Traffic {
    /// Keep-alive clients behind `HAProxy`, which follows `/healthz` and never retries.
    load: Load,
    /// The service at the floating address, which starts on the leader's host.
    floating: Url,
    _haproxy: tokio::process::Child,
    /// keepalived on the leader's host, which ends with that host's reboot.
    _active: Process,
    standby: Process,
}

/// Starts a service behind two load balancers.
async fn start_traffic(hosts: &mut Hosts, directory: &Path) -> anyhow::Result<Traffic> {
    let balancers = [hosts.leader().await?, 3];
    for host in balancers {
        hosts
            .start_load_balancer_with(host, &["--metrics", "0.0.0.0:9464"])
            .await?;
    }
    let web = Web::start(&hosts.client()?, 4).await?;
    let url = Url::local(free_port()?, "/");
    let servers = balancers.map(|host| {
        format!(
            "server {host} {} check port 9464\n",
            web.url_at(hosts[host].address()).authority()
        )
    });
    let settings = format!(
        "listen web\nmode tcp\nbind {}\nretries 0\ntimeout connect 5s\ntimeout client 1m\ntimeout server 1m\noption httpchk GET /healthz\n{}",
        url.authority(),
        servers.concat()
    );
    fs::write(directory.join("haproxy.cfg"), settings)?;
    let haproxy = tokio::process::Command::new("/usr/sbin/haproxy")
        .args(["-db", "-f", "haproxy.cfg"])
        .current_dir(directory)
        .kill_on_drop(true)
        .spawn()?;
    eventually(DEADLINE, "HAProxy", async || {
        Ok(std::net::TcpStream::connect(url.authority()).ok())
    })
    .await?;
    let [first, second] = balancers.map(|host| &hosts[host]);
    let active = keepalived::start(first, directory)?;
    eventually(DEADLINE, "the floating address", async || {
        ensure!(has_floating_address(first)?, active.log_tail());
        Ok(Some(()))
    })
    .await?;
    Ok(Traffic {
        load: Load::start(Options::new(url))?,
        floating: web.url_at(floating_address(first)),
        _haproxy: haproxy,
        _active: active,
        standby: keepalived::start(second, directory)?,
    })
}

/// Waits for a command's run with this index, and returns its host.
async fn nth(file: &Path, index: usize) -> anyhow::Result<usize> {
    eventually(2 * DEADLINE, "the next command", async || {
        Ok(fs::read(file)?
            .get(index)
            .map(|digit| usize::from(digit - b'0')))
    })
    .await
}

#[tokio::test]
#[ignore = "takes two minutes: `make test-long`"]
async fn hosts_are_patched_through_a_failure_and_the_loss_of_the_leader() -> anyhow::Result<()> {
    let directory = tempfile::tempdir()?;
    let [boot, result, updates, reboots] =
        ["boot", "result", "updates", "reboots"].map(|name| directory.path().join(name));
    let mut hosts = start(directory.path()).await?;
    let mut traffic = start_traffic(&mut hosts, directory.path()).await?;
    until_healthy(&hosts[0], 9).await?;
    let follower = (hosts.leader().await? + 1) % 3;
    for (flags, message) in [
        (String::new(), "pass --yes"),
        (
            format!(" {} --yes", hosts[3].container_instance_id()?),
            "has no update_command",
        ),
        (" --cancel".to_owned(), "No hosts are being patched"),
    ] {
        let error = refused(&hosts[follower], &format!("host patch{flags}"))?;
        assert!(error.contains(message), "{error}");
    }

    fs::write(&result, "100")?;
    let error = refused(&hosts[follower], "host patch --yes")?;
    eprintln!("{error}");
    assert!(
        error.contains("exited with code 100") && error.contains("stays drained"),
        "{error}"
    );
    assert!(
        json(&hosts[0], "status")?["problems"]
            .to_string()
            .contains("Patching stopped")
    );
    assert!(!reboots.exists());

    fs::remove_file(&result)?;
    ctl(&hosts[0], "host patch --yes --no-wait")?;
    let first = nth(&updates, 1).await?;
    let error = refused(&hosts[0], "drill leader --yes")?;
    assert!(error.contains("are being patched"), "{error}");
    let leader = hosts.leader().await?;
    hosts.host(first).role(Role::Agent)?.kill()?;
    hosts.host(leader).role(Role::Server)?.kill()?;
    fs::write(&result, "0")?;
    hosts.host(first).role(Role::Agent)?.start_again()?;
    eventually(
        DEADLINE,
        "a reboot that waits for the lost server",
        async || {
            let progress = ctl(&hosts[first], "host patch --dry-run")?;
            ensure!(progress.contains("rebooting: server"), progress);
            Ok(Some(()))
        },
    )
    .await?;
    assert!(!reboots.exists());
    hosts.host(leader).role(Role::Server)?.start_again()?;

    for index in 0..3 {
        let host = hosts.host(nth(&reboots, index).await?);
        assert!(!has_floating_address(host)?);
        host.power_off().await?;
        assert_eq!(http::get(&traffic.floating, DEADLINE).await?.status, 200);
        fs::write(&boot, index.to_string())?;
        host.power_on()?;
    }
    let output = ctl(&hosts[first], "host patch")?;
    assert_eq!(output.trim(), "patched 3 of 3 hosts");
    let order = fs::read_to_string(reboots)?;
    assert!(
        order.len() == 3 && order.ends_with(&leader.to_string()),
        "{order}"
    );
    assert_eq!(fs::read_to_string(updates)?, format!("{first}{order}"));
    assert!(!ctl(&hosts[first], "instance list")?.contains("DRAINING"));
    assert_none_failed(traffic.load);
    traffic.standby.terminate().await?;
    hosts.finish().await
}

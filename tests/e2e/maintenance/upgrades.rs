//! `ctl upgrade` under load, from this version and from the last release.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_tests::cluster::Role;
use roadstead_tests::web::WEB;
use roadstead_tests::{Host, Hosts, Process, binaries, eventually};

use super::story::{
    DEADLINE, SERVERS, assert_none_failed, ctl, json, refused, tasks, under_load, until_healthy,
};

/// The variable that names the `ctl` of the last release.
const LAST_RELEASE: &str = "ROADSTEAD_RELEASED_CTL";
/// The variable that names the `ctl` of an earlier release, which must be rejected.
const UNSUPPORTED_RELEASE: &str = "ROADSTEAD_UNSUPPORTED_CTL";
const FIRST_STEP: &str = "0.5.0 first";

/// The roles that `ctl upgrade` upgrades in these tests, each with its host.
const ROLES: [(usize, Role); 5] = [
    (0, Role::Server),
    (1, Role::Server),
    (2, Role::Server),
    (3, Role::Agent),
    (0, Role::LoadBalancer),
];

/// Returns the paths of the binaries that these roles run.
fn programs(hosts: &mut Hosts, roles: &[(usize, Role)]) -> anyhow::Result<Vec<PathBuf>> {
    let program = |(host, role): &(usize, Role)| {
        Ok(fs::read_link(format!(
            "/proc/{}/exe",
            hosts.host(*host).role(*role)?.pid()?
        ))?)
    };
    roles.iter().map(program).collect()
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn an_upgrade_goes_host_by_host_and_back_by_itself() -> anyhow::Result<()> {
    Process::expect_handovers()?;
    let mut hosts = start_roles(&binaries::ctl()).await?;
    let load = under_load(&hosts).await?;
    let (before, installed) = (tasks(&hosts[0])?, programs(&mut hosts, &ROLES)?);
    let new = stripped(&hosts[0], &binaries::ctl())?;
    let broken = hosts[0].data_directory("broken");
    fs::write(&broken, "#!/bin/sh\n[ \"$1\" = format ] && echo 999\n")?;
    fs::set_permissions(&broken, fs::Permissions::from_mode(0o755))?;
    let upgrade = |binary: &Path, max_wait: u32| {
        format!(
            "upgrade --binary {} --settle 1s --timeout {max_wait}s",
            binary.display()
        )
    };
    until_healthy(&hosts[0], ROLES.len()).await?;
    // Use a long timeout: all roles read their binaries for the first time, on the same cores.
    let planned = json(&hosts[0], &format!("{} --dry-run", upgrade(&new, 120)))?;
    assert_eq!(
        planned["planned"].as_array().map(Vec::len),
        Some(ROLES.len())
    );

    // The broken binary exits immediately on the first server.
    let message = refused(&hosts[0], &upgrade(&broken, 5))?;
    assert!(
        message.contains("stopped at server")
            && message.contains("Every role runs its previous binary"),
        "{message}"
    );
    // The load balancer fails to store the binary after all servers have been upgraded.
    let obstacle = hosts[0].data_directory("lb").join("program/draft");
    fs::create_dir_all(&obstacle)?;
    let message = refused(&hosts[0], &upgrade(&new, 30))?;
    assert!(
        message.contains("stopped at load balancer")
            && message.contains("refuses: Is a directory")
            && message.matches("rolling back: server").count() == 3,
        "{message}"
    );
    assert_eq!(programs(&mut hosts, &ROLES)?, installed);

    fs::remove_dir(obstacle)?;
    assert_eq!(
        json(&hosts[0], &upgrade(&new, 30))?["upgraded"]
            .as_array()
            .map(Vec::len),
        Some(ROLES.len())
    );
    hosts
        .host(0)
        .role(Role::LoadBalancer)?
        .end_handover()
        .await?;
    hosts.host(3).role(Role::Agent)?.terminate().await?;
    let message = refused(&hosts[0], &upgrade(&new, 1))?;
    assert!(
        message.contains("every role must be healthy first; agent"),
        "{message}"
    );
    // The upgrade waits for the restarting role, and then finds nothing left to do.
    hosts.host(3).role(Role::Agent)?.start_again()?;
    assert_eq!(
        json(&hosts[0], &upgrade(&new, 30))?["upgraded"]
            .as_array()
            .map(Vec::len),
        Some(0)
    );
    for program in programs(&mut hosts, &ROLES)? {
        assert!(
            program.to_string_lossy().contains("/program/"),
            "{}",
            program.display()
        );
    }
    let backup = json(&hosts[0], &upgrade(&new, 30))?["backup"].take();
    let key = hosts[0].data_directory("recovery.key");
    fs::write(&key, &hosts[0].init_output)?;
    let backup = backup.as_str().context("no backup")?;
    ctl(
        &hosts[0],
        &format!("backup verify {backup} --key-file {}", key.display()),
    )?;

    assert_eq!(tasks(&hosts[0])?, before);
    ctl(
        &hosts[0],
        &format!("service update {WEB} --force-new-deployment"),
    )?;
    assert_none_failed(load);
    hosts.finish().await
}

/// Returns a copy of a binary without its symbols, which would make the transfer take much longer.
fn stripped(host: &Host, binary: &Path) -> anyhow::Result<PathBuf> {
    let copy = host.data_directory("stripped");
    host.shell(&format!("strip -o {} {}", copy.display(), binary.display()))?;
    Ok(copy)
}

/// Runs `ctl upgrade`, and checks that every role then runs `binary` and that no task was replaced.
async fn upgrade_all_roles(hosts: &mut Hosts, binary: &Path) -> anyhow::Result<()> {
    let stripped = stripped(&hosts[0], binary)?;
    until_healthy(&hosts[0], ROLES.len()).await?;
    let before = tasks(&hosts[0])?;

    let command = format!("upgrade --binary {} --settle 1s", stripped.display());
    let report = json(&hosts[0], &command)?;
    assert_eq!(
        report["upgraded"].as_array().map(Vec::len),
        Some(ROLES.len())
    );
    let load_balancer = hosts.host(0).role(Role::LoadBalancer)?;
    load_balancer.end_handover().await?;

    let digest = report["programDigest"].as_str().context("no digest")?;
    for program in programs(hosts, &ROLES)? {
        assert!(
            program.ends_with(format!("program/{digest}/ctl")),
            "{}",
            program.display()
        );
    }
    assert_eq!(tasks(&hosts[0])?, before);
    Ok(())
}

/// Deploys the service again, and checks that all its tasks were replaced.
fn redeploy(hosts: &Hosts) -> anyhow::Result<()> {
    let before = tasks(&hosts[0])?;
    ctl(
        &hosts[0],
        &format!("service update {WEB} --force-new-deployment"),
    )?;
    let after = tasks(&hosts[0])?;
    assert!(
        after.len() == before.len() && after.is_disjoint(&before),
        "{before:?} became {after:?}"
    );
    Ok(())
}

fn released_binary(variable: &str) -> anyhow::Result<PathBuf> {
    let path = std::env::var_os(variable).with_context(|| format!("{variable} is not set"))?;
    Ok(path.into())
}

/// Starts [`ROLES`] with a binary.
async fn start_roles(binary: &Path) -> anyhow::Result<Hosts> {
    let mut hosts = Hosts::new(4)?;
    for host in 0..4 {
        binary.clone_into(&mut hosts.host(host).program);
    }
    hosts.start_control_plane(&SERVERS).await?;
    hosts.start_agent(3).await?;
    hosts.start_load_balancer(0).await?;
    Ok(hosts)
}

/// Restarts a host's server with another binary, as a package upgrade does.
async fn replace_server(hosts: &mut Hosts, host: usize, binary: &Path) -> anyhow::Result<()> {
    let server = hosts.host(host).role(Role::Server)?;
    server.stop_gracefully().await?;
    binary.clone_into(&mut hosts.host(host).program);
    hosts.host(host).start_server()
}

async fn wait_for_server(host: &Host) -> anyhow::Result<()> {
    eventually(DEADLINE, "the server", async || {
        ctl(host, "cluster list").map(|_| Some(()))
    })
    .await
}

#[tokio::test]
#[ignore = "needs the last release: `make test-long`"]
async fn the_last_release_upgrades_to_this_version_and_not_back() -> anyhow::Result<()> {
    Process::expect_handovers()?;
    let released = released_binary(LAST_RELEASE)?;
    let mut hosts = start_roles(&released).await?;
    let load = under_load(&hosts).await?;

    upgrade_all_roles(&mut hosts, &binaries::ctl()).await?;
    redeploy(&hosts)?;
    let downgrade = format!("upgrade --binary {}", released.display());
    let error = refused(&hosts[0], &downgrade)?;
    assert!(error.contains("reads data format 14"), "{error}");

    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs the last release: `make test-long`"]
async fn servers_of_the_last_release_read_the_data_of_this_version() -> anyhow::Result<()> {
    let released = released_binary(LAST_RELEASE)?;
    let mut hosts = start_roles(&released).await?;
    let load = under_load(&hosts).await?;

    for host in [2, 1] {
        replace_server(&mut hosts, host, &binaries::ctl()).await?;
        wait_for_server(&hosts[host]).await?;
        let deploy = format!("service update {WEB} --force-new-deployment");
        ctl(&hosts[host], &deploy)?;

        let alarm = format!("alarm set queue{host} --when shop/Queue>5");
        ctl(&hosts[host], &alarm)?;
        let described = ctl(&hosts[0], &format!("alarm describe queue{host}"))?;
        assert!(described.contains("Queue"), "{described}");
        redeploy(&hosts)?;
    }

    // A server can go back while another one still has the older format.
    replace_server(&mut hosts, 2, &released).await?;
    wait_for_server(&hosts[2]).await?;
    redeploy(&hosts)?;

    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs an earlier release: `make test-long`"]
async fn an_unsupported_release_is_not_upgraded_and_keeps_serving() -> anyhow::Result<()> {
    let old = released_binary(UNSUPPORTED_RELEASE)?;
    let mut hosts = start_roles(&old).await?;
    let load = under_load(&hosts).await?;

    // The old client has no check of its own, so the new binary must fail its trial.
    let new = stripped(&hosts[0], &binaries::ctl())?;
    let upgrade = format!("upgrade --binary {}", new.display());
    until_healthy(&hosts[0], ROLES.len()).await?;
    refused(&hosts[0], &format!("{upgrade} --timeout 20s"))?;
    let mut logs = String::new();
    for host in SERVERS {
        logs += &fs::read_to_string(hosts.host(host).role(Role::Server)?.log())?;
    }
    assert!(logs.contains("run `ctl upgrade --to 0.5.0` first"));
    until_healthy(&hosts[0], ROLES.len()).await?;

    hosts.host(1).program = binaries::ctl();
    let error = refused(&hosts[1], &upgrade)?;
    assert!(error.contains(FIRST_STEP), "{error}");

    replace_server(&mut hosts, 1, &binaries::ctl()).await?;
    let server = hosts.host(1).role(Role::Server)?;
    assert!(!server.ended(DEADLINE).await?.success());
    let log = server.log_tail();
    assert!(log.contains(FIRST_STEP), "{log}");

    // The rejected start has left the data as the old binary needs it.
    hosts.host(1).program = old;
    hosts.host(1).start_server()?;
    wait_for_server(&hosts[1]).await?;
    redeploy(&hosts)?;

    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs an earlier release: `make test-long`"]
async fn roles_of_an_unsupported_release_are_rejected_and_keep_serving() -> anyhow::Result<()> {
    let mut hosts = start_roles(&released_binary(UNSUPPORTED_RELEASE)?).await?;
    let load = under_load(&hosts).await?;

    // With all servers stopped, none finds an old one at its first start. The third then returns unchanged.
    for host in SERVERS {
        hosts.host(host).role(Role::Server)?.terminate().await?;
    }
    for host in [0, 1] {
        hosts.host(host).program = binaries::ctl();
        hosts.host(host).start_server()?;
    }
    wait_for_server(&hosts[0]).await?;
    hosts.host(2).start_server()?;

    for (host, role) in [(3, Role::Agent), (0, Role::LoadBalancer)] {
        let log = hosts.host(host).role(role)?.log().to_owned();
        eventually(DEADLINE, "the rejection", async || {
            let log = fs::read_to_string(&log)?;
            Ok(log.contains("install 0.5.0 or later").then_some(()))
        })
        .await?;
    }
    eventually(DEADLINE, "the old server in the status", async || {
        let status = ctl(&hosts[0], "status").unwrap_or_else(|error| error.to_string());
        anyhow::ensure!(status.contains(FIRST_STEP), "{status}");
        Ok(Some(()))
    })
    .await?;
    ctl(&hosts[0], "cluster create after-upgrade")?;

    assert_none_failed(load);
    hosts.finish().await
}

//! `ctl upgrade` under load, and compatibility with earlier releases.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_client::proto::elb;
use roadstead_tests::cluster::Role;
use roadstead_tests::web::WEB;
use roadstead_tests::{Client, Hosts, Process, binaries, eventually};

use super::story::{
    AGENTS, DEADLINE, SERVERS, assert_none_failed, ctl, json, refused, tasks, under_load,
    until_healthy,
};

const URL: &str = "http://127.0.0.1:9/made-up-token";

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
#[ignore = "needs root: `make test`"]
async fn an_upgrade_goes_host_by_host_and_back_by_itself() -> anyhow::Result<()> {
    Process::expect_handovers()?;
    let mut hosts = Hosts::new(4)?;
    hosts.start_control_plane(&SERVERS).await?;
    hosts.start_agent(3).await?;
    hosts.start_load_balancer(0).await?;
    let load = under_load(&hosts).await?;
    let (before, installed) = (tasks(&hosts[0])?, programs(&mut hosts, &ROLES)?);
    let [new, broken] = ["new", "broken"].map(|name| hosts[0].data_directory(name));
    hosts[0].shell(&format!(
        "strip -o {} {}",
        new.display(),
        binaries::ctl().display()
    ))?;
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
    let said = refused(&hosts[0], &upgrade(&broken, 5))?;
    assert!(
        said.contains("stopped at server") && said.contains("Every role runs its previous binary"),
        "{said}"
    );
    // The load balancer fails to store the binary after all servers have been upgraded.
    let obstacle = hosts[0].data_directory("lb").join("program/draft");
    fs::create_dir_all(&obstacle)?;
    let said = refused(&hosts[0], &upgrade(&new, 30))?;
    assert!(
        said.contains("stopped at load balancer")
            && said.contains("refuses: Is a directory")
            && said.matches("rolling back: server").count() == 3,
        "{said}"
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
    let said = refused(&hosts[0], &upgrade(&new, 1))?;
    assert!(
        said.contains("every role must be healthy first; agent"),
        "{said}"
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
    assert_eq!(tasks(&hosts[0])?, before);
    ctl(
        &hosts[0],
        &format!("service update {WEB} --force-new-deployment"),
    )?;
    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs release 0.1.0: `make test-long`"]
async fn this_version_and_release_0_1_0_work_side_by_side() -> anyhow::Result<()> {
    let released = PathBuf::from(
        std::env::var_os("ROADSTEAD_RELEASED_CTL").context("ROADSTEAD_RELEASED_CTL is not set")?,
    );
    let mut hosts = Hosts::new(5)?;
    for host in [0, 1, 2, AGENTS[0]] {
        hosts.host(host).program.clone_from(&released);
        hosts.host(host).server_flags.clear();
    }
    hosts.start_control_plane(&SERVERS).await?;
    // First a new agent connects to old servers. Later an old agent and an old load balancer connect to new servers.
    for host in AGENTS {
        hosts.start_agent(host).await?;
    }
    hosts.start_load_balancer(0).await?;
    let load = under_load(&hosts).await?;
    for host in [2, 1, 0] {
        hosts.host(host).role(Role::Server)?.terminate().await?;
        hosts.host(host).program = binaries::ctl();
        hosts.host(host).start_server()?;
        eventually(DEADLINE, "the new server", async || {
            ctl(&hosts[host], "cluster list").map(Some)
        })
        .await?;
        // This uses the old `ctl` until host 0 is upgraded.
        ctl(
            &hosts[0],
            &format!("service update {WEB} --force-new-deployment"),
        )?;
        if host > 0 {
            let said = refused(&hosts[host], "operator grant alice --role viewer")?;
            assert!(
                said.contains("runs an older version, which does not know User"),
                "{said}"
            );
        }
    }
    eventually(DEADLINE, "what only new servers know", async || {
        ctl(&hosts[2], "operator grant alice --role viewer").map(Some)
    })
    .await?;
    assert!(
        refused(
            &hosts[2],
            &format!("upgrade --binary {}", released.display())
        )?
        .contains("of an older version")
    );
    assert_none_failed(load);
    // The released binary lacks the flags used to clean up a host.
    hosts.host(AGENTS[0]).program = binaries::ctl();
    hosts.finish().await
}

/// Runs `ctl upgrade`, and checks that every role then runs `binary` and that no task was replaced.
async fn upgrade_all_roles(hosts: &mut Hosts, binary: &Path) -> anyhow::Result<()> {
    // Debug information would make the transfer take much longer.
    let stripped = hosts[0].data_directory("stripped");
    hosts[0].shell(&format!(
        "strip -o {} {}",
        stripped.display(),
        binary.display()
    ))?;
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

/// Starts every role with the released binary that a variable names, and returns that binary.
async fn start_release(variable: &str) -> anyhow::Result<(Hosts, PathBuf)> {
    let released = std::env::var_os(variable).with_context(|| format!("{variable} is not set"))?;
    let released = PathBuf::from(released);
    let mut hosts = Hosts::new(4)?;
    for host in 0..4 {
        hosts.host(host).program.clone_from(&released);
    }
    hosts.start_control_plane(&SERVERS).await?;
    hosts.start_agent(3).await?;
    hosts.start_load_balancer(0).await?;
    Ok((hosts, released))
}

async fn upgrades_and_rejects_a_downgrade(variable: &str, format: u32) -> anyhow::Result<()> {
    Process::expect_handovers()?;
    let (mut hosts, released) = start_release(variable).await?;
    let load = under_load(&hosts).await?;

    upgrade_all_roles(&mut hosts, &binaries::ctl()).await?;
    redeploy(&hosts)?;
    let error = refused(
        &hosts[0],
        &format!("upgrade --binary {}", released.display()),
    )?;
    assert!(
        error.contains(&format!("reads data format {format}")),
        "{error}"
    );

    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs release 0.2.0: `make test-long`"]
async fn release_0_2_0_upgrades_to_this_version_and_not_back() -> anyhow::Result<()> {
    Box::pin(upgrades_and_rejects_a_downgrade("ROADSTEAD_CTL_0_2_0", 11)).await
}

#[tokio::test]
#[ignore = "needs release 0.3.0: `make test-long`"]
async fn release_0_3_0_upgrades_to_this_version_and_not_back() -> anyhow::Result<()> {
    Box::pin(upgrades_and_rejects_a_downgrade("ROADSTEAD_CTL_0_3_0", 12)).await
}

#[tokio::test]
#[ignore = "needs release 0.4.0: `make test-long`"]
async fn release_0_4_0_upgrades_to_this_version_and_not_back() -> anyhow::Result<()> {
    Box::pin(upgrades_and_rejects_a_downgrade("ROADSTEAD_CTL_0_4_0", 13)).await
}

#[tokio::test]
#[ignore = "needs release 0.3.0: `make test-long`"]
async fn servers_of_release_0_3_0_read_what_this_version_writes() -> anyhow::Result<()> {
    Box::pin(old_servers_read_new_writes("ROADSTEAD_CTL_0_3_0", URL)).await
}

#[tokio::test]
#[ignore = "needs release 0.4.0: `make test-long`"]
async fn servers_of_release_0_4_0_read_what_this_version_writes() -> anyhow::Result<()> {
    // This release encrypts the URL, and shows only its origin.
    let origin = "http://127.0.0.1:9";
    Box::pin(old_servers_read_new_writes("ROADSTEAD_CTL_0_4_0", origin)).await
}

/// `shown_url` is the part of an alarm's [`URL`] that the release shows.
async fn old_servers_read_new_writes(variable: &str, shown_url: &str) -> anyhow::Result<()> {
    let (mut hosts, _) = start_release(variable).await?;
    let load = under_load(&hosts).await?;
    for host in [2, 1] {
        hosts.host(host).role(Role::Server)?.terminate().await?;
        hosts.host(host).program = binaries::ctl();
        hosts.host(host).start_server()?;
        eventually(DEADLINE, "the new server", async || {
            ctl(&hosts[host], "cluster list").map(Some)
        })
        .await?;
        let deploy = format!("service update {WEB} --force-new-deployment");
        ctl(&hosts[host], &deploy)?;

        let alarm = format!("alarm set queue{host} --when shop/Queue>5 --call {URL}");
        ctl(&hosts[host], &alarm)?;
        let described = json(&hosts[0], &format!("alarm describe queue{host}"))?.to_string();
        assert!(described.contains(shown_url), "{described}");
        send_terraform_defaults(&hosts.client_of(host)?).await?;
        redeploy(&hosts)?;
    }
    assert_none_failed(load);
    hosts.finish().await
}

/// Sends the values that 0.3.0 accepts and drops, and that this version stores.
async fn send_terraform_defaults(client: &Client) -> anyhow::Result<()> {
    let mut api = client.elb().await?;
    let request = elb::ModifyTargetGroupAttributesRequest {
        target_group_arn: Some(WEB.to_owned()),
        attributes: vec![elb::TargetGroupAttribute {
            key: Some("load_balancing.cross_zone.enabled".to_owned()),
            value: Some("use_load_balancer_configuration".to_owned()),
        }],
    };
    api.modify_target_group_attributes(request).await?;

    let all = api.describe_load_balancers(elb::DescribeLoadBalancersRequest::default());
    let request = elb::DescribeListenersRequest {
        load_balancer_arn: all
            .await?
            .into_inner()
            .load_balancers
            .remove(0)
            .load_balancer_arn,
        ..Default::default()
    };
    let mut listener = api
        .describe_listeners(request)
        .await?
        .into_inner()
        .listeners
        .remove(0);
    let forward = listener.default_actions[0].forward_config.as_mut();
    forward
        .context("no forward action")?
        .target_group_stickiness_config = Some(elb::TargetGroupStickinessConfig {
        enabled: Some(false),
        duration_seconds: Some(60),
    });
    let request = elb::ModifyListenerRequest {
        listener_arn: listener.listener_arn,
        default_actions: listener.default_actions,
        ..Default::default()
    };
    api.modify_listener(request).await?;
    Ok(())
}

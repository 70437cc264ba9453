//! Certificates and the CA are replaced while the roles run, and after the certificates expired during a shutdown.

use std::fs;

use nix::sys::signal::Signal;
use roadstead_tests::cluster::Role;
use roadstead_tests::{Hosts, eventually};

use super::story::{
    AGENTS, DEADLINE, SERVERS, assert_none_failed, ctl, json, refused, tasks, under_load,
    until_healthy,
};

/// Each role with its host and data directory.
const ROLES: [(usize, Role, &str); 6] = [
    (0, Role::Server, "controlplane"),
    (1, Role::Server, "controlplane"),
    (2, Role::Server, "controlplane"),
    (3, Role::Agent, "agent"),
    (4, Role::Agent, "agent"),
    (0, Role::LoadBalancer, "lb"),
];

async fn five(flags: &[&'static str]) -> anyhow::Result<Hosts> {
    let mut hosts = Hosts::new(5)?;
    for host in SERVERS {
        hosts.host(host).server_flags.extend(flags);
    }
    hosts.start_control_plane(&SERVERS).await?;
    for host in AGENTS {
        hosts.start_agent(host).await?;
    }
    hosts.start_load_balancer(0).await?;
    Ok(hosts)
}

/// Waits until the roles' current certificates have expired.
async fn outlive_certificates(hosts: &Hosts) -> anyhow::Result<()> {
    let copy = hosts[0].data_directory("known.pem");
    let known: Result<Vec<_>, _> = ROLES
        .iter()
        .map(|(host, _, name)| {
            fs::read(
                hosts[*host]
                    .data_directory(name)
                    .join("tls/certificate.pem"),
            )
        })
        .collect();
    for certificate in known? {
        fs::write(&copy, certificate)?;
        let check = format!("openssl x509 -noout -checkend 0 -in {}", copy.display());
        eventually(DEADLINE, "the end of a certificate", async || {
            Ok(hosts[0].shell(&check).err().map(drop))
        })
        .await?;
    }
    Ok(())
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn certificates_and_the_authority_renew_themselves_under_load() -> anyhow::Result<()> {
    let mut hosts = five(&[
        "--certificate-lifetime",
        "15s",
        "--authority-lifetime",
        "45s",
    ])
    .await?;
    let load = under_load(&hosts).await?;
    let before = tasks(&hosts[0])?;
    eventually(
        2 * DEADLINE,
        "a second authority in the place of the first",
        async || {
            let authority = json(&hosts[0], "authority describe")?;
            Ok(
                (authority["number"] != 1 && authority["predecessorExpiresAt"].is_null())
                    .then_some(()),
            )
        },
    )
    .await?;
    // Force every role to reconnect, now that none of the original certificates is in use.
    let leader = json(&hosts[0], "status")?["members"]
        .as_array()
        .and_then(|all| all.iter().position(|member| member["leader"] == true));
    let server = hosts.host(leader.expect("one leads")).role(Role::Server)?;
    server.kill()?;
    server.start_again()?;
    until_healthy(&hosts[0], ROLES.len()).await?;
    assert_eq!(tasks(&hosts[0])?, before);
    assert_none_failed(load);
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_cluster_that_was_off_until_all_had_expired_comes_back_by_one_command()
-> anyhow::Result<()> {
    let mut hosts = five(&["--certificate-lifetime", "15s"]).await?;
    for (host, role, _) in ROLES {
        hosts.host(host).role(role)?.kill()?;
    }
    outlive_certificates(&hosts).await?;
    for (host, role, _) in ROLES {
        hosts.host(host).role(role)?.start_again()?;
    }
    let log = hosts.host(AGENTS[0]).role(Role::Agent)?.log().to_owned();
    eventually(DEADLINE, "the agent's advice", async || {
        Ok(fs::read_to_string(&log)?
            .contains("`ctl authority readmit`")
            .then_some(()))
    })
    .await?;
    ctl(&hosts[1], "authority readmit")?;
    until_healthy(&hosts[0], ROLES.len()).await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn an_authority_is_rotated_by_hand_and_a_revoked_host_is_out_at_once() -> anyhow::Result<()> {
    let mut hosts = five(&[]).await?;
    let load = under_load(&hosts).await?;
    ctl(&hosts[1], "authority rotate")?;
    assert!(refused(&hosts[1], "authority rotate")?.contains("ctl authority retire"));
    eventually(DEADLINE, "all hosts at the new authority", async || {
        ctl(&hosts[1], "authority retire").map(Some)
    })
    .await?;
    eventually(
        DEADLINE,
        "the end of the test's own certificate",
        async || Ok(hosts.client()?.members().await.err().map(drop)),
    )
    .await?;
    assert_none_failed(load);

    let id = hosts[AGENTS[0]].container_instance_id()?;
    ctl(&hosts[2], &format!("authority revoke agent {id}"))?;
    let log = hosts.host(AGENTS[0]).role(Role::Agent)?.log().to_owned();
    eventually(DEADLINE, "the agent's refusal", async || {
        Ok(fs::read_to_string(&log)?
            .contains("is revoked")
            .then_some(()))
    })
    .await?;
    let roles = until_healthy(&hosts[0], ROLES.len() - 1).await?;
    assert!(roles.iter().all(|role| role["id"] != id), "{roles:?}");
    // Every server has the audit record, regardless of which one handled the request.
    for host in SERVERS {
        assert!(ctl(&hosts[host], "audit --action Revoke")?.contains(&id));
    }
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_role_that_reconnects_during_a_rotation_renews_at_once() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;
    until_healthy(&hosts[0], 2).await?;

    let host = hosts.host(0);
    host.role(Role::Agent)?.signal(Signal::SIGSTOP)?;
    host.role(Role::Server)?.kill()?;
    host.role(Role::Server)?.start_again()?;
    eventually(DEADLINE, "the server", async || {
        ctl(host, "cluster list").map(Some)
    })
    .await?;
    ctl(host, "authority rotate")?;
    host.role(Role::Agent)?.signal(Signal::SIGCONT)?;

    let log = host.role(Role::Agent)?.log().to_owned();
    eventually(DEADLINE, "the renewal", async || {
        Ok(fs::read_to_string(&log)?
            .contains("the certificate is renewed")
            .then_some(()))
    })
    .await?;
    hosts.finish().await
}

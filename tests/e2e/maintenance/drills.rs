//! `ctl drill` injects its four faults, and `ctl doctor` diagnoses a misconfigured host.

use roadstead_tests::Hosts;
use rustix::fs::{CWD, RenameFlags, renameat_with};

use super::story::{AGENTS, ctl, json, refused, tasks, under_load, until_healthy};

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn a_drill_proves_that_the_cluster_survives_and_doctor_gives_next_steps() -> anyhow::Result<()>
{
    let hosts = Hosts::five().await?;
    let load = under_load(&hosts).await?;
    let started = async || {
        anyhow::Ok(Vec::from_iter(
            until_healthy(&hosts[0], 6)
                .await?
                .iter()
                .map(|role| role["facts"]["startedAt"].clone()),
        ))
    };
    let (before, first_tasks) = (started().await?, tasks(&hosts[0])?);
    assert!(refused(&hosts[0], "drill")?.contains("nothing was changed"));
    assert_eq!(tasks(&hosts[0])?, first_tasks);

    let receipts = json(&hosts[0], "drill --yes")?["receipts"].clone();
    eprintln!("{receipts}\n{:?}", load.stop());
    for (number, fault) in ["task", "agent", "leader", "network"]
        .into_iter()
        .enumerate()
    {
        let receipt = &receipts[number];
        assert!(
            receipt["fault"] == fault
                && receipt["survived"] == true
                && receipt["requests"].as_u64() > Some(0),
            "{receipt}"
        );
        assert!(
            fault == "task" || fault == "network" || receipt["failedRequests"] == 0,
            "{receipt}"
        );
    }
    assert_eq!(
        started()
            .await?
            .iter()
            .zip(&before)
            .filter(|(now, before)| now != before)
            .count(),
        2
    );
    // Expect the killed task, plus the surplus tasks stopped when the partitioned host returned.
    let stopped = ctl(&hosts[0], "task list --desired-status STOPPED")?;
    assert!(stopped.lines().skip(1).count() >= 2, "{stopped}");
    assert_eq!(
        ctl(&hosts[1], "status")?
            .matches("survived, healthy after")
            .count(),
        4
    );
    assert!(
        refused(&hosts[0], "drill agent --yes --limit 1s")?.contains("did not survive the fault")
    );
    assert!(ctl(&hosts[1], "status")?.contains("NOT SURVIVED"));

    until_healthy(&hosts[0], 6).await?;
    let (sick, server) = (
        &hosts[AGENTS[0]],
        hosts[(hosts.leader().await? + 1) % 3].address(),
    );
    sick.shell("ip link set eth0 mtu 1400; sysctl -q net.ipv4.ip_forward=0")?;
    sick.change_firewall(&format!(
        "table inet own {{ chain input {{ type filter hook input priority 0; policy drop; ip saddr {server} drop; meta l4proto tcp accept; }}; }}"
    ))?;
    // A role that cannot inspect its host must not be reported as running an older version.
    let (data, moved) = (
        hosts[0].data_directory("lb"),
        hosts[0].data_directory("moved"),
    );
    std::os::unix::fs::symlink(&data, &moved)?;
    let exchange = || renameat_with(CWD, &data, CWD, &moved, RenameFlags::EXCHANGE);
    exchange()?;
    let socket = hosts[0].data_directory("controlplane").join("server.sock");
    let output = hosts[0].shell(&format!(
        "! {} doctor --endpoint unix:{}",
        hosts[0].program.display(),
        socket.display()
    ))?;
    exchange()?;
    for found in [
        &format!("cannot read {}", data.display()),
        "an MTU of 1400",
        "IP forwarding is disabled",
        "chain inet own input drops",
        &format!("cannot reach https://{server}"),
    ] {
        assert!(output.contains(found), "{found}: {output}");
    }
    hosts.finish().await
}

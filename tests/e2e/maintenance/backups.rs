//! Recovery from the loss of all or most servers while containers keep serving.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;

use roadstead_tests::cluster::Role;
use roadstead_tests::web::{WEB, Web};
use roadstead_tests::{Hosts, eventually};

use super::story::{
    DEADLINE, SERVERS, assert_none_failed, ctl, json, refused, tasks, under_load, until_healthy,
};

#[tokio::test]
#[ignore = "needs root: `make test`"]
async fn hosts_find_a_server_that_is_restored_at_another_address() -> anyhow::Result<()> {
    const OLD: usize = 1;
    const NEW: usize = 2;
    let mut hosts = Hosts::new(4)?;
    hosts.start_control_plane(&[OLD]).await?;
    hosts.start_agent(3).await?;
    hosts.start_load_balancer(0).await?;
    let (client, load) = (hosts.client()?, under_load(&hosts).await?);
    let [key, file] =
        ["key", "backup"].map(|name| hosts[0].data_directory(name).display().to_string());
    // The backup is from between two key rotations.
    hosts[OLD].ctl(&["secret", "set", "db"], "hunter2")?;
    ctl(&hosts[OLD], "authority rotate-sealing-key")?;
    ctl(&hosts[OLD], &format!("backup key {key}"))?;
    ctl(&hosts[OLD], &format!("backup {file} --key-file {key}"))?;
    ctl(&hosts[OLD], "authority rotate-sealing-key")?;
    // The backup has the revision of these tasks, so only the one beyond its desired count must stop.
    let in_backup = tasks(&hosts[OLD])?;
    ctl(
        &hosts[OLD],
        &format!("service update {WEB} --force-new-deployment"),
    )?;
    client.scale(WEB, 5).await?;
    eventually(
        DEADLINE,
        "five tasks that the backup does not know",
        async || {
            let running = client
                .tasks(WEB, "RUNNING")
                .await?
                .into_iter()
                .filter(|task| task.last_status() == "RUNNING");
            Ok((running.count() == 5).then_some(()))
        },
    )
    .await?;
    let mut known = tasks(&hosts[OLD])?;
    assert!(known.is_disjoint(&in_backup));
    hosts.host(OLD).lose_server()?;

    let (address, directory) = (
        hosts[NEW].address(),
        hosts[NEW].data_directory("controlplane"),
    );
    let restore = format!(
        "restore {file} --key-file {key} --address {address} --data-dir {}",
        directory.display()
    );
    ctl(&hosts[NEW], &restore)?;
    assert!(refused(&hosts[NEW], &restore)?.contains("--replace"));
    hosts.host(NEW).start_server()?;
    let unknown = eventually(DEADLINE, "one unknown task in the status", async || {
        let listed = &json(&hosts[NEW], "status")?["restore"]["unknownTasks"];
        Ok(listed
            .as_array()
            .filter(|tasks| tasks.len() == 1)
            .map(|tasks| tasks[0].to_string()))
    })
    .await?;
    known.retain(|task| !unknown.contains(task));
    assert_eq!(known.len(), in_backup.len());
    load.wait_for_answers(200).await?;
    assert_none_failed(load);

    assert_eq!(ctl(&hosts[NEW], "secret get db")?.trim(), "hunter2");
    ctl(&hosts[NEW], "restore --finish")?;
    eventually(DEADLINE, "the known tasks alone", async || {
        let roles = until_healthy(&hosts[NEW], 3).await?;
        let running = roles[2]["facts"]["agent"]["tasks"]
            .as_array()
            .cloned()
            .unwrap_or_default();
        let running = running
            .iter()
            .filter_map(|task| task["id"].as_str().map(str::to_owned));
        Ok((known == running.collect()).then_some(()))
    })
    .await?;
    // New tasks start and become healthy only if the agent and the load balancer accept the restored state's revisions.
    ctl(
        &hosts[NEW],
        &format!("service update {WEB} --force-new-deployment"),
    )?;
    hosts.add_servers(NEW, &[OLD]).await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_restore_lists_the_tasks_of_a_host_that_has_joined_after_the_backup() -> anyhow::Result<()>
{
    const SERVER: usize = 0;
    const KNOWN: usize = 1;
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&[SERVER]).await?;
    hosts.start_agent(KNOWN).await?;
    hosts.start_load_balancer(0).await?;
    let [key, file, directory] = ["key", "backup", "controlplane"]
        .map(|name| hosts[SERVER].data_directory(name).display().to_string());
    ctl(&hosts[SERVER], &format!("backup key {key}"))?;
    ctl(&hosts[SERVER], &format!("backup {file} --key-file {key}"))?;
    hosts.start_agent(2).await?;
    Web::start(&hosts.client()?, 4).await?;
    // The restore waits for this agent, which gives the newer host time to connect.
    hosts.host(KNOWN).role(Role::Agent)?.kill()?;
    hosts.host(SERVER).lose_server()?;

    let address = hosts[SERVER].address();
    let restore =
        format!("restore {file} --key-file {key} --address {address} --data-dir {directory}");
    ctl(&hosts[SERVER], &restore)?;
    hosts.host(SERVER).start_server()?;
    eventually(DEADLINE, "the newer host in the status", async || {
        let status = ctl(&hosts[SERVER], "status")?;
        Ok(status.contains("(joined after the backup)").then_some(()))
    })
    .await?;
    hosts.host(KNOWN).role(Role::Agent)?.start_again()?;
    ctl(&hosts[SERVER], "restore --finish")?;
    until_healthy(&hosts[SERVER], 4).await?;
    hosts.finish().await
}

/// Rotates the key while server `down` is stopped, and waits until that server has only the new key.
async fn rotate_the_sealing_key_without(hosts: &mut Hosts, down: usize) -> anyhow::Result<()> {
    let up = (down + 1) % 3;
    hosts[up].ctl(&["secret", "set", "db"], "hunter2")?;
    hosts.host(down).role(Role::Server)?.kill()?;
    let rotation = json(&hosts[up], "authority rotate-sealing-key")?;
    assert_eq!(rotation["reencryptedValues"], 1, "{rotation}");
    let file = format!(
        "{}.key",
        rotation["fingerprint"].as_str().unwrap_or_default()
    );
    hosts.host(down).role(Role::Server)?.start_again()?;
    for host in SERVERS {
        let keys = hosts[host].data_directory("controlplane").join("sealing");
        eventually(DEADLINE, "only the new sealing key", async || {
            Ok((keys.join(&file).exists() && fs::read_dir(&keys)?.count() == 1).then_some(()))
        })
        .await?;
    }
    eventually(DEADLINE, "the restarted server", async || {
        ctl(&hosts[down], "secret get db").map(Some)
    })
    .await?;
    Ok(())
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_survivor_warns_of_possible_data_loss_and_recovers_alone() -> anyhow::Result<()> {
    let mut hosts = Hosts::five().await?;
    let load = under_load(&hosts).await?;
    let (before, survivor) = (tasks(&hosts[0])?, (hosts.leader().await? + 1) % 3);
    let lost = [(survivor + 1) % 3, (survivor + 2) % 3];
    rotate_the_sealing_key_without(&mut hosts, survivor).await?;
    ctl(&hosts[survivor], "cluster create acknowledged")?;
    let recover = format!(
        "server recover --data-dir {}",
        hosts[survivor].data_directory("controlplane").display()
    );
    assert!(refused(&hosts[survivor], &recover)?.contains("stop this server first"));
    hosts.host(survivor).role(Role::Server)?.kill()?;
    assert!(refused(&hosts[survivor], &recover)?.contains("is still responding"));
    for host in lost {
        hosts.host(host).role(Role::Server)?.kill()?;
    }
    assert!(refused(&hosts[survivor], &recover)?.contains("nothing was changed"));
    // After an upgrade to a newer format, recovery is delegated to the binary that wrote the data.
    let programs = hosts[survivor]
        .data_directory("controlplane")
        .join("program");
    fs::create_dir_all(programs.join("newer"))?;
    fs::write(programs.join("choice.toml"), "kept = 'newer'")?;
    fs::write(
        programs.join("newer/ctl"),
        "#!/bin/sh\n[ $1 = format ] && echo 999 || echo newer $1 $2",
    )?;
    fs::set_permissions(programs.join("newer/ctl"), Permissions::from_mode(0o755))?;
    assert_eq!(
        ctl(&hosts[survivor], &recover)?.trim(),
        "newer server recover"
    );
    fs::remove_dir_all(programs)?;
    assert!(ctl(&hosts[survivor], &format!("{recover} --yes"))?.contains("What may be lost"));
    hosts.host(survivor).start_server()?;
    until_healthy(&hosts[survivor], 4).await?;
    assert!(ctl(&hosts[survivor], "cluster list")?.contains("acknowledged"));

    // A lost server that comes back does not disrupt the cluster.
    let returned = hosts.host(lost[0]).role(Role::Server)?;
    returned.start_again()?;
    let log = returned.log().to_owned();
    load.wait_for_answers(600).await?;
    assert!(!fs::read_to_string(log)?.contains("RestoreFinished"));
    ctl(&hosts[survivor], "cluster create afterwards")?;
    hosts.host(lost[1]).role(Role::Server)?.start_again()?;
    for host in lost {
        hosts.host(host).expect_revoked_server().await?;
    }
    hosts.add_servers(survivor, &lost).await?;
    until_healthy(&hosts[lost[0]], 6).await?;
    assert_eq!(tasks(&hosts[lost[1]])?, before);
    assert_eq!(ctl(&hosts[lost[1]], "secret get db")?.trim(), "hunter2");
    assert_none_failed(load);
    hosts.finish().await
}

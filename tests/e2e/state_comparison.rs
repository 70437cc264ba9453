//! A server whose state differs from the others' is reported by all of them.

use std::fs;
use std::time::Duration;

use roadstead_tests::{Hosts, eventually};

const SERVERS: [usize; 3] = [0, 1, 2];

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_corrupted_state_is_a_problem_until_its_server_is_deleted() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    fs::create_dir(hosts[2].fault_directory())?;
    hosts.start_control_plane(&SERVERS).await?;
    let wait_for = async |hosts: &Hosts, server: usize, is_reported: bool| {
        eventually(Duration::from_secs(90), "the comparison", async || {
            let status = hosts[server].ctl(&["status"], "")?;
            Ok((status.contains("Server 3 has a different state") == is_reported).then_some(()))
        })
        .await
    };

    fs::write(hosts[2].fault_directory().join("state-corrupted"), "")?;
    hosts[0].ctl(&["cluster", "create", "other"], "")?;
    for server in SERVERS {
        wait_for(&hosts, server, true).await?;
    }
    hosts.host(2).lose_server()?;
    hosts[0].ctl(&["server", "delete", "3"], "")?;
    wait_for(&hosts, 0, false).await?;
    hosts.finish().await
}

//! Tasks that fill their root file systems do not stop a server on the same disk.

use anyhow::ensure;
use roadstead_tests::Hosts;

use super::{ctl, wait_for_output};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn tasks_that_fill_the_disk_are_evicted_and_named() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts[0].share_one_disk(2048)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;
    ctl(
        &hosts,
        "service create filler --image sample:v1 --desired-count 4 --env AT_START=/fill?mib=4096",
    )?;

    let status = wait_for_output(&hosts, "status", "Evicted: the task wrote").await?;
    ensure!(status.contains("service filler is"), "{status}");
    ctl(&hosts, "service delete filler --force")?;
    let log = std::fs::read_to_string(hosts[0].data_directory("controlplane.log"))?;
    ensure!(!log.contains("the disk is full"), "{log}");
    ctl(&hosts, "service create web --image sample:v1")?;
    wait_for_output(&hosts, "why web", "1 running").await?;
    hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_filling_disk_names_the_space_of_deleted_volumes() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(1)?;
    hosts[0].share_one_disk(2048)?;
    hosts.start_control_plane(&[0]).await?;
    hosts.start_agent(0).await?;
    let disk = hosts[0].data_directory("").display().to_string();
    hosts[0].shell(&format!(
        "cd {disk}; head -c 4500000 /dev/urandom >file; tar -cf old.tar file"
    ))?;
    wait_for_output(&hosts, &format!("volume restore old {disk}/old.tar"), "").await?;
    ctl(&hosts, "volume delete old")?;
    hosts[0].shell(&format!(
        "cd {disk}; fallocate -l $(($(df --output=avail -m . | tail -1) - 120))M ballast"
    ))?;

    wait_for_output(&hosts, "status", "It holds 5 MiB of deleted volumes: old.").await?;
    hosts.finish().await
}

//! The built-in registry: real clients push to it, hosts pull from it, and images in use are never lost.
//!
//! The steps are functions in this module's Python files. `oci.py` is their registry client.

use std::process::Command;
use std::time::Duration;

use anyhow::ensure;
use roadstead_tests::cluster::Role;
use roadstead_tests::{Hosts, binaries, eventually};
use tempfile::TempDir;

const DEADLINE: Duration = Duration::from_secs(60);

/// A cluster whose first `servers` hosts run servers and whose other hosts run agents.
struct Site {
    hosts: Hosts,
    servers: usize,
    agents: usize,
    /// The home directory for the steps.
    directory: TempDir,
}

impl Site {
    async fn new(servers: u8, agents: u8) -> anyhow::Result<Self> {
        let mut hosts = Hosts::new(servers + agents)?;
        hosts
            .start_control_plane(&Vec::from_iter(0..servers.into()))
            .await?;
        for host in servers..servers + agents {
            hosts.start_agent(host.into()).await?;
        }
        Ok(Self {
            hosts,
            servers: servers.into(),
            agents: agents.into(),
            directory: tempfile::tempdir()?,
        })
    }

    /// Runs `MODULE.FUNCTION(ARGUMENTS)` on the first host.
    fn step(&self, call: &str) -> anyhow::Result<()> {
        let servers = (0..self.servers).map(|host| &self.hosts[host]);
        let servers: Vec<_> = servers
            .map(|host| {
                (
                    host.address(),
                    host.data_directory("controlplane"),
                    host.namespace(),
                )
            })
            .collect();
        let agents =
            (self.servers..self.servers + self.agents).map(|host| self.hosts[host].namespace());
        let module = call.split('.').next().unwrap_or_default();
        let own = concat!(env!("CARGO_MANIFEST_DIR"), "/e2e");
        let tools = concat!(env!("CARGO_MANIFEST_DIR"), "/../target/conda/bin");
        let status = Command::new("nsenter")
            .arg(format!("--net=/run/netns/{}", self.hosts[0].namespace()))
            .args([
                binaries::python_with_boto3()?,
                "-B",
                "-c",
                &format!("import {module}; {call}"),
            ])
            .current_dir(&self.directory)
            .env(
                "PYTHONPATH",
                format!("{own}/../python:{own}/cluster_registry:{own}/aws_clients"),
            )
            .env(
                "PATH",
                format!(
                    "{}:{}:{tools}",
                    binaries::ctl().with_file_name("").display(),
                    std::env::var("PATH")?
                ),
            )
            .env("SERVERS", serde_json::to_string(&servers)?)
            .env("AGENTS", serde_json::to_string(&Vec::from_iter(agents))?)
            .status()?;
        ensure!(status.success(), "{call}: {status}");
        Ok(())
    }

    /// Starts a server that a step has killed, and waits until it serves.
    async fn revive(&mut self, host: usize) -> anyhow::Result<()> {
        let server = self.hosts.host(host).role(Role::Server)?;
        server.ended(DEADLINE).await?;
        server.start_again()?;
        eventually(DEADLINE, "the server", async || {
            self.hosts[host]
                .ctl(&["repository", "list"], "")
                .map(|_| Some(()))
        })
        .await
    }

    fn pid(&mut self, host: usize) -> anyhow::Result<u32> {
        self.hosts.host(host).role(Role::Server)?.pid()
    }
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn three_servers_are_one_registry_by_the_specification_and_by_ecr() -> anyhow::Result<()> {
    let site = Site::new(3, 0).await?;
    site.step("specification.run()")?;
    site.step("ecr.run()")?;
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn pushes_and_pulls_outlive_servers_and_the_collection_of_garbage() -> anyhow::Result<()> {
    let mut site = Site::new(3, 0).await?;
    let leader = site.hosts.leader().await?;
    let pid = site.pid(leader)?;
    site.step(&format!("losses.kill_in_mid_chunk({leader}, {pid})"))?;
    site.revive(leader).await?;
    site.step("losses.resume()")?;
    let pid = site.pid(2)?;
    site.step(&format!("losses.kill_while_it_copies(2, {pid})"))?;
    site.revive(2).await?;
    site.step("losses.damage()")?;
    site.step("losses.collect_under_load()")?;
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn an_image_goes_from_docker_build_to_a_rollout() -> anyhow::Result<()> {
    let mut site = Site::new(1, 2).await?;
    site.hosts.start_load_balancer(0).await?;
    site.step("pulls.script('workflow.sh')")?;
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes a minute: `make test-long`"]
async fn hosts_share_cache_and_refuse_images() -> anyhow::Result<()> {
    let site = Site::new(1, 2).await?;
    site.step("pulls.spread('open', hosts=2, megabytes=20, times=(1, 1.5))")?;
    for host in [1, 2] {
        site.hosts[host].change_firewall("table inet closed { chain input { type filter hook input priority 0; tcp dport 51678 drop; }; }")?;
    }
    site.step("pulls.spread('closed', hosts=2, megabytes=20, times=(2, 2.5))")?;
    for step in [
        "pulls.prefetch()",
        "pulls.cache()",
        "checks.scans()",
        "checks.signatures()",
    ] {
        site.step(step)?;
    }
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn spare_hosts_pull_in_advance_and_a_broken_download_continues() -> anyhow::Result<()> {
    let site = Site::new(1, 2).await?;
    site.step("pulls.spare()")?;
    site.step("pulls.broken_download(megabytes=40)")?;
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn a_gigabyte_goes_to_five_hosts_and_leaves_the_servers_once() -> anyhow::Result<()> {
    let site = Site::new(3, 5).await?;
    site.step("pulls.spread('large', hosts=5, megabytes=1000, times=(1, 1.5))")?;
    site.hosts.finish().await
}

#[tokio::test]
#[ignore = "needs SeaweedFS and cosign: `make test-long`"]
async fn images_move_to_a_bucket_and_cosign_signs_them() -> anyhow::Result<()> {
    let site = Site::new(3, 1).await?;
    site.step("checks.cosign()")?;
    site.step("bucket.move()")?;
    site.hosts.finish().await
}

//! Compares each host's routes, neighbours, forwarding entries, guarded addresses and DNS names with the raft state.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use roadstead_client::proto::console::DescribeNetworkResponse;
use roadstead_client::proto::ecs::Task;
use roadstead_tests::eventually;
use tokio::time::Instant;

use super::shop::{DEADLINE, Shop, address, nth};

/// The maximum time that a host's state may be stale.
pub(crate) const STALE: Duration = Duration::from_secs(3);

impl Shop {
    /// Checks a steady-state cluster that runs these services in `awsvpc` mode.
    pub(crate) async fn check(&self, services: &[&str]) -> anyhow::Result<()> {
        let began = Instant::now();
        eventually(DEADLINE, "a verdict on the hosts", async || {
            let is_last = began.elapsed() > STALE;
            let compared = self.compare(services).await;
            Ok((is_last || compared.is_ok()).then_some(compared))
        })
        .await?
    }

    async fn compare(&self, services: &[&str]) -> anyhow::Result<()> {
        let network = self.network()?;
        let mut all = Vec::new();
        for service in services {
            let tasks = self.client.tasks(service, "RUNNING").await?;
            for host in &self.agents {
                let answer = self.dig(*host, &format!("{service}.default.internal"))?;
                same(service, &answer, tasks.iter().filter_map(address))?;
            }
            all.extend(tasks);
        }
        self.agents.iter().try_for_each(|host| {
            self.compare_kernel(*host, &network, &all)
                .with_context(|| format!("host {host}"))
        })
    }

    fn compare_kernel(
        &self,
        host: usize,
        network: &DescribeNetworkResponse,
        tasks: &[Task],
    ) -> anyhow::Result<()> {
        let host = &self.hosts[host];
        let id = host.container_instance_id()?;
        let own = tasks
            .iter()
            .filter(|task| task.container_instance_arn().ends_with(&id))
            .filter_map(address);
        same(
            "routes to tasks",
            &host.shell("ip route | awk '$3 ~ /^rs....t/ && $3 !~ /agent/ {print $1}'")?,
            own.clone(),
        )?;
        let map = host.shell(&format!(
            "nft list map ip {}-network tasks_ingress",
            host.namespace()
        ))?;
        let guarded: Vec<&str> = map
            .split_whitespace()
            .filter(|word| word.contains('.'))
            .collect();
        same("guarded addresses", &guarded.join("\n"), own)?;

        let has_vxlan = network
            .settings
            .as_ref()
            .is_some_and(|settings| settings.mode() != "wireguard");
        let (mut routes, mut neighbours, mut forwarding) = (Vec::new(), Vec::new(), Vec::new());
        for peer in network
            .hosts
            .iter()
            .filter(|host| host.container_instance_id() != id)
        {
            routes.extend([
                peer.subnet().to_owned(),
                nth(peer, 5)?.to_string(),
                nth(peer, 6)?.to_string(),
            ]);
            if has_vxlan {
                neighbours.push(nth(peer, 1)?);
                forwarding.push(peer.address());
            }
            let link = peer
                .links
                .iter()
                .find(|link| link.container_instance_id() == id)
                .context("a link")?;
            let interface = match link.state() {
                "routes" => "eth0",
                "VXLAN" => "vxlan",
                "WireGuard" => "wg",
                _ => "agent",
            };
            let route = host.shell(&format!("ip route show {}", peer.subnet()))?;
            ensure!(
                route.contains(interface),
                "the link is {}, and the route {route}",
                link.state()
            );
        }
        same(
            "routes to hosts",
            &host.shell("ip route show proto 82 | cut -d' ' -f1")?,
            routes,
        )?;
        // A packet to a peer that is being removed leaves an unresolved entry, which belongs to the kernel and carries no traffic.
        same(
            "neighbours",
            &host.shell("ip -4 neighbour show nud permanent | awk '/vxlan/ {print $1}'")?,
            neighbours,
        )?;
        same(
            "forwarding entries",
            &host.shell("bridge fdb | awk '/vxlan/ {print $5}'")?,
            forwarding,
        )
    }
}

fn same(
    what: &str,
    lines: &str,
    expected: impl IntoIterator<Item = impl ToString>,
) -> anyhow::Result<()> {
    let found: BTreeSet<String> = lines.lines().map(str::to_owned).collect();
    let expected: BTreeSet<String> = expected.into_iter().map(|item| item.to_string()).collect();
    ensure!(
        found == expected,
        "{what}: {found:?} instead of {expected:?}"
    );
    Ok(())
}

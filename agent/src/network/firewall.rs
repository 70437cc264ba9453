//! Publishes host ports with nftables, using one table per agent and one map element per port.
//!
//! The maps translate a host port to a container's address and port, for remote and local clients, including on
//! 127.0.0.1. Rules are written once at startup, and later changes only touch map elements. Publishing on 127.0.0.1
//! must not let containers reach the host's 127.0.0.1 (CVE-2020-8558), so such packets are dropped first.
//!
//! Other programs share the firewall: a reload flushes this table, and Docker and ufw drop forwarded traffic. `mend`
//! repairs the rules after each change to the host's ruleset. If a foreign table cannot be read or changed, for example
//! because it has an owner, the agent logs a warning and makes the remaining repairs.

mod changes;
mod firewalld;
mod foreign;
mod input;
mod port_maps;
mod ruleset;
mod script;
mod table;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use ipnet::Ipv4Net;
use roadstead_client::with_causes;
use tokio::sync::Mutex;
use tokio::time::{Instant, sleep, timeout_at};
use tracing::{info, warn};

use super::flows::{self, Routes};
use super::{Interfaces, NetworkError, program};
use crate::config::Config;
use crate::network::name_servers;
use crate::subnet::Subnet;
use crate::task::{Attachment, Binding, Protocol};
use changes::Changes;
use port_maps::PortMaps;
use script::{Ports, leading_to, names, opening, rules};
pub(super) use table::Table;

/// Debounce delay: rule changes usually come in bursts.
const SETTLE: Duration = Duration::from_millis(200);
/// The delay before a failed repair is retried.
const REPAIR_RETRY_DELAY: Duration = Duration::from_secs(30);
/// No packet enters this chain, and its rule never changes. The rule's absence shows that the table was flushed.
const CANARY_CHAIN: &str = "flush_canary";
const CANARY_RULE: &str = r#"return comment "detects a flush""#;

#[derive(Debug)]
pub(super) struct Firewall {
    table: String,
    bridge: String,
    gateway: Ipv4Addr,
    published: Vec<Ipv4Addr>,
    /// The task network's table, and the name pattern of its tasks' interfaces.
    network_table: String,
    tasks: String,
    metadata_rules: String,
    /// Held while `nft` runs. The kernel would serialize concurrent calls anyway.
    state: Mutex<State>,
    /// Why the host's firewall blocks containers. Not in `state`, so that reading it never waits for `nft`.
    obstacle: parking_lot::Mutex<Option<String>>,
}

#[derive(Debug, Default)]
struct State {
    /// The ports that should be open. `None` before the first restore.
    ports: Option<Ports>,
    port_maps: PortMaps,
    /// The task network's table, as installed in the kernel.
    network: Option<Table>,
    /// The name server on loopback that containers reach by the bridge's address.
    name_server: Option<Ipv4Addr>,
    /// The bridge's subnets, whose outbound traffic is masqueraded.
    subnets: Vec<Subnet>,
    /// This host's subnet in the task network.
    task_subnet: Option<Ipv4Net>,
    /// The script that last wrote the guard chain.
    guard: String,
    /// The subnets, and the number of firewalld's rules, when its policy was last checked.
    checked_policy: Option<(firewalld::Subnets, usize)>,
    /// Whether that check left the reload of firewalld to the operator.
    awaits_reload: bool,
    /// Input chains that could not be changed, and have been logged.
    closed_inputs: BTreeSet<String>,
    /// The last repair error that was logged.
    trouble: Option<String>,
}

impl Firewall {
    pub(super) fn new(config: &Config) -> Self {
        // The bare name could be an nft keyword.
        let table = format!("{}-agent", config.name);
        let (bridge, tasks) = (
            config.bridge(),
            Interfaces::for_agent(&config.name).of_tasks(),
        );
        Self {
            metadata_rules: crate::host::ec2::firewall_rules(config, &table, [&bridge, &tasks]),
            table,
            bridge,
            published: config.publish_addresses.clone(),
            network_table: format!("{}-network", config.name),
            tasks,
            gateway: config.subnet.unwrap_or_default().gateway(),
            state: Mutex::default(),
            obstacle: parking_lot::Mutex::default(),
        }
    }

    /// Returns why the host's firewall blocks containers, and how to fix that.
    pub(super) fn obstacle(&self) -> Option<String> {
        self.obstacle.lock().clone()
    }

    /// Installs the table with exactly these ports in one transaction. Then allows task traffic through foreign chains
    /// where possible.
    pub(super) async fn restore(
        &self,
        subnets: Vec<Subnet>,
        attached: impl Iterator<Item = &Attachment>,
    ) -> Result<(), NetworkError> {
        let mut state = self.state.lock().await;
        let mut open = Ports::new();
        for attachment in attached {
            if let Some(address) = attachment.address {
                open.extend(leading_to(address, &attachment.bindings));
            }
        }
        state.name_server = name_servers::on_loopback();
        state.subnets = subnets;
        state.ports = Some(open.clone());
        self.apply(&self.whole(&state)).await?;
        forget_flows(routes(&open)).await;
        self.mend(&mut state).await;
        Ok(())
    }

    /// Updates the task network's table in one transaction.
    pub(super) async fn set_network(
        &self,
        mut table: Table,
        subnet: Ipv4Net,
    ) -> Result<(), NetworkError> {
        table.chain(CANARY_CHAIN, "", CANARY_RULE);
        let mut state = self.state.lock().await;
        if state.network.as_ref() == Some(&table) {
            return Ok(());
        }
        let name = &self.network_table;
        let script = match &state.network {
            Some(before) => table.changes(name, before),
            None => match list(name).await? {
                Some(listing) => table.refill(name, &listing),
                None => table.whole(name),
            },
        };
        if let Err(error) = self.apply(&script).await {
            info!(%error, "recreating the table of the task network");
            self.apply(&table.whole(name)).await?;
        }
        state.task_subnet = Some(subnet);
        if state.network.replace(table).is_none() {
            self.mend(&mut state).await;
        }
        Ok(())
    }

    /// Forwards DNS queries for the bridge's address to a server on loopback.
    pub(super) async fn forward_dns(&self, to: Option<Ipv4Addr>) -> Result<(), NetworkError> {
        let mut state = self.state.lock().await;
        if state.name_server != to {
            let names = names(&self.table, &self.bridge, &state.subnets, to);
            self.apply(&names).await?;
            state.name_server = to;
        }
        Ok(())
    }

    pub(super) async fn open(
        &self,
        address: Ipv4Addr,
        bindings: &[Binding],
    ) -> Result<(), NetworkError> {
        if bindings.is_empty() {
            return Ok(());
        }
        let mut state = self.state.lock().await;
        let opened: Ports = leading_to(address, bindings).collect();
        state.ports.get_or_insert_default().extend(&opened);
        if let Err(error) = state.port_maps.open(&self.table, &opened).await {
            // Another program has probably just flushed the table.
            info!(%error, "recreating the table of host ports");
            self.apply(&self.whole(&state)).await?;
        }
        // UDP flows that began before the port opened would not be translated.
        forget_flows(routes(&opened)).await;
        Ok(())
    }

    /// Closes host ports. Idempotent.
    pub(super) async fn close(&self, bindings: &[Binding]) -> Result<(), NetworkError> {
        let mut state = self.state.lock().await;
        for binding in bindings {
            if let Some(ports) = &mut state.ports {
                ports.remove(&(binding.protocol, binding.host_port));
            }
            let closed = state.port_maps.close(&self.table, binding).await;
            closed.map_err(|cause| NetworkError::System("close a host port", cause))?;
        }
        let closed = bindings
            .iter()
            .filter(|binding| binding.protocol == Protocol::Udp);
        forget_flows(closed.map(|binding| (binding.host_port, None)).collect()).await;
        Ok(())
    }

    /// Removes the agent's tables and, where possible, its rules in foreign tables.
    pub(super) async fn remove(&self) -> Result<(), NetworkError> {
        let _turn = self.state.lock().await;
        self.remove_foreign_rules().await;
        self.apply(&(table::removal(&self.table) + &table::removal(&self.network_table)))
            .await
    }

    /// Repairs the agent's rules whenever another program changes the host's firewall.
    ///
    /// # Errors
    /// Fails if change notifications cannot be received from the kernel.
    pub(super) async fn keep(&self) -> Result<(), NetworkError> {
        let mut changes = Changes::listen().map_err(NetworkError::Socket)?;
        // The first pass, in `restore`, may fail without causing a change.
        let mut is_right = false;
        loop {
            tokio::select! {
                change = changes.next(&self.network_table) => change.map_err(NetworkError::Socket)?,
                () = sleep(REPAIR_RETRY_DELAY), if !is_right => {}
            }
            // One repair covers every change until it starts.
            let settled = Instant::now() + SETTLE;
            while let Ok(change) = timeout_at(settled, changes.next(&self.network_table)).await {
                change.map_err(NetworkError::Socket)?;
            }
            is_right = self.mend(&mut *self.state.lock().await).await;
        }
    }

    /// Restores the agent's missing rules and logs failures. Returns whether the repair was complete.
    async fn mend(&self, state: &mut State) -> bool {
        if state.ports.is_none() {
            return true;
        }
        let mended = async {
            self.recreate_tables(state).await?;
            self.let_through(state).await
        };
        let (obstacle, error) = match mended.await {
            Ok(obstacles) => (obstacles.into_iter().next(), None),
            Err(error) => (None, Some(with_causes(&error))),
        };
        self.obstacle.lock().clone_from(&obstacle);
        let trouble = obstacle.or(error);
        if let Some(error) = trouble.as_ref().filter(|_| trouble != state.trouble) {
            warn!(
                error,
                "cannot repair this host's firewall; tasks may be unreachable"
            );
        }
        state.trouble = trouble;
        state.trouble.is_none()
    }

    /// Recreates the agent's own tables if they were deleted or flushed. Does not read foreign tables.
    async fn recreate_tables(&self, state: &State) -> Result<(), NetworkError> {
        if let Some(table) = &state.network
            && !is_intact(&self.network_table).await?
        {
            self.apply(&table.whole(&self.network_table)).await?;
        }
        if let Some(ports) = &state.ports
            && !is_intact(&self.table).await?
        {
            info!(
                ports = ports.len(),
                "the host's firewall was reloaded; reopening task ports"
            );
            self.apply(&self.whole(state)).await?;
            forget_flows(routes(ports)).await;
        }
        Ok(())
    }

    async fn apply(&self, script: &str) -> Result<(), NetworkError> {
        program::run("nft", &["--file", "-"], script)
            .await
            .map(drop)
    }

    /// Returns the script that builds the complete table.
    fn whole(&self, state: &State) -> String {
        let (table, bridge, subnets) = (&self.table, &self.bridge, &state.subnets);
        let ports = state.ports.iter().map(|ports| opening(table, ports));
        rules(table, bridge, subnets, self.gateway, &self.published)
            + &names(table, bridge, subnets, state.name_server)
            + &self.metadata_rules
            + &format!(
                "add chain ip {table} {CANARY_CHAIN}\nflush chain ip {table} {CANARY_CHAIN}\nadd rule ip {table} {CANARY_CHAIN} {CANARY_RULE}\n"
            )
            + &ports.collect::<String>()
    }
}

/// Returns the destinations of the UDP host ports.
fn routes(ports: &Ports) -> Routes {
    let udp = ports
        .iter()
        .filter(|((protocol, _), _)| *protocol == Protocol::Udp);
    udp.map(|((_, port), end)| (*port, Some(*end))).collect()
}

/// Deletes stale conntrack entries, so that UDP clients reach each port's current container. A failure only affects
/// existing flows.
async fn forget_flows(routes: Routes) {
    if routes.is_empty() {
        return;
    }
    let ports: Vec<u16> = routes.keys().copied().collect();
    let forgotten = roadstead_client::spawn_blocking(move || flows::forget(&routes)).await;
    if let Err(error) = forgotten.unwrap_or_else(|error| Err(error.into())) {
        warn!(
            ?ports,
            error = with_causes(&error),
            "clients that have sent UDP to these ports may not reach their new container"
        );
    }
}

async fn is_intact(table: &str) -> Result<bool, NetworkError> {
    Ok(list(table)
        .await?
        .is_some_and(|listing| listing.contains(CANARY_RULE)))
}

/// Returns a table without the elements of its sets, or `None` if it does not exist.
async fn list(table: &str) -> Result<Option<String>, NetworkError> {
    match program::run("nft", &["--terse", "list", "table", "ip", table], "").await {
        Err(error) if is_absence(&error) => Ok(None),
        other => Ok(Some(String::from_utf8_lossy(&other?).into_owned())),
    }
}

/// Returns whether `nft` failed because the object does not exist.
fn is_absence(error: &NetworkError) -> bool {
    matches!(error, NetworkError::Refused(_, text) if text.contains("No such file"))
}

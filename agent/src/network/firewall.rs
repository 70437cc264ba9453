//! Host ports, by nftables: one table for the agent, one map element for each port.
//!
//! The maps turn a host port into a container's address and port, for what comes from outside and
//! for local clients, also on 127.0.0.1. A change is one element; rules are written once at the start.
//! What lets 127.0.0.1 reach a container must not let a container reach 127.0.0.1 (CVE-2020-8558): that
//! is dropped before anything else looks at it.
//!
//! Others change the same firewall: a reload flushes this table too, and Docker or ufw drop what is forwarded. `mend`
//! puts that right whenever the rules of the host have changed. What is not ours may refuse to be read or changed, as
//! tables with an owner do; people are told, and the rest is done all the same.

mod changes;
mod firewalld;
mod foreign;
mod input;
mod ruleset;
mod script;
mod table;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

use ipnet::Ipv4Net;
use roadstead_client::with_causes;
use tokio::sync::Mutex;
use tokio::time::sleep;
use tracing::{info, warn};

use super::flows::{self, Routes};
use super::{Interfaces, NetworkError, program};
use crate::config::Config;
use crate::name_servers;
use crate::subnet::Subnet;
use crate::task::{Attachment, Binding, Protocol};
use changes::Changes;
use script::{Ports, closing, leading_to, names, opening, rules};
pub(super) use table::Table;

/// Who changes rules mostly changes several; so long after the first one the rest has come.
const SETTLE: Duration = Duration::from_millis(200);
/// After this it is tried again to put the rules right.
const AGAIN: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(super) struct Firewall {
    table: String,
    bridge: String,
    gateway: Ipv4Addr,
    published: Vec<Ipv4Addr>,
    /// The table of the task network, and the pattern of the names of its tasks' interfaces.
    network_table: String,
    tasks: String,
    metadata_rules: String,
    /// Held while `nft` runs: two of them would only wait for each other in the kernel.
    state: Mutex<State>,
    /// Why the host's firewall blocks containers. Not in `state`, so that reading it never waits for `nft`.
    obstacle: parking_lot::Mutex<Option<String>>,
}

#[derive(Debug, Default)]
struct State {
    /// The ports that shall be open; `None` before the first restore.
    ports: Option<Ports>,
    /// The table of the task network, as the kernel has it.
    network: Option<Table>,
    /// The name server on loopback that containers reach by the bridge's address.
    name_server: Option<Ipv4Addr>,
    /// Those of the bridge, whose containers reach others by this host's address.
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
    /// Why the rules could not be put right, of which people have been told.
    trouble: Option<String>,
}

impl Firewall {
    pub(super) fn new(config: &Config) -> Self {
        // Not the name alone: that could be a keyword of nft.
        let table = format!("{}-agent", config.name);
        let (bridge, tasks) = (config.bridge(), Interfaces::of(&config.name).of_tasks());
        Self {
            metadata_rules: crate::ec2::firewall_rules(config, &table, [&bridge, &tasks]),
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

    /// Makes the table be there with exactly these ports, in one transaction, and then lets tasks through the chains of
    /// others as far as those allow it.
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

    /// Makes the table of the task network be this one, in one transaction.
    pub(super) async fn set_network(
        &self,
        table: Table,
        subnet: Ipv4Net,
    ) -> Result<(), NetworkError> {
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

    /// Lets containers ask a name server on loopback, at the bridge's address.
    pub(super) async fn pass_on_names(&self, to: Option<Ipv4Addr>) -> Result<(), NetworkError> {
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
        match self.apply(&opening(&self.table, &opened)).await {
            // Somebody has flushed the table a moment ago.
            Err(NetworkError::Refused(..)) => self.apply(&self.whole(&state)).await?,
            other => other?,
        }
        // Who sent before the port was open would not get through it.
        forget_flows(routes(&opened)).await;
        Ok(())
    }

    /// Closes ports; closed ones are a success.
    pub(super) async fn close(&self, bindings: &[Binding]) -> Result<(), NetworkError> {
        let mut state = self.state.lock().await;
        for binding in bindings {
            if let Some(ports) = &mut state.ports {
                ports.remove(&(binding.protocol, binding.host_port));
            }
            match self.apply(&closing(&self.table, binding)).await {
                Err(error) if is_absence(&error) => {}
                other => other?,
            }
        }
        let closed = bindings.iter().filter(|one| one.protocol == Protocol::Udp);
        forget_flows(closed.map(|one| (one.host_port, None)).collect()).await;
        Ok(())
    }

    /// Removes the tables, and the agent's rules in those of others as far as they allow it.
    pub(super) async fn remove(&self) -> Result<(), NetworkError> {
        let _turn = self.state.lock().await;
        self.remove_foreign_rules().await;
        self.apply(&(table::removal(&self.table) + &table::removal(&self.network_table)))
            .await
    }

    /// Keeps the rules in force, whatever else changes the firewall of this host.
    ///
    /// # Errors
    /// Fails when the kernel does not tell of changes.
    pub(super) async fn keep(&self) -> Result<(), NetworkError> {
        let mut changes = Changes::listen().map_err(NetworkError::Socket)?;
        // The first pass, in `restore`, may fail without causing a change.
        let mut is_right = false;
        loop {
            tokio::select! {
                change = changes.next() => change.map_err(NetworkError::Socket)?,
                () = sleep(AGAIN), if !is_right => {}
            }
            sleep(SETTLE).await;
            is_right = self.mend(&mut *self.state.lock().await).await;
        }
    }

    /// Brings back what is missing of the agent's rules, and says what could not be done. Returns whether all was.
    async fn mend(&self, state: &mut State) -> bool {
        if state.ports.is_none() {
            return true;
        }
        let mended = async {
            self.bring_back(state).await?;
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
                "cannot put the firewall of this host right; tasks may not be reached"
            );
        }
        state.trouble = trouble;
        state.trouble.is_none()
    }

    /// Makes the agent's own tables again when somebody has removed them. Nothing of others is read for that.
    async fn bring_back(&self, state: &State) -> Result<(), NetworkError> {
        if let Some(table) = &state.network
            && list(&self.network_table).await?.is_none()
        {
            self.apply(&table.whole(&self.network_table)).await?;
        }
        if let Some(ports) = &state.ports
            && list(&self.table).await?.is_none()
        {
            info!(
                ports = ports.len(),
                "the host's firewall was loaded anew; opening the ports of tasks again"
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

    /// Returns the script that makes the table as it shall be.
    fn whole(&self, state: &State) -> String {
        let (table, bridge, subnets) = (&self.table, &self.bridge, &state.subnets);
        let ports = state.ports.iter().map(|ports| opening(table, ports));
        rules(table, bridge, subnets, self.gateway, &self.published)
            + &names(table, bridge, subnets, state.name_server)
            + &self.metadata_rules
            + &ports.collect::<String>()
    }
}

/// Returns where host ports of UDP lead.
fn routes(ports: &Ports) -> Routes {
    let udp = ports
        .iter()
        .filter(|((protocol, _), _)| *protocol == Protocol::Udp);
    udp.map(|((_, port), end)| (*port, Some(*end))).collect()
}

/// Has clients of these ports reach what has them now. A kernel that refuses costs only those that keep sending from before.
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

/// Returns a table without the elements of its sets, or `None` if it does not exist.
async fn list(table: &str) -> Result<Option<String>, NetworkError> {
    match program::run("nft", &["--terse", "list", "table", "ip", table], "").await {
        Err(error) if is_absence(&error) => Ok(None),
        other => Ok(Some(String::from_utf8_lossy(&other?).into_owned())),
    }
}

/// Tells whether `nft` refused because what it was asked about is not there.
fn is_absence(error: &NetworkError) -> bool {
    matches!(error, NetworkError::Refused(_, text) if text.contains("No such file"))
}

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
mod ruleset;
mod script;
mod table;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::time::Duration;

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
use script::{Ports, closing, deletion, guard, leading_to, names, opening, passage, rules};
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
    /// Held while `nft` runs: two of them would only wait for each other in the kernel.
    state: Mutex<State>,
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
    /// Chains of others that drop what is forwarded and could not be changed. People have been told of them.
    refused: BTreeSet<String>,
    /// Why the rules could not be put right, of which people have been told.
    trouble: Option<String>,
}

impl Firewall {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            // Not the name alone: that could be a keyword of nft.
            table: format!("{}-agent", config.name),
            bridge: config.bridge(),
            published: config.publish_addresses.clone(),
            network_table: format!("{}-network", config.name),
            tasks: Interfaces::of(&config.name).of_tasks(),
            gateway: config.subnet.unwrap_or_default().gateway(),
            state: Mutex::default(),
        }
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
    pub(super) async fn set_network(&self, table: Table) -> Result<(), NetworkError> {
        let mut state = self.state.lock().await;
        if state.network.as_ref() == Some(&table) {
            return Ok(());
        }
        let name = &self.network_table;
        let changed = match &state.network {
            Some(before) => {
                let changed = self.apply(&table.changes(name, before)).await;
                changed
                    .inspect_err(
                        |error| info!(%error, "the table of the task network is made anew"),
                    )
                    .is_ok()
            }
            None => false,
        };
        if !changed {
            self.apply(&table.whole(name)).await?;
        }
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
        match self.look().await {
            Ok(seen) => {
                for rule in seen.iter().flat_map(|seen| &seen.rules) {
                    if let Err(error) = self.apply(&deletion(rule)).await {
                        let place = format!("{} {} {}", rule.family, rule.table, rule.chain);
                        warn!(
                            chain = place,
                            error = with_causes(&error),
                            "a rule stays behind"
                        );
                    }
                }
            }
            Err(error) => warn!(
                error = with_causes(&error),
                "cannot read the firewall of this host; rules in chains of others may stay behind"
            ),
        }
        self.apply(&(table::removal(&self.table) + &table::removal(&self.network_table)))
            .await
    }

    /// Keeps the rules in force, whatever else changes the firewall of this host.
    ///
    /// # Errors
    /// Fails when the kernel does not tell of changes.
    pub(super) async fn keep(&self) -> Result<(), NetworkError> {
        let mut changes = Changes::listen().map_err(NetworkError::Socket)?;
        let mut is_right = true;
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
        let trouble = mended.await.err().map(|error| with_causes(&error));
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
            && is_gone(&self.network_table).await?
        {
            self.apply(&table.whole(&self.network_table)).await?;
        }
        if let Some(ports) = &state.ports
            && is_gone(&self.table).await?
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

    /// Lets tasks through the chains of others that drop what is forwarded: each in a transaction of its own, because one
    /// that refuses says nothing about the next.
    async fn let_through(&self, state: &mut State) -> Result<(), NetworkError> {
        let [seen, of_tasks] = self.look().await?;
        let any = !seen.closed.is_empty() || !seen.rules.is_empty();
        let for_tasks = of_tasks.closed.iter().filter(|_| state.network.is_some());
        let is_new = |chain: &ruleset::Chain| !state.refused.contains(&chain.to_string());
        // A guard from before the task network does not know its interfaces.
        if any && (!seen.guarded || for_tasks.clone().any(is_new)) {
            self.apply(&guard(&self.table, &self.bridge, &self.tasks))
                .await?;
        }
        let for_tasks =
            for_tasks.map(|chain| (chain, passage(&self.network_table, &self.tasks, chain)));
        let for_bridge = seen
            .closed
            .iter()
            .map(|chain| (chain, passage(&self.table, &self.bridge, chain)));
        let passages: Vec<_> = for_bridge.chain(for_tasks).collect();
        let known = std::mem::take(&mut state.refused);
        for (closed, passage) in passages {
            let name = closed.to_string();
            match self.apply(&passage).await {
                Ok(()) => info!(
                    chain = name,
                    "the host drops what it forwards; letting in what is for tasks"
                ),
                Err(error) => {
                    if state.refused.insert(name.clone()) && !known.contains(&name) {
                        warn!(
                            chain = name,
                            bridge = self.bridge,
                            tasks = self.tasks,
                            error = with_causes(&error),
                            "a chain drops what is forwarded and cannot be changed; unless it lets these interfaces through, \
                             tasks may not be reached and may not reach others"
                        );
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns what the host's rules mean for the bridge, and for the interfaces of the task network.
    async fn look(&self) -> Result<[ruleset::Seen; 2], NetworkError> {
        let listing = program::run("nft", &["--terse", "--json", "list", "ruleset"], "").await?;
        let read = |table, interface| {
            ruleset::read(&listing, table, interface).map_err(NetworkError::NftListing)
        };
        Ok([
            read(&self.table, &self.bridge)?,
            read(&self.network_table, &self.tasks)?,
        ])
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
    let forgotten = tokio::task::spawn_blocking(move || flows::forget(&routes)).await;
    if let Err(error) = forgotten.unwrap_or_else(|error| Err(error.into())) {
        warn!(
            ?ports,
            error = with_causes(&error),
            "clients that have sent UDP to these ports may not reach their new container"
        );
    }
}

async fn is_gone(table: &str) -> Result<bool, NetworkError> {
    match program::run("nft", &["--terse", "list", "table", "ip", table], "").await {
        Err(error) if is_absence(&error) => Ok(true),
        other => other.map(|_| false),
    }
}

/// Tells whether `nft` refused because what it was asked about is not there.
fn is_absence(error: &NetworkError) -> bool {
    matches!(error, NetworkError::Refused(_, text) if text.contains("No such file"))
}

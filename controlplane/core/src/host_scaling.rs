//! Adds and removes the hosts of capacity providers that have a driver.
//!
//! [`decide`] makes one pass over one provider: `machines` compares the driver's
//! list with the stored record, `grow` counts the hosts to add, and `shrink` chooses a host to drain. `report` explains the record.

mod grow;
mod machines;
pub mod report;
mod shrink;

use std::collections::BTreeSet;
use std::time::Duration;

use crate::id::ClusterName;
use crate::scheduler::Demand;
use crate::scheduler::capacity::{group_settings, managed_scaling, scales_for};
use crate::state::document;
use crate::state::document::capacity_provider::ManagedScaling;
use crate::state::document::host_group::{HostGroup, Phase};
use crate::{ClusterState, Command, Timestamp};

/// These limits keep the record within the size of a document.
pub const MAX_HOSTS: usize = 200;
pub const MAX_ID_LENGTH: usize = 63;
const MAX_PROBLEMS: usize = 5;

/// Long enough for the settings of all servers to be changed one by one.
const FORGET_DRIVER_AFTER: Duration = Duration::from_mins(15);

/// A provider's settings in the servers' configuration.
#[derive(Debug, Clone)]
pub struct Policy {
    pub provider: String,
    pub cluster: ClusterName,
    pub min_hosts: usize,
    pub max_hosts: usize,
    pub join_timeout: Duration,
    pub scale_in_after: Duration,
    /// Whether the driver chooses the ids of new machines, as EC2 does.
    pub driver_assigns_ids: bool,
}

impl Policy {
    /// Returns the provider's record, or a new one.
    ///
    /// # Errors
    /// Fails if a newer version has written the record in another form.
    pub fn group(&self, state: &ClusterState) -> Result<HostGroup, crate::Rejection> {
        let new = HostGroup::new(self.cluster.clone(), self.provider.clone());
        Ok(document::find(state, &new.key())?.unwrap_or(new))
    }

    /// Returns whether the platform must not choose hosts to terminate when its group shrinks.
    #[must_use]
    pub fn has_termination_protection(&self, state: &ClusterState) -> bool {
        group_settings(state, &self.provider).has_termination_protection()
    }
}

/// One entry of a driver's list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListedHost {
    pub id: String,
    /// The platform has begun to terminate it.
    pub terminating: bool,
}

/// The inputs of a pass that are not in the state.
#[derive(Debug, Clone)]
pub struct Observation {
    pub hosts: Result<Vec<ListedHost>, String>,
    /// The addresses, network namespaces or host names of all servers. While they are unknown, the provider does not scale in.
    pub servers: Option<BTreeSet<String>>,
    /// Random; makes the ids of new machines unique.
    pub nonce: u32,
    /// How long this server has been the leader.
    pub term_age: Duration,
    pub now: Timestamp,
}

/// The result of a pass. Commit `group` first, then `commands`, and only then call the driver.
#[derive(Debug)]
pub struct Decision {
    pub group: HostGroup,
    pub commands: Vec<Command>,
    pub add: Vec<String>,
    pub remove: Vec<String>,
}

struct Pass<'a> {
    state: &'a ClusterState,
    policy: &'a Policy,
    scaling: ManagedScaling,
    servers: Option<&'a BTreeSet<String>>,
    term_age: Duration,
    now: Timestamp,
    decision: Decision,
}

/// Decides the next step for one provider. If the list has failed, nothing is added, removed or deregistered.
#[must_use]
pub fn decide(
    state: &ClusterState,
    policy: &Policy,
    mut group: HostGroup,
    observation: &Observation,
) -> Decision {
    group.max_hosts = policy.max_hosts;
    group.driver_missing_since = None;
    group.problems.clear();
    let since = group.list_failing_since.unwrap_or(observation.now);
    group.list_failing_since = observation.hosts.is_err().then_some(since);
    let mut pass = Pass {
        state,
        policy,
        scaling: managed_scaling(state, &policy.provider),
        servers: observation.servers.as_ref(),
        term_age: observation.term_age,
        now: observation.now,
        decision: Decision {
            group,
            commands: Vec::new(),
            add: Vec::new(),
            remove: Vec::new(),
        },
    };
    match &observation.hosts {
        Err(error) => pass.problem(format!("Cannot list its hosts: {error}.")),
        Ok(_) if state.active_cluster(&policy.cluster).is_err() => {
            pass.problem(format!(
                "Cluster {} does not exist. Create it, or correct the servers' settings.",
                policy.cluster
            ));
        }
        Ok(listed) => {
            pass.track(listed);
            // Size the group only from a state that includes the effects of these commands.
            if pass.scaling.is_enabled() && pass.decision.commands.is_empty() {
                let is_short = pass.grow(observation.nonce);
                pass.shrink(is_short);
            }
        }
    }
    pass.decision
}

impl Pass<'_> {
    fn problem(&mut self, text: String) {
        let problems = &mut self.decision.group.problems;
        if problems.len() < MAX_PROBLEMS {
            problems.push(text);
        }
    }
}

/// Records that the driver's `add` or `remove` has failed for a machine.
pub fn record_failure(group: &mut HostGroup, id: &str, error: &str, now: Timestamp) {
    let Some(machine) = group.machines.iter_mut().find(|machine| machine.id == id) else {
        return;
    };
    if machine.phase == Phase::Requested {
        machine.enter(Phase::Failed, now);
        let machine = machine.clone();
        group.record(&machine, &format!("could not be added: {error}"), now);
        group.fail(format!("Cannot add a host: {error}."), now);
    } else if machine.phase == Phase::Removing {
        group.remove_failure = Some(format!("Cannot remove host {id}: {error}."));
    }
}

/// Marks the records that have no driver in the leader's settings, and deletes them later. Their hosts stay.
#[must_use]
pub fn retire_groups(state: &ClusterState, policies: &[Policy], now: Timestamp) -> Vec<Command> {
    let mut groups = document::readable::<HostGroup>(state);
    groups.retain(|group| {
        !policies
            .iter()
            .any(|policy| policy.provider == group.provider && policy.cluster == group.cluster)
    });
    let retire = |mut group: HostGroup| match group.driver_missing_since {
        Some(since) => (now.since(since) >= FORGET_DRIVER_AFTER)
            .then(|| document::removal::<HostGroup>(state, &group.key())),
        None => {
            group.driver_missing_since = Some(now);
            group.problems = vec!["The leader's settings have no driver for it. Configure the driver on every server, or on none.".to_owned()];
            document::replacement(state, &group.key(), &group).ok()
        }
    };
    groups.into_iter().filter_map(retire).collect()
}

impl HostGroup {
    fn serves(&self, state: &ClusterState, demand: &Demand<'_>) -> bool {
        *state.host_cluster(demand.cluster) == self.cluster
            && scales_for(state, &self.provider, demand)
    }
}

//! Counts the hosts to add, by running the scheduler on a copy of the state that has more hosts.
//!
//! A new host is assumed to resemble the provider's newest one. If that proves wrong, the next pass uses the better example, so a task
//! that fits on no host cannot keep the group growing.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use super::Pass;
use super::machines::ID_ATTRIBUTES;
use crate::ClusterState;
use crate::id::ContainerInstanceId;
use crate::resources::Resources;
use crate::scheduler::{Demand, Scratch, capacity};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::document;
use crate::state::document::host_group::{HostGroup, Machine, Phase};
use crate::state::document::host_patch::HostPatch;

const FIRST_BACKOFF: Duration = Duration::from_secs(30);
const MAX_BACKOFF: Duration = Duration::from_mins(10);
/// A restart of an agent, or a reboot, should not buy a host just to maintain the minimum.
const RECONNECT_GRACE: Duration = Duration::from_mins(5);

/// Waiting tasks with the same needs.
pub(super) struct Batch<'a> {
    demand: Demand<'a>,
    count: usize,
}

impl<'a> Pass<'a> {
    /// Requests the missing hosts. Returns whether the provider is short of hosts.
    pub(super) fn grow(&mut self, nonce: u32) -> bool {
        let (state, policy, now) = (self.state, self.policy, self.now);
        self.decision
            .group
            .add_failure
            .take_if(|failure| now.distance(failure.at) > 2 * MAX_BACKOFF + policy.join_timeout);
        let for_tasks = self.hosts_for_tasks();
        let group = &self.decision.group;
        let hosts = group
            .machines
            .iter()
            .filter_map(|machine| machine.host(state));
        let patch = HostPatch::newest(state);
        let present = hosts.filter(|host| {
            patch.as_ref().and_then(HostPatch::current) == Some(&host.id)
                || host.is_in_service()
                    && (host.agent_connected
                        || now.distance(host.connection_changed_at) < RECONNECT_GRACE)
        });
        let needed = for_tasks.max(self.floor().saturating_sub(present.count()));
        let is_arriving = |machine: &&Machine| match machine.phase {
            Phase::Requested | Phase::Failed | Phase::Booting => true,
            Phase::Unknown => {
                machine.instance.is_none() && now.since(machine.since) < policy.join_timeout
            }
            Phase::Joined | Phase::Draining | Phase::Removing => false,
        };
        let missing = needed.saturating_sub(group.machines.iter().filter(is_arriving).count());
        let room = room(state, group);
        let is_backing_off = group.add_failure.as_ref().is_some_and(|failure| {
            now.distance(failure.at)
                < FIRST_BACKOFF
                    .saturating_mul(2_u32.saturating_pow(failure.count))
                    .min(MAX_BACKOFF)
        });
        if missing > 0 && room == 0 {
            self.problem(format!("It needs more hosts than max_hosts allows ({}). Raise max_hosts in the servers' settings.", policy.max_hosts));
        } else if missing > 0 && !is_backing_off {
            let reason = if for_tasks > 0 {
                "because tasks are waiting"
            } else {
                "to maintain min_hosts and targetCapacity"
            };
            for offset in (0_u32..).take(self.scaling.step(missing).min(room)) {
                // The id must be usable as a host name.
                let prefix = policy.provider.to_ascii_lowercase().replace('_', "-");
                let machine = Machine::new(
                    format!("{prefix:.32}-{:08x}", nonce.wrapping_add(offset)),
                    Phase::Requested,
                    now,
                );
                self.record(&machine, &format!("was requested {reason}"));
                self.decision.add.push(machine.id.clone());
                self.decision.group.machines.push(machine);
            }
        }
        needed > 0
    }

    /// Returns the number of hosts that `min_hosts` and `targetCapacity` require.
    ///
    /// The target applies to reservations. Rebalancing puts tasks on every host, so a target for empty hosts would never be reached.
    pub(super) fn floor(&self) -> usize {
        let target = self.scaling.target_percent();
        if target == 100 {
            return self.policy.min_hosts;
        }
        let percent = |reserved: u32, total: u32| 100 * reserved as usize / total.max(1) as usize;
        let (mut cpu, mut memory, mut gpus) = (0, 0, 0);
        for host in self.decision.group.ready(self.state) {
            let mut reserved = host.reserved.clone();
            reserved.release(&daemon_reservation(self.state, host));
            cpu += percent(reserved.cpu_units, self.state.capacity_of(host).cpu_units);
            memory += percent(reserved.memory_mib, host.registered.memory_mib);
            gpus += percent(reserved.gpus, host.registered.gpus);
        }
        cpu.max(memory)
            .max(gpus)
            .div_ceil(target)
            .min(self.policy.max_hosts)
            .max(self.policy.min_hosts)
    }

    fn hosts_for_tasks(&mut self) -> usize {
        let (state, batches) = (self.state, self.waiting());
        if batches.is_empty() {
            return 0;
        }
        if let Some(host) = broken_newest_host(state, &self.decision.group) {
            self.problem(format!("It adds no hosts for waiting tasks while its newest host, {}, cannot run tasks. Repair or delete that host.", host.host_name));
            return 0;
        }
        let Some(example) = example(state, &self.decision.group) else {
            // The first host shows how large hosts are.
            return usize::from(unplaced(state, &batches) > 0);
        };
        if !batches
            .iter()
            .all(|batch| fits_copy(state, example, &batch.demand))
        {
            self.problem(format!(
                "Some waiting tasks would not fit on a new host like {} ({} CPU units, {} MiB). Check their size and constraints.",
                example.host_name, example.registered.cpu_units, example.registered.memory_mib
            ));
        }
        let left_with = |count| unplaced(&with_copies(state, example, count), &batches);
        let fewest = left_with(self.policy.max_hosts);
        Vec::from_iter(0..self.policy.max_hosts).partition_point(|count| left_with(*count) > fewest)
    }

    /// Returns whether waiting tasks could use a host that is draining.
    pub(super) fn is_needed_again(&self, host: &ContainerInstance) -> bool {
        let batches = self.waiting();
        !batches.is_empty()
            && unplaced(&with_copies(self.state, host, 1), &batches)
                < unplaced(self.state, &batches)
    }

    /// Returns the waiting tasks that this provider is responsible for, the largest first. Each task counts for one provider only.
    pub(super) fn waiting(&self) -> Vec<Batch<'a>> {
        let (state, own) = (self.state, &self.decision.group);
        let mut groups = document::readable::<HostGroup>(state);
        groups.retain(|group| group.key() != own.key() && group.driver_missing_since.is_none());
        // A provider that cannot list its hosts adds none.
        groups.retain(|group| {
            let since = group.list_failing_since;
            since.is_none_or(|since| self.now.since(since) < FIRST_BACKOFF)
        });
        let mut batches = batches(state);
        batches.retain(|Batch { demand, .. }| {
            let eligible = groups
                .iter()
                .chain([own])
                .filter(|group| group.serves(state, demand));
            let chosen = eligible.min_by_key(|group| {
                let is_unsuitable =
                    example(state, group).is_some_and(|host| !fits_copy(state, host, demand));
                let is_idle =
                    group.count(&[Phase::Requested, Phase::Booting, Phase::Draining]) == 0;
                let is_failing =
                    group.add_failure.is_some() || broken_newest_host(state, group).is_some();
                let item = demand
                    .capacity
                    .iter()
                    .find(|item| item.name == group.provider);
                (
                    is_unsuitable,
                    is_idle && room(state, group) == 0,
                    is_idle && is_failing,
                    Reverse(item.and_then(|item| item.weight)),
                    group.key(),
                )
            });
            chosen
                .is_some_and(|group| group.provider == own.provider && group.cluster == own.cluster)
        });
        batches
    }

    /// Returns whether any waiting task may use this provider.
    pub(super) fn has_eligible_tasks(&self) -> bool {
        batches(self.state)
            .iter()
            .any(|batch| self.decision.group.serves(self.state, &batch.demand))
    }
}

fn batches(state: &ClusterState) -> Vec<Batch<'_>> {
    let mut tasks = state.provisioning_tasks();
    tasks.sort_by_key(|&task| {
        (
            Reverse((
                task.reserved.gpus,
                task.reserved.memory_mib,
                task.reserved.cpu_units,
            )),
            &task.group,
        )
    });
    let alike = tasks.chunk_by(|a, b| crate::deployment::have_same_needs(a, b));
    alike
        .filter_map(|tasks| {
            Some(Batch {
                demand: Demand::of_task(state, tasks[0])?,
                count: tasks.len(),
            })
        })
        .collect()
}

/// Returns how many more machines `max_hosts` allows. A host that is both unlisted and disconnected does not count.
fn room(state: &ClusterState, group: &HostGroup) -> usize {
    let exists = |machine: &&Machine| {
        machine.unlisted_since.is_none()
            || machine.host(state).is_none_or(|host| host.agent_connected)
    };
    group
        .max_hosts
        .saturating_sub(group.machines.iter().filter(exists).count())
}

fn example<'a>(state: &'a ClusterState, group: &HostGroup) -> Option<&'a ContainerInstance> {
    group
        .ready(state)
        .into_iter()
        .max_by_key(|host| host.registered_at)
}

/// The next host would probably have the same fault.
fn broken_newest_host<'a>(
    state: &'a ClusterState,
    group: &HostGroup,
) -> Option<&'a ContainerInstance> {
    let host = group
        .machines
        .iter()
        .filter_map(|machine| machine.host(state))
        .max_by_key(|host| host.registered_at)?;
    let has_small_disk = host.disk_pressure
        && state
            .live_tasks_on(&host.id)
            .all(|task| state.is_daemon_task(task));
    (host.agent_connected
        && (has_small_disk || !host.drained_by.is_empty() || host.cluster != group.cluster))
        .then_some(host)
}

fn fits_copy(state: &ClusterState, example: &ContainerInstance, demand: &Demand<'_>) -> bool {
    let larger = with_copies(state, example, 1);
    Scratch::new(&larger).places(demand).take().is_ok()
}

fn unplaced(state: &ClusterState, batches: &[Batch<'_>]) -> usize {
    let mut scratch = Scratch::new(state);
    let mut left = 0;
    for batch in batches {
        let mut places = scratch.places(&batch.demand);
        left += batch.count
            - (0..batch.count)
                .take_while(|_| places.take().is_ok())
                .count();
    }
    left
}

fn daemon_reservation(state: &ClusterState, host: &ContainerInstance) -> Resources {
    let mut reserved = Resources::default();
    for task in state
        .live_tasks_on(&host.id)
        .filter(|task| state.is_daemon_task(task))
    {
        reserved.reserve(&task.reserved);
    }
    reserved
}

/// Returns a state with `count` more hosts like `example`, on which only daemons run.
fn with_copies(state: &ClusterState, example: &ContainerInstance, count: usize) -> ClusterState {
    let mut larger = state.clone();
    // Assume that critical daemons will start, also on a real host that has just joined.
    for service in state
        .services
        .values()
        .filter(|service| service.is_critical())
    {
        larger.services.remove(&service.id);
    }
    let provider = example.attribute(capacity::ATTRIBUTE);
    let mut copy = ContainerInstance {
        status: InstanceStatus::Active,
        host_name: String::new(),
        network_namespace: String::new(),
        disk_pressure: false,
        load: crate::state::container_instance::HostLoad::default(),
        reserved: daemon_reservation(state, example),
        given_attributes: BTreeMap::from_iter(
            provider.map(|name| (capacity::ATTRIBUTE.to_owned(), name.to_owned())),
        ),
        ..example.clone()
    };
    copy.attributes
        .retain(|name, _| !ID_ATTRIBUTES.contains(&name.as_str()));
    for number in 0..count {
        copy.id = ContainerInstanceId::new(format!("planned-{number}"));
        if let Some(network) = state.network.hosts.get(&example.id) {
            larger
                .network
                .hosts
                .insert(copy.id.clone(), Arc::clone(network));
        }
        larger
            .container_instances
            .insert(copy.id.clone(), Arc::new(copy.clone()));
    }
    larger
}

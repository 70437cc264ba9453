//! Chooses a host that the cluster can do without. A provider drains one host at a time.

use super::Pass;
use crate::id::ContainerInstanceId;
use crate::plan::{self, Change};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::document::host_group::Phase;
use crate::state::document::host_patch::HostPatch;
use crate::{ClusterState, cost};

/// These bound the work of one pass.
const MAX_PLANS: usize = 10;
const MAX_PLAN_ROUNDS: usize = 2000;

impl<'a> Pass<'a> {
    pub(super) fn shrink(&mut self, is_short: bool) {
        if !is_short && self.decision.group.count(&[Phase::Draining]) > 0 {
            return;
        }
        // The next drain of `ctl host patch` needs the host that it has just emptied.
        let candidates = if is_short || HostPatch::is_running(self.state) {
            Vec::new()
        } else {
            self.candidates()
        };
        if candidates.is_empty() {
            self.decision.group.surplus_since = None;
            return;
        }
        let since = *self.decision.group.surplus_since.get_or_insert(self.now);
        if self.now.since(since) < self.policy.scale_in_after || self.servers.is_none() {
            return;
        }
        let Some((index, host)) = candidates
            .into_iter()
            .find(|(_, host)| self.drain_succeeds(host))
        else {
            self.decision.group.surplus_since = None;
            return;
        };
        self.decision.group.machines[index].enter(Phase::Draining, self.now);
        let machine = self.decision.group.machines[index].clone();
        self.record(
            &machine,
            "is draining because the cluster's tasks fit without it",
        );
        self.set_status(host, InstanceStatus::Draining);
    }

    /// Returns hosts whose tasks have room elsewhere, the emptiest first, with the index of each machine.
    fn candidates(&self) -> Vec<(usize, &'a ContainerInstance)> {
        let (state, group) = (self.state, &self.decision.group);
        // Without its last host, the provider would buy another one to learn again that a task does not fit.
        if group.ready(state).len() <= self.floor().max(usize::from(self.has_eligible_tasks())) {
            return Vec::new();
        }
        let min_age = self.scaling.warmup().max(self.policy.scale_in_after);
        let machines = group.machines.iter().enumerate();
        let mut hosts: Vec<_> = machines
            .filter(|(_, machine)| {
                machine.unlisted_since.is_none() && self.now.since(machine.since) >= min_age
            })
            .filter_map(|(index, machine)| Some((index, machine.host(state)?)))
            .filter(|(_, host)| {
                host.takes_tasks() && self.obstacle(host).is_none() && !is_deploying(state, host)
            })
            .collect();
        hosts.sort_by_key(|(_, host)| (host.reserved.memory_mib, host.reserved.cpu_units));
        let spare = hosts
            .into_iter()
            .filter(|(_, host)| cost::unplaced(state, &[*host]).is_none());
        spare.take(MAX_PLANS).collect()
    }

    /// Simulates the drain. The host must end up empty, and each of its services complete, without ever losing its last task.
    fn drain_succeeds(&self, host: &ContainerInstance) -> bool {
        let state = self.state;
        let change = Change {
            drained: vec![host.id.clone()],
            ..Change::default()
        };
        let mut rounds = 0..MAX_PLAN_ROUNDS;
        let Ok(plan) = plan::foresee(state, &host.cluster, change, self.now, || {
            rounds.next().is_some()
        }) else {
            return false;
        };
        let moved = state
            .live_tasks_on(&host.id)
            .filter(|task| !state.is_daemon_task(task));
        let mut outcomes = moved.filter_map(|task| plan.services.get(&task.service_id()?));
        plan.state.count_live_tasks_on(&host.id) == 0
            && outcomes.all(|outcome| outcome.unfinished.is_none() && outcome.fewest > 0)
    }

    /// Returns why a host must not be removed.
    pub(super) fn obstacle(&self, host: &ContainerInstance) -> Option<String> {
        if self.servers.into_iter().flatten().any(|server| {
            [&host.address, &host.network_namespace, &host.host_name].contains(&server)
        }) {
            Some("it runs a server".to_owned())
        } else if host.cluster != self.policy.cluster {
            Some(format!("it is in cluster {}", host.cluster))
        } else {
            workload(self.state, host, self.now)
        }
    }
}

/// Describes something on a host that a drain cannot move.
pub(super) fn workload(
    state: &ClusterState,
    host: &ContainerInstance,
    now: crate::Timestamp,
) -> Option<String> {
    let has_load_balancer = state.load_balancer_nodes.values().any(|node| {
        (!host.network_namespace.is_empty() && node.network_namespace == host.network_namespace)
            || host
                .address
                .parse()
                .is_ok_and(|address| node.location.addresses.contains(&address))
    });
    if has_load_balancer {
        return Some("it runs a load balancer".to_owned());
    }
    stored_data(state, &host.id).or_else(|| {
        state.live_tasks_on(&host.id).find_map(|task| {
            let definition = state.task_definitions.get(&task.task_definition);
            let reason = if task.protection(now).is_some() {
                "is protected"
            } else if task.service.is_none() {
                "belongs to no service"
            } else if !state.is_daemon_task(task)
                && definition?.content.writable_host_path().is_some()
            {
                "writes to a host path"
            } else {
                return None;
            };
            Some(format!("its task {:.8} {reason}", task.id.as_str()))
        })
    })
}

/// Describes data that would be lost with a host.
pub(super) fn stored_data(state: &ClusterState, host: &ContainerInstanceId) -> Option<String> {
    if let Some((id, _)) = state
        .volumes
        .iter()
        .find(|(_, volume)| volume.container_instance == *host)
    {
        return Some(format!("it has volume {}", id.name));
    }
    if let Some(volume) = state.volumes_protected_by(host).next() {
        return Some(format!("it has the snapshots of volume {}", volume.name));
    }
    if state.check_snapshots_are_expendable(host).is_err() {
        return Some("it has volume snapshots that do not expire".to_owned());
    }
    if let Some(project) = crate::state::document::project::with_data_on(state, host) {
        return Some(format!("it has files of project {project}"));
    }
    let mut services = state.active_services();
    let pinned = services.find(|service| service.pinned_to.as_ref() == Some(host))?;
    Some(format!("service {} is pinned to it", pinned.id.service))
}

fn is_deploying(state: &ClusterState, host: &ContainerInstance) -> bool {
    let mut services = state
        .live_tasks_on(&host.id)
        .filter_map(|task| state.service_of(task));
    services.any(|service| service.deployment_in_progress().is_some())
}

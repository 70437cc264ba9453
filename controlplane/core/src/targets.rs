//! Load balancer targets, derived from listeners, services and tasks.
//!
//! A task is a target from RUNNING until it is asked to stop, and then it drains. Targets are not stored, so they
//! cannot be left behind.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use crate::Timestamp;
use crate::fitness::passes_checks;
use crate::id::{DeploymentId, TargetGroupName, TaskId};
use crate::resources::Protocol;
use crate::state::ClusterState;
use crate::state::diff;
use crate::state::keys::SitePart;
use crate::state::service::{GroupCheck, Service};
use crate::state::target_group::TargetGroup;
use crate::state::task::{DesiredStatus, LastStatus, Task};

/// How long requests may continue on a stopping task, wherever the default is not ELB's.
pub const DRAIN_SECONDS: u32 = 90;
/// The deregistration delay of a new target group.
pub const ELB_DRAIN_SECONDS: u32 = 300;
/// Longer than an application server takes to restart. A site must not hang for a dependency that it may not even need.
const DEPENDENCY_HOLD: Duration = Duration::from_secs(15);
const DELAY: &str = "deregistration_delay.timeout_seconds";
const CONNECTION_TERMINATION: &str = "deregistration_delay.connection_termination.enabled";

/// One port of one task in a target group.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    pub task: TaskId,
    pub address: String,
    pub port: u16,
    /// Set in a UDP or TCP_UDP group. A dynamic host port differs between the two protocols.
    pub udp_port: Option<u16>,
    /// The deadline for in-flight requests. While it is set, the target receives no new requests.
    pub draining_until: Option<Timestamp>,
    /// The host's agent is unresponsive. Either the host or just the agent may be down.
    pub suspect: bool,
    /// The availability zone of its host; empty when that is not known.
    pub zone: String,
    /// The deployment that started the task. Responses and latencies are attributed to it.
    pub deployment: Option<DeploymentId>,
    /// The check of its revision, if the group has another one by now.
    pub check: Option<GroupCheck>,
}

/// A target group and its current targets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupTargets {
    pub group: Arc<TargetGroup>,
    /// The deployment that requests are counted for: the primary one of the group's service.
    pub deployment: Option<DeploymentId>,
    pub targets: Vec<Target>,
    /// Requests are held until this time, even if targets are available.
    pub paused_until: Option<Timestamp>,
    /// Its service scales to zero, or is in a deployment that stops first, so requests must wait for a task to start.
    pub holds_requests: bool,
    /// Load balancers cut nothing at the drain deadline. The task gets its stop signal, and closes its connections itself.
    pub keeps_connections: bool,
    /// Its responses decide about the deployment of another service.
    pub is_watched: bool,
}

/// Returns the target groups that were created, modified or deleted between two states.
pub fn changed_settings<'a>(
    before: &'a ClusterState,
    after: &'a ClusterState,
) -> impl Iterator<Item = &'a TargetGroupName> {
    diff::entries(&before.target_groups, &after.target_groups).map(|(name, _)| name)
}

/// Returns the target groups whose services or tasks differ between two states.
#[must_use]
pub fn changed_groups<'a>(
    before: &'a ClusterState,
    after: &'a ClusterState,
) -> BTreeSet<&'a TargetGroupName> {
    let changed = after.services.changes_since(&before.services);
    let mut services = Vec::from_iter(changed.flat_map(|(old, new)| old.into_iter().chain(new)));

    if !after.target_groups.is_empty() {
        let tasks = diff::entries(&before.tasks, &after.tasks);
        services.extend(tasks.filter_map(|(_, task)| after.service_of(task)));
    }
    let services = BTreeMap::from_iter(
        services
            .into_iter()
            .map(|service| (Arc::as_ptr(service), service)),
    )
    .into_values();
    let mut groups = BTreeSet::new();
    for service in services {
        groups.extend(service.all_target_groups());
        if service.deployments.len() > 1 {
            groups.extend(
                after
                    .fronts_of(service)
                    .flat_map(|front| front.spec.target_groups()),
            );
        }
    }
    groups
}

/// Returns one target group with its targets.
#[must_use]
pub fn of_group(state: &ClusterState, group: &Arc<TargetGroup>) -> GroupTargets {
    let (name, spec) = (&group.name, &group.spec);
    let mut entry = GroupTargets {
        group: Arc::clone(group),
        deployment: None,
        targets: Vec::new(),
        paused_until: None,
        holds_requests: false,
        keeps_connections: false,
        is_watched: false,
    };

    for service in state.services_of_group(name) {
        entry.deployment = Some(service.primary().id);
        entry.holds_requests |= state.idle_timeout(service).is_some();
        entry.holds_requests |= service.spec.has_safe_defaults() && service.is_restarting();
        entry.keeps_connections = signals_early(state, service, name)
            || !(spec.protocol.is_http()
                || spec.protocol.has_udp()
                || spec
                    .declared
                    .attributes
                    .contains_key(CONNECTION_TERMINATION));
        entry.paused_until = entry.paused_until.max(service.paused_until);
        entry.targets.extend(targets_of(state, service, name));

        for backend in state.siblings(service, SitePart::Deploying) {
            entry.is_watched |= backend.fails_on_errors();
            entry.paused_until = entry.paused_until.max(hold_for(state, backend, service));
        }
    }
    entry
}

/// Returns until when the requests to `front` wait, because its dependency `backend` has stopped its old task and has no new one yet.
fn hold_for(state: &ClusterState, backend: &Service, front: &Service) -> Option<Timestamp> {
    let is_needed = backend
        .primary()
        .terms
        .dependents
        .contains(&front.id.service);
    let mut live = state.live_tasks_of(&backend.id);
    if !is_needed
        || !backend.is_restarting()
        || live.any(|task| passes_checks(state, backend, task))
    {
        return None;
    }

    let tasks = state.known_tasks_of(&backend.id);
    let stopped_at = tasks
        .filter(|task| !backend.is_primary(task))
        .filter_map(|task| task.stopping_at)
        .max()?;
    Some(stopped_at.after(DEPENDENCY_HOLD))
}

/// Returns the targets that `service` has in `group`.
pub fn targets_of(
    state: &ClusterState,
    service: &Service,
    group: &TargetGroupName,
) -> impl Iterator<Item = Target> {
    let keeps_last = serves_while_stopping(state, service, group);
    let tasks = state
        .live_tasks_of(&service.id)
        .filter(move |task| is_target(task) || (keeps_last && task.was_healthy));
    let spec = state.target_groups.get(group).map(|group| &group.spec);
    let has_udp = spec.is_some_and(|spec| spec.protocol.has_udp());
    tasks.filter_map(move |task| {
        let (_, balancer) = service.routes_to(task).find(|(own, _)| *own == group)?;
        let instance = state.container_instances.get(&task.container_instance)?;
        let host_port =
            |protocol| task.host_port(&balancer.container_name, protocol, balancer.container_port);
        let routing = service
            .deployment_of(task)
            .and_then(|own| own.routing.as_ref());
        let check =
            routing.and_then(|routing| routing.checks.get(balancer.group(task.is_alternate())));
        let udp_port = has_udp.then(|| host_port(Protocol::Udp)).flatten();
        Some(Target {
            task: task.id.clone(),
            address: instance.address.clone(),
            port: host_port(Protocol::Tcp).or(udp_port)?,
            udp_port,
            check: check
                .filter(|own| {
                    spec.is_some_and(|spec| !own.is_equivalent(&GroupCheck::from_group(spec)))
                })
                .cloned(),
            draining_until: task.draining_until.filter(|_| !keeps_last),
            suspect: !instance.agent_connected,
            deployment: task.deployment(),
            zone: instance
                .attribute("ecs.availability-zone")
                .map(str::to_owned)
                .unwrap_or_default(),
        })
    })
}

/// Returns whether a task may be signalled while connections without a request are open. Otherwise they get the whole deregistration
/// delay, as in ECS, which also applies to a delay that a user has chosen.
pub(crate) fn signals_early(
    state: &ClusterState,
    service: &Service,
    group: &TargetGroupName,
) -> bool {
    let definition = state.task_definitions.get(&service.spec.task_definition);
    let is_compose =
        definition.is_some_and(|definition| definition.content.compose_project().is_some());
    state.target_groups.get(group).is_some_and(|group| {
        let has_default_delay = group.spec.deregistration_delay == ELB_DRAIN_SECONDS
            && !group.spec.declared.attributes.contains_key(DELAY);
        !group.spec.protocol.has_udp()
            && (is_compose || (has_default_delay && service.spec.has_safe_defaults()))
    })
}

/// Returns whether a TCP group keeps its stopping tasks because no other runs. A database then accepts connections while its agent waits
/// for a long query.
pub(crate) fn serves_while_stopping(
    state: &ClusterState,
    service: &Service,
    group: &TargetGroupName,
) -> bool {
    let queues = state
        .target_groups
        .get(group)
        .is_some_and(|group| group.spec.capacity.waiting_seconds > 0);
    !state.is_http_group(group)
        && !queues
        && service.spec.desired_count > 0
        && signals_early(state, service, group)
        && state.live_tasks_of(&service.id).all(|task| {
            task.desired_status == DesiredStatus::Stopped || task.last_status == LastStatus::Pending
        })
}

fn is_target(task: &Task) -> bool {
    task.is_running() || task.draining_until.is_some()
}

impl ClusterState {
    /// Returns the target groups that send requests to a task while it runs: those of its revision.
    pub fn target_groups_of(&self, task: &Task) -> impl Iterator<Item = &TargetGroupName> {
        let service = self.service_of(task).into_iter();
        service.flat_map(move |service| service.target_groups_of(task))
    }

    /// Returns the drain deadline for a task stopped now, or `None` if no load balancer can have sent it a request.
    pub(crate) fn drain_deadline(&self, id: &TaskId, at: Timestamp) -> Option<Timestamp> {
        let task = self
            .tasks
            .get(id)
            .filter(|task| task.last_status == LastStatus::Running)?;
        if self.load_balancer_nodes.is_empty() {
            return None;
        }
        let groups = self.target_groups_of(task);
        let groups = groups.filter_map(|name| self.target_groups.get(name));
        let longest = groups.map(|group| group.deregistration_delay()).max()?;
        Some(at.after(longest))
    }
}

//! Decides whether a service's task counts as healthy.

pub mod first_start;
pub mod ports;

use std::time::Duration;

use crate::Timestamp;
use crate::state::ClusterState;
use crate::state::service::retry::FAILED_START_WINDOW;
use crate::state::service::{Service, ServiceLoadBalancer};
use crate::state::task::{DesiredStatus, HealthStatus, LastStatus, TargetHealth, Task};

/// How long a task with no load balancer or health check must run before it counts towards the minimum healthy percent.
pub(crate) const PROBATION: Duration = Duration::from_secs(40);
/// The same with a minimum ready time, for which a deployment keeps its old tasks anyway.
const SHORT_PROBATION: Duration = Duration::from_secs(2);

/// How long an agent may be disconnected before its tasks count as lost, unless there is another health signal. See
/// docs/design/0008.
const TASK_LOST_AFTER: Duration = Duration::from_secs(3);

/// A task's health, as its service sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Fitness {
    /// Not RUNNING yet, or not checked yet.
    Pending,
    Healthy,
    /// Contains ECS's stopped reason for the failed check.
    Unhealthy(String),
    /// The task's health is unknown because its agent is disconnected. It may still be running normally.
    Lost(String),
}

/// Evaluates a task of `service` whose desired status is RUNNING.
///
/// Uses target health and container health checks where configured. With neither, uses the time that the task has been
/// RUNNING.
#[must_use]
pub fn fitness(state: &ClusterState, service: &Service, task: &Task, now: Timestamp) -> Fitness {
    judge(state, service, task, now).0
}

/// Returns whether a task is running, is meant to keep running, and passed its last reported checks.
#[must_use]
pub fn passes_checks(state: &ClusterState, service: &Service, task: &Task) -> bool {
    task.is_running()
        && matches!(
            check_result(state, service, task),
            CheckResult::Healthy | CheckResult::Unchecked
        )
}

/// Returns how long a task without health checks must run before it counts as healthy.
pub(crate) fn probation(state: &ClusterState, service: &Service) -> Duration {
    // Servers of 0.5.0 must reach the same result in `apply`.
    if !state.settings.has_safe_defaults || service.spec.rollout.min_ready_seconds.unwrap_or(0) == 0
    {
        PROBATION
    } else if service.failed_starts > 0 {
        // A healthy task ends the backoff.
        FAILED_START_WINDOW
    } else {
        SHORT_PROBATION
    }
}

/// Returns when a task without health checks starts to count as healthy. No report marks that moment.
pub(crate) fn healthy_by_time(
    state: &ClusterState,
    service: &Service,
    task: &Task,
) -> Option<Timestamp> {
    let unchecked = matches!(check_result(state, service, task), CheckResult::Unchecked);
    let since = task.running_since.filter(|_| unchecked);
    since.map(|since| since.after(probation(state, service)))
}

/// Like [`judge`], but a task in its [`first_start`] is not replaced, and the grace period does not cover the loss of a host. `apply` must not
/// use this, because older logs replay without it.
pub(crate) fn judge_for_replacement(
    state: &ClusterState,
    service: &Service,
    task: &Task,
    now: Timestamp,
) -> (Fitness, Option<Timestamp>) {
    let (fitness, expires_at) = judge(state, service, task, now);
    if matches!(fitness, Fitness::Unhealthy(_))
        && let Some(deadline) =
            first_start::deadline(state, service, task).filter(|deadline| now < *deadline)
    {
        return (
            Fitness::Pending,
            expires_at.into_iter().chain([deadline]).min(),
        );
    }

    if fitness == Fitness::Pending
        && let Some(host) = state
            .container_instances
            .get(&task.container_instance)
            .filter(|host| !host.agent_connected)
        && matches!(
            check_result(state, service, task),
            CheckResult::Unhealthy(_)
        )
    {
        let lost_at = host.connection_changed_at.after(TASK_LOST_AFTER);
        if !now.awaits(lost_at, TASK_LOST_AFTER) {
            return (lost(task), None);
        }
        return (fitness, expires_at.into_iter().chain([lost_at]).min());
    }
    (fitness, expires_at)
}

fn lost(task: &Task) -> Fitness {
    Fitness::Lost(format!(
        "The agent of container instance {} has been silent for too long",
        task.container_instance
    ))
}

/// Evaluates a task. Also returns when the result expires if the state does not change, or `None` if it never does.
fn judge(
    state: &ClusterState,
    service: &Service,
    task: &Task,
    now: Timestamp,
) -> (Fitness, Option<Timestamp>) {
    if task.desired_status != DesiredStatus::Running {
        return (Fitness::Pending, None);
    }
    let given_up_at = given_up_at(state, service, task);
    if given_up_at.is_some_and(|at| !now.awaits(at, TASK_LOST_AFTER)) {
        return (lost(task), None);
    }
    if task.last_status != LastStatus::Running {
        return (Fitness::Pending, given_up_at);
    }
    let since = task.running_since.unwrap_or(now);
    let grace = Duration::from_secs(service.spec.health_check_grace_period_seconds.into());
    let grace_ends = since.after(grace);
    let probation = probation(state, service);
    let (fitness, until) = match check_result(state, service, task) {
        CheckResult::Unhealthy(_) if now.distance(since) < grace => {
            (Fitness::Pending, Some(grace_ends))
        }
        CheckResult::Unhealthy(reason) => (Fitness::Unhealthy(reason), None),
        CheckResult::Unchecked if now.distance(since) < probation => {
            (Fitness::Pending, Some(since.after(probation)))
        }
        CheckResult::Unchecked | CheckResult::Healthy => (Fitness::Healthy, None),
        CheckResult::Pending => (Fitness::Pending, None),
    };
    (fitness, until.into_iter().chain(given_up_at).min())
}

/// Returns when a task with a disconnected agent counts as lost. Running load balancer targets are exempt, because
/// health checks show directly whether they still respond.
fn given_up_at(state: &ClusterState, service: &Service, task: &Task) -> Option<Timestamp> {
    let instance = state.container_instances.get(&task.container_instance)?;
    let unseen = service.balancers_of(task).is_empty() || task.last_status < LastStatus::Running;
    (!instance.agent_connected && unseen)
        .then(|| instance.connection_changed_at.after(TASK_LOST_AFTER))
}

/// The combined result of a task's health checks, independent of time.
enum CheckResult {
    Unchecked,
    Pending,
    Healthy,
    Unhealthy(String),
}

fn check_result(state: &ClusterState, service: &Service, task: &Task) -> CheckResult {
    let definition = state.task_definitions.get(&task.task_definition);
    // As in ECS, only essential containers determine a task's health.
    let checked = definition.is_some_and(|definition| definition.is_checked());
    if checked && task.health == HealthStatus::Unhealthy {
        return CheckResult::Unhealthy("Task failed container health checks".to_owned());
    }
    let mut pending =
        (checked && task.health != HealthStatus::Healthy) || task.awaited_ports().is_some();
    let extensions = definition.and_then(|definition| definition.content.extensions.as_ref());
    let optional_ports = extensions.map_or(&[][..], |extensions| &extensions.optional_ports);
    let balancers = service.balancers_of(task);
    let is_healthy = |balancer: &ServiceLoadBalancer| {
        matches!(
            task.target_health.get(balancer.group(task.is_alternate())),
            Some(TargetHealth::Healthy)
        )
    };
    // If all of several ports are optional, one of them must pass.
    let is_unreachable = balancers.len() > 1 && !balancers.iter().any(is_healthy);
    let is_optional =
        |balancer: &ServiceLoadBalancer| optional_ports.contains(&balancer.container_port);
    let counts_optional = is_unreachable && balancers.iter().all(is_optional);
    let required = balancers
        .iter()
        .filter(|balancer| counts_optional || !is_optional(balancer));
    for group in required.map(|balancer| balancer.group(task.is_alternate())) {
        match task.target_health.get(group) {
            Some(TargetHealth::Healthy) => {}
            Some(TargetHealth::Initial { .. }) | None => pending = true,
            Some(TargetHealth::Unhealthy { .. }) => {
                let arn = state.arns().target_group(group);
                return CheckResult::Unhealthy(format!(
                    "Task failed ELB health checks in (target-group {arn})"
                ));
            }
        }
    }
    if pending {
        CheckResult::Pending
    } else if checked || !balancers.is_empty() {
        CheckResult::Healthy
    } else {
        CheckResult::Unchecked
    }
}

impl ClusterState {
    /// Returns whether a task passes every check that its service has.
    pub(crate) fn is_healthy(&self, task: &Task, at: Timestamp) -> bool {
        let service = self.service_of(task);
        service.is_some_and(|service| fitness(self, service, task, at) == Fitness::Healthy)
    }
}

//! Keeps a service at its desired count and rolls it from one task definition to the next.
//!
//! Each pass examines the whole service, and:
//!
//! - Starts the primary deployment's missing tasks, up to the ceiling. Until the primary has taken over, it also
//!   replaces tasks that older deployments lose.
//! - Stops old tasks, unhealthy tasks and tasks on draining instances, down to the floor. A healthy task stops
//!   only if its successor has `room`.
//!
//! The floor is `minimumHealthyPercent` of the desired count, rounded up. A healthy task stops only if at least that
//! many healthy tasks remain. Unhealthy tasks stop first. If no task is healthy, they keep running until one must make
//! room, because they may still be serving requests. The ceiling is `maximumPercent` of the desired count, rounded
//! down.
//!
//! Restart, failover, scaling, draining and rollout all use this code path. See "Deploy Amazon ECS services by
//! replacing tasks". The other strategies use it to maintain two `sides`, and shift traffic in `steps`.
//! [`crate::verdict`] aborts failing deployments.

pub mod analysis;
pub mod crashes;
mod daemon;
pub mod evidence;
pub(crate) mod handover;
mod incumbent;
pub mod losses;
mod pass;
mod placement;
pub mod prefetch;
pub(crate) mod probation;
pub mod provisioning;
mod queue;
mod rebalance;
mod replicas;
mod resting;
mod room;
mod sides;
pub(crate) mod steps;
pub mod trial;
mod turns;
pub mod versions;
pub mod waits;
pub(crate) mod withholding;

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::{ContainerInstanceId, DeploymentId, ServiceId, TaskId};
use crate::scheduler::Scratch;
use crate::state::service::{
    Counts, Deployment, DeploymentConfiguration, Service, ServiceStatus, circuit_breaker,
};
use crate::state::task::{DesiredStatus, NewTask, StopCode, TaskService};
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, Command, Rejection, Timestamp};
use evidence::Evidence;
pub(crate) use incumbent::{incumbent, incumbent_of_next};
use pass::Pass;
pub use queue::Queue;
pub(crate) use queue::have_same_needs;
pub use rebalance::move_task;
pub use resting::Resting;
use room::Moves;
pub use turns::Turns;

/// External inputs to a pass: fresh IDs and load balancer counters.
pub trait PassInputs {
    /// Returns a new, unique task ID.
    fn task_id(&mut self) -> TaskId;
    /// Returns a new, unique deployment ID.
    fn deployment_id(&mut self) -> DeploymentId;
    /// Returns a deployment's request counts so far.
    fn counts(&self, deployment: DeploymentId) -> Counts;
    /// Returns what the leader has observed of a deployment.
    fn evidence(&self, _deployment: &Deployment) -> Evidence {
        Evidence::default()
    }
}

/// The result of one pass.
#[derive(Debug)]
pub struct Step {
    pub commands: Vec<Command>,
    pub rest: Rest,
}

/// How long passes can skip a service, provided that it, its tasks and their instances' status do not change.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rest {
    /// The service has work to do, or is waiting for capacity that others may free.
    No,
    Until(Timestamp),
    UntilChange,
}

/// Runs one reconciliation pass over `service`.
pub fn advance(
    state: &ClusterState,
    scratch: &mut Scratch<'_>,
    service: &Arc<Service>,
    now: Timestamp,
    outside: &mut impl PassInputs,
) -> Step {
    if service.status == ServiceStatus::Inactive {
        return Step {
            commands: Vec::new(),
            rest: Rest::UntilChange,
        };
    }
    if circuit_breaker::is_open(service) {
        let command = Command::FailDeployment {
            service: service.id.clone(),
            deployment: service.primary().id,
            rollback: outside.deployment_id(),
            at: now,
        };
        return Step {
            commands: vec![command],
            rest: Rest::No,
        };
    }
    let old_side = sides::old_side(state, service);
    let old = old_side.as_ref().map(|side| Pass::new(state, side, now));
    let mut pass = Pass::new(state, service, now);
    let evidence = if service.is_changing_version() {
        outside.evidence(service.primary())
    } else {
        Evidence::default()
    };
    let hold = waits::hold(state, service, &evidence, now);
    let handover = handover::complete_at(&pass, hold);
    let has_taken_over = handover.is_some_and(|at| !now.awaits(at, handover::WITHDRAWAL_TIME));
    pass.until = pass.until.into_iter().chain(handover).min();
    if let Some(wait) = hold {
        pass.extend_trial();
        pass.defers_stops |= wait == waits::Wait::Baseline;
    }
    if let Some(command) = withholding::switch(state, service, &evidence, now) {
        return Step {
            commands: vec![command],
            rest: Rest::No,
        };
    }
    if let Some(reach) = &pass.reach {
        return daemon::advance(scratch, &pass, reach, outside);
    }

    let mut moves = Moves::default();
    let abandoned = sides::abandoned(state, service, now);
    if !abandoned.is_empty() {
        moves
            .commands
            .push(stop(pass.scaling_reason(), abandoned, now));
    }
    // The side that currently serves traffic gets capacity first.
    for side in old.iter().chain([&pass]) {
        placement::start_and_stop(scratch, service, side, outside, &mut moves);
    }
    let Moves {
        mut commands,
        problem,
        awaits_room,
    } = moves;
    if let Some(message) = problem.filter(|message| service.problem.as_ref() != Some(message)) {
        commands.push(Command::ReportProblem {
            service: service.id.clone(),
            message,
            at: now,
        });
    }
    if hold.is_none() {
        commands.extend(steps::next(state, service, now, outside));
    }
    if commands.is_empty() {
        commands.extend(conclude(&pass, has_taken_over, outside));
    }
    let rest = if commands.is_empty() && !awaits_room {
        old.iter().map(Pass::rest).fold(pass.rest(), Rest::min)
    } else {
        Rest::No
    };
    if commands.is_empty() {
        return rebalance::advance(scratch, &pass, rest, outside);
    }
    Step { commands, rest }
}

/// Returns when the passage of time will next change a service's evaluation. Also works for services that are waiting
/// for capacity, which are never skipped.
pub(crate) fn next_change(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
) -> Option<Timestamp> {
    Pass::new(state, service, now).until
}

pub(crate) fn new_task(
    id: TaskId,
    service: &Service,
    deployment: &Deployment,
    definition: &TaskDefinition,
    container_instance: ContainerInstanceId,
) -> NewTask {
    let settings = &service.spec.settings;
    let former = deployment
        .connectivity
        .as_ref()
        .map(|connectivity| connectivity.within(settings));
    NewTask {
        id,
        cluster: service.id.cluster.clone(),
        task_definition: deployment.task_definition.clone(),
        container_instance,
        service: Some(TaskService {
            name: service.id.service.clone(),
            deployment: deployment.id,
            stands_in: deployment.id != service.primary().id,
            alternate: deployment.alternate,
        }),
        group: None,
        started_by: Some(deployment.id.to_string()),
        overrides: Vec::new(),
        settings: former
            .as_ref()
            .unwrap_or(settings)
            .of_task(&service.id, definition),
    }
}

fn stop(reason: String, tasks: Vec<TaskId>, at: Timestamp) -> Command {
    Command::StopTasks {
        tasks,
        code: StopCode::ServiceSchedulerInitiated,
        reason,
        at,
    }
}

/// Returns the status transition, if any, for a service with nothing left to start or stop.
fn conclude(pass: &Pass<'_>, has_taken_over: bool, outside: &impl PassInputs) -> Option<Command> {
    let (state, service) = (pass.state, pass.service);
    let id: ServiceId = service.id.clone();
    if service.status == ServiceStatus::Draining {
        let gone = state
            .live_tasks_of(&id)
            .all(|task| task.instruction() == DesiredStatus::Stopped);
        return gone.then_some(Command::FinishServiceDeletion {
            service: id,
            at: pass.now,
        });
    }
    let primary = service.primary();
    let complete = || Command::CompleteDeployment {
        service: id.clone(),
        deployment: primary.id,
        counts: outside.counts(primary.id),
        at: pass.now,
    };
    if service.deployment_in_progress().is_some() {
        let progress = &primary.progress;
        let waits = progress.paused || progress.activity().is_some() || pass.on_trial;
        let is_done = has_taken_over || !waits && (pass.settled() || pass.succeeds_early());
        return is_done.then(complete);
    }
    // The command comes a second time, with the final counts.
    if service.is_retiring() {
        return (!pass.on_trial && !state.has_old_tasks_to_stop(service)).then(complete);
    }
    (pass.settled() && !service.steady).then_some(Command::ReportSteadyState {
        service: id,
        at: pass.now,
    })
}

/// Rejects a start that was decided on a stale snapshot and would now exceed the ceiling.
pub(crate) fn check_ceiling(state: &ClusterState, tasks: &[NewTask]) -> Result<(), Rejection> {
    let Some((first, of)) = tasks
        .first()
        .and_then(|task| Some((task, task.service.as_ref()?)))
    else {
        return Ok(());
    };
    let id = ServiceId::new(&first.cluster, of.name.clone());
    if tasks
        .iter()
        .any(|task| task.cluster != first.cluster || task.service.as_ref() != Some(of))
    {
        return Err(Rejection::stale(
            "tasks of several services cannot be started as one",
        ));
    }
    let has_room = |service: &Service| {
        let old_side = sides::old_side(state, service).filter(|_| of.stands_in);
        let side = old_side.as_ref().unwrap_or(service);
        Pass::new(state, side, Timestamp::default()).ceiling_kept_with(tasks.len())
    };
    match state.services.get(&id) {
        Some(service) if has_room(service) => Ok(()),
        Some(_) | None => Err(Rejection::stale(format!(
            "service {id} has as many tasks as it may"
        ))),
    }
}

/// Rejects a stop that was decided on a stale snapshot and would now violate the floor.
pub(crate) fn check_floor(
    state: &ClusterState,
    tasks: &[TaskId],
    at: Timestamp,
) -> Result<(), Rejection> {
    let of = |task: &TaskId| state.tasks.get(task).and_then(|task| task.service_id());
    let leaving: BTreeSet<_> = tasks.iter().collect();
    for id in tasks.iter().filter_map(of).collect::<BTreeSet<_>>() {
        let keeps_floor = |side: &Service| Pass::new(state, side, at).floor_kept_without(&leaving);
        let kept = |service: &Arc<Service>| {
            keeps_floor(service) && sides::old_side(state, service).iter().all(keeps_floor)
        };
        if !state.services.get(&id).is_some_and(kept) {
            return Err(Rejection::stale(format!(
                "service {id} cannot spare these tasks now"
            )));
        }
    }
    Ok(())
}

/// Returns a service's floor (minimum healthy tasks) and ceiling (maximum tasks that are meant to run).
#[must_use]
pub fn floor_and_ceiling(desired: u32, configuration: DeploymentConfiguration) -> (usize, usize) {
    let floor = (desired * configuration.minimum_healthy_percent).div_ceil(100);
    let ceiling = desired * configuration.maximum_percent / 100;
    (floor as usize, ceiling as usize)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_floor_rounds_up_and_the_ceiling_down() {
        let configuration = |minimum_healthy_percent, maximum_percent| DeploymentConfiguration {
            minimum_healthy_percent,
            maximum_percent,
            circuit_breaker: None,
        };
        assert_eq!(floor_and_ceiling(3, configuration(50, 150)), (2, 4));
        assert_eq!(floor_and_ceiling(10, configuration(100, 120)), (10, 12));
        assert_eq!(floor_and_ceiling(1, configuration(100, 150)), (1, 1));
        assert_eq!(floor_and_ceiling(0, configuration(100, 200)), (0, 0));
    }
}

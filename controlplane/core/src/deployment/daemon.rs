//! Reconciles a daemon: one task on each matching instance, and none elsewhere.
//!
//! ```text
//! start   on each instance that has none of the daemon's tasks, not even a stopping one
//! stop    unhealthy tasks; old tasks, down to the floor; tasks on a draining instance, after all others there
//! ```
//!
//! An instance whose agent is disconnected keeps its task and is not counted, because no other instance can replace it.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::pass::{Member, Pass};
use super::{PassInputs, Rest, Step, conclude, new_task, steps, stop};
use crate::fitness::Fitness;
use crate::id::{ContainerInstanceId, TaskId};
use crate::scheduler::daemon::DaemonScope;
use crate::scheduler::{Ineligible, Kind, Scratch};
use crate::state::container_instance::ContainerInstance;
use crate::state::service::Scheduling;
use crate::state::task::{DesiredStatus, Task};
use crate::volumes::writers;
use crate::wording::SCALING_ACTIVITY;
use crate::{Command, Timestamp};

/// Caps the backoff after failed starts. It is lower than for replica services, because one bad instance delays all the
/// others.
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Runs one reconciliation pass over a daemon.
pub(super) fn advance(
    scratch: &mut Scratch<'_>,
    pass: &Pass<'_>,
    reach: &DaemonScope<'_>,
    outside: &mut impl PassInputs,
) -> Step {
    let mut look = DaemonPass {
        pass,
        reach,
        commands: Vec::new(),
        stops: BTreeMap::new(),
        problem: None,
        rest: pass.until.map_or(Rest::UntilChange, Rest::Until),
        waits: false,
    };
    let count = reach.count();
    if count == pass.service.spec.desired_count {
        look.replace_old(scratch);
    } else {
        // This pass's floor is stale. Still start tasks immediately, before replica services take the capacity.
        let service = pass.service.id.clone();
        look.commands
            .push(Command::SetDaemonCount { service, count });
    }
    look.start(scratch, outside);
    look.stop_unhealthy();
    look.stop_elsewhere();
    look.end_drains();
    look.finish(outside)
}

struct DaemonPass<'p, 'a> {
    pass: &'p Pass<'a>,
    reach: &'p DaemonScope<'a>,
    commands: Vec<Command>,
    /// Tasks to stop, grouped by stop reason.
    stops: BTreeMap<String, Vec<TaskId>>,
    problem: Option<String>,
    rest: Rest,
    /// Whether the rollout must stay in progress even if all counted instances are up to date.
    waits: bool,
}

impl DaemonPass<'_, '_> {
    fn start(&mut self, scratch: &mut Scratch<'_>, outside: &mut impl PassInputs) {
        let Pass {
            state,
            service,
            now,
            ..
        } = *self.pass;
        let (deployment, retry_at) = match (
            self.pass.failed() || self.pass.is_held(),
            self.pass.incumbent,
        ) {
            (false, _) => (service.primary(), service.retry_at),
            (true, Some(incumbent)) => (incumbent, service.older_starts.retry_at),
            (true, None) => return,
        };
        let latest = deployment.failed_at.map(|at| at.after(MAX_PAUSE));
        if self.sleeps_until(retry_at.min(latest).filter(|at| now.awaits(*at, MAX_PAUSE))) {
            return;
        }
        let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
            return;
        };
        let kind = Kind::Deployment(&service.id, deployment.id);
        let needed = definition.reservation();
        let occupied = kind.occupied(state, &service.id.cluster);
        // The instances were selected for the newest revision, but an older one may have stricter requirements.
        let required = service.requirements(deployment.id, definition);
        let can_run = |instance: &ContainerInstance| {
            required
                .iter()
                .all(|requirement| requirement.met_by(instance))
                && !crate::scheduler::lacks_subnet(state, instance, &required)
        };
        let mut tasks = Vec::new();
        for instance in self
            .reach
            .instances()
            .filter(|instance| !occupied.contains(&instance.id) && can_run(instance))
        {
            if service.spec.settings.scheduling == Scheduling::Daemon
                && scratch.awaits_daemon(instance)
            {
                self.lacks_room(&instance.id, Ineligible::AwaitsDaemon);
                continue;
            }
            if let Some(conflict) = writers::conflict(state, service, definition, &instance.id) {
                self.problem = self.problem.take().or(conflict.problem());
                self.rest = Rest::No;
                continue;
            }
            match scratch.take_on(&instance.id, kind, &needed) {
                Ok(()) => tasks.push(new_task(
                    outside.task_id(),
                    service,
                    deployment,
                    definition,
                    instance.id.clone(),
                )),
                Err(ineligible) => self.lacks_room(&instance.id, ineligible),
            }
        }
        if !tasks.is_empty() {
            self.commands.push(Command::StartTasks { tasks, at: now });
        }
    }

    fn replace_old(&mut self, scratch: &Scratch<'_>) {
        let pass = self.pass;
        let primary = pass.service.primary();
        let definition = pass.state.task_definitions.get(&primary.task_definition);
        let Some(definition) = definition.filter(|_| !self.pass.failed() && !pass.is_held()) else {
            return;
        };
        if pass.defers_stops || self.sleeps_until(self.baked_at()) {
            self.waits = true;
            return;
        }
        let needed = definition.reservation();
        // An old task with pending health is assumed to be serving. A new task must be healthy and pass its trial first.
        let serves = |member: &Member<'_>| match member.newest {
            true => member.healthy() && !pass.on_trial,
            false => member.healthy() || member.runs() && member.fitness == Fitness::Pending,
        };
        let serving = pass.members.iter().filter(|member| serves(member)).count();
        let mut spare = serving.saturating_sub(pass.floor);
        let mut spare_healthy = pass.healthy().saturating_sub(pass.floor);
        let is_due = |member: &&Member<'_>| {
            !member.newest && !member.protected && !matches!(member.fitness, Fitness::Unhealthy(_))
        };
        let mut old: Vec<_> = pass.members.iter().filter(is_due).collect();
        old.sort_by_key(|member| (member.healthy(), member.task.created_at, &member.task.id));
        for member in old {
            if (serves(member) && spare == 0) || (member.healthy() && spare_healthy == 0) {
                continue;
            }
            let instance = &pass.state.container_instances[&member.task.container_instance];
            // Keep the old task if the new one would not fit.
            let kind = Kind::Deployment(&pass.service.id, primary.id);
            if let Err(ineligible) =
                scratch.fits_in_place(instance, kind, &member.task.reserved, &needed)
            {
                self.lacks_room(&instance.id, ineligible);
                continue;
            }
            spare -= usize::from(serves(member));
            spare_healthy -= usize::from(member.healthy());
            self.stop(member.task, &format!("{SCALING_ACTIVITY}{})", primary.id));
        }
    }

    /// Returns when the bake time of a rollout's newest tasks ends. First deployments and rollbacks have no bake time.
    fn baked_at(&self) -> Option<Timestamp> {
        let service = self.pass.service;
        let minutes = service.spec.settings.managed_daemon()?.bake_minutes;
        if minutes == 0 || service.deployments.len() == 1 || service.primary().rolls_back {
            return None;
        }
        let newest = self.pass.members.iter().filter(|member| member.newest);
        let since = newest
            .filter_map(|member| member.task.running_since)
            .max()?;
        Some(since.after(Duration::from_secs(60) * minutes))
    }

    fn stop_unhealthy(&mut self) {
        if self.pass.failed() && self.pass.incumbent.is_none() {
            // Nothing would take their place.
            return;
        }
        for member in &self.pass.members {
            if let Fitness::Unhealthy(reason) = &member.fitness {
                self.stop(member.task, reason);
            }
        }
    }

    /// Handles tasks on instances that the daemon does not count.
    fn stop_elsewhere(&mut self) {
        let Pass { state, service, .. } = *self.pass;
        let settled = self.pass.settled();
        for task in state.live_tasks_of(&service.id) {
            if self.reach.counts(task) {
                continue;
            }
            let instance = &state.container_instances[&task.container_instance];
            let is_old = task
                .deployment()
                .is_some_and(|id| id != service.primary().id);
            self.waits |= is_old && state.can_report_stop(task);
            if task.desired_status == DesiredStatus::Stopped {
                continue;
            }
            if !self.reach.matches(instance) {
                self.stop(
                    task,
                    "The daemon is no longer wanted on this container instance",
                );
            } else if !instance.agent_connected {
                if is_old && settled {
                    self.stop(task, "The daemon was updated while the agent of this container instance was silent");
                }
            } else if self.is_last(instance) {
                self.stop(task, "The container instance has been drained");
            } else {
                // Keep polling: this service is not woken when other services' tasks stop.
                self.rest = Rest::No;
                if is_old && settled {
                    let id = &instance.id;
                    self.problem.get_or_insert_with(|| format!("keeps an old task on the draining (container-instance {id}) until the other tasks there have stopped."));
                }
            }
        }
    }

    /// Returns whether all tasks that must stop before this daemon have stopped. Only managed daemons wait for
    /// standalone tasks.
    fn is_last(&self, instance: &ContainerInstance) -> bool {
        let Pass { state, service, .. } = *self.pass;
        let own = &service.spec.settings.scheduling;
        state
            .live_tasks_on(&instance.id)
            .all(|task| match state.service_of(task) {
                Some(other) => other.spec.settings.scheduling.turn() <= own.turn(),
                None => *own == Scheduling::Daemon,
            })
    }

    /// Ends the drains that this daemon caused, on instances where it is healthy again or no longer needed.
    fn end_drains(&mut self) {
        let Pass {
            state,
            service,
            now,
            ..
        } = *self.pass;
        let healthy = self.pass.members.iter().filter(|member| member.healthy());
        let recovered: BTreeSet<_> = healthy
            .map(|member| &member.task.container_instance)
            .collect();
        for instance in state.container_instances.values() {
            let drained = instance.cluster == service.id.cluster
                && instance.drained_by.contains(&service.id.service);
            if drained
                && (recovered.contains(&instance.id)
                    || !service.is_critical()
                    || !self.reach.matches(instance))
            {
                self.commands.push(Command::EndDaemonDrain {
                    service: service.id.clone(),
                    container_instance: instance.id.clone(),
                    at: now,
                });
            }
        }
    }

    /// Returns whether `time` is in the future, and if so schedules a pass for then.
    fn sleeps_until(&mut self, time: Option<Timestamp>) -> bool {
        let time = time.filter(|time| self.pass.now < *time);
        self.rest = self.rest.at_most_until(time);
        time.is_some()
    }

    fn stop(&mut self, task: &Task, reason: &str) {
        self.stops
            .entry(reason.to_owned())
            .or_default()
            .push(task.id.clone());
    }

    fn lacks_room(&mut self, instance: &ContainerInstanceId, ineligible: Ineligible) {
        // Keep polling: other services may free capacity.
        self.rest = Rest::No;
        self.problem.get_or_insert_with(|| {
            format!(
                "was unable to place a task because (container-instance {instance}) {ineligible}."
            )
        });
    }

    fn finish(self, outside: &mut impl PassInputs) -> Step {
        let (service, at) = (self.pass.service, self.pass.now);
        let mut commands = self.commands;
        let stops = self.stops.into_iter();
        commands.extend(stops.map(|(reason, tasks)| stop(reason, tasks, at)));
        let new_problem = self
            .problem
            .filter(|problem| service.problem.as_ref() != Some(problem));
        commands.extend(new_problem.map(|message| Command::ReportProblem {
            service: service.id.clone(),
            message,
            at,
        }));
        commands.extend(steps::next(self.pass.state, service, at, outside));
        if commands.is_empty() && !self.waits {
            commands.extend(conclude(self.pass, false, outside));
        }
        let rest = if commands.is_empty() {
            self.rest
        } else {
            Rest::No
        };
        Step { commands, rest }
    }
}

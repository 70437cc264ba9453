//! Predicts the effect of a change by applying it to a copy of the state and running the leader's passes on it.
//!
//! `plan/hosts.rs` simulates agents and load balancers: tasks start, pass their checks and stop instantly, and every
//! hook succeeds. When no work is left, the clock jumps to the next wake-up time.

pub mod architecture;
mod hosts;
mod volumes;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::deployment::{self, PassInputs, Rest, Resting};
use crate::display::plain_problem;
use crate::id::{ClusterName, ContainerInstanceId, DeploymentId, ServiceId, TaskId};
use crate::scheduler::Scratch;
use crate::state::container_instance::InstanceStatus;
use crate::state::service::{
    Activity, Counts, RolloutState, Service, ServiceStatus, ServiceUpdate,
};
use crate::state::task::{DesiredStatus, Task};
use crate::{ClusterState, Command, Event, Rejection, Timestamp};

/// The changes to simulate, all applied at the same time.
#[derive(Debug, Clone, Default)]
pub struct Change {
    pub update: Option<(ServiceId, ServiceUpdate)>,
    pub drained: Vec<ContainerInstanceId>,
    pub lost: Vec<ContainerInstanceId>,
}

/// The predicted result of a change.
#[derive(Debug)]
pub struct Plan {
    pub moves: Vec<Move>,
    pub milestones: Vec<Milestone>,
    /// The services that the change touches, and those that start or stop tasks meanwhile.
    pub services: BTreeMap<ServiceId, Outcome>,
    /// The final state, which contains every task referenced by `moves`.
    pub state: ClusterState,
    /// Whether the caller stopped the simulation early.
    pub cut_short: bool,
}

/// The start or the stop of a task.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Move {
    /// Moves of one step do not wait for each other.
    pub step: usize,
    /// Total configured wait before this move, such as bake time.
    pub after: Duration,
    pub task: TaskId,
    pub to: DesiredStatus,
}

/// The point at which a deployment reaches a hook, traffic shift or bake time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Milestone {
    /// Shares its numbering with the steps of moves.
    pub step: usize,
    pub after: Duration,
    pub service: ServiceId,
    /// Describes the activity, completing a sentence about the deployment.
    pub activity: String,
}

/// A service's running task counts over the course of the plan.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Outcome {
    pub before: usize,
    pub fewest: usize,
    pub most: usize,
    pub after: usize,
    /// Why the service does not reach a steady state. Completes a sentence about the service.
    pub unfinished: Option<String>,
}

/// Simulates a change in a cluster until it finishes or `go_on` returns `false`.
///
/// # Errors
/// Returns the rejection that the real change would get.
pub fn foresee(
    state: &ClusterState,
    cluster: &ClusterName,
    change: Change,
    now: Timestamp,
    mut go_on: impl FnMut() -> bool,
) -> Result<Plan, Rejection> {
    let mut play = PlanSimulation {
        original: state,
        cluster,
        began: now,
        now,
        ids: Ids {
            version: state.version,
            next: 0,
        },
        resting: Resting::default(),
        noted: BTreeSet::new(),
        plan: Plan {
            moves: Vec::new(),
            milestones: Vec::new(),
            services: BTreeMap::new(),
            state: state.clone(),
            cut_short: true,
        },
    };
    play.begin(change)?;
    let mut answered = ClusterState::default();
    while play.plan.cut_short && go_on() {
        let version = play.plan.state.version;
        let reports = hosts::reports(&answered, &play.plan.state, play.now);
        answered = play.plan.state.clone();
        play.carry_out(reports);
        if play.plan.state.version != version {
            continue;
        }
        let wakes_at = play.pass();
        if play.plan.state.version == version {
            play.plan.cut_short = wakes_at.is_some();
            play.now = wakes_at.unwrap_or(play.now);
        }
    }
    let mut plan = play.plan;
    for (id, outcome) in &mut plan.services {
        outcome.unfinished = plan
            .state
            .services
            .get(id)
            .and_then(|service| unfinished(&plan.state, service));
    }
    Ok(plan)
}

struct PlanSimulation<'a> {
    original: &'a ClusterState,
    cluster: &'a ClusterName,
    began: Timestamp,
    now: Timestamp,
    ids: Ids,
    resting: Resting,
    /// Deployment steps that already have a milestone.
    noted: BTreeSet<(DeploymentId, usize)>,
    plan: Plan,
}

impl PlanSimulation<'_> {
    fn begin(&mut self, change: Change) -> Result<(), Rejection> {
        let (state, at) = (&mut self.plan.state, self.now);
        let hosts = change.drained.iter().chain(&change.lost);
        let mut touched: Vec<_> = hosts
            .flat_map(|id| state.live_tasks_on(id))
            .filter_map(|task| task.service_id())
            .collect();
        if let Some((id, update)) = change.update {
            touched.push(id.clone());
            let deployment = self.ids.deployment_id();
            state.apply(Command::UpdateService {
                id,
                update,
                deployment,
                at,
            })?;
        }
        for id in change.drained {
            state.apply(Command::SetContainerInstanceStatus {
                id,
                status: InstanceStatus::Draining,
            })?;
        }
        for id in change.lost {
            for command in hosts::loss(state, &id, at) {
                state.apply(command)?;
            }
        }
        for id in &touched {
            self.count(id);
        }
        Ok(())
    }

    /// Simulates one leader pass, and returns the next wake-up time.
    fn pass(&mut self) -> Option<Timestamp> {
        let state = self.plan.state.clone();
        self.resting.wake(&state, self.now);
        let mut scratch = Scratch::new(&state);
        let (mut commands, mut times) = (Vec::new(), Vec::new());
        let awake = self.resting.awake(&state).into_iter();
        for service in
            awake.filter(|service| state.may_use_hosts(&service.id.cluster, self.cluster))
        {
            self.note_milestone(service);
            let step = deployment::advance(&state, &mut scratch, service, self.now, &mut self.ids);
            if step.rest == Rest::No {
                times.extend(deployment::next_change(&state, service, self.now));
            }
            commands.extend(step.commands);
            commands.extend(hosts::consent(service, self.now));
            self.resting.note(&service.id, step.rest);
        }
        self.carry_out(commands);
        self.carry_out(volumes::step(&self.plan.state, self.now));
        times
            .into_iter()
            .chain(volumes::next_failover(&state, self.now))
            .chain(self.resting.next_end())
            .min()
    }

    fn note_milestone(&mut self, service: &Service) {
        if let Some(deployment) = service.deployment_in_progress()
            && deployment
                .progress
                .activity()
                .is_some_and(|activity| activity != Activity::ScaleUp)
            && self.noted.insert((deployment.id, deployment.progress.step))
        {
            let milestone = Milestone {
                step: self.next_step(),
                after: self.now.since(self.began),
                service: service.id.clone(),
                activity: deployment.progress.describe(),
            };
            self.plan.milestones.push(milestone);
        }
    }

    fn next_step(&self) -> usize {
        let of_moves = self.plan.moves.last().map(|task_move| task_move.step);
        let of_milestones = self.plan.milestones.last().map(|milestone| milestone.step);
        of_moves.max(of_milestones).unwrap_or(0) + 1
    }

    fn carry_out(&mut self, commands: Vec<Command>) {
        let step = self.next_step();
        let after = self.now.since(self.began);
        let mut touched = Vec::new();
        for command in commands {
            // As on the leader, a command made stale by an earlier one is dropped, and the next pass decides again.
            for event in self.plan.state.apply(command).unwrap_or_default() {
                let (Event::TaskStarted(id, _)
                | Event::TaskStopRequested(id)
                | Event::TaskStatusChanged(id, _)) = &event
                else {
                    continue;
                };
                let task = &self.plan.state.tasks[id];
                if matches!(event, Event::TaskStatusChanged(..)) {
                    touched.extend(
                        task.service_id()
                            .filter(|id| self.plan.services.contains_key(id)),
                    );
                } else {
                    touched.extend(task.service_id());
                    self.plan.moves.push(Move {
                        step,
                        after,
                        task: id.clone(),
                        to: task.desired_status,
                    });
                }
            }
        }
        touched.sort();
        touched.dedup();
        for id in &touched {
            self.count(id);
        }
    }

    fn count(&mut self, id: &ServiceId) {
        let outcome = self.plan.services.entry(id.clone()).or_insert_with(|| {
            let before = running(self.original, id);
            Outcome {
                before,
                fewest: before,
                most: before,
                after: before,
                unfinished: None,
            }
        });
        outcome.after = running(&self.plan.state, id);
        outcome.fewest = outcome.fewest.min(outcome.after);
        outcome.most = outcome.most.max(outcome.after);
    }
}

fn running(state: &ClusterState, id: &ServiceId) -> usize {
    let runs = |task: &Task| task.is_running() && hosts::is_reached(state, task);
    state.live_tasks_of(id).filter(|task| runs(task)).count()
}

fn unfinished(state: &ClusterState, service: &Service) -> Option<String> {
    let runs = running(state, &service.id);
    let desired = service.spec.desired_count as usize;
    let has_to_leave = |task: &Task| {
        let instance = state.container_instances.get(&task.container_instance);
        task.desired_status == DesiredStatus::Running
            && instance.is_some_and(|instance| !instance.is_in_service())
    };
    let left = state
        .live_tasks_of(&service.id)
        .filter(|task| has_to_leave(task))
        .count();
    let what = match service.primary().rollout_state {
        _ if service.status != ServiceStatus::Active => return None,
        RolloutState::Failed => "has a deployment that has failed".to_owned(),
        RolloutState::InProgress if service.primary().progress.paused => {
            "has a deployment that is paused until it is continued".to_owned()
        }
        _ if runs < desired => format!("runs {runs} of {desired} tasks"),
        RolloutState::InProgress => "does not complete its deployment".to_owned(),
        RolloutState::Completed if left > 0 => {
            format!("keeps {left} of its tasks on a draining instance")
        }
        RolloutState::Completed => return None,
    };
    Some(match &service.problem {
        Some(problem) => format!("{what}: it {}", plain_problem(state, problem)),
        None => format!("{what}."),
    })
}

/// Generates IDs that collide with neither real tasks nor an earlier plan that produced this state.
struct Ids {
    version: u64,
    next: u64,
}

impl PassInputs for Ids {
    fn task_id(&mut self) -> TaskId {
        self.next += 1;
        TaskId::new(format!("planned-{}-{}", self.version, self.next))
    }

    fn deployment_id(&mut self) -> DeploymentId {
        self.next += 1;
        DeploymentId(self.version + self.next)
    }

    fn counts(&self, _: DeploymentId) -> Counts {
        Counts::default()
    }
}

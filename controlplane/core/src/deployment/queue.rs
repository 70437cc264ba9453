//! Starts the standalone tasks that wait in PROVISIONING, by priority and then by age.
//!
//! The queue shares a pass with the services. Within one priority, the services come first.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::time::Duration;

use crate::id::ContainerInstanceId;
use crate::scheduler::capacity::{can_wait, expects_host};
use crate::scheduler::{Demand, Scratch, architecture};
use crate::state::priority::Priority;
use crate::state::service::Service;
use crate::state::task::{NewTask, StopCode, Task};
use crate::{ClusterState, Command, Timestamp};

const TIMEOUT: Duration = Duration::from_hours(1);
/// ECS's timeout for a task that waits for a new host.
const NEW_HOST_TIMEOUT: Duration = Duration::from_mins(30);
/// For this long, smaller tasks can overtake one that does not fit. After that, a host collects room for it.
const OVERTAKING_TIME: Duration = Duration::from_secs(30);
/// A claim can visit every task, so the kinds of task behind this many only take room that is free.
const MAX_FAILED_CLAIMS: usize = 10;

/// The tasks that one pass has yet to visit.
#[derive(Debug)]
pub struct Queue<'a> {
    state: &'a ClusterState,
    now: Timestamp,
    waiting: VecDeque<(Priority, &'a Task)>,
    /// Placement visits every host, so a failure is not repeated for similar tasks.
    unplaceable: Vec<&'a Task>,
}

impl<'a> Queue<'a> {
    #[must_use]
    pub fn new(state: &'a ClusterState, now: Timestamp) -> Self {
        let standalone = state
            .provisioning_tasks()
            .into_iter()
            .filter(|task| task.service.is_none());
        let mut waiting = Vec::from_iter(standalone.map(|task| (state.task_priority(task), task)));
        waiting.sort_by_key(|(priority, _)| Reverse(*priority));
        Self {
            state,
            now,
            waiting: waiting.into(),
            unplaceable: Vec::new(),
        }
    }

    /// Returns whether a new task would overtake one that waits for the same hosts. A low task may also be behind a service that is
    /// displacing others, which only the pass knows.
    #[must_use]
    pub fn is_ahead_of(&self, demand: &Demand<'_>) -> bool {
        let hosts = self.state.host_cluster(demand.cluster);
        demand.priority == Priority::Low
            || self.waiting.iter().any(|(priority, task)| {
                *priority >= demand.priority && self.state.host_cluster(&task.cluster) == hosts
            })
    }

    /// Visits the tasks whose turn comes before that of `service`, or all remaining ones.
    pub fn advance(
        &mut self,
        scratch: &mut Scratch<'_>,
        service: Option<&Service>,
    ) -> Vec<Command> {
        let mut commands = Vec::new();
        while let Some(&(priority, task)) = self.waiting.front()
            && service.is_none_or(|service| {
                !service.spec.settings.is_daemon()
                    && self.state.service_priority(service) < priority
            })
        {
            self.waiting.pop_front();
            commands.extend(self.visit(scratch, task).unwrap_or_default());
        }
        commands
    }

    fn visit(&mut self, scratch: &mut Scratch<'_>, task: &'a Task) -> Option<Vec<Command>> {
        let Self { state, now, .. } = *self;
        let waited = now.since(task.created_at);
        let awaits_host =
            || Demand::of_task(state, task).is_some_and(|demand| can_wait(state, &demand));
        let timeout = if waited >= NEW_HOST_TIMEOUT && awaits_host() {
            NEW_HOST_TIMEOUT
        } else {
            TIMEOUT
        };
        if waited >= timeout {
            return Some(vec![Command::StopTasks {
                tasks: vec![task.id.clone()],
                code: StopCode::TaskFailedToStart,
                reason: format!(
                    "No host had room for the task within {} minutes",
                    timeout.as_secs() / 60
                ),
                at: now,
            }]);
        }
        if self
            .unplaceable
            .iter()
            .any(|other| have_same_needs(task, other))
        {
            return None;
        }

        let demand = Demand::of_task(state, task)?;
        if state.locked_volume(&demand.volumes).is_some()
            || demand
                .volumes
                .iter()
                .any(|id| state.restore_obstacle(id).is_some())
        {
            return None;
        }
        let mut places = scratch.places(&demand);
        if let Ok(host) = places.take() {
            let fallbacks = architecture::fallbacks(state, &demand, &host);
            return Some(vec![Command::StartTasks {
                tasks: vec![placed(task, host, fallbacks)],
                at: now,
            }]);
        }

        if self.unplaceable.len() >= MAX_FAILED_CLAIMS {
            self.unplaceable.push(task);
            return None;
        }
        let stops = places.displace(!expects_host(state, &demand, || waited), now);
        if stops.is_none() {
            self.unplaceable.push(task);
            if waited >= OVERTAKING_TIME {
                // A task that has already run for the whole timeout may never end.
                places.claim_after(|other| {
                    other.service.is_none()
                        && other
                            .running_since
                            .is_none_or(|since| now.since(since) < TIMEOUT)
                });
            }
        }
        stops
    }
}

pub(crate) fn have_same_needs(a: &Task, b: &Task) -> bool {
    (&a.cluster, &a.group, &a.task_definition, &a.reserved)
        == (&b.cluster, &b.group, &b.task_definition, &b.reserved)
        && (&a.settings.placement, &a.settings.subnets)
            == (&b.settings.placement, &b.settings.subnets)
}

fn placed(
    task: &Task,
    container_instance: ContainerInstanceId,
    fallback_instances: Vec<ContainerInstanceId>,
) -> NewTask {
    let mut placed = task.placed_on(container_instance);
    placed.settings.placement = None;
    placed.settings.fallback_instances = fallback_instances;
    placed
}

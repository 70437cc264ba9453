//! Sets room aside for a task that cannot start yet, so that the rest of the pass leaves it alone.
//!
//! Nothing of this is stored. A pass visits services and waiting tasks in the order of their priority, so the same task claims the
//! same room again until it starts.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Places;
use crate::id::{ContainerInstanceId, TaskId};
use crate::resources::{ResourceShortage, Resources};
use crate::scheduler::{Ineligible, filter};
use crate::state::container_instance::ContainerInstance;
use crate::state::priority::Priority;
use crate::state::task::{DesiredStatus, StopCode, Task};
use crate::{ClusterState, Command, Timestamp};

const PORT_IN_USE: Ineligible = Ineligible::Lacks(ResourceShortage::Ports);

type TasksByHost<'a> = BTreeMap<&'a ContainerInstanceId, Vec<&'a Task>>;

/// The room that a pass expects to become free.
#[derive(Debug, Default)]
pub(in crate::scheduler) struct Expected<'a> {
    /// The tasks whose room has been promised.
    leaving: BTreeSet<&'a TaskId>,
    /// The part of their room that is left over.
    remainder: BTreeMap<&'a ContainerInstanceId, Resources>,
    /// The tasks that yield to each priority.
    yielding: BTreeMap<Priority, Arc<TasksByHost<'a>>>,
}

impl<'a> Places<'_, 'a> {
    /// Makes the following claims those of the successor of `task`, which can use its room.
    pub(crate) fn succeed(&mut self, task: &TaskId) {
        self.predecessor = self.scratch.state.tasks.get(task).map(AsRef::as_ref);
    }

    /// Claims room that is free, or that the predecessor frees. Returns whether there is any.
    pub(crate) fn claim_free(&mut self) -> bool {
        let own = self.predecessor.and_then(|task| {
            self.scratch
                .state
                .container_instances
                .get(&task.container_instance)
        });
        let hosts = own
            .into_iter()
            .filter(|host| self.is_member()(host))
            .chain(self.members());
        let Some(host) = hosts.into_iter().find(|host| {
            self.ineligible(host)
                .is_none_or(|reason| reason == PORT_IN_USE && self.will_free_ports(host))
        }) else {
            return false;
        };

        let needed = self.needed_on(host);
        self.reserve(host, &needed);
        true
    }

    /// Two services that swap their ports would otherwise wait for each other.
    fn will_free_ports(&self, host: &ContainerInstance) -> bool {
        let (state, ports) = (self.scratch.state, &self.demand.needed.ports);
        let gives_them_up = |task: &Task| {
            let newest = state
                .service_of(task)
                .and_then(|service| state.task_definitions.get(&service.spec.task_definition));
            newest.is_some_and(|definition| definition.reservation().ports.is_disjoint(ports))
        };
        self.predecessor_on(host).is_some_and(|predecessor| {
            let mut owners = state.live_tasks_on(&host.id).filter(|task| {
                task.id != predecessor.id && !task.reserved.ports.is_disjoint(ports)
            });
            host.registered.ports.is_disjoint(ports) && owners.all(|task| gives_them_up(task))
        })
    }

    /// Returns whether the other hosts cannot take the task at any load, because each can run only one of its kind.
    pub(crate) fn is_one_per_host(&self) -> bool {
        let closest = self
            .members()
            .filter_map(|host| self.ineligible(host))
            .max();
        matches!(closest, Some(Ineligible::DistinctInstance | PORT_IN_USE))
    }

    /// Claims the room of tasks with a lower priority, on the host where that disturbs least. Returns the commands that stop them.
    /// Unless `may_stop` is set, only tasks that are already stopping count.
    pub fn displace(&mut self, may_stop: bool, now: Timestamp) -> Option<Vec<Command>> {
        let (state, priority) = (self.scratch.state, self.demand.priority);
        let yielding = self.scratch.expected.yielding.entry(priority);
        let yielding =
            Arc::clone(yielding.or_insert_with(|| Arc::new(yielding_to(state, priority, now))));

        let is_member = self.is_member();
        let options = yielding.iter().filter_map(|(host, tasks)| {
            let host = state
                .container_instances
                .get(*host)
                .filter(|host| is_member(host))?;
            let victims = tasks
                .iter()
                .copied()
                .filter(|task| may_stop && !is_stopping(task));
            Some((host, self.must_leave(host, victims)?))
        });
        let (host, leaving) = options.min_by_key(|(host, leaving)| {
            let victims = leaving.iter().filter(|task| !is_stopping(task));
            let highest = victims.clone().map(|task| state.task_priority(task)).max();
            (
                highest,
                self.scratch.placed(host).contains(&self.group),
                victims.count(),
            )
        })?;
        self.promise(host, &leaving);

        let reason = format!(
            "Displaced by {}, which has {} priority and no other room",
            self.group,
            priority.name()
        );
        let victims = leaving.into_iter().filter(|task| !is_stopping(task));
        Some(Vec::from_iter(victims.map(|task| Command::StopTasks {
            tasks: vec![task.id.clone()],
            code: StopCode::Displaced,
            reason: reason.clone(),
            at: now,
        })))
    }

    /// Claims room on the host where the fewest tasks have to end by themselves, so that smaller tasks do not keep filling it.
    pub(crate) fn claim_after(&mut self, will_end: impl Fn(&Task) -> bool) {
        let state = self.scratch.state;
        let options = self.members().filter_map(|host| {
            let tasks = state.live_tasks_on(&host.id).map(|task| &**task);
            Some((
                host,
                self.must_leave(
                    host,
                    tasks.filter(|task| !is_stopping(task) && will_end(task)),
                )?,
            ))
        });

        if let Some((host, leaving)) = options.min_by_key(|(_, leaving)| leaving.len()) {
            self.promise(host, &leaving);
        }
    }

    /// Returns whether only other tasks keep the task from some host.
    #[must_use]
    pub fn could_fit(&self) -> bool {
        self.members().any(|host| {
            self.ineligible(host)
                .is_none_or(|reason| reason.is_full() || matches!(reason, Ineligible::Short(_)))
                && filter::lack(
                    self.scratch.state,
                    host,
                    &Resources::default(),
                    &self.demand.needed,
                )
                .is_none()
        })
    }

    /// Returns the tasks whose end makes room on a host, and none that could stay. Tasks that are already stopping come first.
    pub(crate) fn must_leave(
        &self,
        host: &'a ContainerInstance,
        candidates: impl Iterator<Item = &'a Task>,
    ) -> Option<Vec<&'a Task>> {
        if !self.ineligible(host)?.is_full() || self.shortage(host).is_some() {
            return None;
        }
        let (state, expected) = (self.scratch.state, &self.scratch.expected);
        let fits =
            |taken: &Resources| filter::lack(state, host, taken, &self.demand.needed).is_none();
        let mut taken = self.unavailable(host).into_owned();
        if let Some(remainder) = expected.remainder.get(&host.id) {
            taken.release(remainder);
        }

        let is_held = |task: &Task| {
            self.foreign_holds(host)
                .any(|hold| hold.predecessor.id == task.id)
        };
        let stopping = state
            .live_tasks_on(&host.id)
            .map(|task| &**task)
            .filter(|task| is_stopping(task) && !is_held(task));
        let mut candidates = stopping
            .chain(candidates)
            .filter(|task| !expected.leaving.contains(&task.id));
        let mut leaving = Vec::new();
        while !fits(&taken) {
            let task = candidates.next()?;
            taken.release(&task.reserved);
            leaving.push(task);
        }

        leaving.reverse();
        leaving.retain(|task| {
            taken.reserve(&task.reserved);
            let is_needed = !fits(&taken);
            if is_needed {
                taken.release(&task.reserved);
            }
            is_needed
        });
        Some(leaving)
    }

    /// Gives the task the room of `leaving`, and reserves the rest of its need at once.
    fn promise(&mut self, host: &'a ContainerInstance, leaving: &[&'a Task]) {
        let needed = self.needed_on(host);
        let expected = &mut self.scratch.expected;
        let remainder = expected.remainder.entry(&host.id).or_default();
        for task in leaving {
            expected.leaving.insert(&task.id);
            remainder.reserve(&task.reserved);
        }

        let mut rest = needed.clone();
        rest.release(remainder);
        remainder.release(&needed);
        self.reserve(host, &rest);
    }

    fn needed_on(&self, host: &ContainerInstance) -> Resources {
        let mut needed = self.demand.needed.clone();
        if let Some(predecessor) = self.predecessor_on(host) {
            needed.release(&predecessor.reserved);
        }
        needed
    }
}

fn is_stopping(task: &Task) -> bool {
    task.desired_status == DesiredStatus::Stopped
}

/// Returns the tasks that `priority` can displace: the lowest priority first, then tasks of services, which return, and then the newest.
fn yielding_to(state: &ClusterState, priority: Priority, now: Timestamp) -> TasksByHost<'_> {
    let mut by_host = TasksByHost::new();
    if priority == Priority::Low {
        return by_host;
    }

    let services = state
        .services_with_tasks()
        .filter(|service| state.service_priority(service) < priority);
    let tasks = services
        .flat_map(|service| state.live_tasks_of(&service.id))
        .chain(state.live_standalone_tasks());
    for task in tasks.filter(|task| state.may_yield(task, now)) {
        by_host
            .entry(&task.container_instance)
            .or_default()
            .push(task);
    }
    for tasks in by_host.values_mut() {
        tasks.sort_by_cached_key(|task| {
            (
                state.task_priority(task),
                task.service.is_none(),
                Reverse(task.created_at),
            )
        });
    }
    by_host
}

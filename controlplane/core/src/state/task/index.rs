//! Secondary indexes that avoid scanning up to a million tasks. They are not persisted, but rebuilt after loading.

use std::sync::Arc;

use imbl::OrdSet;

use super::Task;
use crate::id::{ClusterName, ContainerInstanceId, ServiceId, TaskId};
use crate::state::ClusterState;
use crate::state::service::Service;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct TaskIndex {
    /// Invariant: the tasks that have not stopped, by the instance they are placed on.
    live_by_instance: OrdSet<(ContainerInstanceId, TaskId)>,
    /// Invariant: the service tasks that are placed and have not stopped, by their service.
    live_by_service: OrdSet<(ServiceId, TaskId)>,
    /// Invariant: the service tasks that were placed and have stopped, by their service.
    stopped_by_service: OrdSet<(ServiceId, TaskId)>,
    /// Invariant: the standalone tasks that have not stopped, by their group.
    live_by_group: OrdSet<((ClusterName, String), TaskId)>,
    /// Invariant: the tasks that have a client token, stopped ones too, by that token.
    by_token: OrdSet<((ClusterName, String), TaskId)>,
    /// Invariant: the tasks that have a `draining_until`.
    pub(crate) draining: OrdSet<TaskId>,
}

impl TaskIndex {
    /// Indexes a starting task.
    pub(crate) fn add(&mut self, task: &Task) {
        self.live_by_instance.insert(by_instance(task));
        self.live_by_service.extend(by_service(task));
        self.live_by_group.extend(by_group(task));
        self.by_token.extend(by_token(task));
    }

    /// Notes that a task has stopped.
    pub(crate) fn end(&mut self, task: &Task) {
        self.live_by_instance.remove(&by_instance(task));
        remove(&mut self.live_by_service, by_service(task));
        remove(&mut self.live_by_group, by_group(task));
        self.draining.remove(&task.id);
        self.stopped_by_service
            .extend(by_service(task).filter(|_| task.stopped()));
    }

    /// Removes a stopped task from the remaining indexes.
    pub(crate) fn forget(&mut self, task: &Task) {
        remove(&mut self.stopped_by_service, by_service(task));
        remove(&mut self.by_token, by_token(task));
    }
}

impl ClusterState {
    /// Returns the tasks on `instance` that have not stopped.
    pub fn live_tasks_on(
        &self,
        instance: &ContainerInstanceId,
    ) -> impl Iterator<Item = &Arc<Task>> {
        self.found(under(&self.task_index.live_by_instance, instance.clone()))
    }

    /// Counts the tasks on `instance` that have not stopped.
    #[must_use]
    pub fn count_live_tasks_on(&self, instance: &ContainerInstanceId) -> usize {
        under(&self.task_index.live_by_instance, instance.clone()).count()
    }

    /// Returns the tasks of `service` that are placed and have not stopped.
    pub fn live_tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.found(under(&self.task_index.live_by_service, service.clone()))
    }

    /// Returns the services that have a task which is placed and has not stopped, by ID.
    pub fn services_with_tasks(&self) -> impl Iterator<Item = &Arc<Service>> {
        let index = &self.task_index.live_by_service;
        let next = move |(service, _): &&(ServiceId, TaskId)| {
            let after_its_tasks = (service.clone(), TaskId::new("\u{10ffff}"));
            index.range(after_its_tasks..).next()
        };
        std::iter::successors(index.get_min(), next).filter_map(|(id, _)| self.services.get(id))
    }

    /// Returns the stopped tasks of `service` that have not expired yet.
    pub fn stopped_tasks_of(&self, service: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.found(under(&self.task_index.stopped_by_service, service.clone()))
    }

    /// Returns the standalone tasks of `group` that have not stopped.
    pub fn live_tasks_in_group(
        &self,
        cluster: &ClusterName,
        group: &str,
    ) -> impl Iterator<Item = &Arc<Task>> {
        let key = (cluster.clone(), group.to_owned());
        self.found(under(&self.task_index.live_by_group, key))
    }

    /// Returns all standalone tasks that have not stopped.
    pub fn live_standalone_tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.found(self.task_index.live_by_group.iter().map(|(_, task)| task))
    }

    /// Returns the tasks that are waiting to be removed from load balancers or DNS.
    pub(crate) fn draining_tasks(&self) -> impl Iterator<Item = &Arc<Task>> {
        self.found(self.task_index.draining.iter())
    }

    pub(super) fn tasks_with_token(
        &self,
        cluster: &ClusterName,
        token: &str,
    ) -> impl Iterator<Item = &Arc<Task>> {
        let key = (cluster.clone(), token.to_owned());
        self.found(under(&self.task_index.by_token, key))
    }

    pub(crate) fn rebuild_task_index(&mut self) {
        let all = || self.tasks.values().map(|task| &**task);
        let live = || all().filter(|task| !task.stopped());
        let draining = all().filter(|task| task.draining_until.is_some());
        self.task_index = TaskIndex {
            live_by_instance: set_of(live().map(by_instance)),
            live_by_service: set_of(live().filter_map(by_service)),
            stopped_by_service: set_of(all().filter(|task| task.stopped()).filter_map(by_service)),
            live_by_group: set_of(live().filter_map(by_group)),
            by_token: set_of(all().filter_map(by_token)),
            draining: set_of(draining.map(|task| task.id.clone())),
        };
    }

    fn found<'a>(
        &'a self,
        ids: impl Iterator<Item = &'a TaskId>,
    ) -> impl Iterator<Item = &'a Arc<Task>> {
        ids.filter_map(|id| self.tasks.get(id))
    }
}

fn by_instance(task: &Task) -> (ContainerInstanceId, TaskId) {
    (task.container_instance.clone(), task.id.clone())
}

fn by_service(task: &Task) -> Option<(ServiceId, TaskId)> {
    let service = task
        .service_id()
        .filter(|_| !task.container_instance.is_unplaced())?;
    Some((service, task.id.clone()))
}

fn by_group(task: &Task) -> Option<((ClusterName, String), TaskId)> {
    let key = || ((task.cluster.clone(), task.group.clone()), task.id.clone());
    task.service.is_none().then(key)
}

fn by_token(task: &Task) -> Option<((ClusterName, String), TaskId)> {
    let token = task.settings.client_token.as_ref()?.token.clone();
    Some(((task.cluster.clone(), token), task.id.clone()))
}

fn under<K: Ord + Clone>(set: &OrdSet<(K, TaskId)>, key: K) -> impl Iterator<Item = &TaskId> {
    set.range((key.clone(), TaskId::new(""))..)
        .take_while(move |(own, _)| *own == key)
        .map(|(_, task)| task)
}

fn remove<T: Ord + Clone>(set: &mut OrdSet<T>, entry: Option<T>) {
    if let Some(entry) = entry {
        set.remove(&entry);
    }
}

/// Sorts first, so that insertions hit tree nodes that are still in the CPU cache.
fn set_of<T: Ord + Clone>(entries: impl Iterator<Item = T>) -> OrdSet<T> {
    let mut entries = Vec::from_iter(entries);
    entries.sort_unstable();
    entries.into_iter().collect()
}

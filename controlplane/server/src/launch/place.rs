//! Places a request's tasks. A task that has no room waits in PROVISIONING, or is refused.

use std::cell::LazyCell;

use roadstead_core::ClusterState;
use roadstead_core::deployment::Queue;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::scheduler::{Demand, Kind, Scratch, architecture, capacity};
use roadstead_core::state::service::LaunchType;
use roadstead_core::state::task::{MAX_PROVISIONING, NewTask, Placement};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_proto::ecs::Failure;

use super::{TaskLaunchRequest, capacity_failure, failures};
use crate::clock;

impl TaskLaunchRequest {
    /// Places as many tasks as fit. The others [wait](Self::can_wait) in PROVISIONING, or fail.
    pub(crate) fn place(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
    ) -> (Vec<NewTask>, Vec<Failure>) {
        let mut scratch = Scratch::new(state);
        let group = self
            .group
            .clone()
            .unwrap_or_else(|| format!("family:{}", definition.id.family));
        let service = self.service.as_ref().and_then(|id| state.services.get(id));
        let sized = definition.sized(self.settings.size, &self.overrides);
        let demand = Demand {
            cluster: &self.cluster,
            kind: Kind::Group(&group),
            needed: sized.reservation(),
            priority: definition
                .content
                .priority(self.low_priority(state, definition)),
            required: sized.requirements(),
            volumes: definition.shared_volumes(&self.cluster, None),
            strategy: &self.strategy,
            subnets: &self.settings.subnets,
            constraints: definition.constraints_with(&self.constraints),
            capacity: capacity::groups(
                state,
                &self.cluster,
                self.launch_type,
                &self.capacity_providers,
            ),
            instance: service.and_then(|service| service.pinned_to.as_ref()),
        };
        if !self.instances.is_empty() {
            return self.place_where_chosen(state, definition, &demand);
        }
        let mut tasks = Vec::new();
        let mut room_in_queue = MAX_PROVISIONING.saturating_sub(state.provisioning_tasks().len());
        let can_wait = LazyCell::new(|| self.can_wait(state, definition, &demand));
        if self.count.unsigned_abs() as usize <= room_in_queue
            && self.queues(state)
            && Queue::new(state, clock::now()).is_ahead_of(&demand)
            && *can_wait
        {
            tasks.extend((0..self.count).map(|_| self.waiting_task(state, definition, &demand)));
            return (tasks, Vec::new());
        }

        let mut places = scratch.places(&demand);
        for _ in 0..self.count {
            match places.take() {
                Ok(container_instance) => {
                    let mut task = self.new_task(state, definition, container_instance);
                    task.settings.fallback_instances =
                        architecture::fallbacks(state, &demand, &task.container_instance);
                    tasks.push(task);
                }
                Err(_) if *can_wait => {
                    if room_in_queue == 0 {
                        let detail = format!(
                            "at most {MAX_PROVISIONING} tasks can wait for a host; try again later"
                        );
                        return (tasks, vec![capacity_failure(detail)]);
                    }
                    room_in_queue -= 1;
                    tasks.push(self.waiting_task(state, definition, &demand));
                }
                Err(nowhere) if nowhere.0.is_empty() => {
                    let detail = "the cluster has no host, and no capacity provider can add one for this task";
                    return (tasks, vec![capacity_failure(detail.to_owned())]);
                }
                Err(nowhere) => return (tasks, failures(state, &self.cluster, nowhere)),
            }
        }
        (tasks, Vec::new())
    }

    /// A task waits for a new host, for its turn in the queue, or for the tasks that it displaces.
    fn can_wait(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
        demand: &Demand<'_>,
    ) -> bool {
        if capacity::can_wait(state, demand) {
            return true;
        }
        // A waiting task does not remember a chosen host, and only a service can use per-replica volumes.
        if self.launch_type == Some(LaunchType::Ec2)
            || demand.instance.is_some()
            || definition.content.has_replica_volumes()
        {
            return false;
        }

        let mut scratch = Scratch::new(state);
        let mut places = scratch.claims(demand);
        if self.queues(state) {
            places.could_fit()
        } else {
            places.displace(true, clock::now()).is_some()
        }
    }

    /// Fargate has no full hosts, so its callers do not expect a refusal.
    fn queues(&self, state: &ClusterState) -> bool {
        match self.launch_type {
            Some(launch_type) => launch_type == LaunchType::Fargate,
            None => {
                self.is_scheduled
                    || self
                        .effective_strategy(state)
                        .iter()
                        .any(|provider| provider.name.starts_with("FARGATE"))
            }
        }
    }

    fn waiting_task(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
        demand: &Demand<'_>,
    ) -> NewTask {
        let mut task = self.new_task(state, definition, ContainerInstanceId::unplaced());
        task.settings.placement = Some(Box::new(Placement {
            strategy: self.strategy.clone(),
            constraints: self.constraints.clone(),
            capacity_providers: demand.capacity.iter().copied().cloned().collect(),
        }));
        task
    }
}

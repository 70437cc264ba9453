//! Starts a batch of placed tasks atomically.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::sync::Arc;

use crate::deployment::incumbent;
use crate::id::{ContainerInstanceId, VolumeId};
use crate::resources::{ResourceShortage, Resources};
use crate::scheduler::Kind;
use crate::state::ClusterState;
use crate::state::service::Service;
use crate::state::task::{NewTask, Task};
use crate::state::task_definition::TaskDefinition;
use crate::volumes::writers;
use crate::{Cause, Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn start_placed_tasks(
        &mut self,
        tasks: Vec<NewTask>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let definitions = self.check_start(&tasks)?;
        for (new, definition) in tasks.iter().zip(&definitions) {
            self.check_volumes_are_ready(
                &definition.shared_volumes(&new.cluster, new.settings.replica),
            )?;
        }
        self.check_distinct(&tasks)?;
        crate::deployment::check_ceiling(self, &tasks)?;
        let addresses = self.assign_addresses(&tasks, &definitions, at)?;
        Ok(self.insert_tasks(tasks, definitions, addresses, at))
    }

    /// The task need not wait for the hosts' volume copies, because it already runs. It stops like any other if a newer copy turns up.
    pub(in crate::apply) fn adopt_task(
        &mut self,
        task: NewTask,
        address: Option<Ipv4Addr>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if !self.is_being_restored() {
            return Err(Rejection::stale("the restore is finished"));
        }
        let tasks = vec![task];
        let definitions = self.check_start(&tasks)?;
        // The scheduler could choose other devices than those that the task has.
        if tasks[0].reservation(&definitions[0]).gpus > 0 {
            return Err(Rejection::stale("a task with GPUs cannot be adopted"));
        }
        if let Some(address) = address {
            self.claim_address(&tasks[0].container_instance, address)?;
        }
        Ok(self.insert_tasks(tasks, definitions, vec![address], at))
    }

    fn insert_tasks(
        &mut self,
        tasks: Vec<NewTask>,
        definitions: Vec<Arc<TaskDefinition>>,
        addresses: Vec<Option<Ipv4Addr>>,
        at: Timestamp,
    ) -> Vec<Event> {
        if addresses.iter().any(Option::is_some) {
            self.security_groups_changed();
        }
        let mut events = Vec::new();
        let started: Vec<_> = tasks
            .iter()
            .map(|task| (task.service.clone(), task.id.clone()))
            .collect();
        let cluster = tasks.first().map(|task| task.cluster.clone());
        for ((new, definition), assigned_address) in
            tasks.into_iter().zip(definitions).zip(addresses)
        {
            let mut reserved = new.reservation(&definition);
            self.place_volumes(&new, &definition, at);
            let instance = self
                .container_instances
                .get_mut(&new.container_instance)
                .map(Arc::make_mut)
                .expect("check_start has found the instance");
            reserved.gpu_ids = instance
                .reserved
                .pick_gpus(&instance.registered, reserved.gpus);
            instance.reserved.reserve(&reserved);
            instance.desired_version = self.version;
            events.push(Event::TaskStarted(
                new.id.clone(),
                new.container_instance.clone(),
            ));
            let mut task = Task {
                assigned_address,
                ..Task::placed(new, reserved, at, self.version)
            };
            if let Some(waiting) = self.tasks.get(&task.id) {
                self.task_index.end(waiting);
                task.created_at = waiting.created_at;
                task.settings.placed_at = Some(at);
            }
            if self.settings.has_safe_defaults {
                self.assign_host_names(&task, true);
            }
            self.task_index.add(&task);
            self.tasks.insert(task.id.clone(), Arc::new(task));
        }
        if let Some(cluster) = cluster {
            self.note_started(&cluster, &started, at);
        }
        events
    }

    /// Checks each placement against the free resources, accounting for earlier tasks in the batch.
    fn check_start(&self, tasks: &[NewTask]) -> Result<Vec<Arc<TaskDefinition>>, Rejection> {
        let mut scratch: BTreeMap<&ContainerInstanceId, Resources> = BTreeMap::new();
        let mut definitions = Vec::with_capacity(tasks.len());
        let mut ids = BTreeSet::new();
        let mut volumes_here: BTreeMap<VolumeId, &ContainerInstanceId> = BTreeMap::new();
        for new in tasks {
            if self
                .tasks
                .get(&new.id)
                .is_some_and(|task| !task.is_provisioning())
                || !ids.insert(&new.id)
            {
                return Err(Rejection::stale(format!("task {} exists already", new.id)));
            }
            let Some(definition) = self.task_definitions.get(&new.task_definition) else {
                return Err(Rejection::client("TaskDefinition not found.")
                    .because(Cause::NoActiveTaskDefinition));
            };
            self.check_start_of_service(new)?;
            let volumes = definition.shared_volumes(&new.cluster, new.settings.replica);
            let instance = self
                .container_instances
                .get(&new.container_instance)
                .filter(|instance| self.may_use_hosts(&new.cluster, &instance.cluster))
                .filter(|instance| {
                    instance.takes_tasks()
                        || self.is_stuck_on(&volumes, instance)
                        || (instance.takes_daemons() && self.is_of_daemon(new))
                })
                .ok_or_else(|| {
                    Rejection::stale(format!(
                        "container instance {} takes no tasks",
                        new.container_instance
                    ))
                })?;
            if let Some(missing) = definition
                .sized(new.settings.size, &new.overrides)
                .requirements()
                .into_iter()
                .find(|requirement| !requirement.met_by(instance))
            {
                return Err(Rejection::stale(format!(
                    "container instance {} has no attribute {missing}",
                    instance.id
                )));
            }
            self.check_volume_access(new, definition, &volumes)?;
            let taken = volumes.iter().find(|id| {
                let on = volumes_here.entry((*id).clone()).or_insert(&instance.id);
                **on != instance.id
            });
            let elsewhere = self.volume_elsewhere(&volumes, &instance.id).or(taken);
            if let Some(volume) = elsewhere {
                return Err(Rejection::stale(format!(
                    "volume {} is not on container instance {}",
                    volume.name, instance.id
                )));
            }
            let needed = new.reservation(definition);
            let reserved = scratch
                .entry(&instance.id)
                .or_insert_with(|| instance.reserved.clone());
            if let Some(lack) = reserved.lack(&self.capacity_of(instance), &needed) {
                let resource = match lack {
                    ResourceShortage::Gpu => "GPU",
                    ResourceShortage::Cpu => "CPU",
                    ResourceShortage::Memory => "MEMORY",
                    ResourceShortage::Ports => "PORTS",
                };
                return Err(Rejection::stale(format!(
                    "container instance {} lacks {resource}",
                    instance.id
                )));
            }
            if let Some(port) = self.port_of_listener(instance, &needed) {
                return Err(Rejection::stale(format!(
                    "a load balancer on container instance {} listens on port {port}",
                    instance.id
                )));
            }
            reserved.reserve(&needed);
            definitions.push(Arc::clone(definition));
        }
        self.enforce_volume_limit(volumes_here.keys())?;
        Ok(definitions)
    }

    fn check_volumes_are_ready(&self, volumes: &[VolumeId]) -> Result<(), Rejection> {
        if let Some(obstacle) = volumes.iter().find_map(|id| self.restore_obstacle(id)) {
            return Err(Rejection::client(obstacle));
        }
        if let Some(volume) = self.locked_volume(volumes) {
            return Err(Rejection::client(format!(
                "Volume {} is being moved or restored. Try again when that has finished.",
                volume.name
            )));
        }
        Ok(())
    }

    fn check_volume_access(
        &self,
        new: &NewTask,
        definition: &TaskDefinition,
        volumes: &[VolumeId],
    ) -> Result<(), Rejection> {
        if let Some(service) = new.service_id().and_then(|id| self.services.get(&id))
            && let Some(conflict) =
                writers::conflict(self, service, definition, &new.container_instance)
            // A server of 0.5.0 would accept the task.
            && (self.settings.has_safe_defaults || !matches!(conflict, writers::Conflict::Job))
        {
            return Err(Rejection::stale(format!(
                "service {} {conflict}",
                service.id.service
            )));
        }
        if !definition.content.has_replica_volumes() {
            return Ok(());
        }
        let Some(replica) = new.settings.replica else {
            return Err(Rejection::client(format!(
                "Task definition {} has per-replica volumes, so only a service can run it.",
                definition.id
            )));
        };
        let common = definition.shared_volumes(&new.cluster, None);
        let is_in_use = volumes
            .iter()
            .any(|id| !common.contains(id) && self.tasks_with_volume(id).next().is_some());
        if is_in_use
            || new.service_id().is_some_and(|service| {
                self.live_tasks_of(&service)
                    .any(|task| task.settings.replica == Some(replica))
            })
        {
            return Err(Rejection::stale(format!(
                "replica {replica} or its volume already has a task"
            )));
        }
        Ok(())
    }

    /// Rejects a task if its instance has since received another task of the same group. All tasks in a batch share a
    /// group.
    fn check_distinct(&self, tasks: &[NewTask]) -> Result<(), Rejection> {
        let Some(first) = tasks.first().filter(|task| task.settings.distinct_instance) else {
            return Ok(());
        };
        let family = format!("family:{}", first.task_definition.family);
        let service = first.service_id();
        let kind = match service.as_ref().zip(first.service.as_ref()) {
            Some((id, of)) => Kind::Deployment(id, of.deployment),
            None => Kind::Group(first.group.as_ref().unwrap_or(&family)),
        };
        let mut occupied = kind.occupied(self, &first.cluster);
        let mut wanted = tasks.iter().map(|task| &task.container_instance);
        match wanted.find(|id| !occupied.insert(*id)) {
            None => Ok(()),
            Some(id) => Err(Rejection::stale(format!(
                "container instance {id} has a task of the same group"
            ))),
        }
    }

    fn is_of_daemon(&self, new: &NewTask) -> bool {
        let service = new.service_id().and_then(|id| self.services.get(&id));
        service.is_some_and(|service| service.spec.settings.is_daemon())
    }

    pub(super) fn check_start_of_service(&self, new: &NewTask) -> Result<(), Rejection> {
        let Some(of) = &new.service else {
            return self.active_cluster(&new.cluster).map(|_| ());
        };
        let service = new.service_id().and_then(|id| self.services.get(&id));
        let may_start = |service: &&Arc<Service>| {
            let starts = if of.stands_in {
                incumbent(self, service)
            } else {
                Some(service.primary())
            };
            starts.is_some_and(|deployment| deployment.id == of.deployment)
        };
        match service.filter(may_start) {
            Some(_) => Ok(()),
            None => Err(Rejection::stale(format!(
                "{} no longer starts tasks",
                of.deployment
            ))),
        }
    }
}

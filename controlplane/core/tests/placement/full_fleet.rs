//! Services and jobs that are large enough to fill a fleet's hosts of 1,000 MiB.

use roadstead_core::Command;
use roadstead_core::deployment::PassInputs as _;
use roadstead_core::id::{ContainerInstanceId, TaskDefinitionId, TaskId};
use roadstead_core::state::priority;
use roadstead_core::state::service::{ServiceSpec, ServiceUpdate};
use roadstead_core::state::task::{NewTask, StopCode, TaskSettings};

use crate::fleet::{Fleet, cluster, service};

pub(crate) fn stop_first(spec: &mut ServiceSpec) {
    spec.deployment_configuration.minimum_healthy_percent = 0;
    spec.deployment_configuration.maximum_percent = 100;
}

impl Fleet {
    /// A family whose name begins with `low` or `critical` has that priority, and one that ends with `db` writes to the volume `data`.
    pub(crate) fn sized(&mut self, family: &str, memory_mib: u32) -> TaskDefinitionId {
        let base = self.register_writer(
            family,
            if family.ends_with("db") {
                &["data"]
            } else {
                &[]
            },
            &[],
        );
        let base = self.state.task_definitions[&base].content.clone();
        let label = ["low", "critical"]
            .into_iter()
            .find(|name| family.starts_with(name));

        self.register(family, |definition| {
            *definition = base;
            definition.memory_mib = Some(memory_mib);
            definition.containers[0]
                .docker_labels
                .extend(label.map(|name| (priority::LABEL.to_owned(), name.to_owned())));
        })
    }

    /// Creates a service without running a pass.
    pub(crate) fn request(
        &mut self,
        name: &str,
        count: u32,
        memory_mib: u32,
        change: impl FnOnce(&mut ServiceSpec),
    ) {
        let revision = self.sized(name, memory_mib);
        self.create(name, count, |spec| {
            spec.task_definition = revision;
            spec.settings.availability_zone_rebalancing = None;
            change(spec);
        });
    }

    pub(crate) fn fill(
        &mut self,
        name: &str,
        count: u32,
        memory_mib: u32,
        change: impl FnOnce(&mut ServiceSpec),
    ) {
        self.request(name, count, memory_mib, change);
        self.run_healthy_for(5);
    }

    pub(crate) fn resize(&mut self, name: &str, memory_mib: u32) {
        let task_definition = Some(self.sized(name, memory_mib));
        self.begin_update(
            name,
            ServiceUpdate {
                task_definition,
                ..ServiceUpdate::default()
            },
        );
    }

    pub(crate) fn roll_back(&mut self, name: &str) {
        let task_definition = self.state.services[&service(name)]
            .rollback_target()
            .cloned();
        self.begin_update(
            name,
            ServiceUpdate {
                task_definition,
                rolls_back: true,
                keeps_tasks: true,
                ..ServiceUpdate::default()
            },
        );
    }

    pub(crate) fn set_count(&mut self, name: &str, count: u32) {
        self.begin_update(
            name,
            ServiceUpdate {
                desired_count: Some(count),
                ..ServiceUpdate::default()
            },
        );
    }

    /// Adds a standalone task to the queue, a second after the last one.
    pub(crate) fn enqueue(&mut self, family: &str, memory_mib: u32) -> TaskId {
        let id = self.ids.task_id();
        let task = NewTask {
            id: id.clone(),
            cluster: cluster(),
            task_definition: self.sized(family, memory_mib),
            container_instance: ContainerInstanceId::unplaced(),
            service: None,
            group: None,
            started_by: None,
            overrides: Vec::new(),
            settings: TaskSettings::default(),
        };
        self.skip_seconds(1);
        self.apply(Command::StartTasks {
            tasks: vec![task],
            at: self.now,
        });
        id
    }

    /// Returns the memory of each task that is meant to run, smallest first.
    pub(crate) fn sizes(&self, name: &str) -> Vec<u32> {
        let mut sizes = Vec::from_iter(
            self.wanted(name)
                .iter()
                .map(|task| task.reserved.memory_mib),
        );
        sizes.sort_unstable();
        sizes
    }

    pub(crate) fn displaced(&self) -> Vec<TaskId> {
        let tasks = self
            .state
            .tasks
            .values()
            .filter(|task| task.stop_code == Some(StopCode::Displaced));
        tasks.map(|task| task.id.clone()).collect()
    }

    pub(crate) fn obstacle(&self, name: &str) -> String {
        roadstead_core::wording::event(
            self.state.services[&service(name)]
                .problem
                .as_deref()
                .unwrap_or_default(),
        )
    }
}

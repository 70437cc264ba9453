//! Per-request resource overrides.

use std::borrow::Cow;

use serde::{Deserialize, Serialize};

use super::{ContainerOverride, NewTask, Task};
use crate::resources::Resources;
use crate::state::task_definition::TaskDefinition;

/// Overrides for a task definition's resources. `None` keeps the definition's value.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Size {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cpu_units: Option<u32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_mib: Option<u32>,
    /// Applies only to containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub memory_reservation_mib: Option<u32>,
    /// Applies only to containers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub gpus: Option<u32>,
    /// Applies only to tasks.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ephemeral_storage_gib: Option<u32>,
}

impl TaskDefinition {
    /// Returns the definition with the overrides of resources and environment files applied.
    #[must_use]
    pub fn sized(&self, task: Size, containers: &[ContainerOverride]) -> Cow<'_, Self> {
        let usual = Size::default();
        if task == usual
            && containers
                .iter()
                .all(|container| container.size == usual && container.environment_files.is_empty())
        {
            return Cow::Borrowed(self);
        }
        let mut sized = self.clone();
        let content = &mut sized.content;
        content.cpu_units = task.cpu_units.or(content.cpu_units);
        content.memory_mib = task.memory_mib.or(content.memory_mib);
        content.ephemeral_storage_gib =
            task.ephemeral_storage_gib.or(content.ephemeral_storage_gib);
        for container in &mut content.containers {
            let Some(other) = containers
                .iter()
                .find(|candidate| candidate.name == container.name)
            else {
                continue;
            };
            if !other.environment_files.is_empty() {
                let files = &mut container.advanced.environment_files;
                files.clone_from(&other.environment_files);
            }
            let size = other.size;
            container.advanced.gpus = size.gpus.or(container.advanced.gpus);
            container.cpu_units = size.cpu_units.unwrap_or(container.cpu_units);
            container.memory_mib = size.memory_mib.or(container.memory_mib);
            container.memory_reservation_mib = size
                .memory_reservation_mib
                .or(container.memory_reservation_mib);
        }
        Cow::Owned(sized)
    }
}

impl NewTask {
    /// Returns the resources that the task reserves on its instance.
    #[must_use]
    pub fn reservation(&self, definition: &TaskDefinition) -> Resources {
        let sized = definition.sized(self.settings.size, &self.overrides);
        sized.reservation()
    }
}

impl TaskDefinition {
    /// Returns the CPU units that a task can use at most, if every container has a `cpuLimit`.
    #[must_use]
    pub fn cpu_limit(&self) -> Option<u32> {
        let mut containers = self.content.containers.iter();
        let sum = containers.try_fold(0, |sum: u32, container| {
            Some(sum.saturating_add(container.advanced.extensions.as_ref()?.cpu_limit?))
        })?;
        Some(self.content.cpu_units.map_or(sum, |units| units.min(sum)))
    }

    /// Returns the MiB that a task can use at most, if it has a limit.
    #[must_use]
    pub fn memory_limit(&self) -> Option<u32> {
        let mut containers = self.content.containers.iter();
        self.content.memory_mib.or_else(|| {
            containers.try_fold(0, |sum: u32, container| {
                Some(sum.saturating_add(container.memory_mib?))
            })
        })
    }
}

impl Task {
    /// Returns the ID of each GPU of the task with the name of its container. `sized` is the result of [`Self::sized`].
    pub fn gpus<'a>(
        &'a self,
        sized: &'a TaskDefinition,
    ) -> impl Iterator<Item = (&'a String, &'a String)> {
        let containers = sized.content.containers.iter().flat_map(|container| {
            std::iter::repeat_n(
                &container.name,
                container.advanced.gpus.unwrap_or(0) as usize,
            )
        });
        self.reserved.gpu_ids.iter().zip(containers)
    }

    /// Returns the definition with the task's overrides of resources and environment files applied.
    #[must_use]
    pub fn sized<'a>(&self, definition: &'a TaskDefinition) -> Cow<'a, TaskDefinition> {
        definition.sized(self.settings.size, &self.overrides)
    }
}

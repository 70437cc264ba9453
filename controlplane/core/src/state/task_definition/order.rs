//! Validates the startup dependencies between a task's containers.

use std::collections::BTreeSet;

use super::validate::refuse;
use super::{ContainerCondition, ContainerDefinition, NewTaskDefinition};
use crate::Rejection;

impl NewTaskDefinition {
    pub(super) fn check_order(&self) -> Result<(), Rejection> {
        for container in &self.containers {
            self.check_dependencies(container)?;
        }
        // Detect cycles: each round removes the containers that have no remaining dependencies.
        let mut left: Vec<&ContainerDefinition> = self.containers.iter().collect();
        while !left.is_empty() {
            let names: BTreeSet<&str> = left
                .iter()
                .map(|container| container.name.as_str())
                .collect();
            let before = left.len();
            left.retain(|container| container.waits_for().any(|name| names.contains(name)));
            if left.len() == before {
                let names: Vec<&str> = names.into_iter().collect();
                return refuse(format!(
                    "Containers {} have a circular dependency through 'dependsOn', 'links' or 'volumesFrom'.",
                    names.join(", ")
                ));
            }
        }
        Ok(())
    }

    fn check_dependencies(&self, container: &ContainerDefinition) -> Result<(), Rejection> {
        let invalid = |what: String| {
            let name = &container.name;
            refuse(format!("Invalid setting for container '{name}'. {what}"))
        };
        for name in container.linked() {
            if !self.containers.iter().any(|other| other.name == name) {
                return invalid(format!("'links' names no container: '{name}'."));
            }
        }
        for dependency in &container.advanced.depends_on {
            let (name, condition) = (&dependency.container, dependency.condition);
            let Some(other) = self.containers.iter().find(|other| other.name == *name) else {
                return invalid(format!("'dependsOn' names no container: '{name}'."));
            };
            let word = condition.name();
            match condition {
                ContainerCondition::Complete | ContainerCondition::Success if other.essential => {
                    return invalid(format!(
                        "'dependsOn' waits for {word} of '{name}', which is essential: the task would end with it."
                    ));
                }
                ContainerCondition::Healthy if !other.reports_health() => {
                    return invalid(format!(
                        "'dependsOn' waits for {word} of '{name}', which has no 'healthCheck'."
                    ));
                }
                ContainerCondition::Start
                | ContainerCondition::Complete
                | ContainerCondition::Success
                | ContainerCondition::Healthy => {}
            }
        }
        Ok(())
    }
}

impl ContainerDefinition {
    /// Returns the containers that this one depends on.
    pub(super) fn waits_for(&self) -> impl Iterator<Item = &str> {
        let advanced = &self.advanced;
        let depends_on = advanced
            .depends_on
            .iter()
            .map(|dependency| dependency.container.as_str());
        let volumes = advanced.volumes_from.iter();
        let volumes = volumes.map(|source| source.source_container.as_str());
        depends_on.chain(volumes).chain(self.linked())
    }

    fn linked(&self) -> impl Iterator<Item = &str> {
        let links = self.advanced.links.iter();
        links.map(|link| link.split_once(':').map_or(link.as_str(), |(name, _)| name))
    }
}

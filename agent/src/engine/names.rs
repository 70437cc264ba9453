//! Updates the service names in containers' hosts files.

use std::collections::BTreeSet;

use roadstead_client::with_causes;
use tracing::warn;

use super::Engine;
use crate::network::names::{self, Names};
use crate::runtime::Runtime;
use crate::task::{ContainerId, Phase};

/// The current names, and the containers whose hosts files are up to date.
#[derive(Debug, Default)]
pub(super) struct PublishedNames {
    names: Names,
    containers: BTreeSet<ContainerId>,
}

impl<R: Runtime> Engine<R> {
    pub(super) fn update_hosts_files(&mut self) {
        let names = Names::from_tasks(&self.tasks);
        if names != self.published_names.names {
            self.published_names.containers.clear();
        }
        let mut current = BTreeSet::new();
        for (id, task) in &self.tasks {
            let containers = task.containers.iter().enumerate();
            for (index, container) in
                containers.filter(|(_, container)| container.phase == Phase::Running)
            {
                let lines = || names.lines(task, container);
                let container = task.container_id(index);
                if !self.published_names.containers.contains(&container) {
                    let hosts = self.records.container(id, index).join("hosts");
                    if let Err(error) = names::write(&hosts, &lines()) {
                        // Retried on the next pass.
                        warn!(%container, error = with_causes(&error), "cannot write service names to a container's hosts file");
                        continue;
                    }
                }
                current.insert(container);
            }
        }
        self.published_names = PublishedNames {
            names,
            containers: current,
        };
    }
}

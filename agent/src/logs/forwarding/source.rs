//! A container whose log can be forwarded, with the names that its lines carry.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use crate::logs::firelens;
use crate::records::Records;
use crate::task::{Phase, TaskId};

#[derive(Debug)]
pub(super) struct Source {
    pub(super) directory: PathBuf,
    pub(super) task: TaskId,
    pub(super) task_arn: String,
    pub(super) cluster: String,
    pub(super) family: String,
    pub(super) revision: u32,
    /// The family, for a task without a service.
    pub(super) service: String,
    pub(super) container: String,
    pub(super) container_id: String,
    pub(super) group: String,
    pub(super) host: String,
    /// The socket of the router, if the container uses the `awsfirelens` driver.
    pub(super) firelens: Option<PathBuf>,
}

impl Source {
    /// Returns the current containers by their directory. Only the records of new ones are read.
    pub(super) fn refresh(
        records: &Records,
        mut known: BTreeMap<PathBuf, Arc<Self>>,
        host: &str,
    ) -> io::Result<BTreeMap<PathBuf, Arc<Self>>> {
        let containers = records.containers()?.into_iter();
        Ok(containers
            .filter_map(|(task, index, directory)| {
                known
                    .remove_entry(&directory)
                    .or_else(|| Some((directory, Self::read(records, task, index, host)?.into())))
            })
            .collect())
    }

    fn read(records: &Records, id: TaskId, index: usize, host: &str) -> Option<Self> {
        let task = records.find(&id).ok()??;
        let (definition, container) = (&task.definition, task.containers.get(index)?);
        let group = container
            .definition
            .log_configuration
            .as_ref()
            .and_then(|log| log.options.get("awslogs-group"));
        Some(Self {
            directory: records.container(&id, index),
            task: id,
            task_arn: definition.arn.clone(),
            cluster: definition.cluster.clone(),
            family: definition.family.clone(),
            revision: definition.revision,
            service: definition
                .group
                .strip_prefix("service:")
                .unwrap_or(&definition.family)
                .to_owned(),
            container: container.name().to_owned(),
            container_id: task.container_id(index).to_string(),
            group: group.unwrap_or(&definition.family).clone(),
            host: host.to_owned(),
            firelens: firelens::socket(records, &task, index),
        })
    }

    pub(super) fn is_in(&self, groups: &[String]) -> bool {
        groups.is_empty()
            || groups.iter().any(|group| {
                group
                    .strip_suffix('*')
                    .map_or(*group == self.group, |prefix| {
                        self.group.starts_with(prefix)
                    })
            })
    }

    /// Returns whether every container of the task has stopped.
    pub(super) fn has_stopped(&self, records: &Records) -> bool {
        records.find(&self.task).is_ok_and(|task| {
            task.iter()
                .flat_map(|task| &task.containers)
                .all(|container| container.phase >= Phase::Stopped)
        })
    }
}

//! Whose log it is: from a task, and on the wire between servers.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use roadstead_core::ClusterState;
use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::{ContainerDefinition, TaskDefinition};
use roadstead_proto::agent::LogPart;
use roadstead_proto::raft;
use roadstead_store::LogStream;

/// A service, a group, a family or a task names its logs.
pub(super) fn is_named(stream: &LogStream, name: &str) -> bool {
    let names = [&stream.group, &stream.family, &stream.task];
    name == super::EVERY_NAME
        || stream.service.as_deref() == Some(name)
        || names.into_iter().any(|one| one == name)
}

/// Tells the same of a container, before its names are put together.
pub(super) fn logs_to(
    task: &Task,
    definition: &TaskDefinition,
    container: &ContainerDefinition,
    name: &str,
) -> bool {
    let service = task.service.as_ref().map(|of| of.name.as_str());
    let (family, task) = (&definition.id.family, task.id.as_str());
    let names = [container.log_group(family), family.as_str(), task];
    service == Some(name) || names.contains(&name)
}

/// Returns whose log a part is; `None` unless the agent's own task has such a container.
pub(super) fn stream_of(state: &ClusterState, instance: &str, part: &LogPart) -> Option<LogStream> {
    let task = state.tasks.get(&TaskId::new(part.task_id.clone()))?;
    let definition = state.task_definitions.get(&task.task_definition)?;
    let mut containers = definition.content.containers.iter();
    let container = containers.find(|container| container.name == part.container)?;
    let own = task.container_instance.as_str() == instance;
    own.then(|| stream(task, definition, container))
}

pub(super) fn stream(
    task: &Task,
    definition: &TaskDefinition,
    container: &ContainerDefinition,
) -> LogStream {
    LogStream {
        cluster: task.cluster.to_string(),
        group: container.log_group(&definition.id.family).to_owned(),
        name: container.log_stream(task),
        service: task.service.as_ref().map(|of| of.name.to_string()),
        family: definition.id.family.to_string(),
        task: task.id.to_string(),
        container: container.name.clone(),
    }
}

/// Adds when the log was written to last.
pub(crate) fn to_proto_dated((at, stream): (SystemTime, LogStream)) -> raft::LogStream {
    let since = at.duration_since(UNIX_EPOCH).unwrap_or_default();
    raft::LogStream {
        written_at: u64::try_from(since.as_millis()).unwrap_or(u64::MAX),
        ..to_proto(stream)
    }
}

pub(super) fn from_proto_dated(stream: raft::LogStream) -> (SystemTime, LogStream) {
    let since = Duration::from_millis(stream.written_at);
    let at = UNIX_EPOCH.checked_add(since).unwrap_or(UNIX_EPOCH);
    (at, from_proto(stream))
}

pub(super) fn to_proto(stream: LogStream) -> raft::LogStream {
    let LogStream {
        cluster,
        group,
        name,
        service,
        family,
        task,
        container,
    } = stream;
    raft::LogStream {
        cluster,
        group,
        name,
        service,
        family,
        task_id: task,
        container,
        written_at: 0,
    }
}

pub(crate) fn from_proto(stream: raft::LogStream) -> LogStream {
    let raft::LogStream {
        cluster,
        group,
        name,
        service,
        family,
        task_id,
        container,
        written_at: _,
    } = stream;
    LogStream {
        cluster,
        group,
        name,
        service,
        family,
        task: task_id,
        container,
    }
}

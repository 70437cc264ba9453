//! The names of a log: from a task or a declared stream, and on the wire between servers.

use std::cmp::Reverse;

use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, TaskId};
use roadstead_core::state::document::{self, monitoring};
use roadstead_core::state::task::Task;
use roadstead_core::state::task_definition::{ContainerDefinition, TaskDefinition};
use roadstead_logs::{LogStream, multiline};
use roadstead_proto::agent::LogPart;
use roadstead_proto::raft;
use roadstead_store::blobs::sha256;

/// Returns the names under which a declared stream's events are stored. A stream that is created again gets new ones.
pub(crate) fn declared(state: &ClusterState, group: &str, name: &str) -> Option<LogStream> {
    let key = monitoring::LogStream::key(group, name);
    let created_at = document::find::<monitoring::LogStream>(state, &key)
        .ok()??
        .created_at;
    Some(LogStream {
        group: group.to_owned(),
        name: name.to_owned(),
        task: sha256(format!("{key}:{}", created_at.0).as_bytes()),
        ..LogStream::default()
    })
}

/// Returns the time from which a stream's lines count, or `None` if it has been deleted. Its files are deleted a little later.
pub(crate) fn visible_since(state: &ClusterState, stream: &LogStream) -> Option<i64> {
    if stream.cluster.is_empty() {
        return (declared(state, &stream.group, &stream.name)?.task == stream.task).then_some(0);
    }
    Some(
        state
            .log_groups
            .get(&stream.group)
            .and_then(|group| group.deleted_at)
            .map_or(0, |at| at.0),
    )
}

/// Returns the logs of the state's tasks that a service, group, family or task names. Running tasks come first, then the newest.
pub(crate) fn named(state: &ClusterState, cluster: &ClusterName, name: &str) -> Vec<LogStream> {
    let tasks = state
        .tasks
        .values()
        .filter(|task| task.cluster == *cluster && !task.container_instance.is_unplaced());
    let defined =
        tasks.filter_map(|task| Some((task, state.task_definitions.get(&task.task_definition)?)));
    let containers = defined.flat_map(|(task, definition)| {
        definition
            .content
            .containers
            .iter()
            .map(move |container| (task, definition, container))
    });
    let mut wanted = Vec::from_iter(
        containers
            .filter(|(task, definition, container)| logs_to(task, definition, container, name)),
    );
    wanted.sort_by_key(|(task, ..)| (task.stopped(), Reverse(task.created_at)));
    wanted
        .into_iter()
        .map(|(task, definition, container)| stream(task, definition, container))
        .collect()
}

fn logs_to(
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

/// Returns the stream that a log part belongs to, or `None` unless its container is in a task on `instance`.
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
        multiline: container
            .log_configuration
            .as_ref()
            .and_then(|log| multiline::expression(&log.options)),
    }
}

pub(crate) fn to_proto(stream: LogStream) -> raft::LogStream {
    raft::LogStream {
        cluster: stream.cluster,
        group: stream.group,
        name: stream.name,
        service: stream.service,
        family: stream.family,
        task_id: stream.task,
        container: stream.container,
        multiline: stream.multiline,
        written_at: 0,
    }
}

pub(crate) fn from_proto(stream: raft::LogStream) -> LogStream {
    LogStream {
        cluster: stream.cluster,
        group: stream.group,
        name: stream.name,
        service: stream.service,
        family: stream.family,
        task: stream.task_id,
        container: stream.container,
        multiline: stream.multiline,
    }
}

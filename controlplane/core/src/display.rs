//! Names hosts and problems for people.

use crate::id::ContainerInstanceId;
use crate::state::container_instance::ContainerInstance;
use crate::{ClusterState, wording};

/// Abbreviates an ID to a prefix that commands also accept.
pub(crate) fn short(id: &str) -> &str {
    id.get(..8).unwrap_or(id)
}

pub(crate) fn instance_name(instance: &ContainerInstance) -> String {
    format!("{} ({})", instance.host_name, short(instance.id.as_str()))
}

pub(crate) fn instance_name_by_id(state: &ClusterState, id: &ContainerInstanceId) -> String {
    let instance = state.container_instances.get(id);
    instance.map_or_else(|| id.to_string(), |instance| instance_name(instance))
}

/// Rewords a service's problem for display. The stored text is ECS's event message, which scripts match on.
pub(crate) fn plain_problem(state: &ClusterState, problem: &str) -> String {
    let text = wording::event(problem);
    let named = text
        .split_once("(container-instance ")
        .and_then(|(before, rest)| {
            let (id, after) = rest.split_once(')')?;
            let name = instance_name_by_id(state, &ContainerInstanceId::new(id));
            Some(format!("{before}instance {name}{after}"))
        });
    named.unwrap_or(text)
}

//! Builds a container's containerd labels from the agent's labels and the container definition's.

use std::collections::HashMap;

use tracing::warn;

use crate::task::{Container, Definition};

/// Label prefixes reserved by the agent and containerd.
const RESERVED: [&str; 2] = ["roadstead/", "containerd.io/"];
/// containerd's limit on the combined length of a label's name and value.
const MAX_LABEL_BYTES: usize = 4096;

pub(super) fn labels(task: &Definition, container: &Container) -> HashMap<String, String> {
    let declared = container.definition.docker_labels.iter();
    let (possible, refused): (Vec<_>, Vec<_>) = declared.partition(|(name, value)| {
        let reserved = RESERVED.iter().any(|prefix| name.starts_with(prefix));
        !reserved && name.len() + value.len() <= MAX_LABEL_BYTES
    });
    for (label, _) in refused {
        let (task, container) = (&task.id, container.name());
        warn!(%task, container, label, "a label is left out: it is reserved, or longer than 4096 bytes");
    }
    let own = [
        ("cluster", task.cluster.clone()),
        ("task", task.id.to_string()),
        ("family", format!("{}:{}", task.family, task.revision)),
        ("container", container.name().to_owned()),
    ];
    let own = own.map(|(key, value)| (format!("roadstead/{key}"), value));
    let possible = possible.into_iter();
    let possible = possible.map(|(name, value)| (name.clone(), value.clone()));
    possible.chain(own).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::fixture::task;

    #[test]
    fn labels_of_the_definition_do_not_reach_those_with_a_meaning() {
        let mut task = task("a1", &["web"]);
        let declared = [
            ("team", "one"),
            ("roadstead/task", "other"),
            ("containerd.io/gc.root", "now"),
            ("long", &"x".repeat(5000)),
        ];
        let declared = declared.map(|(name, value)| (name.to_owned(), value.to_owned()));
        task.containers[0].definition.docker_labels = declared.into();
        let labels = labels(&task.definition, &task.containers[0]);
        let mut names: Vec<&str> = labels.keys().map(String::as_str).collect();
        names.sort_unstable();
        let own = ["cluster", "container", "family", "task"].map(|key| format!("roadstead/{key}"));
        assert_eq!(names[..4], own);
        assert_eq!(names[4..], ["team"]);
        assert_eq!(labels["roadstead/task"], "a1");
    }
}

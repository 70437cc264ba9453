//! Explains host scaling in `ctl status`, `ctl why` and the action log.

use super::shrink;
use crate::id::ClusterName;
use crate::id::subject::Subject;
use crate::scheduler::Demand;
use crate::scheduler::capacity::managed_scaling;
use crate::state::document;
use crate::state::document::host_group::{HostGroup, Phase};
use crate::{ClusterState, Timestamp};

/// Returns the provider's current problems as sentences.
#[must_use]
pub fn problems(group: &HostGroup) -> Option<String> {
    let add = group.add_failure.as_ref().map(|failure| &failure.message);
    let all: Vec<&str> = group
        .problems
        .iter()
        .chain(add)
        .chain(&group.remove_failure)
        .map(String::as_str)
        .collect();
    (!all.is_empty()).then(|| all.join(" "))
}

pub(crate) fn counts(group: &HostGroup) -> String {
    format!(
        "{} joined, {} starting, {} leaving, at most {}",
        group.count(&[Phase::Joined]),
        group.count(&[Phase::Requested, Phase::Booting]),
        group.count(&[Phase::Draining, Phase::Removing]),
        group.max_hosts
    )
}

pub(crate) fn summary(state: &ClusterState, group: &HostGroup) -> String {
    let mut sentences = vec![format!(
        "Hosts of capacity provider {}: {}.",
        group.provider,
        counts(group)
    )];
    if !managed_scaling(state, &group.provider).is_enabled() {
        sentences.push("Managed scaling is disabled.".to_owned());
    }
    sentences.extend(problems(group));
    sentences.join(" ")
}

/// Returns sentences about the providers that a service or task waits for, or about why a host is not removed.
#[must_use]
pub fn context(
    state: &ClusterState,
    cluster: &ClusterName,
    subject: &Subject,
    now: Timestamp,
) -> Vec<String> {
    let groups = document::readable::<HostGroup>(state);
    let mut waiting = state.provisioning_tasks();
    match subject {
        Subject::Task(id) => waiting.retain(|task| task.id == *id),
        Subject::Service(name) => waiting.retain(|task| {
            task.cluster == *cluster
                && task
                    .service
                    .as_ref()
                    .is_some_and(|service| service.name == *name)
        }),
        Subject::Instance(id) => {
            let kept = groups.iter().filter_map(|group| {
                let machine = group
                    .machines
                    .iter()
                    .find(|machine| machine.instance.as_ref() == Some(id))?;
                let reason = shrink::workload(state, machine.host(state)?, now)?;
                Some(format!(
                    "Capacity provider {} will not remove it because {reason}.",
                    group.provider
                ))
            });
            return kept.collect();
        }
    }
    let Some(demand) = waiting
        .first()
        .and_then(|task| Demand::of_task(state, task))
    else {
        return Vec::new();
    };
    let count = matches!(subject, Subject::Service(_))
        .then(|| format!("Tasks in PROVISIONING: {}.", waiting.len()));
    let serving = groups.iter().filter(|group| group.serves(state, &demand));
    count
        .into_iter()
        .chain(serving.map(|group| summary(state, group)))
        .collect()
}

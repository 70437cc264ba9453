//! The action log's entries for the hosts that a capacity provider adds and removes.

use crate::action::{Action, Kind};
use crate::host_scaling::report::summary;
use crate::id::ClusterName;
use crate::state::document::host_group::{GroupEvent, HostGroup};
use crate::state::document::{self, DocumentKind};
use crate::{ClusterState, Event};

/// Returns the events that a command has added to a provider's record.
pub(super) fn actions(
    origin: &Action,
    before: &ClusterState,
    after: &ClusterState,
    events: &[Event],
) -> Vec<Action> {
    let [Event::DocumentChanged(id)] = events else {
        return Vec::new();
    };
    let read = |state: &ClusterState| document::find::<HostGroup>(state, &id.name).ok().flatten();
    let Some(group) = read(after).filter(|_| id.kind == DocumentKind::HostGroup) else {
        return Vec::new();
    };
    let known = read(before).map_or_else(Vec::new, |group| group.events);
    let new = group.events.iter().filter(|event| !known.contains(event));
    new.map(|event| action(origin, &group, event)).collect()
}

pub(super) fn action(origin: &Action, group: &HostGroup, event: &GroupEvent) -> Action {
    Action {
        kind: Kind::Instance,
        cluster: Some(group.cluster.clone()),
        instance: event.instance.clone(),
        message: event.message.clone(),
        ..origin.clone()
    }
}

/// Explains a capacity provider, or one of its machines, with its recent events.
#[must_use]
pub fn explain(
    state: &ClusterState,
    cluster: &ClusterName,
    name: &str,
) -> Option<(String, Vec<Action>)> {
    let name = name.strip_prefix("capacity-provider/").unwrap_or(name);
    let groups = document::readable::<HostGroup>(state);
    groups
        .iter()
        .filter(|group| group.cluster == *cluster)
        .find_map(|group| {
            let events = group
                .events
                .iter()
                .filter(|event| group.provider == name || event.host == name);
            let actions: Vec<_> = events
                .map(|event| {
                    action(
                        &Action {
                            at: event.at,
                            ..Action::default()
                        },
                        group,
                        event,
                    )
                })
                .collect();
            let is_known =
                group.provider == name || group.machines.iter().any(|machine| machine.id == name);
            (is_known || !actions.is_empty()).then(|| (summary(state, group), actions))
        })
}

//! The action log's entries for the hosts that a capacity provider adds and removes.

use crate::action::{Action, Kind};
use crate::state::document::host_group::{GroupEvent, HostGroup};
use crate::state::document::{self, DocumentKind};
use crate::{ClusterState, Event};

/// Returns the events that a command has added to a provider's record.
pub(crate) fn actions(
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

pub(crate) fn action(origin: &Action, group: &HostGroup, event: &GroupEvent) -> Action {
    Action {
        kind: Kind::Instance,
        cluster: Some(group.cluster.clone()),
        instance: event.instance.clone(),
        message: event.message.clone(),
        ..origin.clone()
    }
}

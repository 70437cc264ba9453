//! The action log: human-readable descriptions of each command's effects.
//!
//! Actions are derived by comparing the state before and after a command, so new commands need no code here. The log
//! covers changes to tasks, services and instances, and new service events. Actions are not part of the state and never
//! influence decisions. Only a command's name is logged, because its fields may contain secrets.

mod document;
pub mod host_group;
pub(crate) mod instance;
mod placement;
pub mod room;
mod service;
mod task;
mod trigger;
pub mod why;

use std::fmt::Debug;

use serde::{Deserialize, Serialize};

use crate::display::short;
use crate::id::{ClusterName, ContainerInstanceId, DeploymentId, ServiceName, TaskId};
use crate::state::diff;
use crate::wording::name_of;
use crate::{ClusterState, Event, Timestamp};

/// Maximum message length in bytes. A service event may list thousands of tasks.
const MAX_MESSAGE_LENGTH: usize = 2000;

/// An action's stage in the chain of events from a command to a stopped task.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Kind {
    /// A deployment began.
    Deployment,
    /// The desired count of a service changed.
    Scaling,
    /// Any other change or event of a service.
    Service,
    Instance,
    Placement,
    Pull,
    Start,
    Check,
    Stop,
    #[default]
    #[serde(other)]
    Other,
}

/// An action log entry. This is the on-disk format: fields may be added, but never renamed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Action {
    /// Increases with each action, and is the same on every server.
    pub position: u64,
    pub at: Timestamp,
    /// The name of the command.
    pub command: String,
    /// The caller that issued the command, or `None` for control plane decisions and for reports.
    pub by: Option<String>,
    pub kind: Kind,
    /// `None` for resources shared by all clusters, such as listeners.
    pub cluster: Option<ClusterName>,
    pub service: Option<ServiceName>,
    pub deployment: Option<DeploymentId>,
    pub task: Option<TaskId>,
    pub instance: Option<ContainerInstanceId>,
    pub message: String,
}

impl Action {
    /// Returns a copy with a new kind and message, truncating the message if necessary.
    fn saying(&self, kind: Kind, mut message: String) -> Self {
        if message.len() > MAX_MESSAGE_LENGTH {
            message.truncate(message.floor_char_boundary(MAX_MESSAGE_LENGTH));
            message.push('…');
        }
        Self {
            kind,
            message,
            ..self.clone()
        }
    }
}

/// Returns the actions for one applied command. `origin` is their template, with the command's name, time and caller.
#[must_use]
pub fn of(
    origin: &Action,
    before: &ClusterState,
    after: &ClusterState,
    events: &[Event],
) -> Vec<Action> {
    let triggered = |event| trigger::changed(origin, before, after, event);
    let mut actions: Vec<Action> = events.iter().filter_map(triggered).collect();
    actions.extend(host_group::actions(origin, before, after, events));
    for (old, new) in diff::updates(&before.container_instances, &after.container_instances) {
        actions.extend(instance::changed(origin, old, new));
    }
    let mut placements = placement::Placements::new(before);
    for (old, new) in diff::updates(&before.tasks, &after.tasks) {
        let about = task::about(origin, new);
        let steps = match old {
            Some(old) if old.container_instance == new.container_instance => {
                task::changed(old, new)
            }
            Some(_) | None => vec![(Kind::Placement, placements.explain(new))],
        };
        let name = short(new.id.as_str());
        let to_action = |(kind, step)| about.saying(kind, format!("Task {name} {step}"));
        actions.extend(steps.into_iter().map(to_action));
    }
    for (old, new) in diff::updates(&before.services, &after.services) {
        actions.extend(service::changed(origin, old, new));
    }
    if actions.is_empty() && origin.by.is_some() {
        let messages = events.iter().filter_map(|event| {
            if let Event::DocumentChanged(id) = event {
                document::changed(before, after, id)
            } else if let Event::ReleaseChanged(id) = event {
                (!before.releases.contains_key(id)).then(|| format!("Started {id}."))
            } else {
                Some(describe_event(event))
            }
        });
        actions.extend(messages.map(|message| origin.saying(Kind::Other, message)));
    }
    actions
}

/// Turns the variant `SecretChanged` into `Secret changed`.
fn split_name(variant: &impl Debug) -> String {
    let mut words = String::new();
    for letter in name_of(variant).chars() {
        if letter.is_ascii_uppercase() && !words.is_empty() {
            words.extend([' ', letter.to_ascii_lowercase()]);
        } else {
            words.push(letter);
        }
    }
    words
}

/// Turns `SecretChanged(SecretName("db"))` into `Secret changed: db.` An event holds nothing but names.
fn describe_event(event: &Event) -> String {
    let words = split_name(event);
    if let Event::TaskDefinitionRegistered(id)
    | Event::TaskDefinitionDeregistered(id)
    | Event::TaskDefinitionDeleted(id) = event
    {
        return format!("{words}: {id}.");
    }
    let text = format!("{event:?}");
    let names: Vec<&str> = text.split('"').skip(1).step_by(2).collect();
    if names.is_empty() {
        format!("{words}.")
    } else {
        format!("{words}: {}.", names.join(" "))
    }
}

/// Formats a status as the API spells it.
fn status(status: &impl Debug) -> String {
    name_of(status).to_uppercase()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::SecretName;

    #[test]
    fn an_event_without_a_sentence_of_its_own_is_put_in_words() {
        assert_eq!(
            describe_event(&Event::SecretChanged(SecretName::new("db"))),
            "Secret changed: db."
        );
        assert_eq!(describe_event(&Event::RoutingChanged), "Routing changed.");
    }

    #[test]
    fn a_long_message_is_cut_between_characters() {
        let action = Action::default().saying(Kind::Stop, "€".repeat(1000));
        assert_eq!(action.message, "€".repeat(666) + "…");
    }

    #[test]
    fn an_action_of_a_newer_version_can_be_read() {
        let action: Action =
            serde_json::from_str(r#"{"kind":"New","new":1,"message":"m"}"#).unwrap();
        assert_eq!((action.kind, action.message.as_str()), (Kind::Other, "m"));
    }
}

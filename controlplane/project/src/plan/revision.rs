//! Plans the registration of task definitions.

use roadstead_core::state::release::{Difference, Kind};
use roadstead_proto::ecs::RegisterTaskDefinitionRequest;
use serde_json::{Value as Json, json};

use super::Change;
use crate::arn::last_part;
use crate::{Action, Current, Revision, difference};

pub(super) fn plan(request: &RegisterTaskDefinitionRequest, current: &Current) -> Change {
    let family = request.family();
    let mut change = Change::of(
        Kind::TaskDefinition,
        family,
        Action::Register(request.clone().into()),
    );
    let Some((newest, next)) = current.newest.get(family).zip(current.next.get(family)) else {
        return change;
    };
    if content(newest) == content(next) {
        return Change::of(Kind::TaskDefinition, family, Action::Keep);
    }

    // After a rollback, the newest revision is not the one that runs.
    let running = current.deployed.get(family).unwrap_or(newest);
    change.differences = difference::between(&content(running), &content(next));
    // The list of differences ignores order and empty values, but only an identical revision is reused.
    if change.differences.is_empty() {
        change.differences.push(Difference {
            path: "revision".to_owned(),
            from: Some(running.name()),
            to: Some(next.name()),
        });
    }
    change
}

/// Returns the changes of a service that moves from `running` to a revision that is registered already.
pub(super) fn returning_differences(
    family: &str,
    running: &str,
    current: &Current,
) -> Vec<Difference> {
    let revisions = current.deployed.get(family).zip(current.newest.get(family));
    match revisions {
        Some((old, new)) if old.name() == running && new.name() == resolve(family, current) => {
            difference::between(
                &json!({"taskDefinition": content(old)}),
                &json!({"taskDefinition": content(new)}),
            )
        }
        _ => Vec::new(),
    }
}

/// Resolves a reference to `FAMILY:REVISION`. A bare family means its newest revision, which may not be registered yet.
pub(super) fn resolve(reference: &str, current: &Current) -> String {
    let reference = last_part(reference);
    let revision = match (current.newest.get(reference), current.next.get(reference)) {
        (Some(newest), Some(next)) if content(newest) != content(next) => Some(next),
        (newest, next) => newest.or(next),
    };
    revision.map_or_else(|| reference.to_owned(), Revision::name)
}

/// After a rollback, the file is registered again. A service that runs an identical revision has no reason to restart.
pub(super) fn is_running(family: &str, running: &str, current: &Current) -> bool {
    let revisions = current.deployed.get(family).zip(current.next.get(family));
    revisions.is_some_and(|(deployed, next)| {
        deployed.name() == running && content(deployed) == content(next)
    })
}

/// Returns a revision's content in the form in which two revisions are compared.
fn content(revision: &Revision) -> Json {
    let mut content = json!(revision.task_definition);
    if let Json::Object(fields) = &mut content {
        for own in [
            "taskDefinitionArn",
            "revision",
            "status",
            "registeredAt",
            "deregisteredAt",
            "requiresAttributes",
            "compatibilities",
        ] {
            fields.remove(own);
        }
        fields.insert("tags".to_owned(), json!(revision.tags));
        // These ports matter only while a task starts, so they are no reason to replace a running one.
        if let Some(Json::Object(extensions)) = fields.get_mut("roadstead") {
            extensions.remove("exposedPorts");
        }
    }
    content
}

//! Compares a project with the cluster, and lists the changes in order. Dry runs, releases and rollbacks all use [`plan`].

mod jobs;
mod order;
mod prune;
mod remarks;
mod routing;
pub(crate) mod scaling;
mod selection;
mod service;

use std::collections::BTreeSet;

use roadstead_core::state::document::project::{Resource, ResourceKind, files_prefix};
use roadstead_core::state::release::{Difference, Kind};
use roadstead_proto::ecs::RegisterTaskDefinitionRequest;
use serde::Serialize;
use serde_json::Value as Json;

use crate::difference::{self, Scope};
use crate::{Action, Current, Revision, Spec};
pub use prune::belongs_to;
pub use remarks::remarks;
pub(crate) use routing::plain_condition;
pub use selection::destinations;

/// One resource, and the action for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    pub kind: Kind,
    pub name: String,
    pub differences: Vec<Difference>,
    pub action: Action,
    /// It waits until all deployments have completed.
    pub is_final: bool,
}

/// Returns a change for every resource of the project, and for every resource to delete.
#[must_use]
pub fn plan(project: &Spec, current: &Current) -> Vec<Change> {
    let mut changes = prerequisites(project, current);
    changes.extend(
        project
            .task_definitions
            .iter()
            .map(|request| task_definition(request, current)),
    );
    let (services, other_deletions): (Vec<_>, Vec<_>) = prune::plan(project, current)
        .into_iter()
        .partition(|change| change.kind == Kind::Service);
    changes.extend(services);
    changes.extend(routing::plan(project, current));
    changes.extend(
        project
            .services
            .iter()
            .map(|service| service::plan(project, service, current)),
    );
    changes.extend(other_deletions);
    let removed = if project.is_up {
        prune::removed_routes(project, current, &changes)
    } else {
        Vec::new()
    };
    for change in jobs::plan(project, current).into_iter().chain(removed) {
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
    changes.extend(scaling::plan(&project.scaling, current));
    selection::apply(project, current, &mut changes);
    prune::protect_kept_services(project, current, &mut changes);
    order::sort(project, current, &mut changes);
    changes
}

fn prerequisites(project: &Spec, current: &Current) -> Vec<Change> {
    let mut changes = Vec::new();
    if let Some(cluster) = &project.cluster {
        let action = if current.has_cluster {
            Action::Keep
        } else {
            Action::CreateCluster
        };
        changes.push(Change::of(Kind::Cluster, cluster, action));
    }
    let files = files_prefix(&project.record.name);
    for request in &project.new_secrets {
        let kind = if request.name().starts_with(&files) {
            Kind::Files
        } else {
            Kind::Secret
        };
        changes.push(Change::of(
            kind,
            request.name(),
            Action::CreateSecret(Box::new(request.clone())),
        ));
    }
    if let Some(request) = &project.new_certificate {
        let action = Action::RequestCertificate(Box::new(request.clone()));
        changes.push(Change::of(Kind::Certificate, request.domain_name(), action));
    }
    changes
}

/// Returns the reasons why a plan cannot be applied.
#[must_use]
pub fn problems(changes: &[Change]) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut problems = Vec::new();
    for Change {
        kind, name, action, ..
    } in changes
    {
        if let Action::Impossible(reason) = action {
            problems.push(format!("{kind} {name}: {reason}"));
        }
        if !seen.insert((kind, name)) {
            problems.push(format!("{kind} {name} is defined twice in the file"));
        }
    }
    problems
}

impl Change {
    pub(crate) fn of(kind: Kind, name: &str, action: Action) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            differences: Vec::new(),
            action,
            is_final: false,
        }
    }

    /// Returns a change with `action` if there are differences, and a no-op otherwise.
    pub(crate) fn unless_equal(
        kind: Kind,
        name: &str,
        differences: Vec<Difference>,
        action: Action,
    ) -> Self {
        let action = if differences.is_empty() {
            Action::Keep
        } else {
            action
        };
        Self {
            kind,
            name: name.to_owned(),
            differences,
            action,
            is_final: false,
        }
    }
}

fn task_definition(request: &RegisterTaskDefinitionRequest, current: &Current) -> Change {
    let family = request.family.as_deref().unwrap_or_default();
    let register = Action::Register(Box::new(request.clone()));
    match (current.newest.get(family), current.next.get(family)) {
        (Some(newest), Some(next)) => {
            let (existing, wanted) = (content(newest), content(next));
            let mut differences = difference::between(&existing, &wanted, Scope::Everything);
            // The list of differences ignores order and empty values, but only an identical revision is reused.
            if differences.is_empty() && existing != wanted {
                differences.push(Difference {
                    path: "revision".to_owned(),
                    from: Some(newest.name()),
                    to: Some(next.name()),
                });
            }
            Change::unless_equal(Kind::TaskDefinition, family, differences, register)
        }
        _ => Change::of(Kind::TaskDefinition, family, register),
    }
}

/// Returns a revision's content in the form in which two revisions are compared.
fn content(revision: &Revision) -> Json {
    let mut content = json(&revision.task_definition);
    if let Json::Object(members) = &mut content {
        for own in [
            "taskDefinitionArn",
            "revision",
            "status",
            "registeredAt",
            "requiresAttributes",
            "compatibilities",
        ] {
            members.remove(own);
        }
        members.insert("tags".to_owned(), json(&revision.tags));
        // These ports matter only while a task starts, so they are no reason to replace a running one.
        if let Some(Json::Object(extensions)) = members.get_mut("roadstead") {
            extensions.remove("exposedPorts");
        }
    }
    content
}

/// Messages of the API always have a JSON form.
pub(crate) fn json<T: Serialize>(message: &T) -> Json {
    serde_json::to_value(message).unwrap_or_default()
}

/// Returns the entry of a resource, if its kind is recorded.
#[must_use]
pub fn resource(kind: Kind, name: &str) -> Option<Resource> {
    let (kind, name) = match kind {
        Kind::Schedule => (ResourceKind::Schedule, name),
        Kind::ScalingAlarm => (ResourceKind::ScalingAlarm, name.splitn(3, '/').last()?),
        Kind::Rule => (ResourceKind::Rule, name),
        Kind::Listener => (ResourceKind::Listener, name),
        Kind::LoadBalancer => (ResourceKind::LoadBalancer, name),
        Kind::TargetGroup => (ResourceKind::TargetGroup, name),
        Kind::Certificate => (ResourceKind::Certificate, name),
        Kind::TaskDefinition => (ResourceKind::TaskDefinition, name),
        Kind::Secret => (ResourceKind::Secret, name),
        Kind::Project
        | Kind::Cluster
        | Kind::Files
        | Kind::Service
        | Kind::Job
        | Kind::ScalableTarget
        | Kind::ScalingPolicy
        | Kind::ScheduledAction => return None,
    };
    Some(Resource {
        kind,
        name: name.to_owned(),
    })
}

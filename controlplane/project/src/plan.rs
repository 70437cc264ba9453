//! Compares a project with the cluster, and lists the changes in order. Dry runs, releases and rollbacks all use [`plan`].

mod confirm;
pub(crate) mod deployment;
mod jobs;
mod lost_routes;
pub(crate) mod merge;
mod order;
mod prune;
mod remarks;
mod restrictions;
mod revision;
mod routing;
pub(crate) mod scaling;
mod selection;
mod service;

use std::collections::BTreeSet;

use roadstead_core::state::document::project::{
    Resource, ResourceKind, files_prefix, variables_prefix,
};
use roadstead_core::state::release::{Difference, FieldChanges, Kind};
use roadstead_core::state::secret::CURRENT;
use roadstead_proto::secretsmanager::UpdateSecretVersionStageRequest;

use crate::action::Retag;
use crate::{Action, Current, Spec};
pub use confirm::confirm;
pub use prune::groups;
pub use remarks::remarks;
pub use selection::destinations;

/// One resource, and the action for it.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    pub kind: Kind,
    pub name: String,
    pub differences: Vec<Difference>,
    /// Further changes, which the resource's description does not show.
    pub(crate) undescribed: Vec<Difference>,
    pub action: Action,
    pub(crate) tags: Option<Retag>,
    pub(crate) fields: Option<FieldChanges>,
    /// The paths of settings that stay, although the file does not have them.
    kept: Vec<String>,
    /// It removes a restriction from a route, and adds none.
    opens: bool,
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
            .map(|request| revision::plan(request, current)),
    );
    let (services, other_deletions): (Vec<_>, Vec<_>) = prune::plan(project, current)
        .into_iter()
        .partition(|change| change.kind == Kind::Service);
    changes.extend(services);
    let routes = routing::plan(project, current);
    changes.extend(routes.iter().cloned());
    changes.extend(
        project
            .services
            .iter()
            .map(|service| service::plan(project, service, current, &routes)),
    );
    changes.extend(other_deletions);
    let removed = if project.policy.deletes_removed_routes {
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
    restrictions::protect_moved_routes(project, current, &mut changes);
    order::sort(project, current, &mut changes);
    deployment::order_checks(project, &mut changes);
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
    for request in &project.secret_values {
        let action = Action::PutSecret(Box::new(request.clone()));
        changes.push(Change::of(Kind::Secret, request.secret_id(), action));
    }
    if project.rollback.is_some() {
        changes.extend(restored_secrets(project));
    }
    for request in &project.new_certificates {
        let action = Action::RequestCertificate(Box::new(request.clone()));
        changes.push(Change::of(Kind::Certificate, request.domain_name(), action));
    }
    changes
}

fn restored_secrets(project: &Spec) -> impl Iterator<Item = Change> {
    project.variable_changes.iter().filter_map(|change| {
        let versions = change.secret.clone()?;
        let name = format!("{}{}", variables_prefix(&project.record.name), change.name);
        let request = UpdateSecretVersionStageRequest {
            secret_id: Some(name.clone()),
            version_stage: Some(CURRENT.to_owned()),
            remove_from_version_id: Some(versions.before?),
            move_to_version_id: Some(versions.after?),
        };
        Some(Change::of(
            Kind::Secret,
            &name,
            Action::RestoreSecret(request.into()),
        ))
    })
}

/// Returns the reasons why a plan cannot be applied.
#[must_use]
pub fn problems(spec: &Spec, changes: &[Change]) -> Vec<String> {
    // A preview's restrictions come from production as it is now, so its own history cannot lift them.
    let keeps_restrictions = spec.rollback.is_some() && spec.record.preview_of.is_some();
    let mut seen = BTreeSet::new();
    let mut problems = Vec::new();
    for Change {
        kind,
        name,
        action,
        opens,
        ..
    } in changes
    {
        if *opens && keeps_restrictions {
            problems.push(format!("{kind} {name} would admit more clients; to return a preview to an earlier version, deploy that version with `ctl up`"));
        }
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
            undescribed: Vec::new(),
            action,
            tags: None,
            fields: None,
            kept: Vec::new(),
            opens: false,
            is_final: false,
        }
    }

    /// Returns every difference that the user sees.
    #[must_use]
    pub fn all_differences(&self) -> Vec<Difference> {
        [&self.differences[..], &self.undescribed].concat()
    }

    fn rejection(&self, field: &str) -> Action {
        let Self { kind, name, .. } = self;
        let remedy = match kind {
            Kind::Service => format!(
                "delete it with `ctl service delete {name} --force` and apply the file again when its tasks have stopped"
            ),
            Kind::TargetGroup => format!(
                "delete its service and the listeners and rules that forward to it, run `ctl target-group delete {name}` and apply the file again"
            ),
            _ if field.contains("scheme") || field.contains("type") => {
                format!("run `ctl load-balancer delete {name}` and apply the file again")
            }
            _ => "set its security groups, subnets or address type with `aws elbv2`".to_owned(),
        };
        Action::Impossible(format!(
            "the {field} of a {kind} cannot be changed: {remedy}, or give the new one another name"
        ))
    }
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

//! Decides what has to change so that everything is as a project wants it: a pure function.

mod jobs;
mod order;
pub(super) mod prune;
mod routing;
mod service;

use roadstead_client::proto::acm::RequestCertificateRequest;
use roadstead_client::proto::console::{PutScheduleRequest, SwitchProtocolRequest};
use roadstead_client::proto::ecs::{
    CreateServiceRequest, RegisterTaskDefinitionRequest, UpdateServiceRequest,
};
use roadstead_client::proto::elb::{
    CreateListenerRequest, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ModifyListenerRequest, ModifyRuleRequest, ModifyTargetGroupRequest,
};
use serde::Serialize;
use serde_json::Value as Json;

use super::difference::{self, Difference, Scope};
use super::found::{Found, Revision};
use super::project::{Job, Project, SecretValue};
use super::scaling;
use prune::Pruned;

/// One resource, and what becomes of it.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Change {
    /// `service`, `target group`, …
    pub(super) kind: &'static str,
    pub(super) name: String,
    pub(super) differences: Vec<Difference>,
    pub(super) action: Action,
}

/// What is done. Resources that may not exist yet are named in the requests, and become ARNs when their turn comes.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Action {
    Keep,
    CreateCluster,
    Register(Box<RegisterTaskDefinitionRequest>),
    CreateTargetGroup(Box<CreateTargetGroupRequest>),
    ModifyTargetGroup(Box<ModifyTargetGroupRequest>),
    CreateLoadBalancer(Box<CreateLoadBalancerRequest>),
    CreateListener(Box<CreateListenerRequest>),
    ModifyListener(Box<ModifyListenerRequest>),
    CreateRule(Box<CreateRuleRequest>),
    ModifyRule(Box<ModifyRuleRequest>),
    /// With its ARN.
    DeleteListener(String),
    /// With its ARN.
    DeleteRule(String),
    CreateService(Box<CreateServiceRequest>),
    UpdateService(Box<UpdateServiceRequest>),
    DeleteService,
    CreateScaling(Box<scaling::Put>),
    ModifyScaling(Box<scaling::Put>),
    /// Also switches the listeners that forward to the group.
    SwitchProtocol(Box<SwitchProtocolRequest>, Box<ModifyTargetGroupRequest>),
    CreateSecret(SecretValue),
    RequestCertificate(Box<RequestCertificateRequest>),
    RunJob(Box<Job>),
    CreateSchedule(Box<PutScheduleRequest>),
    ModifySchedule(Box<PutScheduleRequest>),
    DeleteSchedule,
    /// The control plane cannot change it so. With what to do instead.
    Impossible(String),
}

/// Returns every resource of the project, in the order in which they need each other. With `prune` also what it no
/// longer names: services with its mark, what led to them alone, and rules of its listeners.
pub(super) fn plan(project: &Project, found: &Found, prune: bool) -> Vec<Change> {
    let mut changes = Vec::new();
    if let Some(cluster) = &project.cluster {
        let action = if found.has_cluster {
            Action::Keep
        } else {
            Action::CreateCluster
        };
        changes.push(Change::of("cluster", cluster, action));
    }
    let files = roadstead_core::document::project::files_prefix(project.record.project.name());
    for (name, value) in &project.new_secrets {
        changes.push(Change::of(
            if name.starts_with(&files) {
                "files"
            } else {
                "secret"
            },
            name,
            Action::CreateSecret(value.clone()),
        ));
    }
    if let Some(request) = &project.new_certificate {
        changes.push(Change::of(
            "certificate",
            request.domain_name(),
            Action::RequestCertificate(Box::new(request.clone())),
        ));
    }
    let definitions = project.task_definitions.iter();
    changes.extend(definitions.map(|request| task_definition(request, found)));
    let routing = routing::plan(project, found);
    let pruned = match prune {
        true => prune::plan(project, found, &routing),
        false => Pruned::default(),
    };
    let services = project.services.iter();
    let services = services.map(|one| service::plan(project, one, found));
    changes.extend(pruned.first);
    changes.extend(routing);
    changes.extend(services);
    changes.extend(pruned.last);
    let removed = if project.is_up {
        prune::removed_routes(project, found, &changes)
    } else {
        Vec::new()
    };
    for change in jobs::plan(project, found, prune).into_iter().chain(removed) {
        if !changes.contains(&change) {
            changes.push(change);
        }
    }
    order::sort(project, &mut changes);
    changes
}

impl Change {
    fn of(kind: &'static str, name: &str, action: Action) -> Self {
        Self {
            kind,
            name: name.to_owned(),
            differences: Vec::new(),
            action,
        }
    }

    /// Changes a resource if anything of it differs.
    fn unless_equal(
        kind: &'static str,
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
        }
    }
}

fn task_definition(request: &RegisterTaskDefinitionRequest, found: &Found) -> Change {
    let family = request.family.as_deref().unwrap_or_default();
    let register = Action::Register(Box::new(request.clone()));
    match (found.newest.get(family), found.next.get(family)) {
        (Some(newest), Some(next)) => {
            let (current, wanted) = (content(newest), content(next));
            let mut differences = difference::between(&current, &wanted, Scope::Everything);
            // The list of differences ignores order and empty values, but only an identical revision is reused.
            if differences.is_empty() && current != wanted {
                differences.push(Difference {
                    path: "revision".to_owned(),
                    from: Some(newest.name()),
                    to: Some(next.name()),
                });
            }
            Change::unless_equal("task definition", family, differences, register)
        }
        _ => Change::of("task definition", family, register),
    }
}

/// Returns what a revision says, without what each has of its own.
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
    }
    content
}

/// Messages of the API always have a JSON form.
fn json<T: Serialize>(message: &T) -> Json {
    serde_json::to_value(message).unwrap_or_default()
}

//! The desired state of a project.
//!
//! Each resource is the request that creates it. The requests name target groups and load balancers, because most have no ARN yet.

pub(crate) mod writers;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use roadstead_core::Rejection;
use roadstead_core::state::document::project::Project;
use roadstead_core::state::release::configuration::{Configuration, VariableChange};
use roadstead_core::state::release::{FieldChanges, Kind};
use roadstead_proto::acm::RequestCertificateRequest;
use roadstead_proto::console::{self as wire, PutScheduleRequest};
use roadstead_proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest, RunTaskRequest};
use roadstead_proto::elb::{
    CreateListenerRequest, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ListenerAttribute,
};
use roadstead_proto::secretsmanager::{CreateSecretRequest, PutSecretValueRequest};
use serde::{Deserialize, Serialize};

use crate::{Policy, scaling};

const MAX_RESOURCES: usize = 5000;
/// Bounds the depth of the search through dependencies.
const MAX_DEPENDENTS: usize = 1000;

#[derive(Debug, Default, Clone)]
pub struct Spec {
    /// Its name is empty for a file without a project.
    pub record: Project,
    /// A cluster to create if it is missing.
    pub cluster: Option<String>,
    pub policy: Policy,
    pub prunes: bool,
    /// The services, jobs and schedules to deploy. Empty means all.
    pub only: BTreeSet<String>,
    pub task_definitions: Vec<RegisterTaskDefinitionRequest>,
    pub target_groups: Vec<CreateTargetGroupRequest>,
    pub load_balancers: Vec<LoadBalancer>,
    /// In the order in which they are created and updated.
    pub services: Vec<CreateServiceRequest>,
    pub jobs: Vec<Job>,
    pub schedules: Vec<PutScheduleRequest>,
    /// For each service or job, the ones that are deployed before it.
    pub depends_on: BTreeMap<String, BTreeSet<String>>,
    /// By service or job: the services whose deployments must complete before it.
    pub waits_for: BTreeMap<String, BTreeSet<String>>,
    pub scaling: Vec<scaling::Put>,
    pub new_secrets: Vec<CreateSecretRequest>,
    /// New values for secrets that exist.
    pub secret_values: Vec<PutSecretValueRequest>,
    /// Listeners name them by their domains until they exist.
    pub new_certificates: Vec<RequestCertificateRequest>,
    /// `None` leaves the stored one as it is.
    pub configuration: Option<Arc<Configuration>>,
    pub variable_changes: Vec<VariableChange>,
    pub external_volumes: BTreeSet<String>,
    /// By image: the digest that its tag has now.
    pub tags: BTreeMap<String, wire::TagDigest>,
    /// In a rollback, the other fields have only the resources that return to an earlier state.
    pub rollback: Option<Rollback>,
}

#[derive(Debug, Default, Clone)]
pub struct Rollback {
    /// By listener: the rules that return while their listener stays as it is.
    pub(crate) rules: Vec<(String, CreateRuleRequest)>,
    /// The resources that did not exist.
    pub(crate) deletions: BTreeSet<(Kind, String)>,
    /// By resource: the steps to undo, oldest first.
    pub(crate) steps: BTreeMap<(Kind, String), Vec<Changed>>,
    /// By service: the digests that it ran before.
    pub(crate) images: BTreeMap<String, Vec<roadstead_core::state::service::ResolvedImage>>,
}

/// The fields that one step has changed.
#[derive(Debug, Clone)]
pub(crate) enum Changed {
    Fields(FieldChanges),
    /// Version 0.4.0 stored only the paths that it printed.
    Printed(Vec<String>),
    Everything,
}

impl Changed {
    /// Returns `None` if the step left this field alone, and otherwise whether the field belonged to the file.
    pub(crate) fn find(&self, path: &str) -> Option<bool> {
        match self {
            Self::Fields(fields) => fields
                .changed
                .contains(path)
                .then(|| fields.declared_before.contains(path)),
            Self::Printed(printed) => {
                let path = comparable(path);
                printed
                    .iter()
                    .map(|other| comparable(other))
                    .any(|other| path.starts_with(&other) || other.starts_with(&path))
                    .then_some(true)
            }
            Self::Everything => (!path.starts_with("tags.")).then_some(false),
        }
    }
}

/// Gives a stored path and a printed one the same spelling.
fn comparable(path: &str) -> String {
    let field = path
        .split('[')
        .next()
        .filter(|field| !field.is_empty())
        .unwrap_or("defaultActions");
    field
        .replace('_', "")
        .to_lowercase()
        .replace("inminutes", "inseconds")
        + "."
}

/// A task that must succeed once for each revision, before the services are updated.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Job {
    /// It names a family until [`crate::Action::pin`] adds the revision.
    pub run: RunTaskRequest,
    pub restarts: u32,
    /// Its revision has succeeded before, but with an image that its tag no longer names.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_new_image: bool,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct LoadBalancer {
    pub name: String,
    /// Without the name.
    pub settings: CreateLoadBalancerRequest,
    pub listeners: Vec<Listener>,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Listener {
    pub request: CreateListenerRequest,
    pub rules: Vec<CreateRuleRequest>,
    /// Attributes that an earlier file may have set. They are cleared unless someone has given them another value.
    pub outdated: Vec<ListenerAttribute>,
}

impl Spec {
    /// `record` takes the place of the message's `project`.
    pub fn from_proto(
        spec: wire::ProjectSpec,
        cluster: &str,
        record: Project,
    ) -> Result<Self, Rejection> {
        let dependencies = |list: fn(&wire::WorkloadDependencies) -> &Vec<String>| {
            let entries = spec.dependencies.iter();
            BTreeMap::from_iter(entries.map(|entry| {
                (
                    entry.name().to_owned(),
                    list(entry).iter().cloned().collect(),
                )
            }))
        };
        let job = |job: wire::JobSpec| Job {
            restarts: job.restarts(),
            has_new_image: false,
            run: job.run_task.unwrap_or_default(),
        };
        let mut converted = Self {
            record,
            cluster: spec.create_cluster().then(|| cluster.to_owned()),
            policy: Policy::for_file(&spec),
            prunes: spec.prune(),
            depends_on: dependencies(|entry| &entry.depends_on),
            waits_for: dependencies(|entry| &entry.waits_for),
            scaling: scaling::read(&spec.scaling, cluster)?,
            task_definitions: spec.task_definitions,
            target_groups: spec.target_groups,
            load_balancers: spec
                .load_balancers
                .into_iter()
                .map(LoadBalancer::from_proto)
                .collect(),
            services: spec.services,
            jobs: spec.jobs.into_iter().map(job).collect(),
            schedules: spec.schedules,
            new_secrets: spec.new_secrets,
            secret_values: Vec::new(),
            new_certificates: spec
                .new_certificate
                .into_iter()
                .chain(spec.other_certificates)
                .collect(),
            configuration: None,
            variable_changes: Vec::new(),
            external_volumes: spec.external_volumes.into_iter().collect(),
            tags: spec
                .tags
                .into_iter()
                .map(|tag| (tag.image().to_owned(), tag))
                .collect(),
            only: spec.only.into_iter().collect(),
            rollback: None,
        };
        converted.check_size()?;
        for digest in converted.tags.values().flat_map(|tag| &tag.digest) {
            digest.parse::<roadstead_core::state::registry::Digest>()?;
        }
        converted.record.writers = writers::declared_writers(&converted);
        Ok(converted)
    }

    pub(crate) fn check_size(&self) -> Result<(), Rejection> {
        let listeners = self
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners);
        let counts = [
            listeners.map(|listener| 1 + listener.rules.len()).sum(),
            self.load_balancers.len(),
            self.task_definitions.len(),
            self.target_groups.len(),
            self.services.len(),
            self.jobs.len(),
            self.schedules.len(),
            self.scaling.len(),
            self.new_secrets.len(),
            self.new_certificates.len(),
            self.tags.len(),
        ];
        if counts.iter().sum::<usize>() > MAX_RESOURCES || self.depends_on.len() > MAX_DEPENDENTS {
            return Err(Rejection::invalid(format!(
                "A project can have at most {MAX_RESOURCES} resources, and {MAX_DEPENDENTS} services and jobs with dependencies."
            )));
        }
        Ok(())
    }

    #[must_use]
    pub fn service(&self, name: &str) -> Option<&CreateServiceRequest> {
        self.services
            .iter()
            .find(|service| service.service_name() == name)
    }

    pub(crate) fn has_job(&self, family: &str) -> bool {
        let mut jobs = self.jobs.iter();
        jobs.any(|job| job.run.task_definition() == family)
    }

    /// Returns a service's task definition, if the project defines it.
    #[must_use]
    pub fn definition_of(
        &self,
        service: &CreateServiceRequest,
    ) -> Option<&RegisterTaskDefinitionRequest> {
        self.task_definitions
            .iter()
            .find(|definition| definition.family == service.task_definition)
    }

    /// Returns `None` unless a rollback restores this field, and otherwise whether the field belonged to the file.
    pub(crate) fn undoes(&self, kind: Kind, name: &str, path: &str) -> Option<bool> {
        let steps = self
            .rollback
            .as_ref()?
            .steps
            .get(&(kind, name.to_owned()))?;
        steps.iter().find_map(|step| step.find(path))
    }

    /// Returns the names of the resources of one kind that a rollback deletes.
    pub fn deletions(&self, kind: Kind) -> impl Iterator<Item = &str> {
        let deletions = self
            .rollback
            .iter()
            .flat_map(|rollback| &rollback.deletions);
        deletions
            .filter(move |(own, _)| *own == kind)
            .map(|(_, name)| name.as_str())
    }
}

impl LoadBalancer {
    #[must_use]
    pub fn from_proto(spec: wire::LoadBalancerSpec) -> Self {
        let mut settings = spec.load_balancer.unwrap_or_default();
        let listener = |spec: wire::ListenerSpec| Listener {
            request: spec.listener.unwrap_or_default(),
            rules: spec.rules,
            outdated: spec.outdated_attributes,
        };
        Self {
            name: settings.name.take().unwrap_or_default(),
            settings,
            listeners: spec.listeners.into_iter().map(listener).collect(),
        }
    }

    #[must_use]
    pub fn into_proto(self) -> wire::LoadBalancerSpec {
        let listener = |listener: Listener| wire::ListenerSpec {
            listener: Some(listener.request),
            rules: listener.rules,
            outdated_attributes: listener.outdated,
        };
        wire::LoadBalancerSpec {
            load_balancer: Some(CreateLoadBalancerRequest {
                name: Some(self.name),
                ..self.settings
            }),
            listeners: self.listeners.into_iter().map(listener).collect(),
        }
    }
}

//! What a file wants to be there.
//!
//! Each resource is the request that creates it. Target groups and load balancers stand in them by their names, since
//! most have no ARN yet.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::acm::RequestCertificateRequest;
use roadstead_client::proto::console::{ProjectSite, PutScheduleRequest};
use roadstead_client::proto::ecs::{
    ContainerDefinition, CreateServiceRequest, RegisterTaskDefinitionRequest, RunTaskRequest,
};
use roadstead_client::proto::elb::{
    CreateListenerRequest, CreateLoadBalancerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ListenerAttribute,
};

#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Project {
    /// The services that it creates are marked with it.
    pub(super) name: Option<String>,
    /// Whether the file itself says so. Another folder of the same name would lose its services by `--prune`.
    pub(super) is_named: bool,
    pub(super) cluster: Option<String>,
    pub(super) task_definitions: Vec<RegisterTaskDefinitionRequest>,
    pub(super) target_groups: Vec<CreateTargetGroupRequest>,
    pub(super) load_balancers: Vec<LoadBalancer>,
    /// In the order in which they are created and updated.
    pub(super) services: Vec<CreateServiceRequest>,
    /// By the name of a service those whose deployments have to succeed before anything is done about it.
    pub(super) waits_for: BTreeMap<String, BTreeSet<String>>,
    pub(super) secrets: Vec<Secret>,
    /// Each entry is a serialised `scaling::Scaling`.
    pub(super) scaling: Vec<serde_json::Value>,
    pub(super) is_compose: bool,
    /// Whether `ctl up` deploys it, and not `ctl apply`.
    pub(super) is_up: bool,
    /// By service or job: those that are deployed before it.
    pub(super) depends_on: BTreeMap<String, BTreeSet<String>>,
    pub(super) jobs: Vec<Job>,
    pub(super) schedules: Vec<PutScheduleRequest>,
    pub(super) builds: Vec<Build>,
    /// Limits the files that the builds can read.
    pub(super) boundary: super::compose::load::Boundary,
    pub(super) new_secrets: BTreeMap<String, SecretValue>,
    /// Volumes that must exist already.
    pub(super) external_volumes: BTreeSet<String>,
    /// Whether a service writes to a bind mount in the project's folder.
    pub(super) uses_host_folder: bool,
    /// By container name, for a Compose project.
    pub(super) container_storage: BTreeMap<String, super::compose::image_volumes::ContainerStorage>,
    pub(super) site: Option<ProjectSite>,
    /// Listeners name it by its domain until it exists.
    pub(super) new_certificate: Option<RequestCertificateRequest>,
    pub(super) record: super::record::Record,
}

impl Project {
    pub(super) fn containers(&self) -> impl Iterator<Item = &ContainerDefinition> {
        self.task_definitions
            .iter()
            .flat_map(|definition| &definition.container_definitions)
    }

    /// Returns a load balancer, and adds it if it is missing.
    pub(super) fn load_balancer(&mut self, name: &str) -> &mut LoadBalancer {
        let index = self
            .load_balancers
            .iter()
            .position(|balancer| balancer.name == name)
            .unwrap_or_else(|| {
                self.load_balancers.push(LoadBalancer {
                    name: name.to_owned(),
                    ..LoadBalancer::default()
                });
                self.load_balancers.len() - 1
            });
        &mut self.load_balancers[index]
    }
}

/// A task that must succeed once for each revision, before the services are updated.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Job {
    /// It names a family until `Revisions::pin` adds the revision.
    pub(super) run: RunTaskRequest,
    pub(super) restarts: u32,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Build {
    /// The name that containers use until the image has a digest.
    pub(super) image: String,
    pub(super) repository: String,
    /// An absolute path or a URL.
    pub(super) context: String,
    /// Relative to the context.
    pub(super) dockerfile: Option<String>,
    pub(super) inline_dockerfile: Option<String>,
    pub(super) platform: Option<String>,
    pub(super) flags: Vec<String>,
    pub(super) environment: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq)]
pub(super) struct SecretValue(pub(super) Vec<u8>);

impl std::fmt::Debug for SecretValue {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("***")
    }
}

/// A secret that has to be there; no file says its value.
#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Secret {
    pub(super) name: String,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct LoadBalancer {
    pub(super) name: String,
    /// Without the name.
    pub(super) settings: CreateLoadBalancerRequest,
    pub(super) listeners: Vec<Listener>,
}

#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Listener {
    pub(super) request: CreateListenerRequest,
    pub(super) rules: Vec<CreateRuleRequest>,
    /// What an earlier state of the file has set, and this one no longer says. Another value is of somebody else, and stays.
    pub(super) outdated: Vec<ListenerAttribute>,
}

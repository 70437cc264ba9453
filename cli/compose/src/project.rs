//! The desired state that a project file declares.
//!
//! Each resource is represented by the request that creates it. Requests refer to target groups and load balancers by
//! name, because most have no ARN yet.

pub mod record;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::console::{
    ImageCopy, JobSpec, ProjectSpec, PutScheduleRequest, WorkloadDependencies,
};
use roadstead_client::proto::ecs::{
    ContainerDefinition, CreateServiceRequest, RegisterTaskDefinitionRequest,
};
use roadstead_client::proto::elb::CreateTargetGroupRequest;
use roadstead_core::state::release::configuration::Configuration;
pub use roadstead_project::site::route;
pub use roadstead_project::spec::{Job, Listener, LoadBalancer};

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Project {
    /// The project's services are tagged with this name.
    pub name: Option<String>,
    pub cluster: Option<String>,
    pub task_definitions: Vec<RegisterTaskDefinitionRequest>,
    pub target_groups: Vec<CreateTargetGroupRequest>,
    pub load_balancers: Vec<LoadBalancer>,
    /// In the order in which they are created and updated.
    pub services: Vec<CreateServiceRequest>,
    /// For each service, the services whose deployments must succeed before it is changed.
    pub waits_for: BTreeMap<String, BTreeSet<String>>,
    pub secrets: Vec<Secret>,
    /// Each entry is a serialised `scaling::Scaling`.
    pub scaling: Vec<serde_json::Value>,
    pub is_compose: bool,
    /// Whether `ctl up` deploys it, and not `ctl apply`.
    pub is_up: bool,
    /// For each service or job, the workloads to deploy before it.
    pub depends_on: BTreeMap<String, BTreeSet<String>>,
    /// The workloads to deploy. Empty means all.
    pub only: BTreeSet<String>,
    pub jobs: Vec<Job>,
    pub schedules: Vec<PutScheduleRequest>,
    pub builds: Vec<Build>,
    /// Limits the files that the builds can read.
    pub boundary: crate::load::Boundary,
    pub new_secrets: BTreeMap<String, SecretValue>,
    /// Volumes that must exist already.
    pub external_volumes: BTreeSet<String>,
    /// Whether a service writes to a bind mount in the project's folder.
    pub uses_host_folder: bool,
    /// By container name, for a Compose project.
    pub container_storage: BTreeMap<String, ContainerStorage>,
    pub routes: Vec<route::Route>,
    pub environment: route::Environment,
    /// What the control plane needs to turn the routes into listeners. `None` if there are only published ports.
    pub site: Option<route::Declaration>,
    /// Whether this run or an earlier one has chosen the container port of the main host name.
    pub has_site_port: bool,
    /// Where a project file is, unless it was piped.
    pub folder: Option<std::path::PathBuf>,
    pub configuration: Option<Configuration>,
    pub image_copies: Vec<ImageCopy>,
    pub tags: Vec<roadstead_client::proto::console::TagDigest>,
    pub record: record::Record,
}

impl Project {
    pub fn is_empty(&self) -> bool {
        self.task_definitions.is_empty()
            && self.target_groups.is_empty()
            && self.load_balancers.is_empty()
            && self.services.is_empty()
            && self.jobs.is_empty()
            && self.schedules.is_empty()
            && self.scaling.is_empty()
    }

    pub fn to_spec(&self, prune: bool) -> ProjectSpec {
        let dependencies = BTreeSet::from_iter(self.depends_on.keys().chain(self.waits_for.keys()))
            .into_iter()
            .map(|name| {
                let [depends_on, waits_for] = [&self.depends_on, &self.waits_for]
                    .map(|all| all.get(name).into_iter().flatten().cloned().collect());
                WorkloadDependencies {
                    name: Some(name.clone()),
                    depends_on,
                    waits_for,
                }
            });
        let job = |job: &Job| JobSpec {
            run_task: Some(job.run.clone()),
            restarts: Some(job.restarts),
        };
        let mut record = self.record.project.clone();
        // The control plane records the other resources itself.
        record
            .resources
            .retain(|resource| resource.kind() == "repository");
        ProjectSpec {
            project: Some(record),
            create_cluster: Some(self.cluster.is_some()),
            from_compose: Some(self.is_compose),
            up: Some(self.is_up),
            prune: Some(prune),
            only: self.only.iter().cloned().collect(),
            task_definitions: self.task_definitions.clone(),
            target_groups: self.target_groups.clone(),
            load_balancers: self
                .load_balancers
                .iter()
                .cloned()
                .map(LoadBalancer::into_proto)
                .collect(),
            services: self.services.clone(),
            jobs: self.jobs.iter().map(job).collect(),
            schedules: self.schedules.clone(),
            dependencies: dependencies.collect(),
            scaling: self.scaling.iter().map(ToString::to_string).collect(),
            new_secrets: self
                .new_secrets
                .iter()
                .map(|(name, value)| crate::secret::create_request(name.clone(), value.0.clone()))
                .collect(),
            new_certificate: None,
            other_certificates: Vec::new(),
            site: self
                .site
                .as_ref()
                .map(|site| serde_json::json!(site).to_string()),
            configuration: self
                .configuration
                .as_ref()
                .map(|configuration| serde_json::json!(configuration).to_string()),
            image_copies: self.image_copies.clone(),
            tags: self.tags.clone(),
            external_volumes: self.external_volumes.iter().cloned().collect(),
        }
    }

    pub fn containers(&self) -> impl Iterator<Item = &ContainerDefinition> {
        self.task_definitions
            .iter()
            .flat_map(|definition| &definition.container_definitions)
    }
}

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Build {
    /// The name that containers use until the image has a digest.
    pub image: String,
    pub repository: String,
    /// An absolute path or a URL.
    pub context: String,
    /// Relative to the context.
    pub dockerfile: Option<String>,
    pub inline_dockerfile: Option<String>,
    pub platform: Option<String>,
    pub flags: Vec<String>,
    pub environment: BTreeMap<String, String>,
}

#[derive(Clone, PartialEq)]
pub struct SecretValue(pub Vec<u8>);

impl std::fmt::Debug for SecretValue {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str("***")
    }
}

/// A secret that must already exist. Project files never contain its value.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Secret {
    pub name: String,
}

/// The storage settings of a Compose service that its container definition does not show.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct ContainerStorage {
    /// Other containers, and whether their volumes are read-only here.
    pub volumes_from: BTreeMap<String, bool>,
    /// Bind mounts that the image's own copy replaces. A volume there would keep outdated code.
    pub source_code_paths: Vec<String>,
}

//! The control plane's replicated state: the stored types, the commands, and queries. Only `apply` changes it.
//!
//! The maps are persistent (`imbl`), so a clone is a cheap, consistent snapshot. Indexes and totals are not stored. A [`Table`]
//! maintains its own, and the functions that change tasks maintain theirs.

pub mod access_key;
pub mod alarm;
mod atomic;
pub mod author;
pub mod certificate;
pub mod cluster;
pub mod command;
pub mod container_instance;
pub(crate) mod diff;
pub mod document;
pub mod encoding;
pub mod environment_file;
pub mod event;
pub mod host_pool;
pub mod join;
pub mod keys;
pub mod limits;
pub mod load_balancer;
pub mod log_group;
pub mod network;
pub mod node;
pub mod parameter;
pub mod placement;
pub mod principal;
pub mod priority;
mod region;
pub mod registry;
pub mod release;
pub mod restore;
pub mod role;
pub mod schedule;
pub mod sealed;
pub mod secret;
pub mod service;
pub mod settings;
pub mod table;
pub mod tag;
pub mod tagged;
pub mod target_group;
pub mod task;
pub mod task_definition;
mod thread_safety;
mod token;
pub mod trust;
pub mod volume;

use std::sync::Arc;

use imbl::OrdMap;
use serde::{Deserialize, Serialize};

use self::author::Automation;
use crate::Timestamp;
use crate::arn::Arns;
use crate::id::{
    AccessKeyId, ClusterName, ContainerInstanceId, Family, JoinTokenId, NodeId, ParameterName,
    RoleName, ServiceId, TargetGroupName, TaskId, VolumeId,
};
use access_key::AccessKey;
use alarm::AlarmStatus;
use certificate::Certificate;
use cluster::Cluster;
use container_instance::ContainerInstance;
use document::DocumentId;
use environment_file::EnvironmentFile;
use join::{Authority, JoinToken, Server};
use load_balancer::{Listener, LoadBalancer};
use log_group::LogGroup;
use network::Network;
use node::LoadBalancerNode;
use parameter::Parameter;
use registry::Registry;
use restore::Restore;
use role::Role;
use schedule::{Schedule, ScheduleId};
use sealed::rotation::KeyRotation;
use secret::Secret;
use service::scaling::ScalingActivities;
use service::{Service, ServiceStatus};
use settings::Settings;
use table::Table;
use target_group::TargetGroup;
use task::{Task, TaskIndex};
use task_definition::TaskDefinition;
use trust::Trust;
use volume::{Volume, VolumeFiles};

/// The replicated state. Its encoding is the disk format of a snapshot: fields are added with a
/// default, never renamed.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct ClusterState {
    pub identity: Identity,
    /// Incremented by each command that changes the state.
    pub version: u64,
    /// The version at which a listener, rule, target group or target last changed.
    pub routing_version: u64,
    /// The version of the last change to routes, as opposed to their services and tasks. It is zero after loading.
    #[serde(skip)]
    pub routes_version: Unstored,
    /// Like `routes_version`, without the changes to load balancers, listeners, target groups and certificates themselves.
    #[serde(skip)]
    pub whole_table_version: Unstored,
    pub clusters: OrdMap<ClusterName, Arc<Cluster>>,
    /// The highest revision assigned in each family. Revisions are never reused.
    pub families: OrdMap<Family, u32>,
    pub task_definitions: Table<TaskDefinition>,
    pub services: Table<Service>,
    pub tasks: OrdMap<TaskId, Arc<Task>>,
    pub container_instances: OrdMap<ContainerInstanceId, Arc<ContainerInstance>>,
    pub load_balancers: Table<LoadBalancer>,
    pub target_groups: OrdMap<TargetGroupName, Arc<TargetGroup>>,
    pub listeners: Table<Listener>,
    pub load_balancer_nodes: OrdMap<NodeId, Arc<LoadBalancerNode>>,
    #[serde(default)]
    pub certificates: Table<Certificate>,
    /// Fingerprint of the key that seals secrets. The key itself is on the servers' disks, never in the state.
    #[serde(default)]
    pub sealing_key: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_rotation: Option<Arc<KeyRotation>>,
    #[serde(default)]
    pub join_tokens: OrdMap<JoinTokenId, Arc<JoinToken>>,
    /// Every server that ever joined, by raft member ID. IDs are never reused.
    #[serde(default)]
    pub servers: OrdMap<u64, Arc<Server>>,
    /// Log groups by name. Holds only explicitly created or configured groups, and tombstones of deleted ones.
    #[serde(default)]
    pub log_groups: OrdMap<String, LogGroup>,
    #[serde(default)]
    pub volumes: OrdMap<VolumeId, Volume>,
    /// Removed volumes, with their removal times.
    #[serde(default)]
    pub removed_volumes: OrdMap<VolumeFiles, Timestamp>,
    #[serde(default)]
    pub storage: Arc<volume::Storage>,
    #[serde(default)]
    pub secrets: Table<Secret>,
    #[serde(default)]
    pub parameters: OrdMap<ParameterName, Arc<Parameter>>,
    /// Keyed by S3 name: `BUCKET/KEY`.
    #[serde(default)]
    pub environment_files: OrdMap<String, Arc<EnvironmentFile>>,
    #[serde(default)]
    pub access_keys: OrdMap<AccessKeyId, Arc<AccessKey>>,
    #[serde(default)]
    pub roles: OrdMap<RoleName, Arc<Role>>,
    /// The status of each alarm that has been evaluated, by name.
    #[serde(default)]
    pub alarms: OrdMap<String, Arc<AlarmStatus>>,
    #[serde(default)]
    pub scaling_activities: OrdMap<ServiceId, Arc<ScalingActivities>>,
    #[serde(default)]
    pub schedules: OrdMap<ScheduleId, Arc<Schedule>>,
    #[serde(default)]
    pub documents: OrdMap<DocumentId, Arc<str>>,
    #[serde(default)]
    pub network: Network,
    #[serde(default)]
    pub registry: Registry,
    #[serde(default)]
    pub trust: Arc<Trust>,
    #[serde(default)]
    pub restore: Option<Restore>,
    #[serde(default)]
    pub settings: Settings,
    #[serde(default)]
    pub authors: OrdMap<Automation, Arc<author::Author>>,
    #[serde(default)]
    pub releases: Table<release::Release>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub declarations: OrdMap<release::ProjectId, release::Declarations>,
    #[serde(default, skip_serializing_if = "OrdMap::is_empty")]
    pub removals: OrdMap<release::ProjectId, Arc<release::Removal>>,
    #[serde(skip)]
    pub(crate) task_index: TaskIndex,
    /// The project of each preview, by the name of the preview's document.
    #[serde(skip)]
    pub(crate) previews: OrdMap<String, String>,
}

/// A number that exists only in memory, and therefore never makes two states differ.
#[derive(Debug, Clone, Copy, Default)]
pub struct Unstored(pub u64);

impl PartialEq for Unstored {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The control plane's identity, set once at creation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// Empty until the first leader sets it.
    pub control_plane_id: String,
    pub region: String,
    pub account: String,
    /// The first certificate authority; [`ClusterState::authority`] is the one that signs now.
    #[serde(default)]
    pub authority: Option<Authority>,
    /// Whether clients of the AWS API see their own region. Set for a control plane that is created without one.
    #[serde(default)]
    pub any_region: bool,
    /// The stored region, in a state that [`ClusterState::seen_from`] has returned.
    #[serde(skip)]
    pub home_region: Option<String>,
}

impl ClusterState {
    /// Returns the ARN builder for this control plane.
    #[must_use]
    pub fn arns(&self) -> Arns {
        Arns::new(&self.identity.region, &self.identity.account)
    }

    /// Returns the service that a task belongs to.
    #[must_use]
    pub fn service_of(&self, task: &Task) -> Option<&Arc<Service>> {
        self.services.get(&task.service_id()?)
    }

    pub(crate) fn is_daemon_task(&self, task: &Task) -> bool {
        let service = self.service_of(task);
        service.is_some_and(|service| service.spec.settings.is_daemon())
    }

    pub fn active_services(&self) -> impl Iterator<Item = &Arc<Service>> {
        let services = self.services.values();
        services.filter(|service| service.status == ServiceStatus::Active)
    }

    /// Returns a service's live tasks, and then the stopped ones that are not yet forgotten.
    pub(crate) fn known_tasks_of(&self, id: &ServiceId) -> impl Iterator<Item = &Arc<Task>> {
        self.live_tasks_of(id).chain(self.stopped_tasks_of(id))
    }
}

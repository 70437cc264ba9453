//! What a file wants to be there.
//!
//! Each resource is the request that creates it. Target groups and load balancers stand in them by their names, since
//! most have no ARN yet.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_client::proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest};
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
}

/// A secret that has to be there; no file says its value.
#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Secret {
    pub(super) name: String,
    /// A file that has the value.
    pub(super) file: Option<String>,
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

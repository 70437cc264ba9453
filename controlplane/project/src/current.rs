//! The current state of a project's resources, as the API describes them.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::state::release::{Declarations, Kind};
use roadstead_core::state::service::ResolvedImage;
use roadstead_proto::console::Schedule;
use roadstead_proto::ecs::{Service, Tag, TaskDefinition};
use roadstead_proto::elb::{self, Listener, LoadBalancer, Rule, TargetGroup};

use crate::arn::last_part;

/// A revision of a task definition, with its tags.
#[derive(Debug, Default, Clone, PartialEq)]
pub struct Revision {
    pub task_definition: TaskDefinition,
    pub tags: Vec<Tag>,
}

impl Revision {
    /// Returns `FAMILY:REVISION`.
    #[must_use]
    pub fn name(&self) -> String {
        last_part(self.task_definition.task_definition_arn()).to_owned()
    }
}

/// The current state of a project's resources. Maps are keyed by name.
#[derive(Debug, Default)]
pub struct Current {
    pub has_cluster: bool,
    /// The newest active revision of each family.
    pub newest: BTreeMap<String, Revision>,
    /// The revision that each of the project's task definitions would become.
    pub next: BTreeMap<String, Revision>,
    /// By family: the revision that a service or schedule runs, unless that is the newest.
    pub deployed: BTreeMap<String, Revision>,
    pub declarations: Declarations,
    /// By ARN, for target groups, load balancers, listeners and rules.
    pub tags: BTreeMap<String, Vec<elb::Tag>>,
    pub target_groups: BTreeMap<String, TargetGroup>,
    pub load_balancers: BTreeMap<String, Vec<(Listener, Vec<Rule>)>>,
    pub load_balancer_settings: BTreeMap<String, LoadBalancer>,
    /// The listeners that share their port.
    pub shared_ports: BTreeSet<String>,
    /// The services that are in the file, have the project's tag, or share a target group with one of these.
    pub services: BTreeMap<String, Service>,
    /// By service: the revision of its last completed deployment.
    pub completed: BTreeMap<String, TaskDefinitionId>,
    /// By service: the digests of its newest deployment, and of its last completed one.
    pub images: BTreeMap<String, Vec<ResolvedImage>>,
    pub completed_images: BTreeMap<String, Vec<ResolvedImage>>,
    /// By service: the volumes and host paths that its current revision writes to.
    pub written_data: BTreeMap<String, Vec<String>>,
    /// The services whose desired count auto scaling manages.
    pub scaled: BTreeSet<String>,
    pub scaling: BTreeMap<(Kind, String), serde_json::Value>,
    pub schedules: BTreeMap<String, Schedule>,
}

impl Current {
    pub(crate) fn arn(&self, kind: Kind, name: &str) -> Option<String> {
        match kind {
            Kind::Service => self.services.get(name)?.service_arn.clone(),
            Kind::TargetGroup => self.target_groups.get(name)?.target_group_arn.clone(),
            Kind::LoadBalancer => self
                .load_balancer_settings
                .get(name)?
                .load_balancer_arn
                .clone(),
            Kind::Listener => self.listener(name)?.0.listener_arn.clone(),
            Kind::Rule => self.rule(name)?.rule_arn.clone(),
            _ => None,
        }
    }

    /// Finds `LOAD-BALANCER:PORT`.
    pub(crate) fn listener(&self, name: &str) -> Option<&(Listener, Vec<Rule>)> {
        let (balancer, port) = name.split_once(':')?;
        let mut listeners = self.load_balancers.get(balancer)?.iter();
        listeners.find(|(listener, _)| port.parse() == Ok(listener.port()))
    }

    /// Finds `LOAD-BALANCER:PORT:PRIORITY`.
    pub(crate) fn rule(&self, name: &str) -> Option<&Rule> {
        let (listener, priority) = name.rsplit_once(':')?;
        let (_, rules) = self.listener(listener)?;
        rules.iter().find(|rule| rule.priority() == priority)
    }
}

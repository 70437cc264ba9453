//! Load balancers with their listeners and rules, as Elastic Load Balancing names them.

pub(crate) mod action;
pub(crate) mod attribute;
pub(crate) mod condition;
mod login;
mod port;
pub(crate) mod protocol;
pub(crate) mod rule;
pub(crate) mod settings;
mod sharing;
mod tls_policy;
mod transform;

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::keys::ListenerKey;
use crate::id::{ListenerRef, LoadBalancerName, RuleId, TargetGroupName};
use crate::{Exception, Rejection, Timestamp};
pub use action::{Action, FixedResponse, Forward, Redirect};
pub use attribute::{ListenerAttribute, ListenerAttributes};
pub use condition::{
    Condition, HeaderSecret, QueryParameter, RegexSubject, check as check_conditions,
};
pub use login::{Login, MAX_SESSION_SECONDS, OnUnauthenticated};
pub use protocol::{ListenerProtocol, Tls};
pub use rule::Rule;
pub(crate) use rule::RuleChange;
pub(super) use rule::rule_not_found;
pub use settings::LoadBalancerSettings;
pub use sharing::Claims;
pub use tls_policy::TlsPolicy;
pub use transform::{Transform, TransformKind, check_regex};

/// The zone of internal load balancers.
pub const LOAD_BALANCER_ZONE: &str = "elb.internal";

/// A named set of listeners.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoadBalancer {
    pub name: LoadBalancerName,
    pub created_at: Timestamp,
    #[serde(default)]
    pub settings: LoadBalancerSettings,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

/// A port on which a load balancer accepts traffic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Listener {
    pub id: ListenerRef,
    pub port: u16,
    /// Orders the listeners of one port by age.
    #[serde(default)]
    pub port_rank: u32,
    #[serde(default)]
    pub protocol: ListenerProtocol,
    #[serde(default)]
    pub attributes: ListenerAttributes,
    /// The action for requests that match no rule.
    #[serde(deserialize_with = "action::stored")]
    pub default: Action,
    /// Sorted by priority.
    pub rules: Vec<(RuleId, Rule)>,
    #[serde(default)]
    pub tags: Vec<(String, String)>,
}

/// A partial update of a listener.
#[derive(Debug)]
pub(crate) struct ListenerChange {
    /// The new protocol, and the previous protocol that the change was based on.
    pub(crate) protocol: Option<(ListenerProtocol, ListenerProtocol)>,
    pub(crate) attributes: Vec<ListenerAttribute>,
    pub(crate) default: Option<Action>,
    pub(crate) port: Option<u16>,
}

impl ClusterState {
    /// Returns whether a listener sends requests to the group, or does so whenever a deployment shifts them there.
    #[must_use]
    pub fn target_group_in_use(&self, group: &TargetGroupName) -> bool {
        self.listeners_to(group).next().is_some() || self.is_paired(group)
    }

    /// Returns the listeners that forward to a target group, by ID.
    pub fn listeners_to(
        &self,
        group: &TargetGroupName,
    ) -> impl Iterator<Item = &Listener> + use<'_> {
        let listeners = self.listeners.find(ListenerKey::TargetGroup(group.clone()));
        listeners.map(AsRef::as_ref)
    }

    /// Returns the listeners of all load balancers on a port, oldest first.
    pub fn listeners_on(&self, port: u16) -> impl DoubleEndedIterator<Item = &Listener> {
        let [first, last] = [0, u32::MAX].map(|rank| ListenerKey::Port(port, rank));
        self.listeners.find_between(first, last).map(AsRef::as_ref)
    }

    /// Returns one listener for each combination of port and protocol that is in use.
    pub fn distinct_listeners(&self) -> impl Iterator<Item = &Listener> {
        let keys = self
            .listeners
            .keys_from(ListenerKey::Protocol(0, "", false));
        keys.filter_map(|key| self.listeners.find(key).next())
            .map(AsRef::as_ref)
    }

    /// Returns the load balancer.
    ///
    /// # Errors
    /// `LoadBalancerNotFound`.
    pub fn load_balancer(&self, name: &LoadBalancerName) -> Result<&Arc<LoadBalancer>, Rejection> {
        self.load_balancers.get(name).ok_or_else(|| {
            Rejection::new(
                Exception::LoadBalancerNotFound,
                format!("Load balancer '{name}' not found"),
            )
        })
    }

    /// Returns the listener.
    ///
    /// # Errors
    /// `ListenerNotFound`.
    pub fn listener(&self, id: &ListenerRef) -> Result<&Arc<Listener>, Rejection> {
        self.listeners.get(id).ok_or_else(|| {
            Rejection::new(
                Exception::ListenerNotFound,
                format!("Listener '{}' not found", id.listener),
            )
        })
    }
}

impl Listener {
    /// Returns whether it sends any request to the group.
    #[must_use]
    pub fn forwards_to(&self, group: &TargetGroupName) -> bool {
        self.target_groups().any(|own| own == group)
    }

    /// Returns the target group of each forward action, with repetitions.
    pub fn target_groups(&self) -> impl Iterator<Item = &TargetGroupName> {
        let forwards = self.actions().flat_map(Action::forwards);
        forwards.map(|forward| &forward.target_group)
    }

    /// Returns the action of each rule, and then the default action.
    pub(crate) fn actions(&self) -> impl Iterator<Item = &Action> {
        let rules = self.rules.iter().map(|(_, rule)| &rule.action);
        rules.chain([&self.default])
    }
}

/// Returns the name by which containers reach a load balancer.
#[must_use]
pub fn of_load_balancer(name: &crate::id::LoadBalancerName) -> String {
    format!("{name}.{LOAD_BALANCER_ZONE}").to_ascii_lowercase()
}

//! A service's load balancer attachment: one target group, or a pair between which deployments shift traffic.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::Service;
use super::rollout::require;
use super::{ServiceSpec, ServiceStatus};
use crate::Rejection;
use crate::id::{ListenerRef, RuleId, ServiceId, TargetGroupName};
use crate::state::ClusterState;
use crate::state::keys::ServiceKey;
use crate::state::load_balancer::Action;

/// A container port to register in a target group.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceLoadBalancer {
    pub target_group: TargetGroupName,
    pub container_name: String,
    pub container_port: u16,
    #[serde(default)]
    pub advanced: Option<AdvancedConfiguration>,
}

/// The second target group of a service whose deployments shift traffic.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdvancedConfiguration {
    pub alternate_target_group: TargetGroupName,
    /// Only validated and returned by describe calls. All rules that forward to the service are shifted, because any
    /// rule left out would have no targets.
    pub production_rule: Option<RuleRef>,
    /// Routes to the new revision before the other rules do.
    pub test_rule: Option<RuleRef>,
    /// Stored only for describe calls.
    pub role_arn: Option<String>,
}

/// A rule, or a listener that stands for its default rule.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuleRef {
    pub listener: ListenerRef,
    pub rule: Option<RuleId>,
}

impl RuleRef {
    pub(crate) fn names(&self, listener: &ListenerRef, rule: &RuleId) -> bool {
        self.listener == *listener
            && *rule == self.rule.clone().unwrap_or_else(|| listener.default_rule())
    }
}

impl ServiceLoadBalancer {
    /// Returns the target group, and the alternate one if there is one.
    pub fn target_groups(&self) -> impl Iterator<Item = &TargetGroupName> {
        [&self.target_group].into_iter().chain(self.alternate())
    }

    fn alternate(&self) -> Option<&TargetGroupName> {
        self.advanced
            .as_ref()
            .map(|config| &config.alternate_target_group)
    }

    pub(crate) fn group(&self, alternate: bool) -> &TargetGroupName {
        self.alternate()
            .filter(|_| alternate)
            .unwrap_or(&self.target_group)
    }
}

impl ClusterState {
    /// Returns whether a service shifts requests between this target group and another one.
    pub(crate) fn is_paired(&self, group: &TargetGroupName) -> bool {
        self.balancers_with(group)
            .any(|(_, balancer)| balancer.advanced.is_some())
    }

    /// Returns the services that are not deleted, and that use a target group or still have a deployment in it, by ID.
    pub fn services_of_group(
        &self,
        group: &TargetGroupName,
    ) -> impl Iterator<Item = &Arc<Service>> + use<'_> {
        let services = self.services.find(ServiceKey::TargetGroup(group.clone()));
        services.filter(|service| service.status != ServiceStatus::Inactive)
    }

    fn balancers_with(
        &self,
        group: &TargetGroupName,
    ) -> impl Iterator<Item = (&ServiceId, &ServiceLoadBalancer)> {
        self.services_of_group(group).flat_map(move |service| {
            let balancers = service.spec.load_balancers.iter();
            balancers
                .filter(move |balancer| balancer.target_groups().any(|own| own == group))
                .map(|balancer| (&service.id, balancer))
        })
    }

    /// Checks that a service meets the requirements of its deployment strategy.
    pub(crate) fn check_strategy(&self, spec: &ServiceSpec) -> Result<(), Rejection> {
        if !spec.rollout.shifts_traffic() {
            return Ok(());
        }
        require(
            !spec.settings.is_daemon(),
            "A daemon has one task on each instance, so its strategy must be ROLLING.",
        )?;
        if let Some(alone) = spec
            .load_balancers
            .iter()
            .find(|balancer| balancer.advanced.is_none())
        {
            return Err(Rejection::invalid(format!(
                "This strategy needs a second target group beside {}. Create one, and name it as \
                 advancedConfiguration.alternateTargetGroupArn of the load balancer (--alternate-target-group).",
                alone.target_group
            )));
        }
        let definition = self.task_definitions.get(&spec.task_definition);
        require(
            !definition.is_some_and(|definition| definition.content.writes_to_shared_volume()),
            "This strategy runs old and new tasks at once, and both would write to one volume. Use ROLLING.",
        )
    }

    /// Checks the alternate target group and the rules, and that no other service has a group whose weights would move.
    pub(crate) fn check_pair(
        &self,
        id: &ServiceId,
        balancer: &ServiceLoadBalancer,
    ) -> Result<(), Rejection> {
        for group in balancer.target_groups() {
            self.check_takes_tasks(group)?;
        }
        let is_own = |group: &TargetGroupName| balancer.target_groups().any(|own| own == group);
        for group in balancer.target_groups() {
            let shifts = |theirs: &ServiceLoadBalancer| {
                balancer.advanced.is_some() || theirs.advanced.is_some()
            };
            if let Some((other, _)) = self
                .balancers_with(group)
                .find(|(other, theirs)| *other != id && shifts(theirs))
            {
                return Err(Rejection::invalid(format!(
                    "Service {other} also uses target group {group}. A service with an alternate target group cannot share either group."
                )));
            }
        }
        let Some(advanced) = &balancer.advanced else {
            return Ok(());
        };
        let speaks = |name: &TargetGroupName| match self.target_groups.get(name) {
            Some(group) => Ok((group.spec.protocol, group.spec.protocol_version)),
            None => Err(Rejection::invalid(format!(
                "Target group not found: {name}"
            ))),
        };
        require(
            speaks(&balancer.target_group)? == speaks(&advanced.alternate_target_group)?,
            "The alternate target group must have the protocol and the protocol version of the other one.",
        )?;
        let rules = [
            ("productionListenerRule", &advanced.production_rule),
            ("testListenerRule", &advanced.test_rule),
        ];
        for (member, rule) in rules {
            let Some(rule) = rule else { continue };
            let forwards = self
                .action_of(rule)
                .map(Action::forwards)
                .unwrap_or_default();
            if !forwards.iter().any(|forward| is_own(&forward.target_group)) {
                return Err(Rejection::invalid(format!(
                    "{member} must be a rule that forwards to target group {} or {}.",
                    balancer.target_group, advanced.alternate_target_group
                )));
            }
        }
        require(
            advanced.test_rule.is_none() || advanced.test_rule != advanced.production_rule,
            "testListenerRule must differ from productionListenerRule.",
        )
    }

    fn action_of(&self, rule: &RuleRef) -> Option<&Action> {
        let listener = self.listeners.get(&rule.listener)?;
        if rule.names(&listener.id, &listener.id.default_rule()) {
            return Some(&listener.default);
        }
        let found = listener
            .rules
            .iter()
            .find(|(id, _)| rule.names(&listener.id, id));
        found.map(|(_, rule)| &rule.action)
    }
}

//! Service validation.

use std::collections::BTreeSet;

use crate::Rejection;
use crate::id::ServiceId;
use crate::resources::Protocol;
use crate::state::ClusterState;
use crate::state::service::rollout::require;
use crate::state::service::{MAX_TASKS, ServiceSpec, ThresholdType};
use crate::state::task_definition::extensions::NetworkAccess;

const MAX_TARGET_GROUPS: usize = 5;
/// For a task definition with Roadstead's extensions.
const MAX_EXTENDED_TARGET_GROUPS: usize = 50;
/// The longest grace period that the ECS API takes, in seconds.
const MAX_GRACE: u32 = i32::MAX.unsigned_abs();

impl ClusterState {
    pub(super) fn check_spec(
        &self,
        service: &ServiceId,
        spec: &ServiceSpec,
    ) -> Result<(), Rejection> {
        check_numbers(spec)?;
        let is_extended = self.extensions_of(spec).is_some();
        let max_groups = if is_extended {
            MAX_EXTENDED_TARGET_GROUPS
        } else {
            MAX_TARGET_GROUPS
        };
        if spec.load_balancers.len() > max_groups {
            return Err(Rejection::invalid(format!(
                "loadBalancers may have at most {max_groups} entries."
            )));
        }
        spec.settings.check()?;
        self.check_strategy(spec)?;
        let id = &spec.task_definition;
        let definition = self.usable_task_definition(&id.family, Some(id.revision))?;
        spec.settings.check_discovery(definition)?;
        self.check_dormancy(spec)?;
        self.check_replica_label(service, definition)?;
        require(
            !definition.content.has_replica_volumes()
                || !spec
                    .settings
                    .placement_constraints
                    .contains(&crate::state::placement::Constraint::SameInstance),
            "A service with per-replica volumes cannot use the sameInstance constraint, because each replica follows its own volume.",
        )?;
        require(
            !definition.content.has_primary_check() || spec.load_balancers.is_empty(),
            "A service with a primary check cannot have load balancers or published ports, because they would also lead to its standbys.",
        )?;
        let has_closed_network = definition
            .content
            .networks()
            .iter()
            .any(|network| network.access != NetworkAccess::Open);
        require(
            !has_closed_network || spec.settings.security_groups().is_empty(),
            "A service in an isolated or internal network cannot have security groups, because they would replace the network's rules.",
        )?;
        let groups: BTreeSet<_> = spec.target_groups().collect();
        if groups.len() < spec.target_groups().count() {
            return Err(Rejection::invalid(
                "loadBalancers names a target group twice.",
            ));
        }
        for balancer in &spec.load_balancers {
            let (container, port) = (&balancer.container_name, balancer.container_port);
            let Some(found) = definition.container(container) else {
                return Err(Rejection::invalid(format!(
                    "The container {container} does not exist in the task definition."
                )));
            };
            if !found
                .port_mappings
                .iter()
                .any(|mapping| mapping.container_port == port)
            {
                return Err(Rejection::invalid(format!(
                    "The container {container} did not have a container port {port} defined."
                )));
            }
            let group = &balancer.target_group;
            if !self.target_groups.contains_key(group) {
                return Err(Rejection::invalid(format!(
                    "Target group not found: {group}"
                )));
            }
            let protocol = self.target_groups[group].spec.protocol;
            let is_mapped = |transport: &Protocol| {
                found
                    .port_mappings
                    .iter()
                    .any(|mapping| (mapping.protocol, mapping.container_port) == (*transport, port))
            };
            if protocol.has_udp() && !protocol.transports().iter().all(is_mapped) {
                return Err(Rejection::invalid(format!(
                    "Target group {group} uses {}, so container {container} needs a mapping of port {port} for each of its protocols.",
                    protocol.name()
                )));
            }
            self.check_pair(service, balancer)?;
            // A project starts its database before its release step, and opens its listeners afterwards.
            if !is_extended
                && !balancer
                    .target_groups()
                    .any(|group| self.target_group_in_use(group))
            {
                return Err(Rejection::invalid(format!(
                    "The target group with targetGroupArn {} does not have an associated load balancer.",
                    self.arns().target_group(group)
                )));
            }
        }
        Ok(())
    }
}

pub(super) fn check_numbers(spec: &ServiceSpec) -> Result<(), Rejection> {
    if spec.desired_count > MAX_TASKS {
        return Err(Rejection::invalid("desiredCount may be at most 5000."));
    }
    if spec.health_check_grace_period_seconds > MAX_GRACE {
        return Err(Rejection::invalid(
            "healthCheckGracePeriodSeconds is too large.",
        ));
    }
    let configuration = spec.deployment_configuration;
    if configuration.minimum_healthy_percent > 100 {
        return Err(Rejection::invalid(
            "minimumHealthyPercent must be 0 to 100.",
        ));
    }
    if !(100..=10_000).contains(&configuration.maximum_percent) {
        return Err(Rejection::invalid("maximumPercent must be 100 to 10000."));
    }
    if let Some((kind, value)) = configuration
        .circuit_breaker
        .and_then(|breaker| breaker.threshold)
    {
        require(
            value > 0 && (kind == ThresholdType::Count || value <= 100),
            "The value of thresholdConfiguration must be at least 1, and as a percentage at most 100.",
        )?;
    }
    spec.rollout.check(configuration.minimum_healthy_percent)
}

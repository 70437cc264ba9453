//! Keeps each deployment's routing, so that its tasks serve as they did and a rollback restores the whole revision.

use std::sync::Arc;

use crate::id::{ServiceId, TaskDefinitionId};
use crate::state::ClusterState;
use crate::state::service::{Routing, Service, ServiceLoadBalancer};

impl ClusterState {
    /// Gives the existing deployments their own routing, before a new one begins with `next`.
    pub(super) fn pin_routing(&mut self, id: &ServiceId, next: &[ServiceLoadBalancer]) {
        if !self.settings.has_safe_defaults {
            return;
        }
        let current = Arc::new(self.routing_of(&self.services[id].spec));

        self.with_service(id, |service| {
            for deployment in &mut service.deployments {
                let routing = deployment
                    .routing
                    .get_or_insert_with(|| Arc::clone(&current));
                // The pair of groups belongs to the service, because its weights are for all deployments.
                for own in &mut Arc::make_mut(routing).load_balancers {
                    if let Some(same) = next
                        .iter()
                        .find(|same| same.target_group == own.target_group)
                    {
                        own.advanced.clone_from(&same.advanced);
                    }
                }
            }
        });
    }

    pub(super) fn restore_checks(&mut self, routing: &Routing) {
        for (name, spec) in self.groups_with_checks_of(routing) {
            Arc::make_mut(&mut self.target_groups[&name]).spec = spec;
            self.note_routes_changed();
        }
    }
}

/// Returns the service's target groups with the ports that `revision` had in them. A group that was added since then stays.
pub(super) fn with_ports_of(
    service: &Service,
    revision: &TaskDefinitionId,
) -> Vec<ServiceLoadBalancer> {
    let earlier = service
        .last_routing_of(revision)
        .map_or(&[][..], |routing| &routing.load_balancers);
    let restore = |current: &ServiceLoadBalancer| {
        let same = earlier
            .iter()
            .find(|same| same.target_group == current.target_group);
        ServiceLoadBalancer {
            advanced: current.advanced.clone(),
            ..same.unwrap_or(current).clone()
        }
    };
    service.spec.load_balancers.iter().map(restore).collect()
}

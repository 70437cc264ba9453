//! Scales idle services to zero, and wakes them when a request is waiting.

use std::collections::BTreeMap;

use crate::id::{ServiceId, TargetGroupName};
use crate::state::keys::ServiceKey;
use crate::state::service::Service;
use crate::{ClusterState, Command, Timestamp};

/// A service's request activity, as reported by the load balancers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Activity {
    /// Changes with every response.
    pub responses: u64,
    pub in_flight: u64,
    pub waiting: u64,
    /// A load balancer is not reporting, so it may have requests.
    pub is_incomplete: bool,
}

/// When each service last had a request. A new leader starts every timeout again.
#[derive(Debug, Default)]
pub struct IdleTimers(BTreeMap<ServiceId, (u64, Timestamp)>);

impl IdleTimers {
    /// `queues` are the target groups in which requests wait.
    pub fn decide(
        &mut self,
        state: &ClusterState,
        now: Timestamp,
        queues: &[TargetGroupName],
        activity: impl Fn(&Service) -> Activity,
    ) -> Vec<Command> {
        let previous = std::mem::take(&mut self.0);
        let mut commands = Vec::new();
        let awaited = queues
            .iter()
            .flat_map(|group| state.services_of_group(group));
        let services = state.services.find(ServiceKey::WantsTasks).chain(awaited);
        let services = BTreeMap::from_iter(services.map(|service| (&service.id, service)));

        for service in services
            .into_values()
            .filter(|service| !service.spec.load_balancers.is_empty())
        {
            let Some(timeout) = state.idle_timeout(service) else {
                continue;
            };
            let activity = activity(service);
            let set_sleeping = |sleeping| Command::SetSleeping {
                service: service.id.clone(),
                sleeping,
                at: now,
            };
            if service.dormancy.sleeping > 0 && activity.waiting > 0 {
                commands.push(set_sleeping(false));
            }
            // A service that starts more slowly than its clients time out must still finish starting.
            if !service.may_sleep()
                || !service.steady
                || activity.is_incomplete
                || activity.in_flight + activity.waiting > 0
            {
                continue;
            }
            let unchanged = previous
                .get(&service.id)
                .filter(|(responses, _)| *responses == activity.responses);
            let since = unchanged.map_or(now, |(_, since)| *since);
            self.0
                .insert(service.id.clone(), (activity.responses, since));
            if now.since(since) >= timeout {
                commands.push(set_sleeping(true));
            }
        }
        commands
    }
}

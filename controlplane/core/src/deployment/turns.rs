//! Schedules services fairly across passes when they have too many tasks for a single pass.
//!
//! Reconciling a service costs time proportional to its task count, so its wait is proportional too. Large services
//! then neither delay small ones nor starve. Daemons never wait, because they have first claim on capacity.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::ClusterState;
use crate::id::ServiceId;
use crate::state::service::Service;

/// A pass accepts no more services once it has this many tasks. This bounds its duration and the commands it proposes.
const MAX_TASKS_PER_PASS: u64 = 10_000;
/// A service is due again after this many other tasks have been visited for each of its own.
const OTHERS_PER_TASK: u64 = 200;

/// Fair scheduling state, kept between passes. Its virtual clock is the number of tasks visited.
#[derive(Debug, Default)]
pub struct Turns {
    looked_at: u64,
    due: BTreeMap<ServiceId, u64>,
}

impl Turns {
    /// Selects the services in `awake` to reconcile in this pass. The rest stay awake for the next.
    pub fn choose<'a>(
        &mut self,
        state: &ClusterState,
        awake: Vec<&'a Arc<Service>>,
    ) -> Vec<&'a Arc<Service>> {
        let size = |service: &Service| u64::from(service.spec.desired_count.max(1));
        if awake.iter().map(|service| size(service)).sum::<u64>() <= MAX_TASKS_PER_PASS {
            return awake;
        }
        if self.due.len() > state.services.len() {
            self.due.retain(|id, _| state.services.contains_key(id));
        }
        let (mut chosen, mut others): (Vec<_>, Vec<_>) = awake
            .into_iter()
            .partition(|service| service.spec.settings.is_daemon());
        others.sort_by_cached_key(|service| (self.due.get(&service.id).copied(), size(service)));
        let full = self.looked_at + MAX_TASKS_PER_PASS;
        for service in others {
            if self.looked_at >= full {
                break;
            }
            self.looked_at += size(service);
            let due = self.looked_at + size(service) * OTHERS_PER_TASK;
            self.due.insert(service.id.clone(), due);
            chosen.push(service);
        }
        chosen.sort_by_cached_key(|service| super::resting::turn(state, service));
        chosen
    }
}

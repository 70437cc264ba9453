//! Shares the passes among the services that need a look, when these have too many tasks for one pass.
//!
//! A look costs as much as its service has tasks. So a service waits for its next one in proportion to its size: a small service
//! is not held up by large ones, and a large one has its turn all the same. Daemons never wait, because they get room first.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::ClusterState;
use crate::id::ServiceId;
use crate::state::service::Service;

/// A pass takes no further service when it has so many tasks. That bounds its time, and what it proposes.
const TASKS_OF_A_PASS: u64 = 10_000;
/// For each task of a service, so many others are looked at before it is due again.
const OTHERS_PER_TASK: u64 = 200;

/// Who has had a turn, from pass to pass. Its clock is the number of tasks that were looked at.
#[derive(Debug, Default)]
pub struct Turns {
    looked_at: u64,
    due: BTreeMap<ServiceId, u64>,
}

impl Turns {
    /// Returns those of `awake` that this pass looks at. The others stay awake for the next one.
    pub fn choose<'a>(
        &mut self,
        state: &ClusterState,
        awake: Vec<&'a Arc<Service>>,
    ) -> Vec<&'a Arc<Service>> {
        let size = |service: &Service| u64::from(service.spec.desired_count.max(1));
        if awake.iter().map(|one| size(one)).sum::<u64>() <= TASKS_OF_A_PASS {
            return awake;
        }
        if self.due.len() > state.services.len() {
            self.due.retain(|id, _| state.services.contains_key(id));
        }
        let (mut chosen, mut others): (Vec<_>, Vec<_>) = awake
            .into_iter()
            .partition(|one| one.spec.settings.is_daemon());
        others.sort_by_cached_key(|one| (self.due.get(&one.id).copied(), size(one)));
        let full = self.looked_at + TASKS_OF_A_PASS;
        for service in others {
            if self.looked_at >= full {
                break;
            }
            self.looked_at += size(service);
            let due = self.looked_at + size(service) * OTHERS_PER_TASK;
            self.due.insert(service.id.clone(), due);
            chosen.push(service);
        }
        chosen
    }
}

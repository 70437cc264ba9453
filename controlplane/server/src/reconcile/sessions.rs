//! Wakes the sessions of the agents whose tasks have changed, so that a write does not wake all of them.
//!
//! An agent is told all its tasks each time. When very many change at once, the agents take turns, and each hears of several
//! changes in one message.

use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::ContainerInstanceId;
use tokio::time::sleep;

use crate::leader::Reign;
use crate::log::Log;

/// When sessions with so many tasks are woken, the next ones wait for the pause: 40,000 tasks are told in a second.
const TASKS_AT_ONCE: usize = 2_000;
const PAUSE: Duration = Duration::from_millis(50);

pub(super) async fn wake<L: Log>(log: Arc<L>, reign: Arc<Reign>) {
    let mut newest = log.watch();
    // The first look compares with nothing: a session may be older than this loop.
    let mut before = Arc::default();
    let mut waiting = Queue::default();
    let passes = async {
        loop {
            let state = Arc::clone(&newest.borrow_and_update());
            for instance in state.instances_to_tell_since(&before) {
                waiting.push(instance);
            }
            let mut tasks = 0;
            while tasks < TASKS_AT_ONCE
                && let Some(instance) = waiting.pop()
            {
                tasks += state.count_live_tasks_on(&instance).max(1);
                reign.presence.wake_agent(&instance);
            }
            before = state;
            if tasks >= TASKS_AT_ONCE {
                sleep(PAUSE).await;
            } else if newest.changed().await.is_err() {
                return;
            }
        }
    };
    reign.ended.run_until_cancelled(passes).await;
}

/// First in, first out; one that waits already keeps its place.
#[derive(Debug, Default)]
struct Queue {
    order: VecDeque<ContainerInstanceId>,
    members: BTreeSet<ContainerInstanceId>,
}

impl Queue {
    fn push(&mut self, instance: &ContainerInstanceId) {
        if self.members.insert(instance.clone()) {
            self.order.push_back(instance.clone());
        }
    }

    fn pop(&mut self) -> Option<ContainerInstanceId> {
        let first = self.order.pop_front()?;
        self.members.take(&first)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_that_changes_again_keeps_its_one_place() {
        let [first, second] = ["b", "a"].map(ContainerInstanceId::new);
        let mut queue = Queue::default();
        for instance in [&first, &second, &first] {
            queue.push(instance);
        }
        assert_eq!(queue.pop().as_ref(), Some(&first));
        queue.push(&first);
        let rest = Vec::from_iter(std::iter::from_fn(|| queue.pop()));
        assert_eq!(rest, [second, first]);
    }
}

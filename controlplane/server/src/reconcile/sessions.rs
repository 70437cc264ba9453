//! Wakes the sessions of the agents whose tasks have changed, so that a write does not wake all of them.
//!
//! An agent is told all its tasks each time. When very many change or connect at once, the agents take turns, and each hears of
//! several changes in one message.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::leader::Reign;
use crate::raft::log::Log;

/// When sessions with so many tasks are woken, the next ones wait for a pause.
const TASKS_AT_ONCE: usize = 2_000;
/// A message and its answer cost as much as so many tasks in them.
const TASKS_PER_MESSAGE: usize = 10;
/// The pause is twice as long as those sessions have kept the server's thread, within these bounds. So reports, heartbeats and
/// requests have most of it, on a slow host too.
const PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(1));

pub(super) async fn wake<L: Log>(log: Arc<L>, reign: Arc<Reign>) {
    let (mut newest, presence) = (log.watch(), &reign.presence);
    // A session that is older than this loop has asked for its turn.
    let mut before = Arc::clone(&newest.borrow());
    let passes = async {
        loop {
            let state = Arc::clone(&newest.borrow_and_update());
            for instance in state.instances_to_tell_since(&before) {
                presence.ask_turn(instance);
            }
            // A host may have to inspect an image from the registry before it gets a task.
            if state.registry.settings != before.registry.settings {
                state
                    .container_instances
                    .keys()
                    .for_each(|instance| presence.ask_turn(instance));
            }
            let mut tasks = 0;
            while tasks < TASKS_AT_ONCE
                && let Some(instance) = presence.wake_next_agent()
            {
                tasks += state.count_live_tasks_on(&instance) + TASKS_PER_MESSAGE;
            }
            before = state;
            if tasks >= TASKS_AT_ONCE {
                let woken = Instant::now();
                yield_now().await;
                sleep((2 * woken.elapsed()).clamp(PAUSES.0, PAUSES.1)).await;
                continue;
            }
            tokio::select! {
                biased;
                changed = newest.changed() => if changed.is_err() { return },
                () = presence.turn_asked.notified() => {}
            }
        }
    };
    reign.ended.run_until_cancelled(passes).await;
}

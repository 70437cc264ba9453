//! Wakes the sessions of the agents whose tasks have changed, so that a write does not wake all of them.
//!
//! An agent is told all its tasks each time. When very many change or connect at once, the agents take turns, and each hears of
//! several changes in one message.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use crate::leader::Reign;
use crate::log::Log;

/// When sessions with so many tasks are woken, the next ones wait for the pause: at most 40,000 tasks are told in a second.
const TASKS_AT_ONCE: usize = 2_000;
const PAUSE: Duration = Duration::from_millis(50);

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
            let mut tasks = 0;
            while tasks < TASKS_AT_ONCE
                && let Some(instance) = presence.wake_next_agent()
            {
                tasks += state.count_live_tasks_on(&instance).max(1);
            }
            before = state;
            if tasks >= TASKS_AT_ONCE {
                sleep(PAUSE).await;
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

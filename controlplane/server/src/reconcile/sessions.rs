//! Wakes only the sessions of agents whose tasks changed.
//!
//! Each update contains all of an agent's tasks. When many agents change or connect at once, they take turns, and each
//! receives several changes in one message.

use std::sync::Arc;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{Instant, sleep};

use crate::leader::LeaderTerm;
use crate::raft::log::Log;

/// Pause after waking sessions with this many tasks in total.
const TASKS_AT_ONCE: usize = 2_000;
/// The fixed cost of a message and its response, expressed in tasks.
const TASKS_PER_MESSAGE: usize = 10;
/// Bounds on the pause, which is twice the time that the woken sessions spent on the server's thread. This leaves most
/// of the thread for reports, heartbeats and requests, even on a slow host.
const PAUSES: (Duration, Duration) = (Duration::from_millis(25), Duration::from_secs(1));
/// For this long, a new leader pauses only as long as it has worked. All agents are waiting, and few changes could be batched.
const CATCH_UP: Duration = Duration::from_secs(20);

pub(super) async fn wake<L: Log>(log: Arc<L>, leader_term: Arc<LeaderTerm>) {
    let (mut newest, presence) = (log.watch(), &leader_term.presence);
    // Sessions that opened before this loop started are already queued.
    let mut before = Arc::clone(&newest.borrow());
    let catches_up_until = (before.tasks.len() > TASKS_AT_ONCE).then(|| Instant::now() + CATCH_UP);
    let passes = async {
        loop {
            let state = Arc::clone(&newest.borrow_and_update());
            for instance in state.instances_to_notify_since(&before) {
                presence.queue_task_update(instance);
            }
            // A host may have to inspect an image from the registry before it gets a task.
            if state.registry.settings != before.registry.settings {
                state
                    .container_instances
                    .keys()
                    .for_each(|instance| presence.queue_task_update(instance));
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
                let pause = match catches_up_until {
                    Some(end) if woken < end => woken.elapsed(),
                    _ => (2 * woken.elapsed()).max(PAUSES.0),
                };
                sleep(pause.min(PAUSES.1)).await;
                continue;
            }
            tokio::select! {
                biased;
                changed = newest.changed() => if changed.is_err() { return },
                () = presence.turn_requests.notified() => {}
            }
        }
    };
    leader_term.ended.run_until_cancelled(passes).await;
}

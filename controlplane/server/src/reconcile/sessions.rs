//! Wakes the sessions of the agents whose tasks have changed, so that a write does not wake all of them.

use std::sync::Arc;

use crate::leader::Reign;
use crate::log::Log;

pub(super) async fn wake<L: Log>(log: Arc<L>, reign: Arc<Reign>) {
    let mut newest = log.watch();
    // The first look compares with nothing: a session may be older than this loop.
    let mut before = Arc::default();
    let passes = async {
        loop {
            let state = Arc::clone(&newest.borrow_and_update());
            for instance in state.instances_to_tell_since(&before) {
                reign.presence.wake_agent(instance);
            }
            before = state;
            if newest.changed().await.is_err() {
                return;
            }
        }
    };
    reign.ended.run_until_cancelled(passes).await;
}

//! The live view of a service, for `ctl` while it follows a rollout.

use std::sync::Arc;

use roadstead_core::verdict::Change;
use roadstead_proto::console::ServiceView;
use tokio::sync::mpsc;
use tokio::time::{Duration, MissedTickBehavior, interval};
use tonic::Status;

use crate::clock;
use crate::convert::service::view;
use crate::error::ApiError;
use crate::leader::LeaderTerm;
use crate::raft::Node;

/// Interval for rebuilding the view, because counts change without a write to the state.
const REFRESH: Duration = Duration::from_millis(250);

/// Sends a view immediately and after every change, until the caller disconnects.
pub(super) async fn watch(
    node: &Node,
    leader_term: &LeaderTerm,
    change: Change<'_>,
    views: &mpsc::Sender<Result<ServiceView, Status>>,
) {
    let mut newest = node.watch();
    let mut refresh = interval(REFRESH);
    refresh.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut sent = None;
    loop {
        tokio::select! {
            () = views.closed() => return,
            changed = newest.changed() => if changed.is_err() { return },
            _ = refresh.tick() => {}
        }
        let state = Arc::clone(&newest.borrow_and_update());
        match view(&state, change, clock::now(), &leader_term.presence) {
            Ok(view) => {
                // Durations differ on every refresh, so they do not count as a change.
                let news = without_durations(view.clone());
                if sent.as_ref() != Some(&news) {
                    sent = Some(news);
                    if views.send(Ok(view)).await.is_err() {
                        return;
                    }
                }
            }
            Err(rejection) => {
                drop(views.send(Err(ApiError::from(rejection).into())).await);
                return;
            }
        }
    }
}

fn without_durations(mut view: ServiceView) -> ServiceView {
    for receipt in &mut view.receipts {
        receipt.duration_ms = None;
    }
    view
}

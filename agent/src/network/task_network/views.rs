//! State shared by the session, the task network loop and launches: the desired view, the applied view and the report.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::proto::agent::{NetworkReport, NetworkView, Records};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::network::NetworkError;
use crate::network::name_servers::Resolver;

/// How long a launch waits for a view. The view arrives right after placement, except during a leader election.
const DEADLINE: Duration = Duration::from_secs(30);

#[derive(Debug, Default)]
pub(crate) struct Views {
    wanted: watch::Sender<Option<Arc<NetworkView>>>,
    /// The last ones that a view had.
    fixed_names: Mutex<BTreeMap<String, Records>>,
    attempted: watch::Sender<bool>,
    in_force: watch::Sender<Option<AppliedView>>,
    report: watch::Sender<NetworkReport>,
}

/// The parts of the applied view that a launch needs.
#[derive(Debug, Clone)]
pub(crate) struct AppliedView {
    pub(crate) gateway: Ipv4Addr,
    pub(crate) resolver: Option<Resolver>,
    pub(super) view: Arc<NetworkView>,
}

impl Views {
    pub(crate) fn want(&self, mut view: NetworkView) {
        if std::mem::take(&mut view.keeps_peers)
            && let Some(previous) = &*self.wanted.borrow()
        {
            view.peers.clone_from(&previous.peers);
        }

        let mut fixed_names = self.fixed_names.lock();
        if !std::mem::take(&mut view.keeps_fixed_names) {
            *fixed_names = std::mem::take(&mut view.fixed_names);
        }
        view.add_names(fixed_names.clone());
        self.wanted.send_replace(Some(Arc::new(view)));
    }

    pub(crate) fn reports(&self) -> watch::Receiver<NetworkReport> {
        self.report.subscribe()
    }

    /// Waits until a task may start. A task with an address waits until its security groups are enforced. Other tasks
    /// wait for the first attempt to start the resolver. Returns `None` outside the task network.
    pub(crate) async fn wait_for_applied_view(
        &self,
        address: Option<Ipv4Addr>,
    ) -> Result<Option<AppliedView>, NetworkError> {
        if let Some(address) = address {
            let guards = |one: &Option<AppliedView>| {
                one.iter()
                    .flat_map(|applied| &applied.view.tasks)
                    .any(|task| task.address == address.to_bits())
            };
            if timeout(DEADLINE, self.in_force.subscribe().wait_for(guards))
                .await
                .is_err()
            {
                return Err(NetworkError::Unguarded(address));
            }
        } else if self.wanted.borrow().is_some() {
            // On timeout, the task starts with the host's DNS servers.
            drop(timeout(DEADLINE, self.attempted.subscribe().wait_for(|done| *done)).await);
        }
        Ok(self.in_force.borrow().clone())
    }

    pub(super) fn wanted(&self) -> watch::Receiver<Option<Arc<NetworkView>>> {
        self.wanted.subscribe()
    }

    pub(super) fn note_attempt(&self) {
        self.attempted.send_replace(true);
    }

    pub(super) fn put_in_force(&self, in_force: AppliedView) {
        self.report(|report| report.issued_at = in_force.view.issued_at);
        self.in_force.send_replace(Some(in_force));
    }

    pub(super) fn report(&self, change: impl FnOnce(&mut NetworkReport)) {
        self.report.send_if_modified(|report| {
            let before = report.clone();
            change(report);
            *report != before
        });
    }
}

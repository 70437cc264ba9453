//! Where the session, the task network's loop and launches meet: the view that is wanted, the one in force, and the report.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::{NetworkReport, NetworkView};
use tokio::sync::watch;
use tokio::time::timeout;

use crate::name_servers::Resolver;
use crate::network::NetworkError;

/// A view follows the placement of its task at once, unless a leader is being elected.
const DEADLINE: Duration = Duration::from_secs(30);

/// The views of one agent.
#[derive(Debug, Default)]
pub(crate) struct Views {
    wanted: watch::Sender<Option<Arc<NetworkView>>>,
    attempted: watch::Sender<bool>,
    in_force: watch::Sender<Option<InForce>>,
    report: watch::Sender<NetworkReport>,
}

/// What a launch needs of the view in force.
#[derive(Debug, Clone)]
pub(crate) struct InForce {
    pub(crate) gateway: Ipv4Addr,
    pub(crate) resolver: Option<Resolver>,
    pub(super) view: Arc<NetworkView>,
}

impl Views {
    pub(crate) fn want(&self, view: NetworkView) {
        self.wanted.send_replace(Some(Arc::new(view)));
    }

    pub(crate) fn reports(&self) -> watch::Receiver<NetworkReport> {
        self.report.subscribe()
    }

    /// Waits until a task may start: one with an address until its security groups act, any other until the resolver has had its
    /// chance. Returns `None` outside the task network.
    pub(crate) async fn in_force_for(
        &self,
        address: Option<Ipv4Addr>,
    ) -> Result<Option<InForce>, NetworkError> {
        if let Some(address) = address {
            let guards = |one: &Option<InForce>| {
                one.iter()
                    .flat_map(|one| &one.view.tasks)
                    .any(|task| task.address == address.to_bits())
            };
            if timeout(DEADLINE, self.in_force.subscribe().wait_for(guards))
                .await
                .is_err()
            {
                return Err(NetworkError::Unguarded(address));
            }
        } else if self.wanted.borrow().is_some() {
            // After that it starts with the name servers of the host.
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

    pub(super) fn put_in_force(&self, in_force: InForce) {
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

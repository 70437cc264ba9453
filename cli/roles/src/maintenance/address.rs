//! Responds to a change of the host's address: restarts an agent with the new one, or tells the operator what to do.

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::tick;
use tracing::{error, info};

use super::{Maintenance, Role};
use crate::address::{AddressWatch, State};

const INTERVAL: Duration = Duration::from_secs(5);

/// An address change that needs the operator.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct AddressProblem {
    pub(super) found: String,
    pub(super) advice: String,
}

impl Maintenance {
    /// Call this before `begin`.
    pub(crate) fn watch_address(&self, watch: AddressWatch) {
        self.address_watch.get_or_init(|| watch);
    }

    pub(super) async fn follow_address(self: &Arc<Self>) {
        let mut previous = State::Unchanged;
        loop {
            let this = Arc::clone(self);
            let pass = roadstead_client::spawn_blocking(move || {
                let watch = this.address_watch.get()?;
                watch.remember();
                // Ignore the brief states of a network that is being reconfigured.
                let state = watch.state();
                if state == previous {
                    this.check_address(watch);
                }
                Some(state)
            });
            let Ok(Some(state)) = pass.await else {
                return;
            };
            previous = state;
            tick::wait(INTERVAL).await;
        }
    }

    fn check_address(&self, watch: &AddressWatch) {
        let problem = if let Role::Agent(config) = &self.role
            && let Some(new) = watch.agent_address(config)
        {
            if new != config.address {
                info!(old = %config.address, %new, "the host's address has changed; restarting the agent");
                self.restart();
            }
            None
        } else {
            self.describe_problem(watch)
        };
        let previous = std::mem::replace(&mut *self.address_problem.lock(), problem.clone());
        if let Some(problem) = problem.filter(|problem| previous.as_ref() != Some(problem)) {
            error!("{}. {}", problem.found, problem.advice);
        }
    }

    fn describe_problem(&self, watch: &AddressWatch) -> Option<AddressProblem> {
        let old = watch.configured;
        let (found, new) = match watch.state() {
            State::Unchanged => return None,
            State::Replaced(new) => (
                format!("the host's address has changed from {old} to {new}"),
                new.to_string(),
            ),
            State::Lost => (
                format!("the host no longer has the address {old}"),
                "ADDRESS".to_owned(),
            ),
        };
        let steps = match self.role {
            Role::Agent(_) => format!(
                "set `address = \"{new}\"` in agent.toml, update `publish_addresses` if it is set, and run `systemctl restart roadstead-agent`"
            ),
            Role::LoadBalancer => format!(
                "set `bind = \"{new}\"` in lb.toml, and run `systemctl restart roadstead-lb`"
            ),
            Role::Server => format!(
                "replace this server: run `ctl server delete {}` on another host, `roadstead-provision --remove server` on this one, \
                 and then `ctl host add USER@{new} --role server`. If the other servers have no majority, or this is the only server, \
                 do not remove it: stop all servers and run `ctl server recover --address {new}` here",
                self.id
            ),
        };
        Some(AddressProblem {
            found,
            advice: format!("Restore the old address, or {steps}."),
        })
    }
}

//! `ClusterState::apply`, the only way to change the state. `dispatch` has one line for each command, and there is one module for
//! each resource.
//!
//! Each command is validated completely before anything changes. A decision can be stale by the time it is applied, so these modules
//! call the rules of `deployment`, `scheduler` and `volumes` again.

mod access_key;
mod alarm;
mod atomic;
mod author;
mod certificate;
mod cluster;
mod container_instance;
mod dispatch;
mod document;
mod environment_file;
mod forget;
mod host_pool;
mod join;
mod key_rotation;
mod load_balancer;
mod log_group;
mod network;
mod node;
mod parameter;
mod project;
mod registry;
mod release;
mod restore;
mod retirement;
mod role;
mod safe_defaults;
mod schedule;
mod secret;
mod service;
mod settings;
mod tagged;
mod target_group;
mod task;
mod task_definition;
mod trust;
mod volume;

use crate::state::{ClusterState, Identity};
use crate::{Command, Event, Rejection};

impl ClusterState {
    /// Applies one committed command. A rejected command leaves the state untouched.
    ///
    /// # Errors
    /// Returns the reason that the command was rejected.
    pub fn apply(&mut self, command: Command) -> Result<Vec<Event>, Rejection> {
        // Increment first, so that changes can record their version. This is undone if nothing changes.
        self.version += 1;
        let outcome = self.dispatch(command);
        self.settle_indexes();
        if !matches!(&outcome, Ok(events) if !events.is_empty()) {
            self.version -= 1;
        }
        outcome
    }

    fn name_control_plane(&mut self, identity: Identity) -> Result<Vec<Event>, Rejection> {
        if !self.identity.control_plane_id.is_empty() {
            return Err(Rejection::stale("the control plane already has a name"));
        }
        self.identity = identity;
        Ok(vec![Event::RoutingChanged])
    }
}

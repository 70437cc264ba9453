//! The ports that a task without a health check listens on.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::Task;
use crate::resources::Protocol;

/// The most ports that are recorded for a task or a revision.
pub const MAX_PORTS: usize = 32;

pub type Ports = BTreeSet<(Protocol, u16)>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PortReport {
    pub open: Ports,
    /// The ports that the task must still open. Empty once it is ready.
    pub awaited: Ports,
}

impl Task {
    /// Returns the ports that keep the task from being ready, if there are any.
    #[must_use]
    pub fn awaited_ports(&self) -> Option<&Ports> {
        Some(&self.ports.as_ref()?.awaited).filter(|ports| !ports.is_empty())
    }
}

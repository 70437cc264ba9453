//! Task protection, which temporarily prevents a service from stopping busy tasks.

use super::Task;
use crate::Timestamp;

impl Task {
    /// Returns when the task's protection expires, if it is protected.
    #[must_use]
    pub fn protection(&self, now: Timestamp) -> Option<Timestamp> {
        self.protected_until.filter(|until| now < *until)
    }
}

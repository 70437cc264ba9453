//! Decodes why an image could not be pulled.
//!
//! Agents of every release report and store the cause only in a container's `reason`, so these two phrases are part of the protocol.

use crate::agent::ObservedContainer;

/// Starts the reason, as in ECS.
pub const PREFIX: &str = "CannotPullContainerError";
/// The platform follows, after a space.
pub const NO_MANIFEST: &str = "image has no manifest for";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PullFailure {
    UnsupportedArchitecture,
    Other,
}

impl ObservedContainer {
    pub fn pull_failure(&self) -> Option<PullFailure> {
        Some(
            match self.reason.strip_prefix(PREFIX)?.split_once(NO_MANIFEST) {
                Some((_, platform)) if platform.starts_with(" linux/") => {
                    PullFailure::UnsupportedArchitecture
                }
                _ => PullFailure::Other,
            },
        )
    }
}

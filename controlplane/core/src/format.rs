//! The stored format, and the commands that a server of the previous release would misread. docs/reference/formats.md lists the formats.
//!
//! An older server stops at an unknown command, and silently drops unknown fields. Such a command is therefore rejected while that
//! server is a member. It is never rewritten to fit.

use crate::Command;

/// The format that this version writes.
pub const FORMAT: u32 = 15;
/// The oldest format of a role that can run beside this version. Stored data of every format still opens.
pub const MIN_RUNNING_FORMAT: u32 = 14;
/// The release that introduced [`MIN_RUNNING_FORMAT`].
pub const MIN_RUNNING_VERSION: &str = "0.5.0";

/// Names the part of a command, if any, that a server with this format does not support.
///
/// Format 15 adds no command or field to format 14. `tests/core/older_servers.rs` fails for an addition that is not named here.
#[must_use]
pub fn unknown_to(_format: u32, _command: &Command) -> Option<String> {
    None
}

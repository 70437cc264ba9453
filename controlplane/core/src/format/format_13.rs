//! The commands and fields that format 13 adds.

use crate::Command;

/// Names the part of a command that a server of format 12 would misread.
pub(super) fn unknown_before(_command: &Command) -> Option<String> {
    None
}

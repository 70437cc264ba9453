//! The commands and fields that format 13 adds.

use crate::Command;
use crate::state::settings::SettingChange;

/// Names the part of a command that a server of format 12 would misread.
pub(super) fn unknown_before(command: &Command) -> Option<String> {
    matches!(
        command,
        Command::ChangeSetting(SettingChange::EnforceLimits)
    )
    .then(|| "the limits on projects and volumes".to_owned())
}

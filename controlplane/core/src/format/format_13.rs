//! The commands and fields that format 13 adds.

use crate::Command;
use crate::action::name_of;
use crate::state::settings::SettingChange;

/// Names the part of a command that a server of format 12 would misread.
pub(super) fn unknown_before(command: &Command) -> Option<String> {
    if let Command::ChangeSetting(change @ SettingChange::EnforceLimits) = command {
        return Some(name_of(change));
    }
    matches!(command, Command::RotateSealingKey(_)).then(|| name_of(command))
}

//! The commands and fields that format 14 adds.

use super::first;
use crate::Command;
use crate::state::release::ReleaseChange;
use crate::state::task::TaskStateChange;
use crate::state::volume::VolumeChange;

const CRASH_LOOPS: &str = "crash loops after a release";
const ZERO_GRACE: &str = "an explicit grace period of 0";

/// Names the part of a command that a server of format 13 would misread.
#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a test finds the additions that are not listed"
)]
pub(super) fn unknown_before(command: &Command) -> Option<&'static str> {
    match command {
        Command::Atomic(parts) => parts.iter().find_map(unknown_before),
        Command::Authored { command, .. } => unknown_before(command),
        Command::ChangeVolumes {
            change: VolumeChange::KeepSecret(..),
            ..
        } => Some("recoverable secrets"),
        Command::RegisterTaskDefinition { definition, .. }
        | Command::RegisterForClusters { definition, .. } => first([
            (!definition.exposed_ports().is_empty(), "exposedPorts"),
            (definition.has_pre_stop(), "preStop"),
        ]),
        Command::CreateService { spec, .. } => spec.settings.names_zero_grace.then_some(ZERO_GRACE),
        Command::UpdateService { update, .. } => {
            update.settings.names_zero_grace.then_some(ZERO_GRACE)
        }
        Command::SubmitTaskStateChanges { changes, .. } => changes.iter().find_map(|change| {
            first([
                (change.ports.is_some(), "the open ports of tasks"),
                (change.unclean_stop.is_some(), "the report of unclean stops"),
            ])
        }),
        Command::ChangeReleases { change, .. } => match change {
            ReleaseChange::MarkCrashLoop { .. } => Some(CRASH_LOOPS),
            ReleaseChange::StartRelease { release, .. } => {
                release.crash_loop.as_ref().map(|_| CRASH_LOOPS)
            }
            _ => None,
        },
        _ => None,
    }
}

impl Command {
    /// Drops the values that format 14 derives from a request which format 13 accepted too.
    pub fn drop_derived_values(&mut self) {
        if let Self::CreateService { spec, .. } = self {
            spec.settings.names_zero_grace = false;
        } else if let Self::UpdateService { update, .. } = self {
            update.settings.names_zero_grace = false;
        } else if let Self::Authored { command, .. } = self {
            command.drop_derived_values();
        }
    }
}

impl TaskStateChange {
    /// Makes a report readable for older servers.
    pub fn drop_format_14_fields(&mut self) {
        self.ports = None;
        self.unclean_stop = None;
    }
}

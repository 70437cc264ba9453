//! The commands and fields that format 13 adds.

use crate::Command;
use crate::state::settings::SettingChange;
use crate::state::volume::VolumeChange;
use crate::wording::name_of;

/// Names the part of a command that a server of format 12 would misread.
pub(super) fn unknown_before(command: &Command) -> Option<String> {
    if let Command::CreateJoinToken { token, .. } = command {
        return token
            .cluster
            .as_ref()
            .map(|_| "join tokens for one cluster".to_owned());
    }
    if let Command::ChangeSetting(
        change @ (SettingChange::StrictPermissions(_)
        | SettingChange::EnforceLimits
        | SettingChange::RestartSources),
    ) = command
    {
        return Some(name_of(change));
    }
    if let Command::ChangeVolumes { change, .. } = command {
        return volume_feature(change).map(str::to_owned);
    }
    let is_new = matches!(
        command,
        Command::Atomic(_)
            | Command::RequireDocumentNames { .. }
            | Command::RotateSealingKey(_)
            | Command::Authored { .. }
            | Command::SetAuthor { .. }
            | Command::ChangeReleases { .. }
            | Command::RegisterForClusters { .. }
    );
    is_new.then(|| name_of(command))
}

fn volume_feature(change: &VolumeChange) -> Option<&'static str> {
    match change {
        VolumeChange::Delete(_) | VolumeChange::Purge(..) => Some("recoverable volume deletion"),
        VolumeChange::CheckCopies(..) | VolumeChange::KeepCurrentCopy(_) => {
            Some("the check of volume copies")
        }
        VolumeChange::AcknowledgeLosses(_) => Some("the report of lost writes"),
        VolumeChange::StartJob(job) => job.has_format_13.then_some("the report of lost writes"),
        VolumeChange::Configure(..)
        | VolumeChange::SetBucket(_)
        | VolumeChange::DeleteSnapshot(..)
        | VolumeChange::AdvanceJob(..)
        | VolumeChange::EndJob(..)
        | VolumeChange::LiftFence(_) => None,
    }
}

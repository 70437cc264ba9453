//! The stored format, and the commands that a server of the previous release would misread. docs/reference/formats.md lists the formats.
//!
//! An older server stops at an unknown command, and silently drops unknown fields. Such a command is therefore rejected while that
//! server is a member. It is never rewritten to fit.

use crate::Command;
use crate::state::document::DocumentKind;
use crate::state::load_balancer::ListenerAttribute;
use crate::state::release::{Progress, ReleaseChange};
use crate::state::service::{DeploymentChange, Failure};
use crate::state::settings::SettingChange;
use crate::state::settings::aws::AwsChange;

/// The format that this version writes.
pub const FORMAT: u32 = 15;
/// The oldest format of a role that can run beside this version. Stored data of every format still opens.
pub const MIN_RUNNING_FORMAT: u32 = 14;
/// The release that introduced [`MIN_RUNNING_FORMAT`].
pub const MIN_RUNNING_VERSION: &str = "0.5.0";

/// Names the part of a command, if any, that a server with this format does not support.
///
/// `tests/core/older_servers.rs` fails for an addition that is not named here.
#[must_use]
pub fn unknown_to(format: u32, command: &Command) -> Option<String> {
    if format >= FORMAT {
        return None;
    }
    let mut parts = command.parts().iter().map(Command::unwrapped);
    parts.find_map(addition_in_15).map(str::to_owned)
}

#[expect(
    clippy::wildcard_enum_match_arm,
    reason = "a test finds every addition"
)]
fn addition_in_15(command: &Command) -> Option<&'static str> {
    match command {
        Command::ChangeSetting(SettingChange::AdoptSafeDefaults) => Some("the safe defaults"),
        Command::ChangeSetting(SettingChange::Aws(AwsChange::JoinGroups(groups))) => groups
            .iter()
            .any(|group| group.cluster.is_some())
            .then_some("the cluster of an Auto Scaling group"),
        // An older server finds a stack only under its plain name.
        Command::ChangeDocument { id, .. } => {
            let is_regional = id.kind == DocumentKind::Stack && id.name.contains(':');
            is_regional.then_some("stacks with the same name in several regions")
        }
        Command::CreateListener { attributes, .. } | Command::ModifyListener { attributes, .. } => {
            attributes
                .iter()
                .any(|change| matches!(change, ListenerAttribute::CertificateArn(_)))
                .then_some("a certificate's ARN in another region")
        }
        Command::AdoptTask { .. } => Some("the adoption of a task"),
        Command::UpdateService { update, .. } => {
            let keeps_images = !update.rolls_back && !update.images.is_empty();
            (keeps_images || update.progress_timeout.is_some() || update.ignores_errors)
                .then_some("a deployment's own digests, timeout or overruled verdict")
        }
        Command::ChangeDeployment { change, .. } => matches!(
            change,
            DeploymentChange::Withhold(_)
                | DeploymentChange::Fail {
                    failure: Failure::Crashes | Failure::OldImage(_) | Failure::Timeout(_),
                    ..
                }
        )
        .then_some("this change of a deployment"),
        Command::ChangeReleases { change, .. } => {
            let (steps, ignores_errors) = match change {
                ReleaseChange::StartRelease { release, .. } => {
                    (&release.steps, release.ignores_errors)
                }
                ReleaseChange::AdvanceRelease { progress, .. } => match &**progress {
                    Progress::RollBack { steps, .. } => (steps, false),
                    _ => return None,
                },
                _ => return None,
            };
            (ignores_errors || steps.iter().any(|step| step.deployment.is_some()))
                .then_some("a release's digests or overruled verdict")
        }
        _ => None,
    }
}

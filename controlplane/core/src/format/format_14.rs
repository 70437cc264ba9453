//! The commands and fields that format 14 adds.

use super::first;
use crate::Command;
use crate::state::container_instance::InstanceCondition;
use crate::state::release::ReleaseChange;
use crate::state::settings::SettingChange;
use crate::state::task::{NewTask, StopCode, TaskStateChange};
use crate::state::volume::VolumeChange;

const CRASH_LOOPS: &str = "crash loops after a release";
const PRIORITIES: &str = "priorities";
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
            (definition.declared_priority().is_some(), PRIORITIES),
        ]),
        Command::CreateService { spec, .. } => first([
            (spec.settings.names_zero_grace, ZERO_GRACE),
            (spec.settings.low_priority.is_some(), PRIORITIES),
        ]),
        Command::UpdateService { update, .. } => first([
            (update.settings.names_zero_grace, ZERO_GRACE),
            (update.settings.low_priority.is_some(), PRIORITIES),
            (update.keeps_tasks, "a rollback that keeps tasks"),
        ]),
        Command::StartTasks { tasks, .. } => tasks.iter().find_map(task_feature),
        Command::RunSchedule { run, .. } => run.tasks.iter().flatten().find_map(task_feature),
        Command::StopTasks {
            code: StopCode::Displaced,
            ..
        } => Some(PRIORITIES),
        Command::ReportInstanceCondition {
            condition: InstanceCondition::Load(_),
            ..
        } => Some("the load of hosts"),
        Command::ChangeSetting(SettingChange::CpuOvercommitPercent(_)) => Some("cpu-overcommit"),
        Command::SubmitTaskStateChanges { changes, .. } => changes.iter().find_map(|change| {
            first([
                (change.stop_code == Some(StopCode::Displaced), PRIORITIES),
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

fn task_feature(task: &NewTask) -> Option<&'static str> {
    task.settings.low_priority.map(|_| PRIORITIES)
}

impl Command {
    /// Drops the values that format 14 derives from a request which format 13 accepted too.
    pub fn drop_derived_values(&mut self) {
        if let Self::CreateService { spec, .. } = self {
            spec.settings.names_zero_grace = false;
            spec.settings.low_priority = None;
        } else if let Self::UpdateService { update, .. } = self {
            update.settings.names_zero_grace = false;
            update.settings.low_priority = None;
            update.keeps_tasks = false;
        } else if let Self::Authored { command, .. } = self {
            command.drop_derived_values();
        }
        for task in self.new_tasks_mut() {
            task.settings.low_priority = None;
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

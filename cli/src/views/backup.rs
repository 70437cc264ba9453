//! Text output for backups and restores.

use std::time::Duration;

use roadstead_base::output::grid::{fields, time};
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{BackupSchedule, RecoveryStatus, RestoreStatus};

/// Renders the backup schedule and the result of the last backup.
pub(crate) fn schedule(schedule: &BackupSchedule) -> String {
    let every = humantime::format_duration(Duration::from_secs(schedule.every_seconds()));
    let mut lines = vec![(
        "Backups",
        format!(
            "every {every} to {}; {} are kept",
            schedule.destination(),
            schedule.keep()
        ),
    )];
    lines.extend(schedule.last_backup.as_ref().map(|name| {
        (
            "Last backup",
            format!("{}, {name}", time(schedule.last_backup_at)),
        )
    }));
    lines.extend(
        schedule
            .trouble
            .as_ref()
            .map(|why| ("Backup FAILED", why.clone())),
    );
    fields(lines)
}

/// Renders the backups that the recovery key opens, and whether any has left the leader's host.
pub(crate) fn recovery(status: &RecoveryStatus) -> Option<String> {
    let backups = status.schedule.as_ref().map(schedule);
    let parts = Vec::from_iter(
        backups
            .into_iter()
            .chain(status.risk.as_deref().map(terminal::plain)),
    );
    (!parts.is_empty()).then(|| parts.join("\n"))
}

/// Renders the status of an unfinished restore.
pub(crate) fn restore(restore: &RestoreStatus) -> String {
    if restore.rehearsal() {
        return format!(
            "This server is a REHEARSAL, restored at {}. It shows the state in the backup, and it contacts no host, changes no \
             bucket and notifies no one.",
            time(restore.restored_at)
        );
    }

    let mut text = format!(
        "This control plane was restored at {}. Hosts keep their current tasks until {} at the latest, or until you run `ctl restore \
         --finish`. Hosts that have not responded: {}.",
        time(restore.restored_at),
        time(restore.finishes_at),
        restore.silent_hosts()
    );
    if !restore.unknown_tasks.is_empty() {
        text += "\nThese tasks are not in the backup and will be stopped then:";
        text.extend(
            restore
                .unknown_tasks
                .iter()
                .map(|task| format!("\n  {}", terminal::plain(task))),
        );
    }
    text
}

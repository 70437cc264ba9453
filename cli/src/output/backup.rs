//! Backups and restores, for people.

use std::time::Duration;

use roadstead_client::proto::console::{BackupSchedule, RestoreStatus};
use roadstead_server::backup::Contents;

use super::grid::{fields, joined, time};
use super::registry::size;
use super::terminal;

/// Returns what a backup holds.
pub(crate) fn contents(contents: &Contents) -> String {
    let missing = match contents.missing_blobs {
        0 => String::new(),
        missing => format!("; {missing} are missing, and their images must be pushed again"),
    };
    fields([
        ("Made", time(Some(contents.created_at))),
        ("Control plane", contents.control_plane_id.clone()),
        ("Clusters", contents.clusters.to_string()),
        ("Services", contents.services.to_string()),
        ("Tasks", contents.tasks.len().to_string()),
        ("Secrets", contents.secrets.to_string()),
        ("Logs", size(contents.log_bytes)),
        ("Blobs of images", format!("{}{missing}", contents.blobs)),
        (
            "Volumes",
            terminal::plain(&joined(&Vec::from_iter(contents.volumes.iter().cloned()))),
        ),
    ])
}

/// Returns where backups go, and how the last one went.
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
            .map(|why| ("Backup FAILED", terminal::plain(why))),
    );
    fields(lines)
}

/// Returns what a restore waits for.
pub(crate) fn restore(restore: &RestoreStatus) -> String {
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

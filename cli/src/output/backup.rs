//! Text output for backups and restores.

use std::time::Duration;

use roadstead_client::proto::console::{BackupGaps, BackupSchedule, RestoreStatus};
use roadstead_server::backup::Contents;

use super::grid::{fields, joined, time};
use super::registry::size;
use super::terminal;

const MAX_LISTED: usize = 20;

/// Returns the first names, each on a new indented line, and counts the rest.
pub(crate) fn name_list(names: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let mut names = names.into_iter().fuse();
    let mut text = String::new();
    for name in names.by_ref().take(MAX_LISTED) {
        text += "\n  ";
        text += &terminal::plain(name.as_ref());
    }
    match names.count() {
        0 => text,
        rest => format!("{text}\n  and {rest} more"),
    }
}

/// Summarizes a backup's contents.
pub(crate) fn contents(contents: &Contents) -> String {
    let missing = match contents.missing_blobs {
        0 => String::new(),
        missing => format!("; {missing} are missing, and their images must be pushed again"),
    };
    let summary = fields([
        ("Made", time(Some(contents.created_at))),
        ("Control plane", contents.control_plane_id.clone()),
        ("Clusters", contents.clusters.to_string()),
        ("Services", contents.services.to_string()),
        ("Tasks", contents.tasks.len().to_string()),
        ("Secrets", contents.secrets.to_string()),
        (
            "Server settings",
            if contents.has_settings {
                "included"
            } else {
                "none"
            }
            .to_owned(),
        ),
        ("Logs", size(contents.log_bytes)),
        ("Images", contents.images.len().to_string()),
        ("Blobs of images", format!("{}{missing}", contents.blobs)),
        (
            "Volumes",
            joined(&Vec::from_iter(contents.volumes.iter().cloned())),
        ),
    ]);
    with_gaps(summary, Some(&contents.not_covered))
}

/// Appends the data that a backup does not cover. An older server does not report any.
pub(crate) fn with_gaps(summary: String, gaps: Option<&BackupGaps>) -> String {
    let Some(gaps) = gaps else {
        return summary;
    };
    let volumes = Vec::from_iter(
        gaps.volumes
            .iter()
            .map(|volume| match &volume.newest_snapshot {
                Some(snapshot) => format!(
                    "{} (newest off-host snapshot: {}, {})",
                    volume.name(),
                    time(snapshot.taken_at),
                    snapshot.location()
                ),
                None => format!("{} (no off-host snapshot)", volume.name()),
            }),
    );
    let paths = Vec::from_iter(gaps.host_paths.iter().map(|path| {
        format!(
            "{} (used by {:.200})",
            path.path(),
            path.families.join(", ")
        )
    }));
    let mut sections = vec![summary];
    for (kind, names, advice) in [
        (
            "Volumes",
            &volumes,
            "Back up with --volumes while their hosts are reachable, or keep off-host snapshots.",
        ),
        (
            "Writable host paths",
            &paths,
            "Back them up on each host, or move the data to a volume.",
        ),
        (
            "Images",
            &gaps.images,
            "Back up with --registry. If the registry has lost an image, push it again.",
        ),
    ] {
        if !names.is_empty() {
            let hint = if names.len() > MAX_LISTED {
                " (`ctl backup verify FILE --output json` lists all)"
            } else {
                ""
            };
            sections.push(format!(
                "{kind} NOT in the backup:{}{hint}\n{advice}",
                name_list(names)
            ));
        }
    }
    sections.join("\n\n")
}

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

/// Renders the status of an unfinished restore.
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

#[cfg(test)]
mod tests {
    use roadstead_client::proto::console::{OffHostSnapshot, UncoveredVolume};

    use super::*;

    #[test]
    fn gaps_are_named_and_long_lists_are_truncated() {
        let gaps = BackupGaps {
            volumes: vec![UncoveredVolume {
                name: Some("default/data".to_owned()),
                newest_snapshot: Some(OffHostSnapshot {
                    taken_at: Some(0.0),
                    location: Some("host b".to_owned()),
                }),
            }],
            host_paths: Vec::new(),
            images: (1..=25).map(|tag| format!("web:{tag}")).collect(),
        };
        let text = with_gaps(String::new(), Some(&gaps));
        assert!(text.contains("default/data (newest off-host") && text.contains(", host b)"));
        assert!(text.contains("web:20\n  and 5 more") && !text.contains("host paths"));
    }
}

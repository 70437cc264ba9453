//! Text output for log groups.

use roadstead_base::output::grid::{Columns, number, size, text, time};
use roadstead_client::proto::console::{LogArchive, LogGroup};

/// Returns one row for each group.
pub(crate) fn log_groups(groups: &[LogGroup]) -> String {
    Columns::new(groups)
        .column("LOG GROUP", |group| text(group.log_group_name.as_ref()))
        .column("KEPT", |group| retention(group.retention_in_days))
        .column("ON DISK", |group| number(group.stored_bytes.map(size)))
        .column("ARCHIVED", |group| {
            number(group.archived_bytes.filter(|bytes| *bytes > 0).map(size))
        })
        .column("OLDEST LINE", |group| time(group.oldest_line_at))
        .column("DROPPED", |group| number(group.dropped_lines))
        .column("EVICTED", |group| number(group.evicted_lines))
        .render()
}

pub(crate) fn archive(archive: &LogArchive) -> String {
    let after = humantime::format_duration(std::time::Duration::from_secs(archive.after_seconds()));
    archive.url.as_ref().map_or_else(
        || "Logs are not archived.".to_owned(),
        |url| format!("Logs move to {url} after {after}."),
    )
}

/// Formats a log group's retention period.
pub(crate) fn retention(days: Option<i32>) -> String {
    match days {
        None => "until the space is needed".to_owned(),
        Some(1) => "1 day".to_owned(),
        Some(days) => format!("{days} days"),
    }
}

//! Log groups, for people.

use roadstead_client::proto::console::LogGroup;

use super::grid::{grid, text};

/// Returns one row for each group.
pub(crate) fn log_groups(groups: &[LogGroup]) -> String {
    let rows = groups.iter().map(|group| {
        let kept = retention(group.retention_in_days);
        [text(group.log_group_name.as_ref()), kept]
    });
    grid(["LOG GROUP", "KEPT"], rows)
}

/// Says how long a group is kept.
pub(crate) fn retention(days: Option<i32>) -> String {
    match days {
        None => "until the space is needed".to_owned(),
        Some(1) => "1 day".to_owned(),
        Some(days) => format!("{days} days"),
    }
}

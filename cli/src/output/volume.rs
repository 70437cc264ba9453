//! Volumes, for people.

use roadstead_client::proto::console::{Volume, VolumeCopy};

use super::grid::{grid, short, text, time};

/// Returns one row for each volume.
pub(crate) fn volumes(volumes: &[Volume]) -> String {
    let rows = volumes.iter().map(|volume| {
        let host = volume.host_name.as_ref();
        let host = host.map_or_else(|| "deregistered".to_owned(), |host| text(Some(host)));
        let tasks = volume.task_arns.iter().map(|task| short(Some(task)));
        let tasks = tasks.collect::<Vec<_>>().join(" ");
        [
            text(volume.name.as_ref()),
            host,
            short(volume.container_instance_arn.as_ref()),
            time(volume.created_at),
            if tasks.is_empty() {
                "-".to_owned()
            } else {
                tasks
            },
        ]
    });
    grid(["VOLUME", "HOST", "INSTANCE", "CREATED", "TASKS"], rows)
}

/// Returns one row for each copy.
pub(crate) fn copies(copies: &[VolumeCopy]) -> String {
    let rows = copies.iter().map(|copy| {
        let size = super::registry::size(copy.size_bytes().unsigned_abs());
        [
            text(copy.name.as_ref()),
            text(copy.copy.as_ref()),
            text(copy.host_name.as_ref()),
            if copy.partial() {
                format!("at least {size}")
            } else {
                size
            },
            time(copy.modified_at.filter(|at| *at > 0.0)),
            if copy.current() { "yes" } else { "no" }.to_owned(),
        ]
    });
    grid(
        ["VOLUME", "COPY", "HOST", "SIZE", "LAST CHANGED", "CURRENT"],
        rows,
    )
}

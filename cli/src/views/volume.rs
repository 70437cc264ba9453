//! Text output for volumes.

use roadstead_base::output::grid::{Columns, grid, number, short, size, text, time, yes_no};
use roadstead_base::output::terminal::plain;
use roadstead_client::proto::console::{
    Volume, VolumeCopy, VolumeJob, VolumeProtection, VolumeSnapshot,
};

/// Returns one row for each volume.
pub(crate) fn volumes(volumes: &[Volume]) -> String {
    Columns::new(volumes)
        .column("VOLUME", |volume| text(volume.name.as_ref()))
        .column("HOST", |volume| {
            let host = volume.host_name.as_deref();
            host.unwrap_or("deregistered").to_owned()
        })
        .column("INSTANCE", |volume| {
            short(volume.container_instance_arn.as_ref())
        })
        .column("CREATED", |volume| time(volume.created_at))
        .column("TASKS", |volume| {
            let tasks = volume.task_arns.iter().map(|task| short(Some(task)));
            let tasks = tasks.collect::<Vec<_>>().join(" ");
            if tasks.is_empty() {
                "-".to_owned()
            } else {
                tasks
            }
        })
        .column("OFF-HOST COPY", |volume| {
            text(volume.protection.as_ref().map(off_host_copy).as_ref())
        })
        .render()
}

fn off_host_copy(protection: &VolumeProtection) -> String {
    match (
        &protection.newest_off_host_snapshot,
        protection.snapshot_every_seconds,
    ) {
        (Some(snapshot), _) => format!("{} old, {}", age(snapshot), snapshot.location()),
        (None, Some(_)) => "none yet".to_owned(),
        (None, None) => "none".to_owned(),
    }
}

fn age(snapshot: &VolumeSnapshot) -> String {
    roadstead_core::volumes::age(std::time::Duration::from_secs(snapshot.age_seconds()))
}

pub(crate) fn snapshots(snapshots: &[VolumeSnapshot]) -> String {
    Columns::new(snapshots)
        .column("SNAPSHOT", |snapshot| format!("{:.8}", snapshot.id()))
        .column("VOLUME", |snapshot| snapshot.volume().to_owned())
        .column("TAKEN", |snapshot| time(snapshot.taken_at))
        .column("SIZE", |snapshot| size(snapshot.size_bytes()))
        .column("ADDED", |snapshot| size(snapshot.added_bytes()))
        .column("PAUSE", |snapshot| {
            number(snapshot.pause_ms.map(|pause| format!("{pause} ms")))
        })
        .column("TYPE", |snapshot| {
            let kind = if snapshot.manual() {
                "manual"
            } else {
                "scheduled"
            };
            kind.to_owned() + if snapshot.damaged() { ", DAMAGED" } else { "" }
        })
        .column("LOCATION", |snapshot| snapshot.location().to_owned())
        .render()
}

/// Describes what a job will do.
pub(crate) fn plan(job: &VolumeJob) -> String {
    let (volumes, from, to) = (job.volumes.join(", "), job.from_host(), job.to_host());
    let mut lines = vec![match job.kind() {
        "move" => format!("Move volume {volumes} from host {from} to host {to}."),
        "failover" => format!(
            "Fail volume {volumes} over from host {from} to host {to}. Make sure that {from} is off."
        ),
        "drill" => format!("Restore volume {volumes} to a temporary directory on host {to}."),
        _ => format!("Restore volume {volumes} on host {to}."),
    }];
    lines.extend(job.snapshots.iter().map(|snapshot| {
        format!(
            "Snapshot {:.8} of {} is {} old ({}).",
            snapshot.id(),
            snapshot.volume(),
            age(snapshot),
            time(snapshot.taken_at)
        )
    }));
    if job.kind() == "failover" {
        lines.push(format!(
            "Later writes will be missing. They stay on {from}, in case it returns."
        ));
    }
    lines.extend(
        job.services
            .iter()
            .map(|service| format!("Service {service} restarts.")),
    );
    Vec::from_iter(lines.iter().map(|line| plain(line))).join("\n")
}

/// Returns one row for each copy.
pub(crate) fn copies(copies: &[VolumeCopy]) -> String {
    let rows = copies.iter().map(|copy| {
        let size = size(copy.size_bytes().unsigned_abs());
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
            yes_no(copy.current()),
        ]
    });
    grid(
        ["VOLUME", "COPY", "HOST", "SIZE", "LAST CHANGED", "CURRENT"],
        rows,
    )
}

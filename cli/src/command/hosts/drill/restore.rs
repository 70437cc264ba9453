//! `ctl drill restore`

use std::time::Instant;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::DrillReceipt;
use serde_json::json;

use crate::command::data::volume::{self, job};
use crate::views;

pub(super) async fn run(
    connection: &Connection,
    only: Option<String>,
    dry_run: bool,
) -> Result<(), Error> {
    let volumes = match only {
        Some(name) => vec![name],
        None => protected_volumes(connection).await?,
    };
    let (started, mut plans, mut failures) = (Instant::now(), Vec::new(), Vec::new());
    for name in &volumes {
        let mut request = job::request(connection, name, "drill");
        match job::plan(connection, &mut request)
            .await
            .map(|planned| views::volume::plan(&planned))
        {
            Ok(plan) if dry_run => plans.push(plan),
            Ok(plan) => {
                eprintln!("{plan}");
                failures.extend(
                    job::run(connection, &request)
                        .await
                        .err()
                        .map(|error| error.to_string()),
                );
            }
            Err(error) if dry_run || volumes.len() == 1 => return Err(error),
            Err(error) => failures.push(error.to_string()),
        }
    }
    if dry_run {
        return connection.show(&json!({"plan": plans}), |_| plans.join("\n"));
    }
    let trouble = (!failures.is_empty()).then(|| failures.join(" "));
    let receipt = DrillReceipt {
        fault: Some("restore".to_owned()),
        target: Some(if let [name] = &volumes[..] {
            format!("volume {name}")
        } else {
            format!("{} volumes", volumes.len())
        }),
        survived: Some(trouble.is_none()),
        seconds: Some(started.elapsed().as_secs_f64()),
        trouble: trouble.as_ref().map(|trouble| format!("{trouble:.1000}")),
        ..DrillReceipt::default()
    };
    let receipts = [super::record(connection, receipt).await];
    connection.show(&json!({"receipts": receipts}), |_| {
        views::control_plane::drills(&receipts)
    })?;
    trouble.map_or(Ok(()), |trouble| Err(Error::InvalidInput(trouble)))
}

async fn protected_volumes(connection: &Connection) -> Result<Vec<String>, Error> {
    let mut names = Vec::new();
    for volume in volume::list(connection).await?.volumes {
        if volume.protection.iter().any(|protection| {
            // A new volume is healthy until its first snapshot is overdue.
            protection.newest_off_host_snapshot.is_some()
                || protection.snapshot_every_seconds.is_some()
                    && ["down", "degraded"].contains(&protection.health())
        }) {
            names.extend(volume.name);
        } else {
            eprintln!(
                "warning: skipping volume {}, which has no off-host snapshot",
                volume.name()
            );
        }
    }
    if names.is_empty() {
        return Err(Error::InvalidInput(
            "no volume has an off-host snapshot; to test a local snapshot, use --volume".to_owned(),
        ));
    }
    Ok(names)
}

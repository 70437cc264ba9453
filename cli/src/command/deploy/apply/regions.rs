//! `ctl apply --regions`: applies a file to several control planes in turn, and stops if one degrades.

use std::collections::BTreeMap;
use std::time::{Duration, Instant, UNIX_EPOCH};

use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::context::{self, Environment, Globals};
use roadstead_base::error::Error;
use roadstead_compose::project::Project;
use serde_json::json;

use super::{Apply, apply_in, check, prepare};
use crate::command::deploy::service::deployment;
use crate::rollout::progress;

/// For this long after a deployment, applying the same file again counts as a retry.
const RETRY_TIME: Duration = Duration::from_hours(24);
const ALARM_POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn run(
    apply: &Apply,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    if globals.region.is_some() || !globals.endpoints.is_empty() {
        return Err(Error::InvalidInput(
            "--regions cannot be combined with --region or --endpoint".to_owned(),
        ));
    }
    let bake = config::duration("bake", apply.bake.as_deref().unwrap_or("0s"))?;
    let source = apply.source()?;
    let mut regions = Vec::new();
    for region in &apply.regions {
        let context = context::find(globals, &environment.in_region(region))?;
        let connection = Connection::new(context, globals.output);
        let fits = Box::pin(fits(&connection, &source, apply)).await;
        let (connection, project) = fits.inspect_err(|_| {
            eprintln!("the file cannot be applied to region {region}, so no region was changed");
        })?;
        regions.push((region, connection, project));
    }
    for (at, (region, connection, project)) in regions.iter().enumerate() {
        eprintln!("region {region}:");
        let outcome = Box::pin(apply_and_watch(connection, region, apply, project, bake)).await;
        outcome.inspect_err(|_| {
            let done = listed(&apply.regions[..at]);
            let left = listed(&apply.regions[at + 1..]);
            eprintln!("stopped in region {region}; applied: {done}; not applied: {left}");
        })?;
    }
    Ok(())
}

async fn fits(
    connection: &Connection,
    source: &super::Source,
    apply: &Apply,
) -> Result<(Connection, Project), Error> {
    let (connection, mut project) =
        Box::pin(prepare::project(connection, source, &apply.settings())).await?;
    Box::pin(check(&connection, &mut project, &mut apply.flags.clone())).await?;
    Ok((connection, project))
}

async fn apply_and_watch(
    connection: &Connection,
    region: &str,
    apply: &Apply,
    project: &Project,
    bake: Duration,
) -> Result<(), Error> {
    let before = alarms(connection).await?;
    let rollouts = Box::pin(apply_in(
        connection,
        Some(region),
        &apply.flags,
        project.clone(),
    ))
    .await?;
    if apply.flags.dry_run {
        return Ok(());
    }
    let worse = |why: String| {
        Error::release_failed(format!("region {region} degraded after the change: {why}"))
    };
    if let Some(rollout) = rollouts.iter().find(|rollout| rollout.receipt.is_worse()) {
        return Err(worse(format!(
            "the new revision of {} fails more often or is slower",
            rollout.service
        )));
    }
    if rollouts.is_empty()
        && let Some(why) = earlier_degradation(connection, project, &before, bake).await?
    {
        return Err(worse(format!(
            "{why}\nhint: apply a fixed file, or leave {region} out of --regions to continue anyway"
        )));
    }

    if !bake.is_zero() {
        eprintln!(
            "watching the region's alarms for {}",
            humantime::format_duration(bake)
        );
    }
    let begun = Instant::now();
    loop {
        if let Some(alarm) = alarms(connection)
            .await?
            .keys()
            .find(|alarm| !before.contains_key(*alarm))
        {
            return Err(worse(format!("alarm {alarm} fired")));
        }
        if begun.elapsed() >= bake {
            return Ok(());
        }
        tokio::time::sleep(ALARM_POLL_INTERVAL).await;
    }
}

/// Returns what has stopped an earlier attempt in this region. A retry changes nothing here, and would otherwise go on to the next region.
async fn earlier_degradation(
    connection: &Connection,
    project: &Project,
    alarms: &BTreeMap<String, f64>,
    bake: Duration,
) -> Result<Option<String>, Error> {
    let oldest = UNIX_EPOCH
        .elapsed()
        .unwrap_or_default()
        .saturating_sub(RETRY_TIME)
        .as_secs_f64();
    for service in &project.services {
        let name = service.service_name();
        let view = deployment::view(connection, name).await?;
        let primary = view
            .service
            .as_ref()
            .and_then(|service| service.deployments.first());
        let Some(primary) = primary.filter(|primary| primary.updated_at() >= oldest) else {
            continue;
        };

        if progress::is_worse(progress::comparison(&view, primary.id())) {
            return Ok(Some(format!(
                "the new revision of {name} fails more often or is slower"
            )));
        }
        // The bake time began a moment after the deployment had ended.
        let watched = primary.created_at()
            ..=primary.updated_at() + (bake + Duration::from_mins(1)).as_secs_f64();
        if let Some((alarm, _)) = alarms.iter().find(|(_, since)| watched.contains(since)) {
            return Ok(Some(format!("alarm {alarm} is still firing")));
        }
    }
    Ok(None)
}

/// Returns the firing alarms and since when they fire, except auto scaling alarms, which do not indicate a problem.
async fn alarms(connection: &Connection) -> Result<BTreeMap<String, f64>, Error> {
    let found = connection
        .alarms("DescribeAlarms", json!({"StateValue": "ALARM"}))
        .await?;
    let alarms = found["MetricAlarms"].as_array().into_iter().flatten();
    let troubles = alarms.filter(|alarm| {
        !alarm["AlarmActions"]
            .to_string()
            .contains(":scalingPolicy:")
    });
    Ok(troubles
        .filter_map(|alarm| {
            Some((
                alarm["AlarmName"].as_str()?.to_owned(),
                alarm["StateUpdatedTimestamp"].as_f64().unwrap_or(0.0),
            ))
        })
        .collect())
}

fn listed(regions: &[String]) -> String {
    match regions {
        [] => "none".to_owned(),
        some => some.join(", "),
    }
}

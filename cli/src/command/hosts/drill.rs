//! `ctl drill`: injects faults one at a time, waits for the cluster to recover from each, and records a receipt.
//!
//! Every fault ends automatically, so an interrupted drill leaves nothing broken.

mod installation;
mod plan;
mod restore;

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::context::Globals;
use roadstead_base::error::Error;
use roadstead_base::{config, confirm};
use roadstead_client::proto::console::{
    DrillReceipt, RecordDrillRequest, RoleReport, console_rpc, drills_rpc,
};
use roadstead_client::proto::ecs::{ListTasksRequest, Service, ecs_rpc};
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{cluster, role_reports};
use crate::command::deploy::service;
use crate::views;
use crate::views::arn::last_part;
use plan::{Fault, Step, Victim};

/// How long the cluster must stay healthy. The load balancers report their counters during this time.
const SETTLE: Duration = Duration::from_secs(3);
const DEFAULT_LIMIT: &str = "2m";

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The drill prints its plan and asks for confirmation. It skips faults that the cluster is not set up
to survive, and starts each fault only when the cluster is healthy. If the cluster does not recover,
the drill stops and exits with code 1.

Killing a task or disconnecting a host fails the requests that are in flight there.
`installation` and `restore` cause no fault, and need no confirmation.

Examples:
  ctl drill installation
  ctl drill --dry-run
  ctl drill restore --volume shop-data
  ctl drill task leader --service web --max-failed-requests 10")]
pub(crate) struct Drill {
    /// Faults to inject, in order [default: all except restore and installation].
    #[arg(value_enum, value_name = "FAULT")]
    faults: Vec<Fault>,
    /// Service whose task is killed.
    ///
    /// Defaults to the first service with at least two tasks.
    #[arg(long)]
    service: Option<String>,
    /// Volume that `restore` tests [default: all volumes of the cluster].
    #[arg(long, conflicts_with_all = ["service", "limit", "max_failed_requests"])]
    volume: Option<String>,
    /// Maximum time for the cluster to recover from each fault, or for a rollout of `installation` to progress.
    #[arg(long, default_value = DEFAULT_LIMIT, value_name = "DURATION")]
    limit: String,
    /// Maximum number of failed requests for each fault [default: unlimited].
    ///
    /// The load balancers count the failures.
    #[arg(long, value_name = "COUNT")]
    max_failed_requests: Option<u64>,
    /// Print the plan without injecting any faults.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    #[command(flatten)]
    installation: installation::Options,
}

pub(crate) async fn run(
    connection: &Connection,
    drill: Drill,
    globals: &Globals,
) -> Result<(), Error> {
    if drill.faults.contains(&Fault::Installation)
        || drill.installation != installation::Options::default()
    {
        if drill.faults != [Fault::Installation]
            || drill.service.is_some()
            || drill.volume.is_some()
            || drill.max_failed_requests.is_some()
        {
            return Err(Error::InvalidInput("--image, --port, --aws-role and --aws-secret belong to `ctl drill installation`, which cannot be combined with faults, --service, --volume or --max-failed-requests".to_owned()));
        }
        return Box::pin(installation::run(connection, &drill, globals)).await;
    }
    if drill.faults.contains(&Fault::Restore) || drill.volume.is_some() {
        if drill.faults.iter().any(|fault| *fault != Fault::Restore)
            || drill.service.is_some()
            || drill.max_failed_requests.is_some()
            || drill.limit != DEFAULT_LIMIT
        {
            return Err(Error::InvalidInput("`restore` and --volume cannot be combined with other faults, --service, --limit or --max-failed-requests; run them separately".to_owned()));
        }
        return Box::pin(restore::run(connection, drill.volume, drill.dry_run)).await;
    }
    let limit = config::duration("limit", &drill.limit)?;
    let faults = if drill.faults.is_empty() {
        Fault::ALL.to_vec()
    } else {
        drill.faults.clone()
    };
    let (roles, victim) = look(connection, drill.service.as_deref()).await?;
    let steps = Vec::from_iter(
        faults
            .iter()
            .map(|fault| (*fault, plan::step(*fault, &roles, victim.as_ref()))),
    );
    let lines = Vec::from_iter(steps.iter().map(|(fault, step)| match step {
        Ok(step) => format!("{}: {}", fault.name(), step.description),
        Err(why) => format!("{}: skipped, because {why}", fault.name()),
    }));
    if drill.dry_run {
        return connection.show(&json!({"plan": lines}), |_| lines.join("\n"));
    }
    eprintln!("{}", lines.join("\n"));
    let faults = Vec::from_iter(
        steps
            .iter()
            .filter(|(_, step)| step.is_ok())
            .map(|(fault, _)| *fault),
    );
    if faults.is_empty() {
        return Err(Error::InvalidInput(
            "none of the faults can be tested on this cluster".to_owned(),
        ));
    }
    confirm::ask("Cause these faults", drill.yes)?;
    let mut receipts: Vec<DrillReceipt> = Vec::new();
    for fault in faults {
        // Inspect again, because an earlier fault may have moved the leader or the task.
        let (roles, victim) = look(connection, drill.service.as_deref()).await?;
        let step = plan::step(fault, &roles, victim.as_ref()).map_err(Error::InvalidInput)?;
        eprintln!("now: {}", step.description);
        let receipt = Box::pin(carry_out(
            connection,
            fault,
            &step,
            limit,
            drill.max_failed_requests,
        ))
        .await?;
        receipts.push(record(connection, receipt).await);
        if receipts.iter().any(|receipt| !receipt.survived()) {
            break;
        }
    }
    connection.show(&json!({"receipts": receipts}), |_| {
        views::control_plane::drills(&receipts)
    })?;
    match receipts.iter().find(|receipt| !receipt.survived()) {
        Some(failed) => Err(Error::InvalidInput(format!(
            "the cluster did not survive the fault `{}`: {}",
            failed.fault(),
            failed.trouble()
        ))),
        None => Ok(()),
    }
}

async fn record(connection: &Connection, receipt: DrillReceipt) -> DrillReceipt {
    let request = RecordDrillRequest {
        receipt: Some(receipt.clone()),
    };
    let saved = connection.call(drills_rpc::RecordDrill, &request).await;
    saved
        .inspect_err(|error| eprintln!("warning: cannot save the drill result: {error}"))
        .unwrap_or(receipt)
}

/// Returns the roles and a task to kill. Fails if the cluster is unhealthy.
async fn look(
    connection: &Connection,
    wanted: Option<&str>,
) -> Result<(Vec<RoleReport>, Option<Victim>), Error> {
    let roles = role_reports::all(connection).await?;
    let services = service::all(connection).await?;
    if let Some(trouble) = plan::trouble(&roles, &all_services(connection).await?) {
        return Err(Error::InvalidInput(format!(
            "a drill requires a healthy cluster; {trouble}"
        )));
    }
    let service = services.iter().find(|service| {
        wanted.map_or(service.desired_count() >= 2, |name| {
            service.service_name() == name
        })
    });
    let Some(service) = service else {
        return wanted.map_or(Ok((roles, None)), |name| {
            Err(Error::InvalidInput(format!(
                "service {name} not found; see `ctl service list`"
            )))
        });
    };
    let request = ListTasksRequest {
        cluster: connection.cluster.clone(),
        service_name: service.service_name.clone(),
        ..Default::default()
    };
    let tasks = connection
        .call(ecs_rpc::ListTasks, &request)
        .await?
        .task_arns;
    let victim = tasks.first().map(|arn| Victim {
        service: service.service_name().to_owned(),
        task: last_part(arn).to_owned(),
    });
    Ok((roles, victim))
}

/// A fault can hit any cluster, because clusters share servers, load balancers and hosts.
async fn all_services(connection: &Connection) -> Result<Vec<Service>, Error> {
    let mut all = Vec::new();
    for cluster in cluster::all_arns(connection).await? {
        all.extend(service::all(&connection.in_cluster(cluster)).await?);
    }
    Ok(all)
}

async fn carry_out(
    connection: &Connection,
    fault: Fault,
    step: &Step,
    limit: Duration,
    most_failed: Option<u64>,
) -> Result<DrillReceipt, Error> {
    let before = counts(connection).await?;
    role_reports::order(connection, &step.role, step.order.clone()).await?;
    let began = Instant::now();
    sleep(step.lasts).await;
    let trouble = async || {
        let roles = role_reports::all(connection).await?;
        Ok(plan::trouble(&roles, &all_services(connection).await?)
            .or_else(|| step.pending_reason(&roles)))
    };
    let well = role_reports::until_healthy(limit.saturating_sub(step.lasts), SETTLE, trouble).await;
    let seconds = well
        .as_ref()
        .map_or(began.elapsed(), |since| *since - began);
    // Request counts are unavailable without a leader, and the receipt shows that.
    let counted = counts(connection).await.ok().map(|after| {
        let since = after
            .iter()
            .map(|(process, after)| (after, before.get(process).copied().unwrap_or_default()));
        since.fold((0, 0), |sum, (after, before)| {
            (
                sum.0 + after.0.saturating_sub(before.0),
                sum.1 + after.1.saturating_sub(before.1),
            )
        })
    });
    let too_many = counted
        .zip(most_failed)
        .filter(|((_, failed), max)| failed > max);
    let too_late =
        (seconds > limit).then(|| format!("recovery took more than {} s", limit.as_secs()));
    let trouble = well.err().or(too_late).or_else(|| {
        too_many
            .map(|((_, failed), max)| format!("{failed} requests failed, and the limit is {max}"))
    });
    Ok(DrillReceipt {
        fault: Some(fault.name().to_owned()),
        target: Some(step.target.clone()),
        at: None,
        survived: Some(trouble.is_none()),
        seconds: Some(seconds.as_secs_f64()),
        requests: counted.map(|(requests, _)| requests),
        failed_requests: counted.map(|(_, failed)| failed),
        trouble,
    })
}

/// Returns the cumulative total and failed request counts of each load balancer process.
async fn counts(connection: &Connection) -> Result<BTreeMap<String, (u64, u64)>, Error> {
    let traffic = connection.get(console_rpc::DescribeTraffic).await?;
    let nodes = traffic.load_balancer_nodes.into_iter().map(|node| {
        let requests = node
            .listeners
            .iter()
            .flat_map(|listener| listener.by_target.iter().chain(&listener.by_load_balancer))
            .sum();
        let by_targets: u64 = node.target_groups.iter().map(|group| group.failed).sum();
        let own_errors = node
            .listeners
            .iter()
            .filter_map(|listener| listener.by_load_balancer.get(4));
        // Most target failures are also counted in the load balancer's own 5xx responses.
        let failed = by_targets.max(own_errors.sum());
        (node.node_id + &node.incarnation, (requests, failed))
    });
    Ok(nodes.collect())
}

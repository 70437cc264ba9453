//! `ctl daemon`: managed daemons. Each is also a service, so its rollouts are followed and described the same way.

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{
    CreateDaemonRequest, DaemonAlarmConfiguration, DaemonDeploymentConfiguration, DaemonDetail,
    DaemonRevision, DaemonSummary, DeleteDaemonRequest, DescribeDaemonRequest,
    DescribeDaemonResponse, DescribeDaemonRevisionsRequest, ListDaemonsRequest,
    ListDaemonsResponse, UpdateDaemonRequest, daemons_rpc,
};

use crate::command::deploy::service;
use crate::rollout::{self, Follow};
use crate::views;
use crate::views::arn::last_part;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a managed daemon.
    #[command(after_help = "Examples:\n  ctl daemon create guard --task-definition guard")]
    Create {
        /// Name of the new daemon.
        name: String,
        /// Task definition to run, as a family, family:revision or ARN.
        #[arg(long, value_name = "FAMILY[:REVISION]")]
        task_definition: String,
        #[command(flatten)]
        settings: Settings,
    },
    /// Update a daemon, and follow its rollout if one starts.
    ///
    /// Settings that you omit keep their current values.
    #[command(
        after_help = "Examples:\n  ctl daemon update guard --task-definition guard:2 --drain-percent 10 --bake-minutes 5"
    )]
    Update {
        /// Name or ARN of the daemon.
        daemon: String,
        /// Task definition to run, as a family, family:revision or ARN.
        #[arg(long, value_name = "FAMILY[:REVISION]")]
        task_definition: Option<String>,
        #[command(flatten)]
        settings: Settings,
        #[command(flatten)]
        follow: Follow,
    },
    /// List managed daemons.
    List,
    /// Show a daemon's details, deployments and recent events.
    Describe {
        /// Name or ARN of the daemon.
        daemon: String,
    },
    /// Delete a daemon and stop its tasks.
    ///
    /// Instances that were drained because the daemon failed become ACTIVE again.
    Delete {
        /// Name or ARN of the daemon.
        daemon: String,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Settings {
    /// Run only on this capacity provider's hosts [default: all hosts].
    ///
    /// Can be repeated.
    #[arg(long = "capacity-provider", value_name = "NAME")]
    capacity_providers: Vec<String>,
    /// Whether other tasks on a host depend on the daemon [default: true].
    ///
    /// A host accepts no new tasks until a critical daemon is running there, and drains if the daemon fails.
    #[arg(long, num_args = 0..=1, default_missing_value = "true")]
    critical: Option<bool>,
    /// Percentage of hosts to update in each rollout step [default: 25].
    ///
    /// Each step updates at least one host.
    #[arg(long, value_name = "PERCENT")]
    drain_percent: Option<f64>,
    /// Minutes to wait after each rollout step [default: 0].
    #[arg(long, value_name = "MINUTES")]
    bake_minutes: Option<i32>,
    /// Roll back if this alarm fires during a rollout.
    ///
    /// Can be repeated. `none` removes all alarms from the daemon.
    #[arg(long = "alarm", value_name = "NAME")]
    alarms: Vec<String>,
}

impl Settings {
    fn rollout(&self) -> DaemonDeploymentConfiguration {
        let named = self.alarms.iter().filter(|name| *name != "none");
        let alarm_names: Vec<_> = named.cloned().collect();
        DaemonDeploymentConfiguration {
            drain_percent: self.drain_percent,
            alarms: (!self.alarms.is_empty()).then_some(DaemonAlarmConfiguration {
                enable: Some(!alarm_names.is_empty()),
                alarm_names,
            }),
            bake_time_in_minutes: self.bake_minutes,
        }
    }
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create {
            name,
            task_definition,
            settings,
        } => {
            let request = CreateDaemonRequest {
                daemon_name: Some(name),
                cluster_arn: connection.cluster.clone(),
                daemon_task_definition_arn: Some(task_definition),
                deployment_configuration: Some(settings.rollout()),
                capacity_provider_arns: settings.capacity_providers,
                critical: settings.critical,
                ..Default::default()
            };
            let created = connection.call(daemons_rpc::CreateDaemon, &request).await?;
            show(connection, &created).await
        }
        Command::Update {
            daemon,
            task_definition,
            settings,
            follow,
        } => {
            let request = UpdateDaemonRequest {
                daemon_arn: Some(arn(connection, &daemon).await?),
                daemon_task_definition_arn: task_definition,
                deployment_configuration: Some(settings.rollout()),
                capacity_provider_arns: settings.capacity_providers,
                critical: settings.critical,
                ..Default::default()
            };
            Box::pin(update(connection, request, &follow)).await
        }
        Command::List => {
            let daemon_summaries_list = all(connection).await?;
            let mut rows = Vec::new();
            for daemon in &daemon_summaries_list {
                rows.push(describe(connection, daemon.daemon_arn()).await?);
            }
            connection.show(
                &ListDaemonsResponse {
                    daemon_summaries_list,
                    next_token: None,
                },
                |_| views::placement::daemons(&rows),
            )
        }
        Command::Describe { daemon } => {
            let row = describe(connection, &arn(connection, &daemon).await?).await?;
            let service = service::find(connection, last_part(&daemon)).await?;
            connection.show(
                &DescribeDaemonResponse {
                    daemon: Some(row.0.clone()),
                },
                |_| {
                    [
                        views::placement::daemons(&[row]),
                        views::service::service(&service),
                    ]
                    .join("\n\n")
                },
            )
        }
        Command::Delete { daemon } => {
            let request = DeleteDaemonRequest {
                daemon_arn: Some(arn(connection, &daemon).await?),
            };
            let deleted = connection.call(daemons_rpc::DeleteDaemon, &request).await?;
            connection.show(&deleted, |_| {
                format!("Daemon {} is being deleted.", last_part(&daemon))
            })
        }
    }
}

async fn update(
    connection: &Connection,
    request: UpdateDaemonRequest,
    follow: &Follow,
) -> Result<(), Error> {
    let watch = follow
        .watch()?
        .filter(|_| request.daemon_task_definition_arn.is_some());
    let name = last_part(request.daemon_arn());
    let before = service::find(connection, name).await?;
    let updated = connection.call(daemons_rpc::UpdateDaemon, &request).await?;
    let Some(watch) = watch else {
        return show(connection, &updated).await;
    };
    let after = service::find(connection, name).await?;
    rollout::follow(connection, &before, &after, watch).await
}

async fn show(connection: &Connection, daemon: &DaemonSummary) -> Result<(), Error> {
    let row = describe(connection, daemon.daemon_arn()).await?;
    connection.show(daemon, |_| views::placement::daemons(&[row]))
}

async fn all(connection: &Connection) -> Result<Vec<DaemonSummary>, Error> {
    every_page(async |next_token| {
        let request = ListDaemonsRequest {
            cluster_arn: connection.cluster.clone(),
            next_token,
            ..Default::default()
        };
        let page = connection.call(daemons_rpc::ListDaemons, &request).await?;
        Ok((page.daemon_summaries_list, page.next_token))
    })
    .await
}

async fn arn(connection: &Connection, given: &str) -> Result<String, Error> {
    let mut arns = all(connection)
        .await?
        .into_iter()
        .filter_map(|daemon| daemon.daemon_arn);
    let found = arns.find(|arn| arn == given || last_part(arn) == given);
    found.ok_or_else(|| {
        Error::InvalidInput(format!("daemon {given} not found; see `ctl daemon list`"))
    })
}

/// Returns a daemon and its newest revision.
async fn describe(
    connection: &Connection,
    arn: &str,
) -> Result<(DaemonDetail, DaemonRevision), Error> {
    let request = DescribeDaemonRequest {
        daemon_arn: Some(arn.to_owned()),
    };
    let described = connection
        .call(daemons_rpc::DescribeDaemon, &request)
        .await?;
    let daemon = described.daemon.unwrap_or_default();
    let newest = daemon
        .current_revisions
        .first()
        .and_then(|revision| revision.arn.clone());
    let request = DescribeDaemonRevisionsRequest {
        daemon_revision_arns: Vec::from_iter(newest),
    };
    let mut found = connection
        .call(daemons_rpc::DescribeDaemonRevisions, &request)
        .await?;
    Ok((
        daemon,
        found
            .daemon_revisions
            .pop()
            .ok_or(Error::Failures(found.failures))?,
    ))
}

//! `ctl scaling`

mod set;

use std::time::Duration;

use clap::Subcommand;
use roadstead_base::connection::{Connection, Transaction, json_output};
use roadstead_base::error::Error;
use serde_json::{Value, json};

use crate::command::lookup::short_id;
use crate::command::show_found;
use crate::views::alarm::items;
use crate::views::arn::last_part;
use crate::views::scaling as view;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Set a service's scaling range and policies.
    ///
    /// Adds or replaces only the policies that you specify. --min and --max are required the first time.
    #[command(after_help = "\
Examples:
  ctl scaling set web --min 2 --max 10 --track cpu=60
  ctl scaling set web --min 2 --max 10 --out 'cpu>70 for 2m' --in 'cpu<30 for 5m'")]
    Set(Box<set::Set>),
    /// Change a service's minimum or maximum task count on a schedule.
    ///
    /// Creates or replaces a scheduled action. Set up scaling with `ctl scaling set` first.
    #[command(after_help = "\
Examples:
  ctl scaling schedule web morning --when 'cron(0 8 ? * MON-FRI *)' --min 6
  ctl scaling schedule web evening --when 'cron(0 20 ? * MON-FRI *)' --min 2")]
    Schedule(Box<Schedule>),
    /// List the services that have auto scaling, in all clusters.
    List,
    /// Show a service's scaling policies, alarms and scheduled actions.
    #[command(after_help = "Examples:\n  ctl scaling describe web")]
    Describe(Name),
    /// Show a service's recent scaling activities and their causes.
    #[command(after_help = "Examples:\n  ctl scaling activities web")]
    Activities(Name),
    /// Suspend a service's scaling policies and scheduled actions.
    Suspend(Name),
    /// Resume a service's scaling policies and scheduled actions.
    Resume(Name),
    /// Protect tasks from being stopped by a scale-in or a deployment.
    #[command(after_help = "Examples:\n  ctl scaling protect f6d11e82 --for 30m")]
    Protect {
        #[command(flatten)]
        tasks: Tasks,
        /// How long to protect the tasks, from 1m to 48h.
        #[arg(long = "for", default_value = "2h", value_parser = humantime::parse_duration)]
        duration: Duration,
    },
    /// Remove scale-in protection from tasks.
    Unprotect(Tasks),
    /// Stop scaling a service, or delete one policy or scheduled action.
    ///
    /// The service keeps its current desired count.
    #[command(after_help = "\
Examples:
  ctl scaling delete web
  ctl scaling delete web --schedule morning")]
    Delete(Delete),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Name {
    /// Name of the service.
    service: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Tasks {
    /// IDs, ID prefixes or ARNs of up to 10 tasks.
    #[arg(required = true, value_name = "TASK")]
    tasks: Vec<String>,
}

#[derive(Debug, clap::Args)]
struct Capacity {
    /// Minimum number of tasks.
    #[arg(long, value_name = "TASKS")]
    min: Option<u32>,
    /// Maximum number of tasks.
    #[arg(long, value_name = "TASKS")]
    max: Option<u32>,
}

impl Capacity {
    fn members(&self) -> Value {
        json!({"MinCapacity": self.min, "MaxCapacity": self.max})
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Schedule {
    /// Name of the service.
    service: String,
    /// Name of the scheduled action.
    name: String,
    /// When to run the action, as a crontab or EventBridge expression.
    ///
    /// For example: '0 8 * * 1-5', 'cron(0 8 ? * MON-FRI *)' or 'at(2031-01-31T08:00:00)'.
    #[arg(long, value_name = "EXPRESSION")]
    when: String,
    /// Time zone of --when, such as Europe/Berlin.
    #[arg(long, default_value = "UTC")]
    timezone: String,
    #[command(flatten)]
    capacity: Capacity,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Delete {
    /// Name of the service.
    service: String,
    /// Delete only this policy.
    #[arg(long, value_name = "NAME")]
    policy: Option<String>,
    /// Delete only this scheduled action.
    #[arg(long, value_name = "NAME", conflicts_with = "policy")]
    schedule: Option<String>,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set(flags) => set::run(connection, *flags).await,
        Command::Schedule(flags) => schedule(connection, *flags).await,
        Command::List => {
            let response = connection
                .auto_scaling("DescribeScalableTargets", json!({}))
                .await?;
            connection.show(&response, view::targets)
        }
        Command::Describe(Name { service }) => {
            describe(connection, &find(connection, &service).await?).await
        }
        Command::Activities(Name { service }) => {
            let request = json!({"ResourceId": find(connection, &service).await?});
            let response = connection
                .auto_scaling("DescribeScalingActivities", request)
                .await?;
            connection.show(&response, view::activities)
        }
        Command::Suspend(Name { service }) => suspend(connection, &service, true).await,
        Command::Resume(Name { service }) => suspend(connection, &service, false).await,
        Command::Protect { tasks, duration } => protect(connection, tasks, Some(duration)).await,
        Command::Unprotect(tasks) => protect(connection, tasks, None).await,
        Command::Delete(flags) => delete(connection, flags).await,
    }
}

/// Returns the name that `ctl scaling set` gives the alarm of a policy.
fn alarm_of(resource: &str, policy: &str) -> String {
    format!("{resource}/{policy}")
}

async fn target(connection: &Connection, resource: &str) -> Result<Value, Error> {
    let request = json!({"ResourceIds": [resource]});
    connection
        .auto_scaling("DescribeScalableTargets", request)
        .await
}

/// Returns the resource ID of a service's scalable target. The service itself may have been deleted.
pub(crate) async fn find(connection: &Connection, service: &str) -> Result<String, Error> {
    let cluster = last_part(connection.cluster.as_deref().unwrap_or("default"));
    let resource = format!("service/{cluster}/{}", last_part(service));
    if items(&target(connection, &resource).await?["ScalableTargets"]).len() == 0 {
        return Err(Error::InvalidInput(format!(
            "{resource} has no auto scaling; enable it with `ctl scaling set {service} --min TASKS --max TASKS`"
        )));
    }
    Ok(resource)
}

async fn describe(connection: &Connection, resource: &str) -> Result<(), Error> {
    let mut all = target(connection, resource).await?;
    for list in ["ScalingPolicies", "ScheduledActions"] {
        let (operation, request) = (format!("Describe{list}"), json!({"ResourceId": resource}));
        all[list] = connection.auto_scaling(&operation, request).await?[list].take();
    }
    let alarms = items(&all["ScalingPolicies"]).flat_map(|policy| items(&policy["Alarms"]));
    let names: Vec<_> = alarms.map(|alarm| &alarm["AlarmName"]).collect();
    all["MetricAlarms"] = if names.is_empty() {
        json!([])
    } else {
        connection
            .alarms("DescribeAlarms", json!({"AlarmNames": names}))
            .await?["MetricAlarms"]
            .take()
    };
    connection.show(&all, view::scaling)
}

async fn schedule(connection: &Connection, schedule: Schedule) -> Result<(), Error> {
    let resource = find(connection, &schedule.service).await?;
    let request = json!({
        "ResourceId": resource,
        "ScheduledActionName": schedule.name,
        "Schedule": roadstead_compose::crontab::to_expression(&schedule.when)?,
        "Timezone": schedule.timezone,
        "ScalableTargetAction": schedule.capacity.members(),
    });
    connection
        .auto_scaling("PutScheduledAction", request)
        .await?;
    describe(connection, &resource).await
}

async fn suspend(connection: &Connection, service: &str, suspended: bool) -> Result<(), Error> {
    let resource = find(connection, service).await?;
    let state = Value::from_iter(view::SUSPENSIONS.map(|(member, _)| (member, suspended)));
    let request = json!({"ResourceId": resource, "SuspendedState": state});
    connection
        .auto_scaling("RegisterScalableTarget", request)
        .await?;
    connection.show(&target(connection, &resource).await?, view::targets)
}

async fn protect(
    connection: &Connection,
    tasks: Tasks,
    duration: Option<Duration>,
) -> Result<(), Error> {
    let tasks = short_id::tasks(connection, tasks.tasks).await?;
    let request = json!({
        "cluster": connection.cluster,
        "tasks": tasks,
        "protectionEnabled": duration.is_some(),
        "expiresInMinutes": duration.map(|duration| duration.as_secs().div_ceil(60)),
    });
    let response = connection
        .task_protection("UpdateTaskProtection", request)
        .await?;
    let failures: Vec<_> = serde_json::from_value(response["failures"].clone())?;
    let found = items(&response["protectedTasks"]).len();
    show_found(connection, &response, (found, &failures), view::protections)
}

async fn delete(connection: &Connection, delete: Delete) -> Result<(), Error> {
    let resource = find(connection, &delete.service).await?;
    let mut request = json!({"ResourceId": resource});
    let (operation, done, policies) = match (delete.policy, delete.schedule) {
        (Some(name), _) => {
            request["PolicyName"] = name.as_str().into();
            (
                "DeleteScalingPolicy",
                format!("policy {name} is deleted"),
                vec![name],
            )
        }
        (None, Some(name)) => {
            request["ScheduledActionName"] = name.as_str().into();
            (
                "DeleteScheduledAction",
                format!("scheduled action {name} is deleted"),
                Vec::new(),
            )
        }
        (None, None) => {
            let policies = connection
                .auto_scaling("DescribeScalingPolicies", request.clone())
                .await?;
            let names = items(&policies["ScalingPolicies"])
                .filter_map(|policy| policy["PolicyName"].as_str());
            (
                "DeregisterScalableTarget",
                format!("{resource} no longer scales"),
                names.map(str::to_owned).collect(),
            )
        }
    };

    let mut transaction = Transaction::default();
    transaction.add_auto_scaling(operation, request);
    for policy in policies {
        let request = json!({"AlarmNames": [alarm_of(&resource, &policy)]});
        transaction.add_alarms("DeleteAlarms", &request);
    }
    let response = json_output(&transaction.commit(connection).await?[0])?;
    connection.show(&response, |_| done)
}

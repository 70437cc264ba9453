//! `ctl alarm`

pub(crate) mod metric;
pub(crate) mod threshold;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use serde_json::{Value, json};

use crate::views;
use threshold::{Reading, Threshold};

const STATES: [&str; 3] = ["OK", "ALARM", "INSUFFICIENT_DATA"];

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create or replace an alarm.
    #[command(after_help = "\
Examples:
  ctl alarm set web-errors --service web --when 'errors>10 for 2m' --roll-back
  ctl alarm set web-cpu --service web --when 'cpu>90 for 5m' --call https://chat.example/hooks/abc")]
    Set(Box<Set>),
    /// List alarms and their states.
    #[command(after_help = "Examples:\n  ctl alarm list --state ALARM")]
    List {
        /// Show only alarms in this state.
        #[arg(long, value_parser = STATES)]
        state: Option<String>,
    },
    /// Show an alarm's details and history.
    Describe(Name),
    /// Set an alarm's state temporarily, to test its actions.
    ///
    /// The state lasts until the alarm's next evaluation.
    #[command(after_help = "Examples:\n  ctl alarm set-state web-errors ALARM")]
    SetState {
        #[command(flatten)]
        alarm: Name,
        /// State to set.
        #[arg(value_parser = STATES)]
        state: String,
        /// Reason to record in the alarm's history and send to webhooks.
        #[arg(long, default_value = "set by hand")]
        reason: String,
    },
    /// Disable an alarm's actions.
    ///
    /// The alarm is still evaluated.
    Disable(Name),
    /// Enable an alarm's actions.
    Enable(Name),
    /// Delete an alarm.
    Delete(Name),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Name {
    /// Name of the alarm.
    name: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Set {
    /// Name of the alarm.
    name: String,
    /// Threshold at which the alarm fires, such as 'errors>10 for 2m'.
    ///
    /// Write a metric, an operator (`>`, `>=`, `<` or `<=`), a number and an optional `for DURATION`.
    ///
    /// The metric is cpu or memory (percent of the reservation), requests (per target), errors (5xx responses), latency (seconds) or
    /// NAMESPACE/NAME.
    #[arg(long, value_name = "THRESHOLD")]
    when: Threshold,
    /// Service to watch.
    ///
    /// Required unless the metric is written as NAMESPACE/NAME. For a built-in NAMESPACE/NAME metric, it replaces --dimension.
    #[arg(long)]
    service: Option<String>,
    /// Post JSON to this URL when the alarm enters ALARM or OK.
    ///
    /// Can be repeated.
    #[arg(long, value_name = "URL")]
    call: Vec<String>,
    /// Roll back the service's deployment in progress when the alarm enters ALARM.
    #[arg(long, requires = "service")]
    roll_back: bool,
    /// How to treat a period that has no data.
    #[arg(long, default_value = "missing", value_parser = ["missing", "ignore", "breaching", "notBreaching"])]
    treat_missing_data: String,
    #[command(flatten)]
    reading: Reading,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set(flags) => set(connection, *flags).await,
        Command::List { state } => {
            let alarms = connection
                .alarms("DescribeAlarms", json!({"StateValue": state}))
                .await?;
            connection.show(&alarms, views::alarm::alarms)
        }
        Command::Describe(Name { name }) => describe(connection, &name).await,
        Command::SetState {
            alarm: Name { name },
            state,
            reason,
        } => {
            let request = json!({"AlarmName": name, "StateValue": state, "StateReason": reason});
            let response = connection.alarms("SetAlarmState", request).await?;
            connection.show(&response, |_| {
                format!("alarm {name} is in {state} until its next evaluation")
            })
        }
        Command::Disable(Name { name }) => {
            change(
                connection,
                "DisableAlarmActions",
                &name,
                "has its actions disabled",
            )
            .await
        }
        Command::Enable(Name { name }) => {
            change(
                connection,
                "EnableAlarmActions",
                &name,
                "has its actions enabled",
            )
            .await
        }
        Command::Delete(Name { name }) => {
            change(connection, "DeleteAlarms", &name, "is deleted").await
        }
    }
}

async fn set(connection: &Connection, set: Set) -> Result<(), Error> {
    let service = match &set.service {
        Some(name) => Some(threshold::service(connection, name).await?),
        None => None,
    };
    set.reading.check_dimensions([&set.when])?;
    let mut request = set.when.alarm(&set.name, &set.reading, service.as_ref())?;
    if let Some(service) = &service
        && !set.roll_back
    {
        set.when.check_service(&set.reading, service)?;
    }
    let mut actions = set.call.clone();
    if let Some(service) = service.filter(|_| set.roll_back) {
        let resource = threshold::resource(service.service_arn());
        actions.push(format!("arn:aws:roadstead:::rollback/{resource}"));
    }
    request["AlarmActions"] = actions.into();
    request["OKActions"] = set.call.into();
    request["TreatMissingData"] = set.treat_missing_data.into();
    connection.alarms("PutMetricAlarm", request).await?;
    Box::pin(metric::warn_if_unpublished(connection, &set.when.metric)).await;
    connection.show(&find(connection, &set.name).await?, views::alarm::alarms)
}

async fn describe(connection: &Connection, name: &str) -> Result<(), Error> {
    let mut response = find(connection, name).await?;
    let mut history = connection
        .alarms("DescribeAlarmHistory", json!({"AlarmName": name}))
        .await?;
    response["AlarmHistoryItems"] = history["AlarmHistoryItems"].take();
    connection.show(&response, views::alarm::alarm)
}

async fn change(
    connection: &Connection,
    operation: &str,
    name: &str,
    done: &str,
) -> Result<(), Error> {
    // CloudWatch ignores unknown names, so check that the alarm exists.
    find(connection, name).await?;
    let response = connection
        .alarms(operation, json!({"AlarmNames": [name]}))
        .await?;
    connection.show(&response, |_| format!("alarm {name} {done}"))
}

async fn find(connection: &Connection, name: &str) -> Result<Value, Error> {
    let response = connection
        .alarms("DescribeAlarms", json!({"AlarmNames": [name]}))
        .await?;
    if response["MetricAlarms"][0]["AlarmName"] != name {
        return Err(Error::InvalidInput(format!(
            "alarm {name} not found; see `ctl alarm list`"
        )));
    }
    Ok(response)
}

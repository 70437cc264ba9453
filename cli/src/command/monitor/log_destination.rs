//! `ctl log-destination`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input::secret_argument;
use roadstead_base::output::grid::grid;
use roadstead_client::proto::console::{
    DeleteLogDestinationRequest, LogDestination, PutLogDestinationRequest, logs_rpc,
};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Add or replace a destination.
    ///
    /// Every host sends new lines to it directly. The servers keep storing the logs too.
    #[command(after_help = "\
Examples:
  ctl log-destination set otel http://collector.example:4318
  ctl log-destination set vendor https://otlp.example/v1/logs --header - < header.txt
  ctl log-destination set siem syslog+tls://siem.example:6514 --group '/ecs/prod-*'")]
    Set {
        /// Name of the destination.
        name: String,
        /// `http://` or `https://` for OTLP, or `syslog://` (TCP) or `syslog+tls://`.
        url: String,
        /// HTTP header for OTLP, or `-` to read one from standard input. You can repeat this flag.
        #[arg(long, value_name = "NAME: VALUE")]
        header: Vec<String>,
        /// Forward only this log group, or those that match `PREFIX*`. You can repeat this flag.
        #[arg(long)]
        group: Vec<String>,
    },
    /// List the destinations and their problems.
    List,
    /// Stop forwarding to a destination.
    #[command(after_help = "Examples:\n  ctl log-destination delete otel")]
    Delete {
        /// Name of the destination.
        name: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set {
            name,
            url,
            header,
            group,
        } => {
            let request = PutLogDestinationRequest {
                name: Some(name),
                url: Some(url),
                headers: header
                    .into_iter()
                    .map(parse_header)
                    .collect::<Result<_, _>>()?,
                groups: group,
            };
            let destination = connection
                .call(logs_rpc::PutLogDestination, &request)
                .await?;
            connection.show(&destination, |destination| {
                format!(
                    "new log lines are forwarded to {}; `ctl log-destination list` shows failures",
                    destination.target()
                )
            })
        }
        Command::List => {
            let response = connection.get(logs_rpc::ListLogDestinations).await?;
            connection.show(&response, |response| {
                grid(
                    ["NAME", "TARGET", "GROUPS", "PROBLEMS"],
                    response.destinations.iter().map(row),
                )
            })
        }
        Command::Delete { name } => {
            let request = DeleteLogDestinationRequest { name: Some(name) };
            let destination = connection
                .call(logs_rpc::DeleteLogDestination, &request)
                .await?;
            connection.show(&destination, |destination| {
                format!("deleted log destination {}", destination.name())
            })
        }
    }
}

fn parse_header(argument: String) -> Result<(String, String), Error> {
    let text = secret_argument("the header", argument)?;
    let (name, value) = text
        .split_once([':', '='])
        .ok_or_else(|| Error::InvalidInput("--header must be NAME: VALUE".to_owned()))?;
    Ok((name.trim().to_owned(), value.trim().to_owned()))
}

fn row(destination: &LogDestination) -> [String; 4] {
    let list = |items: &[String], empty: &str| {
        if items.is_empty() {
            empty.to_owned()
        } else {
            items.join(" ")
        }
    };
    [
        destination.name().to_owned(),
        destination.target().to_owned(),
        list(&destination.groups, "all"),
        list(&destination.problems, "none"),
    ]
}

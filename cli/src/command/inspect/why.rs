//! `ctl why` and `ctl events`: the action log.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{
    ExplainRequest, ListActionsRequest, ListActionsResponse, actions_rpc,
};
use tracing::warn;

use crate::command::deploy::apply::target::Selection;
use crate::views;

/// The maximum number of actions per response.
const PAGE: u32 = 1000;
/// How often `--follow` asks for new actions.
const INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug, clap::Args)]
pub(crate) struct Why {
    /// Task, service or container instance to explain.
    ///
    /// Use a service name, a host name, an ID, an ID prefix of at least 4 characters, or an ARN. If the name is
    /// ambiguous, prefix it with task/, service/ or instance/.
    #[arg(value_name = "TASK|SERVICE|INSTANCE")]
    name: String,
    /// Number of recent actions to show, up to 1000.
    ///
    /// The actions that caused them are shown in addition.
    #[arg(long, default_value_t = 30, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(PAGE)))]
    tail: u32,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Events {
    /// Show only the actions of this task, service or container instance.
    #[arg(value_name = "TASK|SERVICE|INSTANCE")]
    name: Option<String>,
    /// Stream new actions as they happen.
    #[arg(short, long)]
    follow: bool,
    /// Show all actions since this time.
    ///
    /// Use a duration such as 10m, or a timestamp such as 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = super::logs::since, conflicts_with = "tail")]
    since: Option<SystemTime>,
    /// Number of recent actions to show, up to 1000.
    #[arg(long, default_value_t = 50, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(PAGE)))]
    tail: u32,
}

pub(crate) async fn why(connection: &Connection, why: Why) -> Result<(), Error> {
    let request = ExplainRequest {
        cluster: connection.cluster.clone(),
        name: Some(why.name.clone()),
        max_results: Some(why.tail),
    };
    let response = match connection.call(actions_rpc::Explain, &request).await {
        Err(error @ Error::Rejected { .. }) => {
            return Err(for_project(connection, why.name).await.unwrap_or(error));
        }
        response => response?,
    };
    warn_of(&response.unreachable_servers);
    connection.show(&response, views::action::explanation)
}

/// Names the service to ask about, if `name` is a project.
async fn for_project(connection: &Connection, name: String) -> Option<Error> {
    let target = Selection::new(Some(name), None, None)
        .require(connection)
        .await
        .ok()?;
    let workloads = target.describe().await.ok()?.workloads;
    let services = workloads
        .iter()
        .filter(|workload| workload.kind() == "service");
    let service = services
        .min_by_key(|service| service.problem.is_none())?
        .name();

    Some(Error::InvalidInput(format!(
        "{0} is a project\nhint: run `ctl ps -p {0}` for its health, or `ctl why {service}` for one service",
        target.name
    )))
}

pub(crate) async fn events(connection: &Connection, events: Events) -> Result<(), Error> {
    let since = events
        .since
        .map(|time| time.duration_since(UNIX_EPOCH).unwrap_or_default());
    let mut request = ListActionsRequest {
        cluster: connection.cluster.clone(),
        name: events.name,
        since: since.map(|since| i64::try_from(since.as_millis()).unwrap_or(i64::MAX)),
        max_results: Some(if since.is_some() { PAGE } else { events.tail }),
        ..ListActionsRequest::default()
    };
    let newest = list(connection, &request).await?;
    warn_of(&newest.unreachable_servers);
    let after = newest.position;
    let mut pages = vec![newest];
    while let Some(full) = pages.last().filter(|page| since.is_some() && is_full(page)) {
        request.before = full.actions[0].position;
        pages.push(list(connection, &request).await?);
    }
    pages
        .iter()
        .rev()
        .try_for_each(|page| print(connection.format, page))?;
    if events.follow {
        follow(
            connection,
            ListActionsRequest {
                after,
                before: None,
                max_results: Some(PAGE),
                ..request
            },
        )
        .await?;
    }
    Ok(())
}

/// Prints new actions until interrupted. Positions are the same on all servers, so any server can resume the listing.
async fn follow(connection: &Connection, mut request: ListActionsRequest) -> Result<(), Error> {
    let mut is_failing = false;
    loop {
        match list(connection, &request).await {
            Ok(page) => {
                print(connection.format, &page)?;
                (request.after, is_failing) = (page.position, false);
                if is_full(&page) {
                    continue;
                }
            }
            Err(error) if error.is_denial() => return Err(error),
            Err(error) => {
                if !is_failing {
                    warn!("{error}; trying again");
                }
                is_failing = true;
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

async fn list(
    connection: &Connection,
    request: &ListActionsRequest,
) -> Result<ListActionsResponse, Error> {
    connection.call(actions_rpc::ListActions, request).await
}

fn is_full(page: &ListActionsResponse) -> bool {
    page.actions.len() == PAGE as usize
}

fn print(format: Format, page: &ListActionsResponse) -> Result<(), Error> {
    page.actions.iter().try_for_each(|action| match format {
        Format::Json => output::write_exact(&serde_json::to_string(action)?),
        Format::Table => output::write_line(&views::action::line(action)),
    })
}

fn warn_of(unreachable: &[String]) {
    for server in unreachable {
        warn!("server {server} is not responding; actions stored only on that server are missing");
    }
}

//! Inspects and sends commands to the roles on all hosts, for `ctl doctor`, `ctl upgrade` and `ctl drill`.

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{InspectHostsRequest, RoleReport, hosts_rpc};
use roadstead_client::proto::maintenance::order::Kind;
use roadstead_client::proto::maintenance::{Order, orders_rpc};
use tokio::time::{Instant, sleep};

const POLL_INTERVAL: Duration = Duration::from_millis(250);

pub(crate) async fn inspect(
    connection: &Connection,
    request: InspectHostsRequest,
) -> Result<Vec<RoleReport>, Error> {
    let response = connection.call(hosts_rpc::InspectHosts, &request).await?;
    Ok(response.roles)
}

/// Returns every role's report, without the optional checks.
pub(crate) async fn all(connection: &Connection) -> Result<Vec<RoleReport>, Error> {
    inspect(connection, InspectHostsRequest::default()).await
}

pub(crate) async fn order(
    connection: &Connection,
    role: &RoleReport,
    kind: Kind,
) -> Result<(), Error> {
    let order = Order {
        role: role.role().to_owned(),
        id: role.id().to_owned(),
        kind: Some(kind),
        ..Order::default()
    };
    connection
        .call(orders_rpc::GiveOrder, &order)
        .await
        .map(drop)
}

/// Returns a display name such as `agent 0af1c2d3 on web-1`.
pub(crate) fn name(role: &RoleReport) -> String {
    role.title()
}

/// Returns the reason that a role is unhealthy, if it is.
pub(crate) fn trouble(role: &RoleReport) -> Option<String> {
    let silent = role.facts.is_none().then_some(
        "it does not accept commands: it is starting, or it is of an older version that only a package can upgrade",
    );
    role.trouble
        .as_deref()
        .or(silent)
        .map(|why| format!("{}: {why}", name(role)))
}

/// Polls `trouble` until it has reported no problem for `settle`, and returns the start of that healthy period. A
/// failed poll counts as a problem.
///
/// # Errors
/// Returns the last problem if there is still one after `limit`.
pub(crate) async fn until_healthy(
    limit: Duration,
    settle: Duration,
    trouble: impl AsyncFn() -> Result<Option<String>, Error>,
) -> Result<Instant, String> {
    let (deadline, mut healthy_since) = (Instant::now() + limit, None);
    loop {
        match Box::pin(trouble())
            .await
            .unwrap_or_else(|error| Some(error.to_string()))
        {
            Some(trouble) if Instant::now() >= deadline => return Err(trouble),
            Some(_) => healthy_since = None,
            None => {
                let since = *healthy_since.get_or_insert_with(Instant::now);
                if since.elapsed() >= settle {
                    return Ok(since);
                }
            }
        }
        sleep(POLL_INTERVAL).await;
    }
}

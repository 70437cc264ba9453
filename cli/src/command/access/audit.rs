//! `ctl audit`

use std::time::{SystemTime, UNIX_EPOCH};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ReadAuditRequest, audit_rpc};

use crate::views;

#[derive(Debug, clap::Args)]
pub(crate) struct Audit {
    /// Show only events since this time.
    ///
    /// Use a duration, such as 10m, or a timestamp, such as 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = crate::command::inspect::logs::since)]
    since: Option<SystemTime>,
    /// Show only events before this time, in the same format as --since.
    #[arg(long, value_name = "TIME", value_parser = crate::command::inspect::logs::since)]
    until: Option<SystemTime>,
    /// Show only events whose user name contains this text.
    #[arg(long, value_name = "TEXT")]
    who: Option<String>,
    /// Show only events whose action contains this text, such as UpdateService.
    #[arg(long, value_name = "TEXT")]
    action: Option<String>,
    /// Show only events with a resource name that contains this text.
    #[arg(long, value_name = "TEXT")]
    resource: Option<String>,
    /// Number of recent events to show, up to 10000 [default: 50].
    ///
    /// With --since, the default is 10000.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..=i64::from(MAX_EVENTS)))]
    tail: Option<u32>,
}

const MAX_EVENTS: u32 = 10_000;

pub(crate) async fn run(connection: &Connection, audit: Audit) -> Result<(), Error> {
    let seconds = |time: SystemTime| {
        time.duration_since(UNIX_EPOCH)
            .unwrap_or_default()
            .as_secs_f64()
    };
    let request = ReadAuditRequest {
        max_results: audit.tail.or(audit.since.map(|_| MAX_EVENTS)),
        since: audit.since.map(seconds),
        until: audit.until.map(seconds),
        who: audit.who,
        action: audit.action,
        resource: audit.resource,
    };
    let read = connection.call(audit_rpc::ReadAudit, &request).await?;
    for server in &read.unreachable_servers {
        eprintln!(
            "warning: {server} is not responding; entries stored only on that server are missing"
        );
    }
    if read.events.len() == MAX_EVENTS as usize {
        eprintln!(
            "warning: showing only the newest {MAX_EVENTS} entries; use --until to see earlier ones"
        );
    }
    connection.show(&read, |read| views::people::audit(&read.events))
}

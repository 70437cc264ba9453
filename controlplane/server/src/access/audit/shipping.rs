//! Sends this server's own events to syslog or a URL, in order and at least once.
//!
//! Events are read from disk, and `audit/shipped` stores the last position sent, so a receiver misses nothing during an
//! outage.

use std::collections::VecDeque;
use std::error::Error;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::ops::ControlFlow;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use roadstead_client::{Backoff, durable};
use roadstead_store::actions as files;
use serde_json::Value;
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpStream, UdpSocket, lookup_host};
use tokio::time::{sleep, timeout};
use tracing::warn;

use super::Audit;
use crate::config::AuditDestination;
use crate::webhook;

const BATCH_SIZE: usize = 1000;
const BETWEEN_BATCHES: Duration = Duration::from_millis(500);
const MAX_PAUSE: Duration = Duration::from_secs(30);
const DEADLINE: Duration = Duration::from_secs(10);
const SYSLOG_PORT: u16 = 514;
/// Facility 13, "log audit", with severity 6, "informational" (RFC 5424 6.2.1).
const PRIORITY: u8 = 13 * 8 + 6;

type Failure = Box<dyn Error + Send + Sync>;

impl Audit {
    /// Ships for as long as it is polled.
    pub(super) async fn ship(&self, destination: &AuditDestination) {
        let mut pauses = Backoff::new(BETWEEN_BATCHES, MAX_PAUSE);
        loop {
            match self.ship_some(destination).await {
                Ok(BATCH_SIZE) => {}
                Ok(_) => {
                    pauses.reset();
                    sleep(BETWEEN_BATCHES).await;
                    self.has_written.notified().await;
                }
                Err(error) => {
                    warn!(%error, "cannot ship the audit log; trying again");
                    sleep(pauses.pause()).await;
                }
            }
        }
    }

    async fn ship_some(&self, destination: &AuditDestination) -> Result<usize, Failure> {
        let directory = self.own.directory.clone();
        let cursor = directory.with_file_name("shipped");
        let known = cursor.clone();
        let events =
            roadstead_client::spawn_blocking(move || unshipped(&directory, &known)).await??;
        let Some(&(last, _)) = events.back() else {
            return Ok(0);
        };
        timeout(DEADLINE, destination.send(&events)).await??;
        roadstead_client::spawn_blocking(move || {
            durable::replace(&cursor, last.to_string().as_bytes())
        })
        .await??;
        Ok(events.len())
    }
}

/// Returns the oldest events after the cursor.
fn unshipped(directory: &Path, cursor: &Path) -> io::Result<VecDeque<(u64, String)>> {
    let shipped = match std::fs::read_to_string(cursor) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
        read => read?.trim().parse().map_err(io::Error::other)?,
    };
    let mut events = VecDeque::new();
    files::read(directory, |position, line| {
        if position <= shipped {
            return ControlFlow::Break(());
        }
        events.push_front((position, line.to_owned()));
        events.truncate(BATCH_SIZE);
        ControlFlow::Continue(())
    })?;
    Ok(events)
}

impl AuditDestination {
    async fn send(&self, events: &VecDeque<(u64, String)>) -> Result<(), Failure> {
        if self.0.scheme().starts_with("http") {
            let events = events
                .iter()
                .filter_map(|(_, line)| serde_json::from_str(line).ok());
            webhook::post(self.0.as_str(), &Value::Array(events.collect())).await?;
            return Ok(());
        }
        let host = self
            .0
            .host_str()
            .unwrap_or_default()
            .trim_matches(['[', ']']);
        let address = lookup_host((host, self.0.port().unwrap_or(SYSLOG_PORT)))
            .await?
            .next();
        let address = address.ok_or_else(|| format!("{host} has no address"))?;
        let own = nix::unistd::gethostname()?;
        let lines = events
            .iter()
            .map(|(position, event)| syslog(&own.to_string_lossy(), *position, event));
        if self.0.scheme() == "syslog+tcp" {
            let mut stream = TcpStream::connect(address).await?;
            stream
                .write_all(String::from_iter(lines).as_bytes())
                .await?;
            return Ok(stream.shutdown().await?);
        }
        let any = match address {
            SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
            SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
        };
        let socket = UdpSocket::bind(any).await?;
        for line in Vec::from_iter(lines) {
            socket.send_to(line.as_bytes(), address).await?;
        }
        Ok(())
    }
}

/// Formats an RFC 5424 line. The JSON contains no newlines, so user input cannot inject another record.
fn syslog(host: &str, microseconds: u64, event: &str) -> String {
    let at = humantime::format_rfc3339_millis(UNIX_EPOCH + Duration::from_micros(microseconds));
    format!("<{PRIORITY}>1 {at} {host} roadstead - audit - {event}\n")
}

//! The audit log, which records the caller, time, origin and outcome of each requested change.
//!
//! The server that receives a request writes the event and copies it to the others, so rejected requests are logged too
//! and no quorum is needed. Calls never block on the log. `service` serves reads, and `shipping` exports this server's
//! own events.

mod service;
mod shipping;

use std::io;
use std::net::SocketAddr;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use futures_util::future::join_all;
use parking_lot::Mutex;
use roadstead_core::ClusterState;
use roadstead_core::change::{CONTROL_PLANE, Change};
use roadstead_core::state::author::Automation;
use roadstead_proto::console::audit_copies_client::AuditCopiesClient;
use roadstead_proto::console::{AuditChange, AuditEvent, AuditEvents};
use roadstead_store::actions::{self as files, Writer};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::transport::Channel;
use tracing::{debug, warn};

use crate::actions::trail::Changes;
use crate::config::AuditDestination;
use crate::convert::seconds;
use crate::raft::{MAX_MESSAGE, Member, Node};
use crate::{Config, clock, disk, id};

pub(crate) const DONE: &str = "done";
pub(crate) use crate::error::DENIED;

const RETENTION: Duration = Duration::from_hours(400 * 24);
/// Size and disk percentage limits, applied separately to this server's events and to copies from other servers.
const MAX_BYTES: u64 = 256 << 20;
const MAX_PERCENT: u8 = 2;
/// Maximum number of events queued for writing.
const QUEUE: usize = 65_536;
const MAX_RESOURCES: usize = 100;
const MAX_TEXT_LENGTH: usize = 512;
/// Maximum JSON size of an event's resources, so that the event fits in a syslog datagram.
const MAX_RESOURCE_BYTES: usize = 48 << 10;
/// Maximum JSON size of an event's changes. Further changes continue in the next event.
const MAX_CHANGE_BYTES: usize = 12 << 10;
/// Events within this window are written and copied as one batch.
const BATCH_WINDOW: Duration = Duration::from_millis(50);
const COPY_DEADLINE: Duration = Duration::from_secs(1);

/// This server's audit log.
#[derive(Debug)]
pub(crate) struct Audit {
    node: Arc<Node>,
    waiting: Mutex<Vec<AuditEvent>>,
    has_news: Notify,
    has_written: Notify,
    /// Serializes flushes, so all earlier events are on disk when a flush returns.
    turn: tokio::sync::Mutex<()>,
    own: Arc<Segments>,
    copies: Arc<Segments>,
}

/// A request to be audited.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) action: String,
    pub(crate) operation: Option<String>,
    pub(crate) resources: Vec<String>,
}

impl Call {
    pub(crate) fn new(action: &str, resources: Vec<String>) -> Self {
        Self {
            action: action.to_owned(),
            operation: None,
            resources,
        }
    }
}

/// An in-progress call. If it is dropped without `end`, the caller disconnected and the outcome is unknown.
#[derive(Debug)]
pub(crate) struct Entry {
    audit: Arc<Audit>,
    event: Option<AuditEvent>,
    changes: Changes,
}

impl Entry {
    /// Returns the list to which [`crate::actions::trail::recording`] adds the call's changes.
    pub(crate) fn changes(&self) -> Changes {
        Arc::clone(&self.changes)
    }

    pub(crate) fn end(mut self, outcome: &str) {
        if let Some(event) = &mut self.event {
            event.outcome = Some(outcome.to_owned());
        }
    }

    /// Discards the entry, for a call that did nothing and will be retried on another server.
    pub(crate) fn forget(mut self) {
        self.event = None;
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        let Some(event) = self.event.take() else {
            return;
        };
        let events = with_changes(event, std::mem::take(&mut *self.changes.lock()));
        let mut waiting = self.audit.waiting.lock();
        if waiting.len() < QUEUE {
            waiting.extend(events);
        } else {
            warn!(?events, "the audit log is behind and dropped an event");
        }
        self.audit.has_news.notify_one();
    }
}

/// Returns the event, repeated as often as its changes need. An event always names a resource.
fn with_changes(mut event: AuditEvent, mut changes: Vec<Change>) -> Vec<AuditEvent> {
    changes.dedup();
    if event.resources.is_empty() {
        let first = changes
            .first()
            .map(|change| &change.resource)
            .or(event.via.as_ref());
        let first = first.map_or(CONTROL_PLANE, String::as_str);
        event.resources.push(bounded(first.to_owned()));
    }
    let (mut events, mut bytes) = (Vec::new(), 0);
    for Change { action, resource } in changes {
        let change = AuditChange {
            action: Some(action),
            resource: Some(bounded(resource)),
        };
        let size = serde_json::json!(change).to_string().len();
        bytes += size;
        if bytes > MAX_CHANGE_BYTES {
            events.push(event.clone());
            (event.id, event.changes, bytes) = (Some(id::hex32()), Vec::new(), size);
        }
        event.changes.push(change);
    }
    events.push(event);
    events
}

impl Audit {
    pub(crate) fn new(node: &Arc<Node>, config: &Config) -> Self {
        let bytes = MAX_BYTES.min(disk::share(&config.data_dir, MAX_PERCENT));
        let segments = |name| {
            Arc::new(Segments::new(
                config.data_dir.join("audit").join(name),
                bytes,
            ))
        };
        Self {
            node: Arc::clone(node),
            waiting: Mutex::default(),
            has_news: Notify::new(),
            has_written: Notify::new(),
            turn: tokio::sync::Mutex::default(),
            own: segments("own"),
            copies: segments("copies"),
        }
    }

    /// Starts an entry for a call. `from` is `None` for the Unix socket.
    pub(crate) fn begin(
        self: &Arc<Self>,
        who: String,
        from: Option<SocketAddr>,
        call: Call,
    ) -> Entry {
        let event = AuditEvent {
            id: Some(id::hex32()),
            at: Some(seconds(clock::now())),
            who: Some(bounded(who)),
            from: Some(from.map_or_else(|| "socket".to_owned(), |from| from.to_string())),
            action: Some(bounded(call.action)),
            operation: call.operation.map(bounded),
            resources: first_resources(call.resources),
            outcome: Some("unknown".to_owned()),
            server: Some(self.node.id()),
            ..AuditEvent::default()
        };
        Entry {
            audit: Arc::clone(self),
            event: Some(event),
            changes: Changes::default(),
        }
    }

    /// Starts an entry for an action that the leader takes on its own or on behalf of an automation's author.
    pub(crate) fn begin_for(
        self: &Arc<Self>,
        state: &ClusterState,
        automation: Option<&Automation>,
        action: &str,
    ) -> Entry {
        let author = |automation| {
            state
                .authors
                .get(automation)
                .map_or("unknown", |author| &author.name)
        };
        let who = automation.map_or("control plane", author).to_owned();
        self.begin_on_leader(
            who,
            automation.map(Automation::to_string),
            Call::new(action, Vec::new()),
        )
    }

    /// `via` names the automation or the release for which the leader makes the call.
    pub(crate) fn begin_on_leader(
        self: &Arc<Self>,
        who: String,
        via: Option<String>,
        call: Call,
    ) -> Entry {
        let mut entry = self.begin(who, None, call);
        if let Some(event) = &mut entry.event {
            event.from = Some("leader".to_owned());
            event.via = via.map(bounded);
        }
        entry
    }

    /// Writes, copies and ships until `stop`.
    pub(crate) async fn run(
        self: Arc<Self>,
        destination: Option<AuditDestination>,
        stop: CancellationToken,
    ) {
        let write = async {
            while stop
                .run_until_cancelled(self.has_news.notified())
                .await
                .is_some()
            {
                sleep(BATCH_WINDOW).await;
                self.flush().await;
            }
        };
        let ship = async {
            if let Some(destination) = &destination {
                stop.run_until_cancelled(Box::pin(self.ship(destination)))
                    .await;
            }
        };
        tokio::join!(write, ship);
    }

    /// Writes the queued events and copies them to the other servers.
    pub(crate) async fn flush(&self) {
        let _turn = self.turn.lock().await;
        let events = std::mem::take(&mut *self.waiting.lock());
        if events.is_empty() {
            return;
        }
        if let Err(error) = self.own.append(events.clone()).await {
            warn!(%error, events = events.len(), "the audit log cannot be written here; the other servers get a copy");
        }
        self.has_written.notify_one();
        let copies = self.others().map(async |member| {
            let events = AuditEvents {
                events: events.clone(),
            };
            let copied = async { self.client(&member)?.copy_audit(events).await };
            if !matches!(timeout(COPY_DEADLINE, copied).await, Ok(Ok(_))) {
                debug!(member.id, "it takes no copy of the audit log");
            }
        });
        join_all(copies).await;
    }

    fn others(&self) -> impl Iterator<Item = Member> {
        let members = self.node.members().into_iter();
        members.filter(|member| member.id != self.node.id())
    }

    fn client(&self, member: &Member) -> Result<AuditCopiesClient<Channel>, Status> {
        let endpoint = member
            .endpoint
            .parse()
            .map_err(|_| Status::unavailable("its endpoint cannot be used"))?;
        Ok(AuditCopiesClient::new(self.node.channel(&endpoint)?)
            .max_decoding_message_size(MAX_MESSAGE))
    }
}

fn bounded(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(MAX_TEXT_LENGTH));
    text
}

fn first_resources(resources: Vec<String>) -> Vec<String> {
    let mut bytes = 0;
    let first = resources.into_iter().take(MAX_RESOURCES);
    first
        .map(bounded)
        .take_while(|resource| {
            bytes += serde_json::json!(resource).to_string().len();
            bytes <= MAX_RESOURCE_BYTES
        })
        .collect()
}

/// A directory of events. An event's position is its write time in microseconds, adjusted so that positions always
/// increase.
#[derive(Debug)]
struct Segments {
    directory: PathBuf,
    /// The writer and the last position, once known.
    writer: Mutex<(Writer, Option<u64>)>,
}

impl Segments {
    fn new(directory: PathBuf, most_bytes: u64) -> Self {
        Self {
            writer: Mutex::new((Writer::new(directory.clone(), most_bytes, RETENTION), None)),
            directory,
        }
    }

    async fn append(self: &Arc<Self>, events: Vec<AuditEvent>) -> io::Result<()> {
        let segments = Arc::clone(self);
        let append = move || {
            let (writer, last) = &mut *segments.writer.lock();
            let last = match last {
                Some(last) => last,
                None => last.insert(newest_position(&segments.directory)?),
            };
            let now = clock::system_time()
                .duration_since(UNIX_EPOCH)
                .unwrap_or_default();
            for event in events {
                *last = u64::try_from(now.as_micros())
                    .unwrap_or_default()
                    .max(*last + 1);
                writer.append(*last, &serde_json::to_string(&event)?)?;
            }
            Ok(())
        };
        roadstead_client::spawn_blocking(append).await?
    }
}

fn newest_position(directory: &Path) -> io::Result<u64> {
    let mut newest = 0;
    files::read(directory, |position, _| {
        newest = position;
        ControlFlow::Break(())
    })?;
    Ok(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_list_of_changes_continues_in_further_events() {
        let change = |number| Change {
            action: "DeleteSecret".to_owned(),
            resource: format!("secret/{number:0200}"),
        };
        let events = with_changes(AuditEvent::default(), (0..200).map(change).collect());
        assert_eq!(
            events
                .iter()
                .map(|event| event.changes.len())
                .sum::<usize>(),
            200
        );
        for (event, next) in events.iter().zip(&events[1..]) {
            assert_ne!(event.id, next.id);
            assert!(serde_json::to_string(event).unwrap().len() < 14_000);
        }
    }

    #[test]
    fn the_resources_of_an_event_fit_a_datagram() {
        assert_eq!(first_resources(vec!["a".repeat(200); 101]).len(), 100);
        for letter in ["\u{1}", "€", "a"] {
            let kept = first_resources(vec![letter.repeat(600); 100]);
            let bytes = serde_json::to_string(&kept).unwrap().len();
            assert!((40_000..50_000).contains(&bytes), "{letter}: {bytes}");
        }
    }
}

//! Forwards container logs to OTLP and syslog destinations, and to FireLens routers.
//!
//! Each destination reads the log files from its own position, so a slow one delays neither a container nor another destination. A
//! position advances only after a delivery. Lines that leave the spool before that are counted and reported. A batch that the
//! receiver cannot process delays only its own container.

mod fluent;
mod otlp;
mod source;
mod split;
mod stream;
mod syslog;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use roadstead_client::delivery::{Cause, Failure};
use roadstead_client::proto::agent::{ForwardingTarget, ForwardingTargets};
use roadstead_client::tick::Ticks;
use tokio::time::{Instant, sleep, sleep_until, timeout};
use tracing::warn;

use self::source::Source;
use self::split::Loss;
use crate::logs::activity::RESCAN_INTERVAL;
use crate::logs::unsent::{self, SERVERS};
use crate::logs::{Line, Position, blocking};
use crate::records::Records;

const INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(60);
const MAX_BACKOFF: Duration = Duration::from_secs(10);
const BATCH_BYTES: usize = 256 << 10;
/// A shorter failure, such as the start of a router, is not a problem.
const GRACE: Duration = Duration::from_secs(5);
/// After server errors for this long, a batch is split to find a line that causes them.
const STUCK_AFTER: Duration = Duration::from_secs(60);
const LOSS_REPORTED: Duration = Duration::from_hours(1);
pub(crate) const FIRELENS_READER: &str = "sent_firelens";

#[derive(Debug, Default)]
pub(crate) struct Forwarding {
    /// `None` until the control plane has sent them.
    targets: Mutex<Option<Vec<ForwardingTarget>>>,
    /// By the destination's key, and the directory of the source if only that one fails.
    outages: Mutex<BTreeMap<(String, Option<PathBuf>), Outage>>,
    /// With the time of the last loss, by the destination's name.
    losses: Mutex<BTreeMap<String, (Loss, Instant)>>,
}

#[derive(Debug, Clone)]
struct Outage {
    name: String,
    reason: String,
    since: Instant,
    retry_at: Instant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Backlog {
    Empty,
    Remaining,
}

enum Sink {
    Remote(ForwardingTarget),
    /// With the socket of the task's router.
    Firelens(PathBuf),
}

struct Destination {
    key: String,
    name: String,
    reader: String,
    sink: Sink,
    sources: Vec<Arc<Source>>,
}

impl Forwarding {
    pub(crate) fn configure(&self, targets: Option<ForwardingTargets>) {
        if let Some(ForwardingTargets { targets }) = targets {
            *self.targets.lock() = Some(targets);
        }
    }

    /// Returns the current problems, by destination.
    pub(crate) fn problems(&self) -> BTreeMap<String, String> {
        let mut losses = self.losses.lock();
        losses.retain(|_, (_, at)| at.elapsed() < LOSS_REPORTED);
        let lost = |name: &String| {
            losses
                .get(name)
                .map(|(Loss { lines, reason }, _)| match reason {
                    Some(reason) => format!("{lines} lines were not delivered, because {reason}"),
                    None => format!("{lines} lines were not delivered"),
                })
        };
        let mut problems = BTreeMap::from_iter(
            losses
                .keys()
                .filter_map(|name| Some((name.clone(), lost(name)?))),
        );
        for failure in self
            .outages
            .lock()
            .values()
            .filter(|failure| failure.since.elapsed() >= GRACE)
        {
            let outcome =
                lost(&failure.name).unwrap_or_else(|| "the lines wait on the host".to_owned());
            problems.insert(
                failure.name.clone(),
                format!("{}; {outcome}", failure.reason),
            );
        }
        problems
    }

    pub(crate) async fn run(self: Arc<Self>, records: Records, host: String) {
        let (http, mut ticks) = (otlp::Client::default(), Ticks::new(INTERVAL));
        let (mut sources, mut busy, mut rounds) =
            (BTreeMap::new(), Vec::new(), FuturesUnordered::new());
        // The inputs and the time of the last plan, if it had no destinations.
        let mut idle: Option<(_, Instant)> = None;
        loop {
            tokio::select! {
                () = ticks.tick() => {}
                Some((key, backlog)) = rounds.next() => {
                    busy.retain(|other| *other != key);
                    if Backlog::Empty == backlog {
                        continue;
                    }
                }
            }

            let targets = self.targets.lock().clone();
            let inputs = (records.revision(), targets.clone());
            if idle
                .as_ref()
                .is_some_and(|(last, at)| *last == inputs && at.elapsed() < RESCAN_INTERVAL)
            {
                continue;
            }

            let (listed, host) = (records.clone(), host.clone());
            let plan = blocking(move || {
                let sources = Source::refresh(&listed, sources, &host)?;
                Ok((destinations(&sources, targets), sources))
            });
            let plan = plan.await;
            let is_idle = plan
                .as_ref()
                .is_ok_and(|(destinations, _)| destinations.is_empty());
            idle = is_idle.then(|| (inputs, Instant::now()));
            let destinations;
            (destinations, sources) = plan.unwrap_or_default();

            self.outages.lock().retain(|(key, directory), _| {
                let destination = destinations
                    .iter()
                    .find(|destination| destination.key == *key);
                destination.is_some()
                    && directory
                        .iter()
                        .all(|directory| sources.contains_key(directory))
            });
            for destination in destinations {
                if !busy.contains(&destination.key) {
                    busy.push(destination.key.clone());
                    rounds.push(self.round(destination, &records, &http));
                }
            }
        }
    }

    /// Delivers a few batches of each source. Returns the destination's key, and whether a backlog remains.
    async fn round(
        &self,
        destination: Destination,
        records: &Records,
        http: &otlp::Client,
    ) -> (String, Backlog) {
        let (mut backlog, whole) = (Backlog::Empty, (destination.key.clone(), None));
        for source in &destination.sources {
            let own = (destination.key.clone(), Some(source.directory.clone()));
            let outage = self.outages.lock().get(&own).cloned();
            if outage
                .as_ref()
                .is_some_and(|outage| Instant::now() < outage.retry_at)
            {
                continue;
            }
            let is_stuck = outage.is_some_and(|outage| outage.since.elapsed() >= STUCK_AFTER);
            match self
                .forward(&destination, source, is_stuck, records, http)
                .await
            {
                Ok(remaining) => {
                    self.outages.lock().remove(&own);
                    backlog = backlog.max(remaining);
                }
                Err(failure) if failure.cause == Cause::Unavailable => {
                    sleep_until(self.note_failure(&destination, None, failure.message)).await;
                    return (destination.key, Backlog::Empty);
                }
                Err(failure) => {
                    self.note_failure(&destination, Some(source), failure.message);
                }
            }
        }
        self.outages.lock().remove(&whole);
        (destination.key, backlog)
    }

    /// Returns the time of the next attempt. The pause grows with the length of the outage.
    fn note_failure(
        &self,
        destination: &Destination,
        source: Option<&Source>,
        reason: String,
    ) -> Instant {
        let key = (
            destination.key.clone(),
            source.map(|source| source.directory.clone()),
        );
        let mut outages = self.outages.lock();
        let since = outages
            .get(&key)
            .map_or_else(Instant::now, |outage| outage.since);
        let retry_at = Instant::now() + since.elapsed().min(MAX_BACKOFF).mul_f64(rand::random());
        let name = destination.name.clone();
        outages.insert(
            key,
            Outage {
                name,
                reason,
                since,
                retry_at,
            },
        );
        retry_at
    }

    async fn forward(
        &self,
        destination: &Destination,
        source: &Arc<Source>,
        is_stuck: bool,
        records: &Records,
        http: &otlp::Client,
    ) -> Result<Backlog, Failure> {
        const BATCHES: usize = 8;
        let since = match &destination.sink {
            Sink::Remote(target) => target.since,
            Sink::Firelens(_) => 0,
        };
        for _ in 0..BATCHES {
            let (directory, reader) = (source.directory.clone(), destination.reader.clone());
            let Some(chunk) =
                blocking(move || Position::load(&directory, &reader).next(&directory, BATCH_BYTES))
                    .await
                    .map_err(|error| Failure {
                        // The other containers' logs may be readable.
                        cause: Cause::ServerError,
                        message: error.to_string(),
                    })?
            else {
                return Ok(Backlog::Empty);
            };
            let mut lines = Vec::from_iter(
                chunk
                    .lines
                    .split(|byte| *byte == b'\n')
                    .filter_map(Line::parse),
            );
            let dropped = if lines
                .first()
                .is_some_and(|notice| notice.timestamp >= since)
            {
                chunk.dropped
            } else {
                0
            };
            lines.retain(|line| line.timestamp >= since);
            let send = |lines| deliver(&destination.sink, source, lines, records, http).boxed();
            let loss = split::deliver(&lines, is_stuck, send).await?;
            let lost = dropped + loss.lines;
            if lost > 0 {
                warn!(destination = destination.name, task = %source.task, lost, reason = loss.reason, "log lines were not forwarded");
                let mut losses = self.losses.lock();
                let earlier = losses
                    .get(&destination.name)
                    .map_or(0, |(loss, _)| loss.lines);
                let total = Loss {
                    lines: earlier + lost,
                    ..loss
                };
                losses.insert(destination.name.clone(), (total, Instant::now()));
            }
            // On a full disk, sending more would repeat these lines.
            while let (directory, reader, next) = (
                source.directory.clone(),
                destination.reader.clone(),
                chunk.next.clone(),
            ) && let Err(error) = blocking(move || next.keep(&directory, &reader)).await
            {
                self.note_failure(destination, None, error.to_string());
                sleep(INTERVAL).await;
            }
            if chunk.lines.len() < BATCH_BYTES / 2 {
                return Ok(Backlog::Empty);
            }
        }
        Ok(Backlog::Remaining)
    }
}

/// Returns the number of lines that the destination will never accept.
async fn deliver(
    sink: &Sink,
    source: &Source,
    lines: &[Line],
    records: &Records,
    http: &otlp::Client,
) -> Result<u64, Failure> {
    let unavailable = |error: io::Error| Failure::unavailable(error.to_string());
    let delivery = async {
        match sink {
            _ if lines.is_empty() => Ok(0),
            Sink::Remote(target) if target.url.starts_with("http") => {
                http.send(target, source, lines).await
            }
            Sink::Remote(target) => syslog::send(&target.url, source, lines)
                .await
                .map(|()| 0)
                .map_err(unavailable),
            Sink::Firelens(socket) => match fluent::send(socket, source, lines).await {
                Err(_) if source.has_stopped(records) => Ok(lines.len() as u64),
                sent => sent.map(|()| 0).map_err(unavailable),
            },
        }
    };
    let late = |_| Failure::unavailable(format!("no response within {} s", TIMEOUT.as_secs()));
    timeout(TIMEOUT, Box::pin(delivery)).await.map_err(late)?
}

/// Lists the destinations, and makes the stored positions match them: a position holds its lines in the spool.
fn destinations(
    sources: &BTreeMap<PathBuf, Arc<Source>>,
    targets: Option<Vec<ForwardingTarget>>,
) -> Vec<Destination> {
    let reader = |target: &ForwardingTarget| format!("{SERVERS}-{}", target.name);
    let mut all = Vec::new();
    for source in sources.values() {
        let remote = targets
            .iter()
            .flatten()
            .filter(|target| source.is_in(&target.groups))
            .map(reader);
        let wanted = Vec::from_iter(
            remote.chain(source.firelens.as_ref().map(|_| FIRELENS_READER.to_owned())),
        );
        let stored = unsent::readers(&source.directory);
        // The next pass retries both.
        for new in wanted.iter().filter(|reader| !stored.contains(reader)) {
            drop(Position::default().keep(&source.directory, new));
        }
        for old in stored
            .iter()
            .filter(|reader| targets.is_some() && *reader != SERVERS && !wanted.contains(reader))
        {
            drop(fs::remove_file(
                source.directory.join(format!("{old}.json")),
            ));
        }
        all.extend(source.firelens.clone().map(|socket| Destination {
            key: source.directory.display().to_string(),
            name: format!("the FireLens router of {}", source.family),
            reader: FIRELENS_READER.to_owned(),
            sink: Sink::Firelens(socket),
            sources: vec![Arc::clone(source)],
        }));
    }
    all.extend(targets.into_iter().flatten().map(|target| {
        Destination {
            key: target.name.clone(),
            name: target.name.clone(),
            reader: reader(&target),
            sources: sources
                .values()
                .filter(|source| source.is_in(&target.groups))
                .cloned()
                .collect(),
            sink: Sink::Remote(target),
        }
    }));
    all
}

//! Sends the containers' new log lines to the servers, so that they outlive this host.
//!
//! The same call reports forwarding problems, and returns the forwarding destinations.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{KeepLogsRequest, LogPart};
use roadstead_client::{Backoff, tick, with_causes};
use tokio::sync::watch;
use tokio::time::{sleep, timeout, timeout_at};
use tonic::Status;
use tonic::transport::Channel;
use tracing::{debug, warn};

use crate::logs::activity::Activity;
use crate::logs::forwarding::Forwarding;
use crate::logs::unsent::SERVERS;
use crate::logs::{Position, blocking};
use crate::records::Records;

const INTERVAL: Duration = Duration::from_secs(1);
/// Of one read. A request ends with the read that reaches this size.
const MAX_BYTES: usize = 1 << 20;
const TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BACKOFF: Duration = Duration::from_secs(10);

#[derive(Debug, Default)]
struct Batch {
    parts: Vec<LogPart>,
    /// By the container's directory.
    positions: BTreeMap<PathBuf, Position>,
    has_more: bool,
}

/// Sends new lines every second, without a pause while there is a backlog, and at once when `flush` changes.
pub(super) async fn run(
    mut client: AgentSessionClient<Channel>,
    records: Records,
    container_instance_id: String,
    forwarding: Arc<Forwarding>,
    mut flush: watch::Receiver<u64>,
) -> Infallible {
    let mut backoff = Backoff::new(INTERVAL, MAX_BACKOFF);
    let (mut flushed, mut must_call) = (0, true);
    // The positions that a full disk has rejected.
    let mut unsaved = BTreeMap::new();
    let mut activity = Activity::default();
    let mut turn = 0_usize;
    loop {
        let (requested, records, known) =
            (*flush.borrow_and_update(), records.clone(), unsaved.clone());
        if requested != flushed {
            // A flush must also find a container whose start is not recorded yet.
            activity.list_again();
        }
        let read = blocking(move || Ok((unsent(&records, &mut activity, turn, &known)?, activity)));
        let batch;
        turn = turn.wrapping_add(1);
        (batch, activity) = read.await.unwrap_or_else(|error| {
            warn!(%error, "cannot list the containers' logs");
            Default::default()
        });

        let request = KeepLogsRequest {
            container_instance_id: container_instance_id.clone(),
            parts: batch.parts,
            flushed: if batch.has_more { flushed } else { requested },
            forwarding_problems: forwarding.problems(),
        };
        let (has_problems, confirmed) = (!request.forwarding_problems.is_empty(), request.flushed);
        if must_call || has_problems || confirmed != flushed || !request.parts.is_empty() {
            match timeout(TIMEOUT, client.keep_logs(request))
                .await
                .unwrap_or_else(|_| Err(Status::deadline_exceeded("no response")))
            {
                Ok(response) => forwarding.configure(response.into_inner().forwarding),
                Err(status) => {
                    debug!(
                        reason = with_causes(&status),
                        "the servers do not accept logs"
                    );
                    sleep(backoff.pause()).await;
                    continue;
                }
            }
            backoff.reset();
            (flushed, must_call) = (confirmed, has_problems);
            unsaved.extend(batch.positions);
            unsaved = blocking(move || Ok(save(unsaved)))
                .await
                .unwrap_or_default();
        }
        if !batch.has_more {
            drop(timeout_at(tick::next(INTERVAL), flush.changed()).await);
        }
    }
}

/// Starts with another container each turn, so that a noisy one cannot starve the others.
fn unsent(
    records: &Records,
    activity: &mut Activity,
    turn: usize,
    unsaved: &BTreeMap<PathBuf, Position>,
) -> io::Result<Batch> {
    let mut containers = activity.changed(records)?;
    let first = turn % containers.len().max(1);
    containers.rotate_left(first);
    let (mut batch, mut bytes) = (Batch::default(), 0);
    for log in &containers {
        let (task, index, directory) = (&log.task, log.index, &log.directory);
        let mut position = unsaved
            .get(directory)
            .cloned()
            .unwrap_or_else(|| Position::load(directory, SERVERS));
        let report = |error: &io::Error| warn!(%task, %error, "cannot read a container's log");
        // The second read reaches the next file after a rotation.
        for read in 0..2 {
            let next = position.next(directory, MAX_BYTES).inspect_err(report);
            // After a first read with lines, the servers may still reject them.
            if read == 0 && matches!(next, Ok(None)) {
                activity.finish(log);
            }
            let Ok(Some(chunk)) = next else {
                break;
            };

            // A record that cannot be read has no names, so its log stays here.
            let Some(container) = records
                .find(task)
                .ok()
                .flatten()
                .and_then(|task| Some(task.containers.get(index)?.name().to_owned()))
            else {
                break;
            };
            bytes += chunk.lines.len();
            batch.parts.push(LogPart {
                task_id: task.to_string(),
                container,
                begin: chunk.begin,
                lines: chunk.lines,
            });
            position = chunk.next;
            batch.positions.insert(directory.clone(), position.clone());
            batch.has_more |= bytes > MAX_BYTES / 2;
            if bytes >= MAX_BYTES {
                return Ok(batch);
            }
        }
    }
    Ok(batch)
}

/// Returns the positions that could not be stored.
fn save(mut positions: BTreeMap<PathBuf, Position>) -> BTreeMap<PathBuf, Position> {
    positions.retain(|directory, position| position.keep(directory, SERVERS).is_err());
    positions
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::task::fixture::task;

    #[test]
    fn new_lines_of_each_container_are_sent_once_by_its_name() {
        let folder = tempfile::tempdir().unwrap();
        let records = Records::open(folder.path().to_owned()).unwrap();
        records.keep(&task("a1", &["web", "side"])).unwrap();
        for (index, text) in [(0, "1 stdout a\n"), (1, "2 stdout b\n")] {
            let directory = folder.path().join(format!("a1/{index}"));
            fs::create_dir_all(&directory).unwrap();
            fs::write(directory.join("log"), text).unwrap();
        }
        let mut activity = Activity::default();
        let batch = unsent(&records, &mut activity, 1, &BTreeMap::new()).unwrap();
        let named = batch
            .parts
            .iter()
            .map(|part| (&*part.container, &*part.lines));
        assert_eq!(
            Vec::from_iter(named),
            [("side", &b"2 stdout b\n"[..]), ("web", b"1 stdout a\n")]
        );
        // Until the servers have accepted them, the lines are read again.
        let repeated = unsent(&records, &mut activity, 1, &BTreeMap::new()).unwrap();
        assert_eq!(repeated.parts, batch.parts);
        assert!(
            unsent(&records, &mut activity, 2, &batch.positions)
                .unwrap()
                .parts
                .is_empty()
        );
        assert!(save(batch.positions).is_empty());
        assert!(
            unsent(&records, &mut Activity::default(), 3, &BTreeMap::new())
                .unwrap()
                .parts
                .is_empty()
        );
    }
}

//! Gives the servers what containers have written, so that it outlives this host.
//!
//! A host that writes more than a mebibyte in a second falls behind, and loses what its own files do not hold any more.

use std::convert::Infallible;
use std::io;
use std::path::PathBuf;
use std::time::Duration;

use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{KeepLogsRequest, LogPart};
use roadstead_client::{Backoff, with_causes};
use tokio::time::{MissedTickBehavior, interval, sleep, timeout};
use tonic::Code;
use tracing::{debug, warn};

use crate::logs::Position;
use crate::records::Records;

const BETWEEN: Duration = Duration::from_secs(1);
/// What is sent at once, of all containers and of one.
const MOST: usize = 1 << 20;
const MOST_OF_ONE: usize = 256 << 10;
const DEADLINE: Duration = Duration::from_secs(10);
/// Between attempts while the servers take nothing.
const LONGEST_PAUSE: Duration = Duration::from_secs(30);

/// Where a log is, and how far the servers have it once a part has arrived.
type Sent = (PathBuf, Position);

/// Sends new lines every second for as long as it is polled.
pub(super) async fn run(
    mut client: AgentSessionClient,
    records: Records,
    container_instance_id: String,
) -> Infallible {
    let mut look = interval(BETWEEN);
    look.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let mut backoff = Backoff::new(BETWEEN, LONGEST_PAUSE);
    for turn in 0_usize.. {
        look.tick().await;
        let of = records.clone();
        let (parts, sent) = match blocking(move || unsent(&of, turn)).await {
            Ok(unsent) => unsent,
            Err(error) => {
                warn!(
                    error = with_causes(&error),
                    "cannot read what containers have written"
                );
                continue;
            }
        };
        if parts.is_empty() {
            continue;
        }
        let request = KeepLogsRequest {
            container_instance_id: container_instance_id.clone(),
            parts,
        };
        match timeout(DEADLINE, client.keep_logs(request)).await {
            Ok(Ok(_)) => {
                backoff.reset();
                if let Err(error) = blocking(move || keep(sent)).await {
                    warn!(
                        error = with_causes(&error),
                        "cannot keep what was sent of the logs"
                    );
                }
            }
            Ok(Err(status)) if status.code() == Code::Unimplemented => {
                debug!("this control plane keeps no logs");
                break;
            }
            refused => {
                let reason = refused.map(|answer| answer.err().map(|status| with_causes(&status)));
                debug!(?reason, "the servers take no logs now");
                sleep(backoff.pause()).await;
            }
        }
    }
    std::future::pending().await
}

/// Returns what the servers do not have yet, beginning with another container each turn, so that none waits for ever.
fn unsent(records: &Records, turn: usize) -> io::Result<(Vec<LogPart>, Vec<Sent>)> {
    let (mut parts, mut sent) = (Vec::new(), Vec::new());
    let mut containers = records.containers()?;
    containers.sort();
    let first = turn % containers.len().max(1);
    containers.rotate_left(first);
    let mut room = MOST;
    for (task, index, directory) in containers {
        let position = Position::load(&directory);
        let Some((lines, next)) = position.next(&directory, MOST_OF_ONE.min(room))? else {
            continue;
        };
        // A record that cannot be read has no names; its log stays here.
        let Ok(Some(kept)) = records.find(&task) else {
            continue;
        };
        let Some(container) = kept.containers.get(index) else {
            continue;
        };
        room -= lines.len();
        parts.push(LogPart {
            task_id: task.to_string(),
            container: container.name().to_owned(),
            begin: position.total,
            lines,
        });
        sent.push((directory, next));
    }
    Ok((parts, sent))
}

fn keep(sent: Vec<Sent>) -> io::Result<()> {
    for (directory, position) in sent {
        match position.keep(&directory) {
            // The task was forgotten meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            kept => kept?,
        }
    }
    Ok(())
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    let done = tokio::task::spawn_blocking(work).await;
    done.unwrap_or_else(|error| Err(error.into()))
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::task::TaskId;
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
        let (parts, sent) = unsent(&records, 1).unwrap();
        let named = parts.iter().map(|part| (&*part.container, &*part.lines));
        assert_eq!(
            named.collect::<Vec<_>>(),
            [("side", &b"2 stdout b\n"[..]), ("web", b"1 stdout a\n")]
        );
        keep(sent).unwrap();
        assert!(unsent(&records, 2).unwrap().0.is_empty());
        records.forget(&TaskId::parse("a1").unwrap()).unwrap();
        assert!(unsent(&records, 3).unwrap().0.is_empty());
    }
}

//! Stores new lines on this server and on one other. One copy is enough to acknowledge them.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::sync::Arc;

use roadstead_logs::{LogStore, LogStream, Part};
use roadstead_proto::agent::{KeepLogsRequest, KeepLogsResponse};
use roadstead_proto::raft::{CopyLogsRequest, LogCopy};
use tokio::sync::{Mutex, Semaphore};
use tonic::Status;

use super::stream::{from_proto, stream_of, to_proto};
use super::{ContainerLogs, unusable};
use crate::{clock, disk, id};

const MAX_REQUEST_BYTES: usize = 4 << 20;
/// Further agents try again.
const MAX_REQUESTS: usize = 32;
const MAX_WRITERS: usize = 10_000;

#[derive(Debug)]
pub(super) struct Intake {
    requests: Semaphore,
    /// Each server process has its own log in a declared stream, so writers need no agreement on offsets. This has the log's name
    /// and its next offset.
    writers: Mutex<BTreeMap<String, (String, u64)>>,
}

impl Intake {
    pub(super) fn new() -> Self {
        Self {
            requests: Semaphore::new(MAX_REQUESTS),
            writers: Mutex::default(),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Replica {
    /// It counts the lines for metrics.
    First,
    Second,
}

impl ContainerLogs {
    /// Stores an agent's lines. Parts that belong to none of its tasks are skipped: the task may be forgotten.
    pub(crate) async fn take(&self, request: KeepLogsRequest) -> Result<KeepLogsResponse, Status> {
        if request
            .parts
            .iter()
            .map(|part| part.lines.len())
            .sum::<usize>()
            > MAX_REQUEST_BYTES
        {
            return Err(Status::invalid_argument(format!(
                "at most {} MiB of logs at once",
                MAX_REQUEST_BYTES >> 20
            )));
        }
        let _turn = self.intake.requests.try_acquire().map_err(|_| {
            Status::resource_exhausted("too many agents are sending logs; try again")
        })?;
        let (instance, state) = (request.container_instance_id, self.node.newest());
        let copies = Vec::from_iter(request.parts.into_iter().filter_map(|part| {
            Some(LogCopy {
                stream: Some(to_proto(stream_of(&state, &instance, &part)?)),
                begin: part.begin,
                lines: part.lines,
            })
        }));
        if !copies.is_empty() {
            self.keep_twice(copies, &instance).await?;
        }
        self.hosts
            .record_report(instance, request.flushed, request.forwarding_problems);
        Ok(KeepLogsResponse {
            forwarding: self.forwarding_targets(&state).await,
        })
    }

    /// Appends lines to a declared stream.
    pub(crate) async fn put(&self, stream: LogStream, lines: Vec<u8>) -> Result<(), Status> {
        if self.config.log_storage == 0 {
            return Err(Status::unavailable(
                "The events were not stored, because this server's log_storage is 0.",
            ));
        }
        // The lock keeps a later batch from overtaking this one.
        let mut writers = self.intake.writers.lock().await;
        if writers.len() > MAX_WRITERS {
            writers.clear();
        }
        let (container, next) = writers
            .entry(stream.task.clone())
            .or_insert_with(|| (id::hex32(), 0));
        let (begin, source) = (*next, stream.task.clone());
        *next += lines.len() as u64;
        self.keep_twice(
            vec![LogCopy {
                stream: Some(to_proto(LogStream {
                    container: container.clone(),
                    ..stream
                })),
                begin,
                lines,
            }],
            &source,
        )
        .await
    }

    async fn keep_twice(&self, copies: Vec<LogCopy>, source: &str) -> Result<(), Status> {
        let mut others = self.node.other_endpoints();
        // Always the same server for one source, so that its copy has no gaps.
        let first = source.bytes().map(usize::from).sum::<usize>() % others.len().max(1);
        others.rotate_left(first);
        others.retain(|member| !self.peers.is_silent(member));
        let request = CopyLogsRequest {
            copies: if others.is_empty() {
                Vec::new()
            } else {
                copies.clone()
            },
        };
        let copy = async {
            for member in others {
                let request = request.clone();
                if self
                    .call(&member, |mut client| async move {
                        client.copy_logs(request).await
                    })
                    .await
                    .is_ok()
                {
                    return true;
                }
            }
            false
        };
        let (failure, is_copied) =
            tokio::join!(self.append(copies, Replica::First), Box::pin(copy));
        match failure? {
            Some(Failure { parts, .. }) if is_copied => {
                // The lines will not arrive again, and the other server does not count them.
                let count = self.counter();
                self.with_store(&self.writers, move |store| {
                    for (stream, part) in &parts {
                        count(store, stream, &part.lines);
                    }
                    Ok(())
                })
                .await
            }
            failure => Failure::check(failure.as_ref()),
        }
    }

    /// Stores the second copy of lines that another server has received.
    pub(crate) async fn keep(&self, copies: Vec<LogCopy>) -> Result<(), Status> {
        if self.config.log_storage == 0 {
            return Err(unusable("this server stores no logs"));
        }
        Failure::check(self.append(copies, Replica::Second).await?.as_ref())
    }

    /// Returns a function that feeds new lines to the metric filters and to the count of dropped lines.
    fn counter(&self) -> impl Fn(&LogStore, &LogStream, &[u8]) + use<> {
        let (filters, state) = (Arc::clone(&self.filters), self.node.newest());
        move |store, stream, lines| {
            store.count_dropped(&stream.group, lines, clock::now().0);
            filters.count(&state, stream, lines);
        }
    }

    async fn append(
        &self,
        copies: Vec<LogCopy>,
        replica: Replica,
    ) -> Result<Option<Failure>, Status> {
        self.store().await?;
        let (config, count) = (Arc::clone(&self.config), self.counter());
        let now = clock::now().0;
        let parts = copies.into_iter().map(
            |LogCopy {
                 stream,
                 begin,
                 lines,
             }| {
                (
                    from_proto(stream.unwrap_or_default()),
                    Part { begin, lines },
                )
            },
        );
        let append = move |store: &LogStore| {
            if let Err(error) = check_disk(store, &config.data_dir, now) {
                return Ok(Some(Failure {
                    error,
                    parts: parts.collect(),
                }));
            }
            let mut failure = None;
            for (stream, part) in parts {
                match store.append(&stream, &part, now) {
                    Ok(new) if replica == Replica::First => count(store, &stream, new),
                    Ok(_) => {}
                    // One log that cannot be written must not hold up the others.
                    Err(error) => failure
                        .get_or_insert(Failure {
                            error,
                            parts: Vec::new(),
                        })
                        .parts
                        .push((stream.clone(), part)),
                }
                // The upkeep retries this, and reports a failure.
                drop(store.compress(Some(&stream.key()), now));
            }
            store.make_room(u64::MAX, now);
            Ok(failure)
        };
        let failure = self.with_store(&self.writers, append).await?;
        self.note("store logs", &Failure::check(failure.as_ref()));
        Ok(failure)
    }
}

/// The parts that this server could not store.
struct Failure {
    error: io::Error,
    parts: Vec<(LogStream, Part)>,
}

impl Failure {
    fn check(failure: Option<&Self>) -> Result<(), Status> {
        failure.map_or(Ok(()), |failure| Err(unusable(&failure.error)))
    }
}

fn check_disk(store: &LogStore, directory: &Path, now: i64) -> io::Result<()> {
    // If something else fills the disk, deleting the logs would not help.
    if !disk::has_room_for_logs(directory, 0) && disk::has_room_for_logs(directory, store.size()) {
        store.make_room(store.size() - store.size().div_ceil(20), now);
    }
    if disk::has_room_for_logs(directory, 0) {
        Ok(())
    } else {
        Err(io::Error::other("its disk is nearly full"))
    }
}

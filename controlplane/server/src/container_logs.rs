//! The logs of containers, kept by this server and one other, and read wherever they are.
//!
//! Agents bring what was written every few seconds. A log is read from here when its host cannot be asked: it is lost, its
//! agent is away, or the task is long forgotten.

mod read;
mod stream;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use roadstead_client::Endpoint;
use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, TaskId};
use roadstead_proto::agent::KeepLogsRequest;
use roadstead_proto::raft;
use roadstead_store::{LogStore, LogStream, Part};
use tokio::sync::Semaphore;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use tracing::{debug, warn};

use crate::raft::Node;
use crate::{Config, clock, disk};

pub(crate) use read::{Lines, Wanted};
pub(crate) use stream::{from_proto, to_proto_dated};
use stream::{from_proto_dated, is_named, logs_to, stream, stream_of, to_proto};

/// No service, group, family or task has this name.
pub(crate) const EVERY_NAME: &str = "*";
pub(crate) const FOLDER: &str = "logs";
/// One agent brings at most so much at once.
const MOST_BYTES: usize = 4 << 20;
/// So many agents are served at once; the others try again.
const AT_ONCE: usize = 16;
/// So many threads wait for the disk. The log of raft needs the others.
const THREADS: usize = 2;
/// A member that does not answer within this is passed over, and gets no copies for a while.
const DEADLINE: Duration = Duration::from_secs(2);
const SILENCE: Duration = Duration::from_secs(10);
const BETWEEN_LOOKS: Duration = Duration::from_secs(600);
/// Agents bring what was written before a group was deleted for so long.
const LAST_LINES: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_secs(24 * 3600);

/// This server's part in keeping logs.
#[derive(Debug)]
pub(crate) struct ContainerLogs {
    node: Arc<Node>,
    store: Arc<LogStore>,
    directory: PathBuf,
    turns: Semaphore,
    threads: Arc<Semaphore>,
    /// Members that did not answer, and until when they get no copies.
    silent: Mutex<BTreeMap<Endpoint, Instant>>,
    /// Whether people have been told that nothing is kept here.
    refuses: AtomicBool,
}

impl ContainerLogs {
    pub(crate) fn new(node: &Arc<Node>, config: &Config) -> Self {
        let folder = config.data_dir.join(FOLDER);
        let share = disk::share(&config.data_dir, config.log_share);
        Self {
            node: Arc::clone(node),
            store: Arc::new(LogStore::new(folder, config.log_storage.min(share))),
            directory: config.data_dir.clone(),
            turns: Semaphore::new(AT_ONCE),
            threads: Arc::new(Semaphore::new(THREADS)),
            silent: Mutex::default(),
            refuses: AtomicBool::new(false),
        }
    }

    /// Removes logs when the time of their group is over, until `stop`.
    pub(crate) async fn expire(&self, stop: &CancellationToken) {
        let mut look = interval(BETWEEN_LOOKS);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _ = look.tick() => {}
            }
            let (state, now) = (self.node.newest(), clock::now());
            let retention = move |stream: &LogStream| {
                let group = state.log_groups.get(&stream.group)?;
                // Lines that were on their way go too.
                let deleted = group.deleted_at.map(|at| now.since(at));
                let deleted = deleted.and_then(|since| since.checked_sub(LAST_LINES));
                let days = group.retention_in_days.map(|days| DAY * days);
                deleted.into_iter().chain(days).min()
            };
            if let Err(error) = self.blocking(move |store| store.expire(retention)).await {
                warn!(reason = error.message(), "cannot remove old logs");
            }
        }
    }

    /// Takes what an agent brings, and gives a copy to one other server; one of the two has to keep it. What belongs to no task
    /// of the agent is passed over: the task may be forgotten already.
    pub(crate) async fn take(&self, request: KeepLogsRequest) -> Result<(), Status> {
        let size: usize = request.parts.iter().map(|part| part.lines.len()).sum();
        if size > MOST_BYTES {
            let message = format!("at most {} MiB of logs at once", MOST_BYTES >> 20);
            return Err(Status::invalid_argument(message));
        }
        let busy = |_| Status::resource_exhausted("many agents bring logs; try again");
        let _turn = self.turns.try_acquire().map_err(busy)?;
        let instance = request.container_instance_id;
        let state = self.node.newest();
        let copies = request.parts.into_iter().filter_map(|part| {
            let stream = stream_of(&state, &instance, &part)?;
            Some(raft::LogCopy {
                stream: Some(to_proto(stream)),
                begin: part.begin,
                lines: part.lines,
            })
        });
        let copies: Vec<raft::LogCopy> = copies.collect();
        if copies.is_empty() {
            return Ok(());
        }
        self.keep_twice(copies, &instance).await
    }

    /// Stores a batch of events. Returns false if a later batch has overtaken it, so that its offset is no longer free.
    pub(crate) async fn put(
        &self,
        stream: &LogStream,
        begin: u64,
        lines: Vec<u8>,
    ) -> Result<bool, Status> {
        self.keep_twice(
            vec![raft::LogCopy {
                stream: Some(to_proto(stream.clone())),
                begin,
                lines,
            }],
            &stream.task,
        )
        .await?;
        let stored = self.read(&stream.task, &stream.container, begin).await?;
        Ok(stored.is_some_and(|part| part.begin == begin))
    }

    async fn keep_twice(&self, copies: Vec<raft::LogCopy>, source: &str) -> Result<(), Status> {
        let mut kept = self.keep(copies.clone()).await;
        let mut others = self.others();
        // The same one again and again, so that its copy has no gaps; each host has another first choice.
        let first = source.bytes().map(usize::from).sum::<usize>() % others.len().max(1);
        others.rotate_left(first);
        others.retain(|member| !self.is_silent(member));
        for member in others {
            match self.copy(&member, copies.clone()).await {
                Ok(()) => {
                    kept = Ok(());
                    break;
                }
                Err(status) => debug!(%member, reason = status.message(), "it takes no copy"),
            }
        }
        kept
    }

    /// Keeps copies on this server.
    pub(crate) async fn keep(&self, copies: Vec<raft::LogCopy>) -> Result<(), Status> {
        let directory = self.directory.clone();
        let kept = self.blocking(move |store| {
            if !disk::has_room_for_logs(&directory, 0) {
                // Where something else fills the disk, their loss would help nobody.
                if disk::has_room_for_logs(&directory, store.size()?) {
                    store.shrink()?;
                }
                if !disk::has_room_for_logs(&directory, 0) {
                    return Err(io::ErrorKind::StorageFull.into());
                }
            }
            let mut failure = None;
            for copy in copies {
                let Some(stream) = copy.stream.map(from_proto) else {
                    continue;
                };
                let (begin, lines) = (copy.begin, copy.lines);
                // One that cannot be written must not hold up the others.
                if let Err(error) = store.append(&stream, &Part { begin, lines }) {
                    failure = Some(error);
                }
            }
            failure.map_or(Ok(()), Err)
        });
        let kept = kept.await;
        match &kept {
            Ok(()) => self.refuses.store(false, Ordering::Relaxed),
            Err(status) if !self.refuses.swap(true, Ordering::Relaxed) => {
                warn!(
                    reason = status.message(),
                    "not every log of a container is kept here"
                );
            }
            Err(_) => {}
        }
        kept
    }

    /// Returns the first lines at or after a byte of a log that this server has.
    pub(crate) async fn read_here(
        &self,
        task: String,
        container: String,
        from: u64,
    ) -> Result<Option<Part>, Status> {
        self.blocking(move |store| store.read(&task, &container, from))
            .await
    }

    /// Returns the logs that this server has by a name.
    pub(crate) async fn list_here(
        &self,
        cluster: String,
        name: String,
    ) -> Result<Vec<(SystemTime, LogStream)>, Status> {
        self.blocking(move |store| {
            store.streams(|stream| stream.cluster == cluster && is_named(stream, &name))
        })
        .await
    }

    /// Returns the logs by a name that any server stores, the most recently written first. Each copy is listed.
    pub(crate) async fn list_stored(
        &self,
        cluster: &ClusterName,
        name: &str,
    ) -> Result<Vec<(SystemTime, LogStream)>, Status> {
        let mut kept = self.list_here(cluster.to_string(), name.to_owned()).await?;
        let asked = self.others().into_iter().map(|member| async move {
            let mut client = self.node.client(&member)?;
            let request = raft::ListLogsRequest {
                cluster: cluster.to_string(),
                name: name.to_owned(),
            };
            self.in_time(&member, client.list_logs(request)).await
        });
        // Who does not answer has nothing to add: that is what there are two copies for.
        for answer in join_all(asked).await.into_iter().flatten() {
            kept.extend(
                answer
                    .into_inner()
                    .streams
                    .into_iter()
                    .map(from_proto_dated),
            );
        }
        kept.sort_by_key(|(written_at, _)| Reverse(*written_at));
        Ok(kept)
    }

    /// Returns every log by a name: of running tasks first, then of stopped ones, then of those that are forgotten, the
    /// newest of each first.
    pub(crate) async fn list(
        &self,
        state: &ClusterState,
        cluster: &ClusterName,
        name: &str,
    ) -> Result<Vec<LogStream>, Status> {
        let kept = self.list_stored(cluster, name).await?;
        let mut found = named(state, cluster, name);
        found.extend(kept.into_iter().map(|(_, stream)| stream));
        let mut seen = BTreeSet::new();
        found.retain(|stream| seen.insert((stream.task.clone(), stream.container.clone())));
        Ok(found)
    }

    /// Returns the only container with a log of a task that may be forgotten.
    pub(crate) async fn container_of(
        &self,
        state: &ClusterState,
        cluster: &ClusterName,
        task: &TaskId,
    ) -> Result<Option<String>, Status> {
        let streams = self.list(state, cluster, task.as_str()).await?;
        let mut names = streams.into_iter().map(|stream| stream.container);
        Ok(names.next().filter(|_| names.next().is_none()))
    }

    /// Returns the first lines at or after a byte of a log, with whose they are.
    pub(crate) async fn copy_of(
        &self,
        stream: &LogStream,
        from: u64,
    ) -> Result<Option<raft::LogCopy>, Status> {
        let part = self.read(&stream.task, &stream.container, from).await?;
        Ok(part.map(|Part { begin, lines }| raft::LogCopy {
            stream: Some(to_proto(stream.clone())),
            begin,
            lines,
        }))
    }

    /// Returns the first lines at or after a byte of a log, from this server or another one.
    async fn read(&self, task: &str, container: &str, from: u64) -> Result<Option<Part>, Status> {
        let here = self.read_here(task.to_owned(), container.to_owned(), from);
        let here = here.await?;
        if here.as_ref().is_some_and(|part| part.begin == from) {
            return Ok(here);
        }
        let asked = self.others().into_iter().map(|member| async move {
            let mut client = self.node.client(&member)?;
            let request = raft::ReadLogRequest {
                task_id: task.to_owned(),
                container: container.to_owned(),
                from,
            };
            let answer = self.in_time(&member, client.read_log(request)).await?;
            let (begin, lines) = (answer.get_ref().begin, answer.into_inner().lines);
            Ok::<_, Status>((!lines.is_empty()).then_some(Part { begin, lines }))
        });
        let mut asked: FuturesUnordered<_> = asked.collect();
        let mut found = here;
        // Who does not answer has nothing to add: that is what there are two copies for.
        while let Some(answer) = asked.next().await {
            let Ok(Some(part)) = answer else { continue };
            if part.begin == from {
                return Ok(Some(part));
            }
            found = found
                .into_iter()
                .chain([part])
                .min_by_key(|part| part.begin);
        }
        Ok(found)
    }

    async fn copy(&self, member: &Endpoint, copies: Vec<raft::LogCopy>) -> Result<(), Status> {
        let mut client = self.node.client(member)?;
        let copied = client.copy_logs(raft::CopyLogsRequest { copies });
        self.in_time(member, copied).await.map(drop)
    }

    fn others(&self) -> Vec<Endpoint> {
        let own = self.node.id();
        let members = self.node.members().into_iter();
        let others = members.filter(|member| member.id != own);
        others
            .filter_map(|member| member.endpoint.parse().ok())
            .collect()
    }

    /// Tells whether a member did not answer a moment ago. It is given no copies then, but asked for those that it has.
    fn is_silent(&self, member: &Endpoint) -> bool {
        let now = Instant::now();
        let mut silent = self.silent.lock();
        silent.retain(|_, until| now < *until);
        silent.contains_key(member)
    }

    /// Waits for a member's answer, but not for ever.
    async fn in_time<T>(
        &self,
        member: &Endpoint,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Status> {
        let answered = timeout(DEADLINE, call).await;
        let late = |_| Err(Status::deadline_exceeded("it does not answer"));
        let answered = answered.unwrap_or_else(late);
        if let Err(status) = &answered
            && matches!(status.code(), Code::DeadlineExceeded | Code::Unavailable)
        {
            let until = Instant::now() + SILENCE;
            self.silent.lock().insert(member.clone(), until);
        }
        answered
    }

    async fn blocking<T: Send + 'static>(
        &self,
        work: impl FnOnce(&LogStore) -> std::io::Result<T> + Send + 'static,
    ) -> Result<T, Status> {
        let failed = |error: &dyn std::fmt::Display| {
            Status::internal(format!("the logs on this server cannot be used: {error}"))
        };
        let store = Arc::clone(&self.store);
        let thread = Arc::clone(&self.threads).acquire_owned().await;
        let thread = thread.map_err(|closed| failed(&closed))?;
        let done = tokio::task::spawn_blocking(move || {
            let done = work(&store);
            drop(thread);
            done
        });
        let done = done.await;
        match done {
            Ok(Ok(done)) => Ok(done),
            Ok(Err(error)) => Err(failed(&error)),
            Err(error) => Err(failed(&error)),
        }
    }
}

/// Returns the logs by a name of tasks that the state has.
fn named(state: &ClusterState, cluster: &ClusterName, name: &str) -> Vec<LogStream> {
    let tasks = state
        .tasks
        .values()
        .filter(|task| task.cluster == *cluster && !task.container_instance.is_unplaced());
    let containers = tasks.flat_map(|task| {
        let definition = state.task_definitions.get(&task.task_definition);
        definition.into_iter().flat_map(move |definition| {
            let containers = definition.content.containers.iter();
            containers.map(move |container| (&**task, &**definition, container))
        })
    });
    let mut wanted: Vec<_> = containers
        .filter(|(task, definition, container)| logs_to(task, definition, container, name))
        .collect();
    wanted.sort_by_key(|(task, ..)| (task.stopped(), Reverse(task.created_at)));
    let streams = wanted.into_iter();
    streams
        .map(|(task, definition, container)| stream(task, definition, container))
        .collect()
}

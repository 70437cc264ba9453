//! Plans a search over the blocks of all servers, and runs it on threads that yield to everything else.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::{io, thread};

use roadstead_client::Endpoint;
use roadstead_core::Rejection;
use roadstead_logs::search::{Fetch, Plan, Progress, Search, SearchError};
use roadstead_logs::store::Selector;
use roadstead_logs::{LogStream, Matcher};
use tokio::runtime::Handle;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tonic::Status;

use super::peer::{List, RawBlock, Request};
use super::{ContainerLogs, stream, unusable};
use crate::error::{ApiError, fault};

/// Including the searches that wait for their turn or for their client.
const MAX_OPEN: usize = 30;
const MAX_RUNNING: usize = 3;
const NICENESS: i32 = 10;

#[derive(Debug)]
pub(super) struct Slots {
    open: Arc<Semaphore>,
    running: Arc<Semaphore>,
}

impl Slots {
    pub(super) fn new() -> Self {
        Self {
            open: Semaphore::new(MAX_OPEN).into(),
            running: Semaphore::new(MAX_RUNNING).into(),
        }
    }
}

/// Dropping it cancels the search.
#[derive(Debug)]
pub(crate) struct OpenSearch {
    pub(crate) progress: Arc<Progress>,
    /// The groups that have a selected log.
    pub(crate) groups: BTreeSet<String>,
    search: Arc<Search>,
    pub(crate) absent_servers: usize,
    running: Arc<Semaphore>,
    logs: usize,
    slot: OwnedSemaphorePermit,
}

impl Drop for OpenSearch {
    fn drop(&mut self) {
        self.progress.is_cancelled.store(true, Relaxed);
    }
}

impl From<SearchError> for ApiError {
    fn from(error: SearchError) -> Self {
        Rejection::invalid(error.to_string()).into()
    }
}

impl OpenSearch {
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Search) -> Result<T, SearchError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let turn = Arc::clone(&self.running).acquire_owned().await;
        let (search, (sender, result)) = (Arc::clone(&self.search), oneshot::channel());
        let thread = thread::Builder::new()
            .name("log-search".to_owned())
            .spawn(move || {
                // On Linux this applies to the calling thread and to those that it starts.
                let _best_effort = rustix::process::setpriority_process(None, NICENESS);
                drop((sender.send(work(&search)), turn));
            });
        thread.map_err(unusable)?;
        Ok(result.await.map_err(unusable)??)
    }

    /// Returns whether the server would reject another search.
    pub(crate) fn is_server_full(&self) -> bool {
        self.slot.semaphore().available_permits() == 0
    }

    /// Returns how many times larger a page should be. Each page reads one block of every parallel log again, so many logs need
    /// large pages. The open searches share the memory for that.
    pub(crate) fn page_scale(&self) -> usize {
        const MAX_SCALE: usize = 12;
        let open = MAX_OPEN - self.slot.semaphore().available_permits();
        (self.logs / 4).min(MAX_SCALE / open).max(1)
    }

    /// Fails if the result so far can lack stored lines. One absent server is tolerated, because lines have a second copy.
    pub(crate) fn check_complete(&self) -> Result<(), Status> {
        let reason = match &*self.progress.unreadable.lock() {
            Some((blocks, reason)) => format!("{blocks} of its blocks cannot be read: {reason}"),
            None if self.absent_servers > 1 => format!(
                "{} servers are unreachable or not upgraded yet",
                self.absent_servers
            ),
            None => return Ok(()),
        };
        Err(Status::data_loss(format!(
            "The search is incomplete, because {reason}."
        )))
    }
}

impl ContainerLogs {
    pub(crate) async fn search(
        self: &Arc<Self>,
        selector: Selector,
        times: RangeInclusive<i64>,
        matcher: Matcher,
        is_wanted: &mut (dyn FnMut(&LogStream) -> bool + Send),
    ) -> Result<OpenSearch, ApiError> {
        let busy = |_| {
            fault(
                "ThrottlingException",
                format!("This server already has {MAX_OPEN} log searches. Try again later."),
            )
        };
        let slot = Arc::clone(&self.searches.open)
            .try_acquire_owned()
            .map_err(busy)?;
        let (members, listings) = self
            .list_everywhere(List::Blocks(selector, times.clone(), matcher.prefilter()))
            .await?;
        let (state, progress) = (self.node.newest(), Arc::<Progress>::default());
        let plan = Plan::new(listings, |log| {
            stream::visible_since(&state, log).filter(|_| is_wanted(log))
        })?;
        Ok(OpenSearch {
            groups: plan
                .streams
                .iter()
                .map(|stream| stream.group.clone())
                .collect(),
            logs: plan.streams.len(),
            absent_servers: self
                .node
                .other_endpoints()
                .len()
                .saturating_sub(members.len()),
            search: Search::new(
                plan,
                matcher,
                times,
                self.fetcher(members).await?,
                Arc::clone(&progress),
            )
            .into(),
            progress,
            running: Arc::clone(&self.searches.running),
            slot,
        })
    }

    /// Server 0 is this one, and `members` are the next.
    async fn fetcher(self: &Arc<Self>, members: Vec<Endpoint>) -> Result<Fetch, Status> {
        let (logs, store, runtime) = (Arc::clone(self), self.store().await?, Handle::current());
        Ok(Box::new(move |server, stream, offset| {
            let block: Result<Option<RawBlock>, Status> =
                match server.checked_sub(1).map(|other| &members[other]) {
                    None => store
                        .read(&stream.key(), offset)?
                        .map(|stored| runtime.block_on(logs.load(stored)))
                        .transpose(),
                    Some(member) => runtime.block_on(logs.ask(
                        member,
                        &Request::Block {
                            key: stream.key(),
                            offset,
                        },
                    )),
                };
            block
                .map_err(|status| io::Error::other(status.message()))?
                .map(|block| block.decode(stream.multiline.as_deref()))
                .transpose()
        }))
    }
}

//! The registry's maintenance loops. Each server reconciles its own disk with the state and replaces copies that others
//! lost. The leader also collects garbage, reconciles the bucket and scans images. No loop writes before the first
//! push.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use parking_lot::Mutex;
use roadstead_core::registry::{copies, garbage};
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::registry::{
    BlobId, Location, RegistryChange, RegistrySettings, RepositoryChange,
};
use roadstead_core::{ClusterState, Rejection};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};

use super::{Registry, blocking, command, unavailable};
use crate::clock;
use crate::error::ApiError;
use crate::jobs::{Job, Step};
use crate::registry::lifecycle::stored_policy;
use crate::store::document;

const TICK: Duration = Duration::from_secs(1);
const MAX_PAUSE: Duration = Duration::from_secs(30);
/// An upload that is idle for this long is removed.
const ABANDONED_AFTER: Duration = Duration::from_hours(1);
/// Maximum number of changes per log entry.
const CHANGES_AT_ONCE: usize = 64;

/// The error from each loop's last pass, if it failed.
pub(super) type LoopErrors = Mutex<BTreeMap<&'static str, String>>;

type Pass = fn(&Registry) -> BoxFuture<'_, Result<(), ApiError>>;

/// Records the errors of one of the leader's activities, and forgets them when the term ends.
struct TermErrors<'a>(&'a Registry, &'static str);

impl<'a> TermErrors<'a> {
    fn step(&self, pass: BoxFuture<'a, Result<(), ApiError>>) -> Step<'a> {
        let Self(registry, activity) = *self;
        Step::new(
            String::new(),
            Box::pin(
                pass.map(move |result| registry.note(activity, result))
                    .map(Ok),
            ),
        )
    }
}

impl Drop for TermErrors<'_> {
    fn drop(&mut self) {
        self.0.note(self.1, Ok(()));
    }
}

fn often(settings: &RegistrySettings) -> Duration {
    (settings.grace_period.min(settings.repair_after) / 2).min(MAX_PAUSE)
}

impl Registry {
    /// Runs the loops until the server stops.
    pub(crate) async fn run(self: Arc<Self>) {
        let loops = async {
            tokio::join!(
                self.repeat("clean up its disk", || self.tidy_disk()),
                self.repeat("copy blobs", || self.repair())
            )
        };
        self.stop.run_until_cancelled(Box::pin(loops)).await;
    }

    /// Returns the work that only the leader does. Its failures are problems of the registry.
    pub(crate) fn jobs(self: &Arc<Self>) -> Vec<Job<'_>> {
        vec![
            self.job("image expiry", "collect garbage", often, |registry| {
                Box::pin(registry.collect())
            }),
            // Listing a bucket costs money.
            self.job(
                "registry bucket",
                "maintain the bucket",
                |settings| settings.grace_period / 2,
                |registry| Box::pin(registry.tidy_bucket()),
            ),
            self.scan_job(),
        ]
    }

    fn job(
        &self,
        name: &'static str,
        activity: &'static str,
        pause: fn(&RegistrySettings) -> Duration,
        pass: Pass,
    ) -> Job<'_> {
        let (mut last, errors) = (None::<Instant>, TermErrors(self, activity));
        Job::new(name, TICK, move |state| {
            if last.is_some_and(|last| last.elapsed() < pause(&state.registry.settings).max(TICK)) {
                return Vec::new();
            }
            last = Some(Instant::now());
            vec![errors.step(pass(self))]
        })
    }

    /// Lists the registry problems visible to this server.
    pub(crate) async fn problems(&self) -> Result<Vec<String>, ApiError> {
        let (state, members) = (self.node.newest(), self.members());
        let (count, present) = (members.len(), self.peers.present(members, Duration::ZERO));
        let mut problems =
            blocking(move || copies::problems(&state.registry, count, &present)).await?;
        let id = self.node.id();
        problems.extend(
            self.troubles
                .lock()
                .iter()
                .map(|(job, why)| format!("Server {id} cannot {job}: {why}")),
        );
        Ok(problems)
    }

    /// Rejects the removal of a reachable server that holds the only copy of a blob.
    pub(crate) async fn check_can_spare(&self, id: u64) -> Result<(), ApiError> {
        let Some(state) = self.used().await?.filter(|_| self.members().len() > 1) else {
            return Ok(());
        };
        self.probe().await;
        let present = self.peers.present(self.members(), Duration::ZERO);
        match blocking(move || copies::only_on(&state.registry, id, &present)).await? {
0 => Ok(()),
count => Err(Rejection::client(format!("Server {id} has the only copy of {count} blob(s) of the registry. Try again when `ctl status` no longer reports blobs with one copy.")).into()),
}
    }

    async fn repeat<Pass: Future<Output = Result<(), ApiError>>>(
        &self,
        job: &'static str,
        pass: impl Fn() -> Pass,
    ) {
        let mut last: Option<Instant> = None;
        loop {
            sleep(TICK).await;
            if last
                .is_none_or(|last| last.elapsed() >= often(&self.node.newest().registry.settings))
            {
                self.note(job, Box::pin(pass()).await);
                last = Some(Instant::now());
            }
        }
    }

    /// Records the outcome of a pass, and logs a failure if it is new.
    pub(super) fn note(&self, job: &'static str, outcome: Result<(), ApiError>) {
        let mut troubles = self.troubles.lock();
        let before = troubles.remove(job);
        // `ctl status` already reports loss of quorum.
        if let Some(reason) = outcome
            .err()
            .filter(|refusal| !matches!(refusal, ApiError::Raft(_)))
            .map(ApiError::into_message)
        {
            if before.as_ref() != Some(&reason) {
                warn!(reason, "the registry cannot {job}; trying again");
            }
            troubles.insert(job, reason);
        }
    }

    /// Returns a state with every acknowledged write, unless the registry has never had a blob.
    async fn used(&self) -> Result<Option<Arc<ClusterState>>, ApiError> {
        if self.node.newest().registry.generation == 0 {
            return Ok(None);
        }
        Ok(Some(self.node.read().await?))
    }

    async fn tidy_disk(&self) -> Result<(), ApiError> {
        let failed = |error| self.cannot("use its directory of blobs", &error);
        self.disk
            .remove_abandoned(ABANDONED_AFTER)
            .await
            .map_err(failed)?;
        let Some(state) = self.used().await? else {
            return Ok(());
        };
        self.sources
            .retain(|digest| state.registry.blobs.contains_key(digest));
        let files = self.disk.list().await.map_err(failed)?;
        for file in self
            .correct(state, Location::Server(self.node.id()), files)
            .await?
        {
            self.disk.remove(&file).await.map_err(failed)?;
        }
        self.note("take images", self.check_room(0).map_err(ApiError::from));
        Ok(())
    }

    async fn tidy_bucket(&self) -> Result<(), ApiError> {
        let Some(bucket) = self.bucket().await? else {
            return Ok(());
        };
        let failed = |error| self.cannot("use the bucket", &error);
        let state = self.node.read().await?;
        let files = bucket.list().await.map_err(failed)?;
        for file in self.correct(state, Location::Bucket, files).await? {
            bucket.remove(&file).await.map_err(failed)?;
        }
        Ok(())
    }

    /// Updates the state to match the blobs at a location, and returns the files to delete there.
    async fn correct(
        &self,
        state: Arc<ClusterState>,
        location: Location,
        files: Vec<(String, u64)>,
    ) -> Result<Vec<String>, ApiError> {
        let decide = blocking(move || {
            let files = files
                .into_iter()
                .filter_map(|(name, size)| Some((BlobId::parse(&name)?, size)))
                .collect();
            let superfluous = copies::superfluous(&state.registry, location, &files);
            (
                copies::corrections(&state.registry, location, &files),
                superfluous.iter().map(ToString::to_string).collect(),
            )
        });
        let (corrections, superfluous) = decide.await?;
        self.change_all(corrections).await?;
        Ok(superfluous)
    }

    async fn repair(self: &Arc<Self>) -> Result<(), ApiError> {
        let Some(state) = self.used().await? else {
            return Ok(());
        };
        let (id, room) = (self.node.id(), self.probe().await);
        let present = self
            .peers
            .present(self.members(), state.registry.settings.repair_after);
        let wanted = blocking(move || copies::wanted(&state.registry, id, &present, &room)).await?;
        if !wanted.is_empty() {
            info!(blobs = wanted.len(), "copying blobs that lack a copy");
        }
        // One unavailable blob must not block the others.
        let mut outcome = Ok(());
        for blob in wanted {
            outcome = outcome.and(Box::pin(self.copy(blob)).await);
        }
        outcome
    }

    async fn copy(self: &Arc<Self>, id: BlobId) -> Result<(), ApiError> {
        let Some(blob) = self.node.newest().registry.blobs.get(&id.digest).cloned() else {
            return Ok(());
        };
        let location = if let Some(bucket) = self.bucket().await? {
            let written = bucket
                .write(&id.to_string(), self.read(&id.digest, &blob, 0..blob.size))
                .await;
            written.map_err(|error| self.cannot("write to the bucket", &error))?;
            Location::Bucket
        } else {
            self.take_copy(&id, blob.size, blob.copies).await?;
            Location::Server(self.node.id())
        };
        self.change_all(vec![RegistryChange::AddCopies {
            blob: id,
            locations: vec![location],
        }])
        .await
    }

    async fn collect(&self) -> Result<(), ApiError> {
        let Some(state) = self.used().await? else {
            return Ok(());
        };
        let members = self.members();
        let decide = blocking(move || {
            let (mut policies, mut outcome) = (BTreeMap::new(), Ok(()));
            for Repository {
                name,
                lifecycle_policy: text,
                ..
            } in document::readable(&state)
            {
                match text.as_deref().map(stored_policy).transpose() {
                    Ok(policy) => policies.extend(policy.map(|policy| (name, policy))),
                    // Older versions stored policies without validating them.
                    Err(rejection) => {
                        outcome = Err(unavailable(format!("repository {name}: {rejection}")));
                    }
                }
            }
            let changes = [
                copies::of_former_members(&state.registry, &members),
                garbage::collect(&state, &policies, clock::now_for_expiry()),
            ];
            Ok::<_, ApiError>((changes.concat(), outcome))
        });
        let (changes, outcome) = decide.await??;
        for change in &changes {
            if let RegistryChange::Repository(repository, RepositoryChange::ExpireImages(images)) =
                change
            {
                for (image, _) in images {
                    info!(repository, %image, "an image has expired");
                }
            }
        }
        self.change_all(changes).await.and(outcome)
    }

    /// Proposes a pass's changes. A rejected change was stale, and the next pass recomputes it.
    async fn change_all(&self, changes: Vec<RegistryChange>) -> Result<(), ApiError> {
        for some in changes.chunks(CHANGES_AT_ONCE) {
            self.node
                .propose(some.iter().cloned().map(command).collect())
                .await?;
        }
        Ok(())
    }
}

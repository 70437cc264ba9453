//! The job that advances releases. [`release::next`] decides, and the API or the simulation acts.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::release::{self, Next};
use roadstead_core::state::keys::ReleaseKey;
use roadstead_core::state::release::Release;
use tokio::time::Instant;

use super::{FIRST_RETRY, Job, Step, Work};
use crate::clock;
use crate::leader::LeaderTerm;

/// Timeouts and the pauses between a job's attempts end without a change of the state.
const INTERVAL: Duration = Duration::from_millis(500);
/// A step that keeps failing with transient errors for this long is rejected.
const RETRY_TIMEOUT: Duration = Duration::from_mins(5);

#[derive(Debug)]
pub struct Decision {
    pub release: Arc<Release>,
    pub next: Next,
    /// Whether a transient error leads to another attempt.
    pub retries: bool,
}

/// The leader's memory of one active release.
#[derive(Default)]
struct Timers {
    /// The version of the release that has a step due, and since when.
    due: Option<(u32, Instant)>,
}

pub(crate) fn job<'a>(
    term: &Arc<LeaderTerm>,
    act: impl Fn(Decision) -> Work<'a> + Send + 'a,
) -> Job<'a> {
    let term = Arc::clone(term);
    let mut seen = ClusterState::default().releases;
    let mut active = BTreeMap::<_, Timers>::new();

    let job = Job::new("release", INTERVAL, move |state| {
        if !seen.ptr_eq(&state.releases) {
            seen = state.releases.clone();
            // After `ctl down`, a new release can have the same number.
            let keys = seen
                .find(ReleaseKey::Active)
                .map(|release| (release.id.clone(), release.created_at));
            active = keys
                .map(|key| {
                    active
                        .remove_entry(&key)
                        .unwrap_or((key, Timers::default()))
                })
                .collect();
        }

        let steps = active.iter_mut().filter_map(|((id, _), timers)| {
            let decision = timers.decide(state, &seen[id], &term)?;
            Some(Step {
                subject: format!("{}/{}/{}", id.cluster, id.project, id.number),
                request_id: decision.release.request_id.clone(),
                work: act(decision),
            })
        });
        steps.collect()
    });
    Job {
        pause: Duration::ZERO,
        follows_state: true,
        last_retry: FIRST_RETRY * 4,
        ..job
    }
}

impl Timers {
    fn decide(
        &mut self,
        state: &ClusterState,
        release: &Arc<Release>,
        term: &LeaderTerm,
    ) -> Option<Decision> {
        let witness = |deployment: &_| term.presence.evidence(deployment);
        let next = release::next(state, release, &witness, clock::now());
        let earlier = self
            .due
            .take()
            .filter(|(version, _)| *version == release.version);
        if matches!(next, Next::Wait(_)) {
            return None;
        }

        let (_, since) = self
            .due
            .insert(earlier.unwrap_or((release.version, Instant::now())));
        Some(Decision {
            release: Arc::clone(release),
            next,
            retries: since.elapsed() < RETRY_TIMEOUT,
        })
    }
}

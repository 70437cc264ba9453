//! Runs the leader's jobs: work that calls handlers, hosts or other systems. See docs/design/0047-jobs.md.
//!
//! A job is a function from a snapshot to the steps that are due. The driver owns leadership, wake-ups, retries, tracing and the report
//! of jobs that are stuck or failing. Work that only proposes commands is a loop in `reconcile`.

pub(crate) mod releases;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all};
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt as _, StreamExt as _, TryFutureExt as _};
use roadstead_client::tick;
use roadstead_core::ClusterState;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout};
use tracing::{Instrument as _, info, info_span, warn};

use crate::error::ApiError;
use crate::leader::{LeaderTerm, LeaderTerms};
use crate::raft::log::Log;
use crate::trace;

/// For each job.
const MAX_PARALLEL: usize = 64;
const FIRST_RETRY: Duration = Duration::from_secs(1);
const LAST_RETRY: Duration = Duration::from_mins(1);
/// Shorter failures, as during an election, are no problem.
const FAILING_AFTER: Duration = Duration::from_secs(30);
const STUCK_AFTER: Duration = Duration::from_mins(10);
/// The shortest time between two passes that changes of the state cause.
const MIN_PAUSE: Duration = Duration::from_millis(25);
const FIRST_PASS: Duration = Duration::from_secs(2);

#[derive(Debug)]
pub enum JobError {
    Failed(String),
    /// Other subjects may fail with the same text, and are then one problem.
    Shared(String),
    /// The failure is on the list of problems already.
    Reported,
}

impl JobError {
    pub fn new(cause: impl Display) -> Self {
        Self::Failed(format!("{cause:.500}"))
    }
}

impl From<ApiError> for JobError {
    fn from(error: ApiError) -> Self {
        Self::new(error.into_message())
    }
}

pub type Work<'a> = BoxFuture<'a, Result<(), JobError>>;

/// The next step for one subject, such as a release or a recipient. Each subject has one step at a time, and its own retries.
#[allow(missing_debug_implementations, reason = "it holds a future")]
pub struct Step<'a> {
    pub subject: String,
    pub request_id: Option<String>,
    pub work: Work<'a>,
}

impl<'a> Step<'a> {
    #[must_use]
    pub fn new(subject: String, work: Work<'a>) -> Self {
        Self {
            subject,
            request_id: None,
            work,
        }
    }
}

type Due<'a> = Box<dyn FnMut(&Arc<ClusterState>) -> Vec<Step<'a>> + Send + 'a>;

#[allow(missing_debug_implementations, reason = "it holds a closure")]
pub struct Job<'a> {
    pub(crate) name: &'static str,
    pub(crate) due: Due<'a>,
    /// The longest time between two calls of `due`.
    pub(crate) interval: Duration,
    /// The time between a successful step and its subject's next one. A few seconds may be shortened, to align the timers.
    pub(crate) pause: Duration,
    pub(crate) follows_state: bool,
    /// A step that has begun continues when the leadership moves. Otherwise it is cancelled.
    pub(crate) outlives_term: bool,
    pub(crate) stuck_after: Duration,
    pub(crate) last_retry: Duration,
}

impl<'a> Job<'a> {
    pub fn new(
        name: &'static str,
        interval: Duration,
        due: impl FnMut(&Arc<ClusterState>) -> Vec<Step<'a>> + Send + 'a,
    ) -> Self {
        Self {
            name,
            due: Box::new(due),
            interval,
            pause: interval,
            follows_state: false,
            outlives_term: false,
            stuck_after: STUCK_AFTER,
            last_retry: LAST_RETRY,
        }
    }

    /// Returns a job without subjects, which takes one step in each interval.
    pub fn every(
        name: &'static str,
        interval: Duration,
        work: impl Fn() -> Work<'a> + Send + 'a,
    ) -> Self {
        Self::new(name, interval, move |_| {
            vec![Step::new(String::new(), work())]
        })
    }
}

/// Runs the jobs that `for_term` returns whenever this server leads. Returns when the server stops.
pub(crate) async fn drive<'a, L: Log>(
    mut terms: LeaderTerms<L>,
    for_term: &(dyn Fn(&Arc<LeaderTerm>) -> Vec<Job<'a>> + Sync),
) {
    while let Some(term) = terms.next().await {
        let jobs = for_term(&term).into_iter();
        join_all(jobs.map(|job| run(job, &term, terms.states()))).await;
    }
}

/// The driver's memory of one subject.
struct Subject {
    /// The start of the running step, or else the earliest start of the next.
    at: Instant,
    is_running: bool,
    failure: Option<Failure>,
}

struct Failure {
    since: Instant,
    retry: Duration,
    error: JobError,
}

async fn run(mut job: Job<'_>, term: &LeaderTerm, mut states: watch::Receiver<Arc<ClusterState>>) {
    let (mut subjects, mut running) = (BTreeMap::<String, Subject>::new(), FuturesUnordered::new());
    let mut now = Instant::now();
    let mut wake = Instant::now() + job.interval.min(FIRST_PASS);

    loop {
        tokio::select! {
            // A fixed order keeps simulations deterministic.
            biased;
            () = term.ended.cancelled() => break,
            Some((name, result)) = running.next() => {
                subjects.entry(name).and_modify(|subject| subject.finish(&job, result));
            }
            () = sleep_until(wake) => {}
            Ok(()) = states.changed().and_then(|()| sleep_until(now + MIN_PAUSE).map(Ok)), if job.follows_state => {}
        }

        now = Instant::now();
        let state = Arc::clone(&states.borrow_and_update());
        let due = BTreeMap::from_iter(
            (job.due)(&state)
                .into_iter()
                .map(|step| (step.subject.clone(), step)),
        );
        subjects.retain(|name, subject| subject.is_running || due.contains_key(name));
        if now.elapsed() > trace::SLOW {
            info!(job = job.name, elapsed = ?now.elapsed(), "slow pass");
        }

        // The subject that has waited longest starts first.
        let mut due = Vec::from_iter(due);
        due.sort_by_key(|(name, _)| subjects.get(name).map_or(now, |subject| subject.at));
        for (name, step) in due {
            let subject = subjects.entry(name).or_insert(Subject {
                at: now,
                is_running: false,
                failure: None,
            });
            if !subject.is_running && subject.at <= now && running.len() < MAX_PARALLEL {
                (subject.at, subject.is_running) = (now, true);
                running.push(take(job.name, step));
            }
        }

        let problems = subjects
            .iter()
            .filter_map(|(name, subject)| subject.problem(&job, name));
        term.job_problems
            .lock()
            .insert(job.name, problems.collect());
        let starts = subjects
            .values()
            .map(|subject| subject.at)
            .filter(|at| *at > now);
        wake = starts.fold(tick::next(job.interval), Instant::min);
    }

    if job.outlives_term && timeout(job.stuck_after, running.count()).await.is_err() {
        warn!(job = job.name, "cancelled a step of an earlier term");
    }
}

async fn take(job: &'static str, step: Step<'_>) -> (String, Result<(), JobError>) {
    let request_id = step.request_id.as_deref();
    let subject = Some(&step.subject).filter(|subject| !subject.is_empty());
    let span = info_span!("job", request_id = request_id.map(display), job, subject);

    let result = trace::resume(request_id, step.work)
        .instrument(span.clone())
        .await;
    if let Err(JobError::Failed(error) | JobError::Shared(error)) = &result {
        span.in_scope(|| warn!(error, "a step failed; retrying"));
    }
    (step.subject, result)
}

impl Subject {
    fn finish(&mut self, job: &Job<'_>, result: Result<(), JobError>) {
        // Only the leader retries, so the pauses need no jitter.
        let (since, retry) = self
            .failure
            .take()
            .map_or((self.at, FIRST_RETRY), |earlier| {
                (earlier.since, earlier.retry * 2)
            });
        self.failure = result.err().map(|error| Failure {
            since,
            retry: retry.min(job.last_retry),
            error,
        });

        self.at = match &self.failure {
            Some(failure) => Instant::now() + failure.retry,
            None => tick::next(job.pause),
        };
        self.is_running = false;
    }

    fn problem(&self, job: &Job<'_>, name: &str) -> Option<String> {
        let sentence = |name: &str, state: String| match name {
            "" => format!("The {} job {state}.", job.name),
            _ => format!("The {} job for {name} {state}.", job.name),
        };
        if self.is_running && self.at.elapsed() > job.stuck_after {
            let limit = humantime::format_duration(job.stuck_after);
            return Some(sentence(
                name,
                format!("is stuck: one step has run for over {limit}"),
            ));
        }

        let failure = self.failure.as_ref();
        let (name, error) = match &failure
            .filter(|failure| failure.since.elapsed() >= FAILING_AFTER)?
            .error
        {
            JobError::Failed(error) => (name, error),
            JobError::Shared(error) => ("", error),
            JobError::Reported => return None,
        };
        Some(sentence(
            name,
            format!("is failing: {}", error.trim_end_matches('.')),
        ))
    }
}

#[cfg(test)]
mod tests;

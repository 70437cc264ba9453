//! The reasons for which a deployment with healthy tasks does not end yet. Each wait is bounded, and counts as progress.

use std::fmt;
use std::time::Duration;

use super::crashes;
use super::trial::{MAX_WAIT, Outcome, Trial};
use crate::fitness::passes_checks;
use crate::state::service::comparison::{Comparison, Verdict};
use crate::state::service::{Deployment, Failure, RolloutState, Service};
use crate::state::task::{LastStatus, Task};
use crate::{ClusterState, Timestamp, stopping};

/// How long the old tasks stay after a browser has last loaded a script from them, and at most.
const OPEN_PAGE_WAIT: Duration = Duration::from_secs(30);
const MAX_OPEN_PAGE_WAIT: Duration = Duration::from_mins(2);
/// How long clients get to move their pooled connections to the new tasks.
const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(5);
/// Reaches past a rollback to the deployment that it undid.
const EARLIER_DEPLOYMENTS: usize = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Wait {
    Errors,
    Crashes,
    OpenPages,
    FirstRequests,
    Stopping,
}

/// Completes "waiting for".
impl fmt::Display for Wait {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Self::Errors => "more requests, because this version has failed some",
            Self::Crashes => "the new tasks to outlive those that crashed",
            Self::OpenPages => "open pages to load their scripts from the old tasks",
            Self::FirstRequests => "the first requests to the new tasks",
            Self::Stopping => "the old tasks to finish their work",
        })
    }
}

#[must_use]
pub fn current(
    state: &ClusterState,
    service: &Service,
    trial: Option<&Trial>,
    now: Timestamp,
) -> Option<Wait> {
    service.deployment_in_progress()?;
    let mut old = state
        .live_tasks_of(&service.id)
        .filter(|task| !service.is_primary(task));
    hold(state, service, trial, now).or_else(|| {
        old.any(|task| stopping::is_within_grace(state, service, task, now))
            .then_some(Wait::Stopping)
    })
}

/// Returns why the new tasks may not replace the old ones yet.
pub(super) fn hold(
    state: &ClusterState,
    service: &Service,
    trial: Option<&Trial>,
    now: Timestamp,
) -> Option<Wait> {
    service
        .deployment_in_progress()
        .filter(|_| service.deployments.len() > 1)?;
    if outlives_crashes(state, service, now) == Some(false) {
        return Some(Wait::Crashes);
    }

    if outcome(state, service, trial, now) != Outcome::Passing {
        return Some(Wait::Errors);
    }

    let trial = trial?;
    if !has_old_tasks(state, service) {
        return trial
            .untried_since()
            .filter(|at| now.distance(*at) < FIRST_REQUEST_WAIT)
            .map(|_| Wait::FirstRequests);
    }

    // Until the new tasks have all clients, some old ones remain anyway.
    trial
        .last_old_script
        .filter(|at| now.distance(*at) < OPEN_PAGE_WAIT)?;
    let ready = Vec::from_iter(
        healthy(state, service, true).filter_map(|task| task.healthy_since.or(task.running_since)),
    );
    let has_all_clients = ready.len() >= service.spec.desired_count as usize
        && !service.primary().progress.side_by_side;
    let has_failed = service.deployments[1].rollout_state == RolloutState::Failed;
    (has_all_clients && !has_failed && now.distance(*ready.iter().max()?) < MAX_OPEN_PAGE_WAIT)
        .then_some(Wait::OpenPages)
}

pub(super) fn outcome(
    state: &ClusterState,
    service: &Service,
    trial: Option<&Trial>,
    now: Timestamp,
) -> Outcome {
    if !service.fails_on_errors() {
        return Outcome::Passing;
    }
    let has_old_tasks = has_old_tasks(state, service);
    let outcome = trial.map_or(Outcome::Passing, |trial| {
        trial.judge(has_old_tasks, service.spec.rollout.analysis, now)
    });
    if outcome != Outcome::Passing || trial.is_some_and(|trial| trial.has_worked) {
        return outcome;
    }

    // A retry must not succeed just because it happens at a quiet time.
    let ready_since = healthy(state, service, true)
        .filter_map(|task| task.healthy_since.or(task.running_since))
        .min();
    match earlier_errors(state, service, now).zip(ready_since) {
        None => Outcome::Passing,
        Some((_, since)) if now.distance(since) < MAX_WAIT => Outcome::Undecided,
        Some((earlier, _)) => Outcome::Failed(Comparison {
            verdict: Verdict::TooFewRequests,
            ..earlier
        }),
    }
}

/// Returns the errors for which the last attempt to deploy the same definition and images has failed.
fn earlier_errors(state: &ClusterState, service: &Service, now: Timestamp) -> Option<Comparison> {
    let content = |deployment: &Deployment| {
        state
            .task_definitions
            .get(&deployment.task_definition)
            .map(|definition| &definition.content)
    };
    let (attempt, _) = service
        .all_deployments(now)
        .skip(1)
        .take(EARLIER_DEPLOYMENTS)
        .find(|(deployment, _)| !deployment.rolls_back)?;
    let Some(Failure::Worse(comparison)) = attempt.failure else {
        return None;
    };
    let is_same = attempt.images == service.primary().images
        && content(attempt) == content(service.primary());
    (is_same && comparison.verdict != Verdict::Slower).then_some(comparison)
}

/// After a crash loop, a fix or a retry counts only once a task has run for longer than the crashed ones. `None` if that does not apply.
fn outlives_crashes(state: &ClusterState, service: &Service, now: Timestamp) -> Option<bool> {
    service.min_ready()?;
    let recent = service.all_deployments(now).take(1 + EARLIER_DEPLOYMENTS);
    let loops = recent
        .map(|(deployment, _)| crashes::of_deployment(state, service, deployment))
        .filter(|all| crashes::is_loop(all));
    let needed = loops
        .filter_map(|all| Some(all.last()?.time_to_outlive()))
        .max()?;

    // Without a circuit breaker, crashing tasks would count as progress for ever.
    let oldest = healthy(state, service, true)
        .filter_map(|task| task.running_since)
        .min()?;
    (now.distance(service.primary().created_at) < crashes::WATCH_TIME)
        .then(|| now.distance(oldest) >= needed)
}

/// Returns the tasks whose responses their agents count, because no load balancer reads them.
#[must_use]
pub fn observed_tasks<'a>(state: &'a ClusterState, service: &'a Service) -> Vec<&'a Task> {
    if !service.fails_on_errors()
        || service
            .spec
            .target_groups()
            .any(|group| state.is_http_group(group))
    {
        return Vec::new();
    }
    let mut tasks = Vec::from_iter(healthy(state, service, true));
    if !tasks.is_empty() {
        let all = state.live_tasks_of(&service.id).map(AsRef::as_ref);
        tasks.extend(all.filter(|task: &&Task| {
            !service.is_primary(task) && task.last_status >= LastStatus::Running
        }));
    }
    tasks
}

fn has_old_tasks(state: &ClusterState, service: &Service) -> bool {
    healthy(state, service, false).next().is_some()
}

fn healthy<'a>(
    state: &'a ClusterState,
    service: &'a Service,
    is_new: bool,
) -> impl Iterator<Item = &'a Task> {
    let tasks = state.live_tasks_of(&service.id).map(AsRef::as_ref);
    tasks.filter(move |task| {
        service.is_primary(task) == is_new && passes_checks(state, service, task)
    })
}

//! The reasons for which a deployment with healthy tasks does not end yet, or keeps its old tasks. Each wait is bounded, and counts as progress.

use std::collections::BTreeMap;
use std::time::Duration;

use strum::Display;

use super::evidence::Evidence;
use super::trial::{MAX_WAIT, Outcome};
use super::{crashes, probation};
use crate::fitness::passes_checks;
use crate::state::keys::ServiceKey;
use crate::state::service::comparison::{Comparison, Verdict};
use crate::state::service::{Deployment, Failure, RolloutState, Service, Withheld};
use crate::state::task::{Container, LastStatus, Task};
use crate::{ClusterState, Timestamp, stopping, wording};

/// How long the old tasks stay after a browser has last loaded a script from them, and at most.
const OPEN_PAGE_WAIT: Duration = Duration::from_secs(30);
const MAX_OPEN_PAGE_WAIT: Duration = Duration::from_mins(2);
/// How long clients get to move their pooled connections to the new tasks.
const FIRST_REQUEST_WAIT: Duration = Duration::from_secs(5);
/// How long agents count the responses on plain ports before a service that stops first loses its old task.
const BASELINE_WAIT: Duration = Duration::from_secs(3);
const PROGRESS_TIMEOUT: Duration = Duration::from_mins(10);
/// CloudFormation's limit for a resource.
const MAX_PROGRESS_TIMEOUT: Duration = Duration::from_hours(3);
/// Reaches past a rollback to the deployment that it undid.
const EARLIER_DEPLOYMENTS: usize = 2;

/// Its text completes "waiting for".
#[derive(Debug, Clone, Copy, PartialEq, Eq, Display)]
pub enum Wait {
    #[strum(serialize = "the other changed services to become ready")]
    Dependencies,
    #[strum(serialize = "a sample of the old version's responses")]
    Baseline,
    #[strum(serialize = "more requests, because this version has failed some")]
    Errors,
    #[strum(serialize = "the new tasks to outlive those that crashed")]
    Crashes,
    #[strum(serialize = "open pages to load their scripts from the old tasks")]
    OpenPages,
    #[strum(serialize = "the first requests to the new tasks")]
    FirstRequests,
    #[strum(serialize = "the old tasks to finish their work")]
    Stopping,
    #[strum(serialize = "the new tasks to run for 40 s, because they have no health check")]
    Probation,
}

#[must_use]
pub fn current(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Wait> {
    if !service.is_changing_version() {
        return None;
    }
    hold(state, service, evidence, now)
        .or_else(|| is_stopping_old_tasks(state, service, now).then_some(Wait::Stopping))
}

/// Returns whether an old task is stopping, and still has time for that.
pub(crate) fn is_stopping_old_tasks(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
) -> bool {
    state.live_tasks_of(&service.id).any(|task| {
        !service.is_primary(task) && stopping::is_within_grace(state, service, task, now)
    })
}

/// Returns whether the old tasks of a completed deployment should have stopped long ago.
pub(crate) fn is_retirement_overdue(
    state: &ClusterState,
    service: &Service,
    now: Timestamp,
) -> bool {
    service.is_retiring()
        && now.distance(service.primary().updated_at) > PROGRESS_TIMEOUT
        && !is_stopping_old_tasks(state, service, now)
}

/// Returns why the new tasks may not replace the old ones yet.
pub(super) fn hold(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Wait> {
    if service.is_retiring() {
        let is_in_doubt = probation::retiring(state, service, now).is_some()
            && outcome(state, service, evidence, now) != Outcome::Passing;
        return is_in_doubt
            .then_some(Wait::Errors)
            .or_else(|| open_pages(state, service, evidence, now));
    }
    service
        .deployment_in_progress()
        .filter(|_| service.deployments.len() > 1)?;
    match service.primary().withheld {
        Some(Withheld::Dependencies) => return Some(Wait::Dependencies),
        Some(Withheld::Control) => return Some(Wait::Errors),
        None if needs_baseline(state, service, now) => return Some(Wait::Baseline),
        None => {}
    }
    if outlives_crashes(state, service, now) == Some(false) {
        return Some(Wait::Crashes);
    }

    if outcome(state, service, evidence, now) != Outcome::Passing
        || old_image(state, service).is_some()
    {
        return Some(Wait::Errors);
    }

    if has_old_tasks(state, service) {
        return open_pages(state, service, evidence, now);
    }
    let untried_since = evidence.trial.untried_since()?;
    (now.distance(untried_since) < FIRST_REQUEST_WAIT).then_some(Wait::FirstRequests)
}

fn open_pages(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Option<Wait> {
    let last_script = evidence.trial.last_old_script?;
    if now.distance(last_script) >= OPEN_PAGE_WAIT || !has_old_tasks(state, service) {
        return None;
    }

    // Until the new tasks have all clients, some old ones remain anyway.
    let ready = Vec::from_iter(
        healthy(state, service, true).filter_map(|task| task.healthy_since.or(task.running_since)),
    );
    let has_all_clients = ready.len() >= service.spec.desired_count as usize
        && !service.primary().progress.side_by_side;
    let has_failed = service.deployments[1].rollout_state == RolloutState::Failed;
    (has_all_clients && !has_failed && now.distance(*ready.iter().max()?) < MAX_OPEN_PAGE_WAIT)
        .then_some(Wait::OpenPages)
}

/// Returns for how long a deployment may make no progress. The default covers the start time that the service allows its tasks.
pub(crate) fn progress_timeout(service: &Service) -> Duration {
    let grace = Duration::from_secs(service.spec.health_check_grace_period_seconds.into());
    let default = grace.clamp(PROGRESS_TIMEOUT, MAX_PROGRESS_TIMEOUT);
    service.primary().terms.progress_timeout.unwrap_or(default)
}

/// Load balancers count all the time, but agents only during a deployment.
fn needs_baseline(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    let has_plain_ports =
        |front: &Service| !front.spec.load_balancers.is_empty() && !state.serves_http(front);
    service.is_restarting()
        && service.fails_on_errors()
        && service.min_ready().is_some()
        && now.distance(service.primary().created_at) < BASELINE_WAIT
        && state
            .fronts_of(service)
            .chain([service])
            .any(has_plain_ports)
}

/// Returns the error of a pull after which a host has started its cached image, if a new task therefore runs only the old images.
pub(crate) fn old_image<'a>(state: &'a ClusterState, service: &Service) -> Option<&'a str> {
    let deployment = state
        .guarded_deployment(service)
        .filter(|own| !own.terms.ignores_errors)?;
    let source = service.find_deployment(deployment.source?)?;
    let is_old = |container: &Container| {
        source
            .images
            .iter()
            .any(|image| Some(&image.digest) == container.image_digest.as_ref())
    };

    let tasks = state.live_tasks_of(&service.id);
    let unchanged =
        tasks.filter(|task| service.is_primary(task) && task.containers.iter().all(is_old));
    unchanged
        .flat_map(|task| &task.containers)
        .find_map(|container| {
            container
                .reason
                .as_ref()?
                .strip_prefix(wording::CACHED_IMAGE_WARNING)
        })
}

/// Judges the errors of the service and of its site.
pub(crate) fn outcome(
    state: &ClusterState,
    service: &Service,
    evidence: &Evidence,
    now: Timestamp,
) -> Outcome {
    if !service.fails_on_errors() {
        return Outcome::Passing;
    }
    let has_old_tasks = has_old_tasks(state, service);
    let analysis = service.spec.rollout.analysis;
    let own = evidence.trial.judge(has_old_tasks, analysis, now);
    // A completed deployment's tasks are never withheld, so the site gets no new control. An earlier one cannot rule out an outage.
    let site = if has_old_tasks && service.is_retiring() {
        Outcome::Passing
    } else {
        evidence.site.judge(has_old_tasks, analysis, now)
    };
    let outcome = match (own, site) {
        (Outcome::Failed(_), _) | (_, Outcome::Passing) => own,
        (Outcome::Passing | Outcome::Undecided, Outcome::Failed(_) | Outcome::Undecided) => site,
    };
    let has_worked = evidence.trial.has_worked
        || evidence.site.has_worked && service.spec.load_balancers.is_empty();
    if outcome != Outcome::Passing || has_worked || service.is_retiring() {
        return outcome;
    }

    // A retry must not succeed just because it happens at a quiet time.
    match earlier_errors(state, service, now).zip(ready_since(state, service)) {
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
    service
        .min_ready()
        .filter(|_| !service.primary().terms.ignores_errors)?;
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

/// Returns the running tasks whose responses their agents count, because no load balancer reads them.
#[must_use]
pub fn observed_tasks(state: &ClusterState) -> Vec<(&Service, &Task)> {
    let mut services = BTreeMap::new();
    for service in state
        .services
        .find(ServiceKey::Unsettled)
        .filter(|service| service.fails_on_errors())
    {
        services.extend(state.fronts_of(service).map(|front| (&front.id, front)));
        if service.is_restarting() || ready_since(state, service).is_some() {
            services.insert(&service.id, service);
        }
    }

    let unread = services
        .into_values()
        .filter(|service| !state.serves_http(service));
    Vec::from_iter(unread.flat_map(|service| {
        let tasks =
            state
                .live_tasks_of(&service.id)
                .filter(|task| match service.is_primary(task) {
                    true => {
                        passes_checks(state, service, task)
                            && service.primary().withheld != Some(Withheld::Dependencies)
                    }
                    false => task.last_status >= LastStatus::Running,
                });
        tasks.map(move |task| (service, task.as_ref()))
    }))
}

/// Returns since when the primary deployment has had a ready task.
pub(super) fn ready_since(state: &ClusterState, service: &Service) -> Option<Timestamp> {
    healthy(state, service, true)
        .filter_map(|task| task.healthy_since.or(task.running_since))
        .min()
}

pub(super) fn has_old_tasks(state: &ClusterState, service: &Service) -> bool {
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

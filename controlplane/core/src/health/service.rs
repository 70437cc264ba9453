//! The health of a service. Only tasks that pass their checks count, and errors seen by clients override those checks.

use std::collections::BTreeSet;
use std::time::Duration;

use super::cause::{Cause, fingerprint};
use super::{Health, Kind, RECENT, Row, Traffic, sentence, task};
use crate::advice::Step;
use crate::deployment::{crashes, losses};
use crate::fitness::{first_start, passes_checks};
use crate::id::subject::Subject;
use crate::network::names;
use crate::state::service::{Failure, Service, ServiceStatus};
use crate::state::task::LastStatus;
use crate::state::volume::Phase;
use crate::{ClusterState, Timestamp, wording};

/// Fewer errors in a minute are noise.
const MIN_ERRORS: f64 = 5.0;
const DEGRADED_FROM_PERCENT: f64 = 1.0;
const DOWN_FROM_PERCENT: f64 = 90.0;
const MAX_WARNINGS: usize = 3;
const MAX_MOVE: Duration = Duration::from_mins(30);
const MAX_START_AFTER_MOVE: Duration = Duration::from_mins(5);

/// The inputs that determine a service's health.
#[derive(Debug, Clone, Copy, Default)]
struct Facts {
    desired: usize,
    serving: usize,
    /// Whether it is expected to have no task yet, as during its first deployment or the move of its volume.
    is_new: bool,
    /// Whether it is being deployed or deleted.
    is_changing: bool,
    has_trouble: bool,
    /// Whether requests fail, regardless of task health checks.
    is_unreachable: bool,
}

impl Facts {
    fn health(self) -> Health {
        let is_out = self.serving == 0 && (self.has_trouble || !self.is_new);
        if self.desired == 0 && self.serving == 0 {
            Health::Idle
        } else if is_out || self.is_unreachable {
            Health::Down
        } else if self.has_trouble {
            Health::Degraded
        } else if self.is_changing || self.serving != self.desired {
            Health::Changing
        } else {
            Health::Healthy
        }
    }
}

/// Counts the tasks of a service that are known to run, and those that last ran on a host whose agent is not connected.
///
/// A task on such a host counts as running while load balancers find it healthy.
#[must_use]
pub fn running_tasks(state: &ClusterState, service: &Service) -> (usize, usize) {
    let is_checked =
        !service.spec.load_balancers.is_empty() && !state.load_balancer_nodes.is_empty();
    let (mut running, mut unreachable) = (0, 0);
    let tasks = state.live_tasks_of(&service.id);
    for task in tasks.filter(|task| task.last_status == LastStatus::Running) {
        let is_connected = state.is_connected(&task.container_instance);
        if is_connected || (is_checked && passes_checks(state, service, task)) {
            running += 1;
        } else {
            unreachable += 1;
        }
    }
    (running, unreachable)
}

/// Returns `None` for a deleted service.
#[must_use]
pub fn row(
    state: &ClusterState,
    service: &Service,
    traffic: Traffic,
    now: Timestamp,
) -> Option<Row> {
    if service.status == ServiceStatus::Inactive {
        return None;
    }
    let (id, spec) = (&service.id, &service.spec);
    let is_balanced = !spec.load_balancers.is_empty();
    let lacks_balancer = is_balanced && state.load_balancer_nodes.is_empty();
    let (mut serving, mut hosts, mut of_task) = (0, BTreeSet::new(), None);
    let (mut warnings, mut causes) = (Vec::new(), Vec::new());
    for one in state.live_tasks_of(id) {
        let host = state.container_instances.get(&one.container_instance);
        // Load balancer health checks still work while a task's agent is disconnected.
        match host.filter(|host| {
            ((is_balanced && !lacks_balancer) || host.agent_connected)
                && passes_checks(state, service, one)
        }) {
            Some(host) => {
                serving += 1;
                warnings.extend(task::warning(one).filter(|_| warnings.len() < MAX_WARNINGS));
                let sentences = one
                    .check_warning()
                    .into_iter()
                    .flat_map(|text| text.split(". "));
                causes.extend(
                    sentences.map(|text| (Cause::Warning(fingerprint(text)), sentence(text))),
                );
                hosts.insert((&host.id, &host.host_name));
            }
            None => of_task = of_task.or_else(|| task::trouble(state, one, now)),
        }
    }
    if let Some(text) = of_task
        .as_mut()
        .filter(|_| first_start::is_under_way(state, service))
    {
        text.push_str(
            " It is not replaced, because this first start may be initializing its data.",
        );
    }

    for loss in losses::after_verdict(state, service, RECENT, now) {
        let text = format!("After the deployment of {}, {loss}.", spec.task_definition);
        causes.push((Cause::Warning(fingerprint(&loss)), text.clone()));
        warnings.push(text);
    }

    let errors = error_percent(traffic);
    let lacks_primary = serving > 0
        && names::has_primary_check(state, service)
        && names::primary_task(state, service).is_none();
    let (crash_loop, remedy) = crash_loop(state, service, now).unzip();
    causes.extend(crash_loop.clone().map(|text| (Cause::CrashLoop, text)));
    let troubles = [
        crash_loop,
        lacks_primary.then(|| "No task passes the primary check.".to_owned()),
        lacks_balancer.then(|| {
            "No load balancer is connected; `ctl load-balancer run` starts one.".to_owned()
        }),
        errors.map(|percent| format!("{percent:.0} % of its requests failed in the last minute.")),
(service.dormancy.failed > 0).then(|| "A task failed, and its restart policy does not replace it. `ctl up` starts it again.".to_owned()),
        trouble_of_deployments(service, now),
        of_task,
    ];
    let has_failures = troubles.iter().any(Option::is_some);
    let mut sentences: Vec<_> = troubles.into_iter().flatten().chain(warnings).collect();
    let has_failed_task = service
        .primary()
        .failed_at
        .is_some_and(|at| now.distance(at) < RECENT);
    let deploys = service.deployment_in_progress().is_some();
    let facts = Facts {
        desired: (spec.desired_count + service.dormancy.failed) as usize,
        serving,
        // A service that is waking up holds its requests.
        is_new: (deploys && service.completed.is_empty())
            || state.idle_timeout(service).is_some()
            || serving == 0 && restarts_with_volume(state, service, now),
        is_changing: deploys || service.status == ServiceStatus::Draining,
        has_trouble: !sentences.is_empty()
            || has_failed_task
            || service.problem.is_some()
            || service.failed_starts > 0,
        is_unreachable: lacks_balancer
            || lacks_primary
            || errors.is_some_and(|percent| percent >= DOWN_FROM_PERCENT),
    };
    let health = facts.health();
    let reason = (health < Health::Healthy).then(|| {
        if health == Health::Down && sentences.is_empty() && running_tasks(state, service).0 > 0 {
            sentences.push("No task has passed its health checks yet.".to_owned());
        }
        sentences.push(Subject::Service(id.service.clone()).summary(state, &id.cluster));
        // The summary only mentions a failure until the service is steady again.
        let failure = service
            .primary()
            .newest_failure
            .as_ref()
            .filter(|_| has_failed_task && service.steady);
        sentences.extend(failure.map(|why| {
            format!(
                "A task has failed recently: {}",
                sentence(&wording::event(why))
            )
        }));
        sentences.join(" ")
    });

    let fails = has_failures || has_failed_task || service.failed_starts > 0;
    let has_no_place = service.problem.is_some() && service.failed_starts == 0;
    causes.extend(
        reason
            .iter()
            .filter(|_| fails)
            .map(|text| (Cause::Failures, text.clone())),
    );
    causes.extend(
        reason
            .iter()
            .filter(|_| has_no_place)
            .map(|text| (Cause::Placement, text.clone())),
    );

    let only_host = hosts
        .first()
        .filter(|_| hosts.len() == 1 && !spec.settings.is_daemon());
    let detail = match service
        .dormancy
        .reason()
        .filter(|_| spec.desired_count == 0)
    {
        Some(reason) => format!("{reason}, {}", spec.task_definition),
        None => format!(
            "{serving} of {} tasks, {}",
            spec.desired_count, spec.task_definition
        ),
    };
    Some(Row {
        health,
        reason,
        remedy,
        causes,
        risk: only_host.map(|(_, host)| format!("All its tasks run on {host}.")),
        ..Row::healthy(
            Kind::Service,
            Some(&id.cluster),
            id.service.as_str(),
            detail,
        )
    })
}

/// Returns whether a move or a restore has stopped the service's tasks, and is not overdue.
fn restarts_with_volume(state: &ClusterState, service: &Service, now: Timestamp) -> bool {
    let volumes = state
        .task_definitions
        .get(&service.spec.task_definition)
        .map(|definition| definition.shared_volumes(&service.id.cluster, None));
    volumes.unwrap_or_default().iter().any(|id| {
        let is_stopped = state.job_of(id).is_some_and(|job| {
            matches!(job.phase, Phase::Stopping | Phase::Finishing)
                && now.distance(job.started_at) < MAX_MOVE
        });
        let is_starting = state.volumes.get(id).is_some_and(|volume| {
            let protection = &volume.protection;
            (protection.restored_at.is_some() || !protection.former_hosts.is_empty())
                && protection
                    .changed_at
                    .is_some_and(|at| now.distance(at) < MAX_START_AFTER_MOVE)
        });
        is_stopped || is_starting
    })
}

/// Blames a crash loop on the deployment or release before it, if there is a version to return to.
fn crash_loop(state: &ClusterState, service: &Service, now: Timestamp) -> Option<(String, Step)> {
    let primary = service.primary();
    primary
        .source
        .and(primary.failed_at)
        .filter(|at| now.distance(*at) < RECENT)?;

    let (change, remedy) = if let Some(release) = state.release_of_primary(service) {
        crashes::loop_after(state, service, release.finished_at?)?;
        (
            release.id.to_string(),
            Step::RollBackProject(release.id.cluster.clone(), release.id.project.clone()),
        )
    } else {
        crashes::loop_after(state, service, primary.updated_at)?;
        (
            format!("the deployment of {}", primary.task_definition),
            Step::RollBackService(service.id.clone()),
        )
    };
    let reason = format!("Its tasks keep crashing since {change}. To undo it, run {remedy}.");
    Some((reason, remedy))
}

fn error_percent(Traffic { requests, errors }: Traffic) -> Option<f64> {
    let percent = 100.0 * errors / requests.max(errors);
    (errors >= MIN_ERRORS && percent >= DEGRADED_FROM_PERCENT).then_some(percent)
}

/// Reports deployment problems. An automatic rollback ends in a steady state, but must not look like a success.
fn trouble_of_deployments(service: &Service, now: Timestamp) -> Option<String> {
    let primary = service.primary();
    if let Some(failure) = &primary.failure {
        return Some(format!(
            "The deployment of {} has failed: {failure}.",
            primary.task_definition
        ));
    }
    if let Some(comparison) = primary.comparison
        && comparison.verdict.is_worse()
        && (service.deployment_in_progress().is_some() || now.distance(primary.updated_at) < RECENT)
    {
        return Some(format!("{} {comparison}.", primary.task_definition));
    }
    let (undone, _) = service.all_deployments(now).nth(1)?;
    let failure = undone
        .failure
        .as_ref()
        .filter(|failure| **failure != Failure::Stopped)?;
    (undone.rolled_back_by == Some(primary.id) && now.distance(undone.updated_at) < RECENT)
        .then(|| format!("{} was rolled back: {failure}.", undone.task_definition))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn health(change: fn(&mut Facts)) -> Health {
        let mut facts = Facts {
            desired: 2,
            serving: 2,
            ..Facts::default()
        };
        change(&mut facts);
        facts.health()
    }

    #[test]
    fn a_service_is_healthy_only_when_nothing_is_wrong_or_under_way() {
        assert_eq!(health(|_| {}), Health::Healthy);
        assert_eq!(health(|it| it.serving = 1), Health::Changing);
        assert_eq!(health(|it| it.is_changing = true), Health::Changing);
        assert_eq!(health(|it| it.has_trouble = true), Health::Degraded);
        assert_eq!(health(|it| it.is_unreachable = true), Health::Down);
    }

    #[test]
    fn a_service_without_tasks_is_down_unless_it_is_new_or_wants_none() {
        assert_eq!(health(|it| it.serving = 0), Health::Down);
        assert_eq!(health(|it| (it.serving, it.desired) = (0, 0)), Health::Idle);
        assert_eq!(
            health(|it| (it.serving, it.is_new) = (0, true)),
            Health::Changing
        );
        assert_eq!(
            health(|it| (it.serving, it.is_new, it.has_trouble) = (0, true, true)),
            Health::Down
        );
    }

    #[test]
    fn a_few_errors_are_no_trouble() {
        let of = |(requests, errors)| error_percent(Traffic { requests, errors });
        let minutes = [(0.0, 0.0), (4.0, 4.0), (1000.0, 9.0), (1000.0, 10.0)];
        assert_eq!(minutes.map(of), [None, None, None, Some(1.0)]);
    }
}

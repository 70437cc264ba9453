//! Decides the next action of a running release. See docs/design/0038-releases.md.
//!
//! ```text
//! Running ──► Succeeded
//!    ├──────► RollingBack ──► RolledBack
//!    │             └────────► Failed
//!    ├──────► Failed          there is nothing to return to, or rollback is off
//!    └──────► Superseded
//! ```

mod crashes;
pub mod databases;
pub mod goal;
mod job;
pub mod rollback;
pub mod variables;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::Range;

use crate::deployment::evidence::Evidence;
use crate::deployment::waits;
use crate::id::{TaskDefinitionId, TaskId};
use crate::state::release::{Cause, Failure, Kind, Progress, Release, Status, Step, Verb};
use crate::state::service::ServiceStatus;
use crate::verdict::{self, Change, Verdict, Witness};
use crate::{ClusterState, Timestamp};
pub use crashes::mark_crash_loops;

#[derive(Debug, PartialEq, Eq)]
pub enum Next {
    Wait(Wait),
    /// Apply these steps in one write.
    Apply(Range<usize>),
    /// Stop these tasks, because the next step is a job that writes to their data.
    StopForJob(Vec<TaskId>),
    /// Record in the project that this revision of a job has succeeded.
    CompleteJob(TaskDefinitionId),
    /// Plan a rollback, and start it.
    RollBack(Failure),
    Record(Progress),
}

#[derive(Debug, PartialEq, Eq)]
pub enum Wait {
    Restore,
    Job(TaskId),
    /// A job that another release or an older client has started.
    EarlierJob(crate::advice::Step),
    /// Describes a job whose host is lost.
    LostJob(String),
    Deployments(Vec<String>),
    Stop(String),
}

impl fmt::Display for Wait {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Restore => write!(formatter, "the restore of the control plane"),
            Self::Job(task) => write!(formatter, "the job in task {task}"),
            Self::EarlierJob(stop) => {
                write!(formatter, "an earlier release's job, which {stop} cancels")
            }
            Self::LostJob(description) => write!(formatter, "the job in {description}"),
            Self::Deployments(services) => {
                write!(formatter, "the deployment of {}", services.join(", "))
            }
            Self::Stop(service) => write!(formatter, "the tasks of {service} to stop"),
        }
    }
}

#[must_use]
pub fn next(state: &ClusterState, release: &Release, witness: Witness<'_>, now: Timestamp) -> Next {
    if state.is_being_restored() {
        return Next::Wait(Wait::Restore);
    }
    if let Some(job) = &release.job {
        return job::next(state, release, job, now);
    }
    let step = release
        .steps
        .get(release.next)
        .filter(|step| !step.is_final);
    let (mut pending, mut failures, mut is_blocked) = (Vec::new(), Vec::new(), false);
    for (name, member) in &release.services {
        let is_changed = member.deployment.is_some();
        let is_awaited = step.map_or(is_changed, |step| step.waits_for.contains(name));
        if !is_changed && !is_awaited {
            continue;
        }
        match judge(state, release, name, witness, now) {
            Verdict::Succeeded => continue,
            Verdict::Retiring(_) if !needs_retirement(state, release, name) => continue,
            Verdict::Running | Verdict::Waiting(_) | Verdict::Retiring(_) => {
                pending.push(name.clone());
            }
            Verdict::Failed(failure) if rolls_back(state, release, &failure) => {
                return Next::RollBack(failure);
            }
            Verdict::Failed(failure) => failures.push(failure),
        }
        is_blocked |= is_awaited;
    }
    match step {
        _ if is_blocked && pending.is_empty() => Next::Record(Progress::End(failures)),
        _ if is_blocked => Next::Wait(Wait::Deployments(pending)),
        Some(step) => obstacle(state, release, step, now)
            .map(Next::Wait)
            .or_else(|| job::stop_writers(state, release, step))
            .unwrap_or_else(|| Next::Apply(next_write(release))),
        None if release.next < release.steps.len() => await_retirement(state, release, now)
            .map_or(Next::Apply(release.next..release.steps.len()), Next::Wait),
        // The next release may create these services again.
        None => {
            let mut deleted = release
                .steps
                .iter()
                .filter(|step| step.verb == Verb::Delete);
            let draining = deleted.find_map(|step| obstacle(state, release, step, now));
            draining.map_or(Next::Record(Progress::End(Vec::new())), Next::Wait)
        }
    }
}

fn judge(
    state: &ClusterState,
    release: &Release,
    name: &str,
    witness: Witness<'_>,
    now: Timestamp,
) -> Verdict {
    let change = Change {
        service: &release.id.service(name),
        deployment: release.services[name].deployment,
        began: release.created_at,
        progress_timeout: Some(release.progress_timeout),
    };
    verdict::judge(state, change, witness, now)
}

/// Returns whether the release's next action would take something from a service's old tasks: a removed service, a restriction, or the
/// route to their target group. After its success, the user may also revoke the earlier value of a secret.
fn needs_retirement(state: &ClusterState, release: &Release, name: &str) -> bool {
    match release.steps.get(release.next) {
        Some(step) => step.is_final,
        None => {
            let service = state.services.get(&release.id.service(name));
            release.replaces_a_secret()
                || service.is_some_and(|service| !service.primary().terms.moved_routes.is_empty())
        }
    }
}

/// A target group's new health check is part of the revision, so it is written together with its service.
fn next_write(release: &Release) -> Range<usize> {
    let steps = &release.steps[release.next..];
    let is_check =
        |step: &Step| step.kind == Kind::TargetGroup && step.verb == Verb::Change && !step.is_final;
    let checks = steps[1..]
        .iter()
        .take_while(|step| steps[0].kind == Kind::Service && is_check(step));
    release.next..release.next + 1 + checks.count()
}

/// Decides the next action after the failure of this many steps.
#[must_use]
pub fn after_failure(
    state: &ClusterState,
    release: &Release,
    steps: usize,
    failure: Failure,
) -> Next {
    if release.status == Status::RollingBack {
        Next::Record(Progress::Skipped(steps, failure))
    } else if rolls_back(state, release, &failure) {
        Next::RollBack(failure)
    } else {
        Next::Record(Progress::End(vec![failure]))
    }
}

/// Returns the services that a release has not yet brought to their final revision.
#[must_use]
pub fn unfinished_services<'a>(
    state: &ClusterState,
    release: &'a Release,
    now: Timestamp,
) -> BTreeSet<&'a str> {
    let steps = release.pending_services();
    let deploying = release.services.iter().filter(|(name, member)| {
        member.deployment.is_some()
            && !matches!(
                judge(state, release, name, &|_| Evidence::default(), now),
                Verdict::Succeeded | Verdict::Retiring(_)
            )
    });
    steps
        .map(|step| step.name.as_str())
        .chain(deploying.map(|(name, _)| name.as_str()))
        .collect()
}

fn rolls_back(state: &ClusterState, release: &Release, failure: &Failure) -> bool {
    let is_wanted = match failure.cause {
        Cause::Rejected(_) | Cause::Job => true,
        Cause::Deployment | Cause::Exited | Cause::Timeout => {
            let service = state.services.get(&release.id.service(&failure.name));
            // An alarm or a user can roll back a service whose circuit breaker would not.
            service
                .is_some_and(|service| !rollback::is_off(service) || service.primary().rolls_back)
        }
        // A rollback would work against that client.
        Cause::Replaced => false,
    };
    is_wanted && release.status == Status::Running && release.baseline.is_some()
}

fn obstacle(state: &ClusterState, release: &Release, step: &Step, now: Timestamp) -> Option<Wait> {
    if step.kind == Kind::Job {
        let earlier = state.awaited_job(release);
        return earlier
            .map(|task| job::wait(state, task, false))
            .or_else(|| await_retirement(state, release, now));
    }
    let service = state.services.get(&release.id.service(&step.name))?;
    (step.kind == Kind::Service && service.status == ServiceStatus::Draining)
        .then(|| Wait::Stop(step.name.clone()))
}

/// Waits for the tasks that an earlier release has replaced. They may still use an older schema, or a service that this release removes.
fn await_retirement(state: &ClusterState, release: &Release, now: Timestamp) -> Option<Wait> {
    let is_stopping = |name: &&String| {
        let service = state.services.get(&release.id.service(name));
        service.is_some_and(|service| {
            service.is_retiring() && waits::is_stopping_old_tasks(state, service, now)
        })
    };
    let name = release.services.keys().find(is_stopping)?;
    Some(Wait::Stop(name.clone()))
}

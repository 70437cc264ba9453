//! Health of unattended jobs: scheduled tasks, backups and message delivery.

use super::{Health, Kind, Row, Rows, sentence};
use crate::ClusterState;
use crate::advice::Step;
use crate::state::author::Automation;
use crate::state::document::host_patch::HostPatch;
use crate::state::document::notification::Channel;
use crate::state::document::{backup_schedule, readable};
use crate::state::keys::ReleaseKey;
use crate::state::release::{Release, Status};
use crate::state::schedule::outcome::{Outcome, RunReport, outcome, run_reports};
use crate::state::schedule::{Schedule, ScheduleId};

pub(crate) const BACKUPS: &str = "backups";

/// Returns only the jobs that have a problem.
pub(super) fn rows(state: &ClusterState) -> impl Iterator<Item = Row> {
    let schedules = state
        .schedules
        .iter()
        .filter_map(|(id, entry)| schedule(state, id, entry));
    let backups = readable::<backup_schedule::Schedule>(state)
        .into_iter()
        .filter_map(|backup| Some(failed(Kind::Backup, BACKUPS, &backup.failure?.1)));
    let channels = readable::<Channel>(state)
        .into_iter()
        .filter_map(|channel| {
            Some(failed(
                Kind::ControlPlane,
                &channel.title(),
                &format!("Delivery to {} fails: {}", channel.target, channel.failure?),
            ))
        });
    let topics = crate::state::document::sns::problems(state)
        .into_iter()
        .map(|(name, reason)| failed(Kind::ControlPlane, &format!("SNS topic {name}"), &reason));
    let rules = readable::<crate::state::document::event_rule::EventRule>(state)
        .into_iter()
        .filter_map(|rule| {
            Some(failed(
                Kind::ControlPlane,
                &format!("event rule {}", rule.name),
                &rule.failure?,
            ))
        });
    let patching = HostPatch::newest(state)
        .and_then(|run| Some(failed(Kind::ControlPlane, "host patching", &run.failure?)));
    schedules
        .chain(patching)
        .chain(backups)
        .chain(channels)
        .chain(topics)
        .chain(rules)
        .chain(
            state
                .releases
                .find(ReleaseKey::Failed)
                .filter_map(|release| unfinished_release(state, release)),
        )
        .chain(
            state
                .releases
                .find(ReleaseKey::Active)
                .filter_map(|release| blocked_release(state, release)),
        )
}

fn blocked_release(state: &ClusterState, release: &Release) -> Option<Row> {
    let job = state.awaited_job(release)?;
    let lost = state.unknown_outcome(job)?;
    let reason = format!("Release {} waits for the job in {lost}", release.id.number);
    Some(project_problem(release, &reason, job.stop_step()))
}

fn project_problem(release: &Release, reason: &str, remedy: Step) -> Row {
    let id = &release.id;
    Row {
        cluster: Some(id.cluster.clone()),
        project: Some(id.project.clone()),
        remedy: Some(remedy),
        ..failed(
            Kind::ControlPlane,
            &format!("project {}", id.project),
            reason,
        )
    }
}

/// A project has a problem while its newest release is neither complete nor undone.
fn unfinished_release(state: &ClusterState, release: &Release) -> Option<Row> {
    let id = &release.id;
    if release.status != Status::Failed || release.baseline.is_none() {
        return None;
    }
    state
        .unfinished_release(&id.cluster, &id.project)
        .filter(|current| current.id == *id)?;
    let remedy = Step::RollBackProject(id.cluster.clone(), id.project.clone());
    let reason = format!(
        "Release {} failed and was not undone, so the services may run different versions ({}). Run `ctl up` or {remedy}",
        id.number,
        release.failures.last()?
    );
    Some(project_problem(release, &reason, remedy))
}

/// The row of a schedule or rule replaces the one about its last run, so that a refusal is one problem.
pub(super) fn refused(automation: &Automation, reason: &str) -> Row {
    let reason = format!("{}: {reason}", automation.consequence());
    let row = if let Automation::Schedule(id) = automation {
        failed(Kind::Schedule, &id.name, &reason)
    } else if let Automation::RuleTarget { rule, .. } = automation {
        failed(Kind::ControlPlane, &format!("event rule {rule}"), &reason)
    } else {
        failed(Kind::ControlPlane, &automation.to_string(), &reason)
    };
    Row {
        cluster: automation.cluster(),
        ..row
    }
}

fn failed(kind: Kind, name: &str, reason: &str) -> Row {
    Row::healthy(kind, None, name, String::new()).unless(Health::Degraded, Some(sentence(reason)))
}

/// A schedule has a problem from a failed run until a later run succeeds, a user acknowledges the run, or the schedule is paused.
fn schedule(state: &ClusterState, id: &ScheduleId, schedule: &Schedule) -> Option<Row> {
    let problem = |reason: &str, failed_task| Row {
        cluster: Some(id.cluster.clone()),
        detail: schedule.expression.clone(),
        failed_task,
        ..failed(Kind::Schedule, &id.name, reason)
    };
    let blocking = schedule.blocking_task(state).filter(|_| !schedule.paused);
    if let Some(lost) = blocking.and_then(|task| state.unknown_outcome(task)) {
        let row = problem(&format!("Its runs are skipped because of {lost}"), None);
        return Some(row.with_remedy(blocking.map(|task| task.stop_step())));
    }

    match schedule
        .runs
        .iter()
        .filter(|_| !schedule.paused)
        .find_map(|run| Some((run.due, outcome(state, schedule, run)?)))?
    {
        (_, Outcome::Succeeded) => None,
        (due, _) if schedule.acknowledged.contains(&due) => None,
        (_, Outcome::Failed(reason, failed_task)) => Some(problem(&reason, failed_task)),
    }
}

/// Adds a row for each schedule with unacknowledged failures, even if later runs have succeeded.
///
/// Only the console shows the added rows. An incident must resolve when the job works again, so that the next failure opens a new one.
pub fn add_unacknowledged_runs(state: &ClusterState, rows: &mut Rows) {
    for (id, schedule) in &state.schedules {
        let mut failures = run_reports(state, schedule);
        failures.retain(RunReport::needs_attention);
        let Some(newest) = failures.first() else {
            continue;
        };
        let reason = format!("An earlier run failed: {}", newest.reason);
        let row = Row {
            cluster: Some(id.cluster.clone()),
            ..failed(Kind::Schedule, &id.name, &reason)
        };
        rows.entry(row.key()).or_insert(row).detail = match failures.len() {
            1 => "1 failed run".to_owned(),
            count => format!("{count} failed runs"),
        };
    }
}

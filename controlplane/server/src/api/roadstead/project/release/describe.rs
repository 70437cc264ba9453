//! Converts plans and releases to the API's messages.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::deployment::evidence::Evidence;
use roadstead_core::id::TaskDefinitionId;
use roadstead_core::release::goal::Succession;
use roadstead_core::release::{self, Next};
use roadstead_core::state::document::project;
use roadstead_core::state::keys::ServiceKey;
use roadstead_core::state::release::configuration::{Source, VariableChange};
use roadstead_core::state::release::{Cause, Difference, Failure, Kind, Release, Status, Step};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::{LastStatus, StopCode};
use roadstead_core::{ClusterState, health};
use roadstead_project::arn::last_part;
use roadstead_project::{Action, Change, Current};
use roadstead_proto::console as wire;

use crate::api::roadstead::client::error_code;
use crate::clock;
use crate::convert::seconds;

pub(super) fn change(current: &Current, change: &Change) -> wire::ReleaseStep {
    // Another client, or an earlier release, may have left a deployment unfinished.
    let unchanged = current
        .services
        .get(&change.name)
        .filter(|_| change.kind == Kind::Service && change.action == Action::Keep);
    let unfinished = unchanged
        .and_then(|service| service.deployments.first())
        .filter(|primary| primary.rollout_state() != "COMPLETED");
    wire::ReleaseStep {
        kind: Some(change.kind.to_string()),
        name: Some(change.name.clone()),
        action: Some(change.action.verb().name().to_owned()),
        differences: differences(&change.all_differences()),
        deployment: unfinished.and_then(|primary| primary.id.clone()),
        task_definition: unfinished.map(|primary| last_part(primary.task_definition()).to_owned()),
        is_final: change.is_final.then_some(true),
        ..Default::default()
    }
}

fn differences(all: &[Difference]) -> Vec<wire::FieldDifference> {
    let convert = |Difference { path, from, to }| wire::FieldDifference {
        path: Some(path),
        from,
        to,
    };
    all.iter().cloned().map(convert).collect()
}

pub(super) fn release(state: &ClusterState, release: &Release) -> wire::Release {
    let status = match release.status {
        Status::Running => "RUNNING",
        Status::RollingBack => "ROLLING_BACK",
        Status::Succeeded => "SUCCEEDED",
        Status::RolledBack => "ROLLED_BACK",
        Status::Failed => "FAILED",
        Status::Superseded => "SUPERSEDED",
    };
    let mut steps = Vec::from_iter(
        release
            .steps
            .iter()
            .enumerate()
            .map(|(index, own)| step(state, release, index, own)),
    );
    let next = release
        .status
        .is_active()
        .then(|| release::next(state, release, &|_| Evidence::default(), clock::now()));
    let services = release
        .services
        .iter()
        .filter(|(_, member)| !member.images.is_empty());
    wire::Release {
        project: Some(release.id.project.clone()),
        number: Some(release.id.number),
        status: Some(status.to_owned()),
        author: Some(release.author.identity()),
        created_at: Some(seconds(release.created_at)),
        finished_at: release.finished_at.map(seconds),
        restores: release.restores,
        services: Vec::from_iter(services.map(|(name, member)| wire::ReleaseService {
            name: Some(name.clone()),
            images: member.images.clone(),
            ..Default::default()
        })),
        rollback_steps: steps.split_off(release.rollback_start.unwrap_or(steps.len())),
        steps,
        failures: release.failures.iter().map(failure).collect(),
        waiting_for: if let Some(Next::Wait(wait)) = next {
            Some(wait.to_string())
        } else {
            None
        },
        current: Vec::new(),
        displaced: Vec::new(),
        crash_loop: release.crash_loop.as_deref().map(failure),
        source: release.source.as_deref().and_then(source),
        variables: release.variables.iter().map(variable).collect(),
    }
}

pub(in crate::api::roadstead::project) fn source(source: &Source) -> Option<wire::ReleaseSource> {
    let commit = source.git.as_ref();
    let described = wire::ReleaseSource {
        repository: commit.and_then(|commit| commit.repository.clone()),
        commit: commit.map(|commit| commit.id.clone()),
        branch: commit.and_then(|commit| commit.branch.clone()),
        subject: commit.map(|commit| commit.subject.clone()),
        clean: commit.map(|commit| commit.is_clean),
        promoted_from: source.promoted_from.clone(),
    };
    Some(described).filter(|described| *described != wire::ReleaseSource::default())
}

pub(super) fn variable(change: &VariableChange) -> wire::VariableChange {
    wire::VariableChange {
        name: Some(change.name.clone()),
        action: Some(if change.is_unset { "unset" } else { "set" }.to_owned()),
        secret: Some(change.secret.is_some()),
    }
}

pub(super) fn with_current_services(state: &ClusterState, stored: &Release) -> wire::Release {
    let id = &stored.id;
    let mut names = BTreeSet::from_iter(stored.services.keys().map(String::as_str));
    names.extend(
        project::services(state, &id.cluster, &id.project)
            .map(|service| service.id.service.as_str()),
    );
    let mut current = Vec::new();
    for name in names {
        let Some(service) = state
            .services
            .get(&id.service(name))
            .filter(|service| service.status == ServiceStatus::Active)
        else {
            continue;
        };
        // After a deployment has failed without a rollback, the tasks of an older revision keep running.
        let mut running = BTreeMap::from([(&service.spec.task_definition, 0)]);
        for task in state
            .live_tasks_of(&service.id)
            .filter(|task| task.last_status == LastStatus::Running)
        {
            *running.entry(&task.task_definition).or_default() += 1;
        }
        current.extend(
            running
                .into_iter()
                .map(|(revision, count)| wire::ReleaseService {
                    name: Some(name.to_owned()),
                    images: images(state, revision),
                    task_definition: Some(revision.to_string()),
                    running_count: Some(count),
                    exemption: stored.exemptions.get(name).map(ToString::to_string),
                }),
        );
    }
    wire::Release {
        current,
        ..release(state, stored)
    }
}

/// Names the services that have been displaced since a release began, and still lack tasks.
pub(super) fn displaced(state: &ClusterState, release: &Release) -> Vec<String> {
    let mut names = Vec::new();
    for service in state.services.find(ServiceKey::Unsettled) {
        let was_displaced = state.stopped_tasks_of(&service.id).any(|task| {
            task.stop_code == Some(StopCode::Displaced)
                && task.stopping_at >= Some(release.created_at)
        });
        if was_displaced
            && service.id.cluster == release.id.cluster
            && health::running_tasks(state, service).0 < service.spec.desired_count as usize
        {
            names.push(service.id.service.to_string());
        }
    }
    names
}

pub(super) fn images(state: &ClusterState, revision: &TaskDefinitionId) -> Vec<String> {
    release::rollback::images(state, revision)
        .into_iter()
        .map(str::to_owned)
        .collect()
}

fn step(state: &ClusterState, release: &Release, index: usize, step: &Step) -> wire::ReleaseStep {
    let outcome = step.outcome.clone().unwrap_or_default();
    let under_way = state
        .services
        .get(&release.id.service(&step.name))
        .and_then(|service| service.deployment_in_progress());
    let is_running = release
        .job
        .as_ref()
        .is_some_and(|job| job.step == Some(index))
        || under_way.is_some_and(|deployment| Some(deployment.id) == outcome.deployment);
    // In a release with a rollback, only the first failure belongs to the steps before it.
    let in_rollback = release.rollback_start.map(|start| index >= start);
    let has_failed = release
        .failures
        .iter()
        .enumerate()
        .any(|(number, failure)| {
            in_rollback.is_none_or(|in_rollback| in_rollback == (number > 0))
                && failure.kind == step.kind
                && failure.name == step.name
        });
    let status = match (release.status.is_active(), &step.outcome) {
        _ if has_failed => "FAILED",
        (true, _) if index >= release.next => "PENDING",
        (true, Some(_)) if is_running => "RUNNING",
        (_, Some(_)) => "DONE",
        (_, None) => "SKIPPED",
    };
    wire::ReleaseStep {
        kind: Some(step.kind.to_string()),
        name: Some(step.name.clone()),
        action: Some(step.verb.name().to_owned()),
        differences: differences(&step.differences),
        status: Some(status.to_owned()),
        task_definition: outcome.revision.map(|revision| revision.to_string()),
        deployment: outcome.deployment.map(|id| id.to_string()),
        tasks: outcome.tasks.iter().map(ToString::to_string).collect(),
        is_final: step.is_final.then_some(true),
    }
}

pub(super) fn rejection(kind: Kind, name: &str, status: &tonic::Status) -> Failure {
    Failure {
        cause: Cause::Rejected(error_code(status)),
        rejected_for: crate::error::cause(status),
        kind,
        name: name.to_owned(),
        reason: status.message().to_owned(),
        task: None,
    }
}

pub(super) fn failure(failure: &Failure) -> wire::ReleaseFailure {
    let (cause, code) = match &failure.cause {
        Cause::Rejected(code) => ("REJECTED", Some(code.clone())),
        Cause::Job => ("JOB", None),
        Cause::Deployment => ("DEPLOYMENT", None),
        Cause::Exited => ("EXITED", None),
        Cause::Timeout => ("TIMEOUT", None),
        Cause::Replaced => ("REPLACED", None),
    };
    wire::ReleaseFailure {
        cause: Some(cause.to_owned()),
        kind: Some(failure.kind.to_string()),
        name: Some(failure.name.clone()),
        reason: Some(failure.reason.clone()),
        code,
        rejected_for: failure.rejected_for.map(roadstead_core::Cause::name),
        task: failure.task.as_ref().map(ToString::to_string),
    }
}

/// Tells a second submitter what happens to the running release.
pub(super) fn succession(running: &Release, succession: Succession) -> String {
    let when = if running.job.is_some() {
        " after its job has finished"
    } else {
        ""
    };
    let undo = if running.baseline.is_some() {
        ", and undoes both if it fails"
    } else {
        ""
    };
    let consequence = match succession {
        Succession::TakeOver => format!("this release takes over{when}{undo}"),
        Succession::Join => "it has the same goal, so this command follows it".to_owned(),
        Succession::Wait => "this release must wait for it".to_owned(),
    };
    format!(
        "note: {}, by {}, has not finished; {consequence}",
        running.id,
        running.author.identity()
    )
}

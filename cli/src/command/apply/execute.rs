//! Applies a plan: each change in its turn, after the services that it waits for.

use roadstead_client::proto::ecs::{ListTasksRequest, RunTaskRequest, ecs_rpc};
use roadstead_core::document::project::JOB_STARTED_BY;
use roadstead_core::max_runtime;

use super::carry_out::carry_out;
use super::plan::{Action, Change};
use super::project::{Job, Project};
use super::record;
use super::revisions::Revisions;
use super::rollouts::Rollouts;
use super::{Plan, about};
use crate::command::{task, task_definition};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::Format;
use crate::output::arn::last_part;

/// Multiplied by the number of failures.
const RETRY_PAUSE: std::time::Duration = std::time::Duration::from_secs(1);

pub(super) async fn run(
    connection: &Connection,
    project: &Project,
    plan: &Plan,
    rollouts: &mut Rollouts<'_>,
) -> Result<(), Error> {
    let mut record = project.record.clone();
    // A job in a profile that this run omits must not run again later.
    if plan.prunes {
        record.project.completed_jobs.retain(|family, _| {
            project
                .jobs
                .iter()
                .any(|job| job.run.task_definition() == family)
        });
    }
    record.add_planned(project, &plan.changes);
    let mut revisions = Revisions::from_found(&plan.found);
    for change in &plan.changes {
        if change.action != Action::CreateCluster {
            record.save(connection, project.is_up).await?;
        }
        Box::pin(await_dependencies(project, change, rollouts)).await?;
        let mut pinned = change.clone();
        revisions.pin(&mut pinned.action);
        if let Action::RunJob(job) = &pinned.action {
            let revision = Box::pin(run_job(connection, &change.name, job)).await?;
            record
                .project
                .completed_jobs
                .insert(change.name.clone(), revision);
            continue;
        }
        let before = plan.found.services.get(&change.name).cloned();
        rollouts.add(
            Box::pin(carry_out(connection, pinned, before, &mut revisions))
                .await
                .map_err(|error| about(change, error))?,
        );
        record.note_done(change);
    }
    record.save(connection, project.is_up).await
}

async fn await_dependencies(
    project: &Project,
    change: &Change,
    rollouts: &mut Rollouts<'_>,
) -> Result<(), Error> {
    let Some(awaited) = project.waits_for.get(&change.name) else {
        return Ok(());
    };
    let outcome = match change.action {
        Action::RunJob(_) => rollouts.follow_always(awaited).await,
        Action::CreateService(_) | Action::UpdateService(_) => rollouts.follow(awaited).await,
        _ => Ok(()),
    };
    outcome.inspect_err(|_| {
        let awaited = Vec::from_iter(awaited.iter().map(String::as_str)).join(", ");
        eprintln!(
            "{} {} depends on {awaited}, so it and the remaining changes were not applied",
            change.kind, change.name
        );
    })
}

/// Runs a job until it succeeds or has no restarts left, and returns its revision.
async fn run_job(connection: &Connection, family: &str, job: &Job) -> Result<String, Error> {
    check_not_running(connection, family).await?;
    let definition = task_definition::describe(connection, job.run.task_definition())
        .await?
        .task_definition
        .unwrap_or_default();
    let revision = last_part(definition.task_definition_arn()).to_owned();
    let container = task::run::only_essential(&definition.container_definitions, None)?;
    let request = RunTaskRequest {
        cluster: connection.cluster.clone(),
        task_definition: Some(revision.clone()),
        started_by: Some(JOB_STARTED_BY.to_owned()),
        ..job.run.clone()
    };
    let mut failures = 0;
    loop {
        eprintln!("running job {revision}");
        match Box::pin(run_task(connection, &request, container)).await {
            Err(error @ Error::Exit { .. }) if failures < job.restarts => {
                eprintln!("{error}; trying again");
            }
            Err(error @ (Error::Exit { .. } | Error::Unfit(_) | Error::Failures(_))) => {
                let failure = format!(
                    "job {family} failed, so the remaining changes were not applied: {error}\nhint: `ctl logs {family}` shows its output"
                );
                return Err(Error::Ended {
                    code: 4,
                    failure: Some(failure),
                });
            }
            outcome => return outcome.map(|()| revision),
        }
        failures += 1;
        tokio::time::sleep(RETRY_PAUSE * failures.min(10)).await;
    }
}

/// An interrupted run leaves its job running, and two migrations must not overlap.
async fn check_not_running(connection: &Connection, family: &str) -> Result<(), Error> {
    let request = ListTasksRequest {
        cluster: connection.cluster.clone(),
        family: Some(family.to_owned()),
        ..Default::default()
    };
    let arns = connection
        .call(ecs_rpc::ListTasks, &request)
        .await?
        .task_arns;
    if arns.is_empty() {
        return Ok(());
    }
    match task::describe(connection, arns)
        .await?
        .tasks
        .iter()
        .find(|task| task.started_by() == JOB_STARTED_BY && task.last_status() != "STOPPED")
    {
        Some(task) => Err(Error::Unfit(format!(
            "job {family} is still running; wait for it, or run `ctl task stop {}`",
            last_part(task.task_arn())
        ))),
        None => Ok(()),
    }
}

async fn run_task(
    connection: &Connection,
    request: &RunTaskRequest,
    container: &str,
) -> Result<(), Error> {
    let response = connection.call(ecs_rpc::RunTask, request).await?;
    let Some(started) = response.tasks.first() else {
        return Err(Error::Failures(response.failures));
    };
    let outcome = match connection.format {
        Format::Table => task::wait::until_the_end(connection, started, container).await,
        Format::Json => task::wait::silently(connection, started, container).await,
    };
    // A job that was told to stop has not finished, even if it exits with code 0.
    let ended = task::describe(connection, vec![started.task_arn().to_owned()])
        .await?
        .tasks
        .pop()
        .unwrap_or_default();
    if ended.stop_code() == "UserInitiated"
        || ended.stopped_reason().starts_with(max_runtime::EXCEEDED)
    {
        return Err(Error::Unfit(ended.stopped_reason().to_owned()));
    }
    outcome
}

/// Fails if a service's task has failed and is not restarted. Its deployment completes all the same.
pub(super) async fn check_no_failed_service(
    connection: &Connection,
    project: &Project,
) -> Result<(), Error> {
    let workloads =
        record::unless_unavailable(record::get(connection, project.record.project.name()).await)?
            .workloads;
    let is_in_file = |name: &str| {
        project
            .services
            .iter()
            .any(|service| service.service_name() == name)
    };
    match workloads
        .iter()
        .find(|workload| workload.status() == "failed" && is_in_file(workload.name()))
    {
        Some(failed) => Err(Error::Rollout {
            service: failed.name().to_owned(),
            reason: "its task failed, and its restart policy does not replace it".to_owned(),
        }),
        None => Ok(()),
    }
}

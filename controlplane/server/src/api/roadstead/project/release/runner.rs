//! Carries out the decisions of the release job through the API.

use std::collections::BTreeSet;
use std::ops::Range;

use roadstead_core::id::TaskId;
use roadstead_core::release::{self, Next, rollback, variables};
use roadstead_core::state::document::project::{self, Project};
use roadstead_core::state::release::{
    Cause, Failure, Kind, Progress, ProjectId, Release, Step, Verb,
};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::state::task::StopCode;
use roadstead_core::{ClusterState, Command};
use roadstead_project::arn::last_part;
use roadstead_project::{Action, plan};
use roadstead_proto::ecs::ecs_rpc;
use tonic::Status;
use tracing::info;

use super::super::inventory;
use super::planning::{Plan, stored_action, stored_record};
use super::{describe, execute};
use crate::access::audit;
use crate::actions::trail::{Changes, recording};
use crate::api::Api;
use crate::api::roadstead::client::{Client, invalid, is_transient};
use crate::error::ApiError;
use crate::jobs::JobError;
use crate::jobs::releases::Decision;
use crate::store::document;
use crate::{actions, clock};

pub(crate) async fn step(api: &Api, decision: Decision) -> Result<(), JobError> {
    let Decision {
        release,
        next,
        retries,
    } = decision;
    let runner = Runner {
        api: api.as_author(&release.author),
        release: &release,
        retries,
    };
    let result = actions::by(release.author.name.clone(), Box::pin(runner.act(next))).await;
    result.map_err(|status| JobError::new(status.message()))
}

/// Carries out one decision about one snapshot of a release.
struct Runner<'a> {
    api: Api,
    release: &'a Release,
    retries: bool,
}

/// Why a step was not applied.
enum Error {
    Transient(Status),
    Failed(Failure),
}

impl Runner<'_> {
    /// Writes the effects and the progress in one transaction. If that fails, the next pass decides again.
    async fn act(&self, mut next: Next) -> Result<(), Status> {
        loop {
            let client = Client::for_release(
                self.api.transaction().await?,
                &self.release.id.cluster,
                &self.release.id.project,
            );
            let state = client.api.newest();
            if state
                .releases
                .get(&self.release.id)
                .is_none_or(|stored| **stored != *self.release)
            {
                return Ok(());
            }

            // The deletion is about to remove this release, whose rollback would cancel it.
            let project = ProjectId::new(&self.release.id.cluster, &self.release.id.project);
            let removal = state.removals.get(&project);
            if removal.is_some_and(|removal| removal.kept.is_none() && removal.failure.is_none()) {
                return Err(Status::aborted("the project is being deleted"));
            }

            let changes = Changes::default();
            let failure =
                match recording(changes.clone(), Box::pin(self.write(&client, &next))).await {
                    Ok(()) => {
                        self.audit(&client, &changes, audit::DONE);
                        return Ok(());
                    }
                    Err(Error::Transient(status)) => return Err(status),
                    Err(Error::Failed(failure)) => failure,
                };
            info!(release = %self.release.id, %failure, "a step of a release failed");
            self.audit(
                &client,
                &changes,
                if let Cause::Rejected(code) = &failure.cause {
                    code
                } else {
                    "failed"
                },
            );
            next = match next {
                Next::Apply(steps) => {
                    release::after_failure(&state, self.release, steps.len(), failure)
                }
                Next::CompleteJob(_) | Next::StopForJob(_) => {
                    release::after_failure(&state, self.release, 0, failure)
                }
                Next::RollBack(cause) => Next::Record(Progress::End(vec![cause, failure])),
                Next::Record(_) | Next::Wait(_) => return Err(Status::unavailable(failure.reason)),
            };
        }
    }

    async fn write(&self, client: &Client, next: &Next) -> Result<(), Error> {
        let failed = |status| self.error(Kind::Project, &self.release.id.project, status);
        let progress = match next {
            Next::Wait(_) => return Ok(()),
            Next::StopForJob(tasks) => {
                let stop = Command::StopTasks {
                    tasks: tasks.clone(),
                    code: StopCode::ServiceSchedulerInitiated,
                    reason: format!(
                        "Stopped for a job of {}, which writes to its data",
                        self.release.id
                    ),
                    at: clock::now(),
                };
                let checked = client.api.check_author();
                checked.map_err(|error| failed(error.into()))?;
                return self.commit(client, stop).await.map_err(failed);
            }
            Next::Record(progress) => progress.clone(),
            Next::Apply(steps) => self.apply(client, steps.clone()).await?,
            Next::RollBack(failure) => self
                .plan_rollback(client, failure.clone())
                .await
                .map_err(failed)?,
            Next::CompleteJob(revision) => {
                let complete = |record: &mut Project| {
                    record
                        .completed_jobs
                        .insert(revision.family.to_string(), revision.to_string());
                };
                self.edit_record(client, &complete).await.map_err(failed)?;
                Progress::JobEnded
            }
        };
        let advance = self.release.advance(progress, clock::now());
        self.commit(client, advance).await.map_err(failed)
    }

    /// Ends the client's transaction with this command.
    async fn commit(&self, client: &Client, command: Command) -> Result<(), Status> {
        client.api.command(command).await?;
        if self.api.commit(&client.api).await? {
            Ok(())
        } else {
            Err(Status::aborted("another write came first"))
        }
    }

    async fn apply(&self, client: &Client, steps: Range<usize>) -> Result<Progress, Error> {
        for step in &self.release.steps[steps.clone()] {
            let failed = |status| self.error(step.kind, &step.name, status);
            let response = Box::pin(self.apply_step(client, step))
                .await
                .map_err(failed)?;
            if let Some(response) = response.filter(|_| step.kind == Kind::Job) {
                return job_start(
                    step,
                    &ecs_rpc::RunTask
                        .decode_response(&response)
                        .map_err(failed)?,
                );
            }
        }
        Ok(Progress::Applied(steps.len()))
    }

    /// Returns `None` if there was nothing left to do.
    async fn apply_step(
        &self,
        client: &Client,
        step: &Step,
    ) -> Result<Option<bytes::Bytes>, Status> {
        let (state, id) = (client.api.newest(), &self.release.id);
        info!(action = step.verb.name(), kind = %step.kind, name = step.name, "applying a step");
        client.api.check_author()?;
        let mut action = stored_action(&client.api, step).await?;
        action.pin(&|family| {
            let registration = self
                .release
                .applied_steps()
                .find(|step| step.kind == Kind::TaskDefinition && step.name == family)?;
            registration
                .outcome
                .as_ref()?
                .revision
                .as_ref()
                .map(ToString::to_string)
        });
        if let Some(deleted) = roadstead_project::plan::resource(step.kind, &step.name)
            .filter(|_| step.verb == Verb::Delete)
        {
            // `ctl down` must spare a later resource with this name.
            self.edit_record(client, &|record| {
                record.resources.retain(|resource| *resource != deleted);
            })
            .await?;
        }
        match &action {
            Action::Impossible(reason) => return Err(invalid(reason)),
            // A superseded release may have run it since the plan was made.
            Action::RunJob(job) if !job.has_new_image => {
                let record =
                    stored_record(&state, &id.cluster, &id.project).map_err(ApiError::from)?;
                if record.completed_jobs.get(&step.name) == job.run.task_definition.as_ref() {
                    return Ok(None);
                }
            }
            Action::DeleteService
                if state
                    .services
                    .get(&id.service(&step.name))
                    .is_none_or(|service| service.status != ServiceStatus::Active) =>
            {
                return Ok(None);
            }
            Action::CreateListener(_) if has_listener(&state, &step.name, &action) => {
                return Ok(None);
            }
            // The handler waits until the load balancers have opened the port, so it cannot run in the transaction.
            Action::CreateListener(_) => {
                let direct = Client::for_release(self.api.clone(), &id.cluster, &id.project);
                let response = execute::action(&direct, &step.name, action).await;
                client.audited.lock().append(&mut direct.audited.lock());
                return response.map(Some);
            }
            _ => {}
        }
        execute::action(client, &step.name, action).await.map(Some)
    }

    async fn plan_rollback(&self, client: &Client, failure: Failure) -> Result<Progress, Status> {
        let (state, id) = (client.api.newest(), &self.release.id);
        client.api.check_author()?;
        let undo = rollback::after_failure(&state, self.release);
        // The old tasks have never stopped using the earlier secrets, so no credential returns.
        let variables = variables::undo(&state, &undo.releases, true);
        let spec = stored_record(&state, &id.cluster, &id.project)
            .and_then(|record| roadstead_project::rollback::spec(&undo, variables, record));
        let plan = Plan::new(client, spec.map_err(ApiError::from)?).await?;
        if !id.project.is_empty() {
            plan.write_record(client).await?;
            plan.write_declarations(client).await?;
            plan.apply(client, &[Kind::Secret]).await?;
        }
        info!(release = %id, %failure, "rolling back a release");
        Ok(Progress::RollBack {
            failure,
            steps: plan.stored_steps(&client.api).await?,
            services: plan
                .spec
                .services
                .iter()
                .map(|service| service.service_name().to_owned())
                .collect(),
            exemptions: undo.exemptions,
        })
    }

    async fn edit_record(
        &self,
        client: &Client,
        edit: &(dyn Fn(&mut Project) + Sync),
    ) -> Result<(), Status> {
        let id = &self.release.id;
        Ok(document::update(&client.api, &project::key(&id.cluster, &id.project), edit).await?)
    }

    fn error(&self, kind: Kind, name: &str, status: Status) -> Error {
        if self.retries && is_transient(&status) {
            Error::Transient(status)
        } else {
            Error::Failed(describe::rejection(kind, name, &status))
        }
    }

    /// Logs each call of a transaction. The first one lists the changes of all.
    fn audit(&self, client: &Client, changes: &Changes, outcome: &str) {
        for call in client.audited.lock().drain(..) {
            let entry = self.api.services.audit.begin_on_leader(
                self.release.author.name.clone(),
                Some(self.release.id.to_string()),
                call,
            );
            entry.changes().lock().append(&mut changes.lock());
            entry.end(outcome);
        }
    }
}

/// Returns whether an earlier attempt of this step has created its listener. Another user's listener leads elsewhere.
fn has_listener(state: &ClusterState, name: &str, action: &Action) -> bool {
    inventory::listener(state, name).is_some_and(|listener| {
        let groups = listener
            .default
            .forwards()
            .iter()
            .map(|forward| forward.target_group.to_string());
        BTreeSet::from_iter(groups) == plan::destinations(action)
    })
}

fn job_start(
    step: &Step,
    response: &roadstead_proto::ecs::RunTaskResponse,
) -> Result<Progress, Error> {
    if let Some(task) = response.tasks.first() {
        return Ok(Progress::JobStarted(TaskId::new(last_part(
            task.task_arn(),
        ))));
    }
    let reasons = response
        .failures
        .iter()
        .flat_map(|failure| [failure.reason.as_deref(), failure.detail.as_deref()]);
    Err(Error::Failed(Failure {
        cause: Cause::Job,
        rejected_for: None,
        kind: Kind::Job,
        name: step.name.clone(),
        reason: format!(
            "no host can run it: {}",
            Vec::from_iter(reasons.take(2).flatten()).join(", ")
        ),
        task: None,
    }))
}

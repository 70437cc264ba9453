//! Plans a release, tries it on a copy of the state, and starts it.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::{ClusterName, ServiceId, ServiceName, TaskDefinitionId};
use roadstead_core::release::databases;
use roadstead_core::release::goal::{self, Goal, Succession};
use roadstead_core::state::document::project;
use roadstead_core::state::keys::ReleaseKey;
use roadstead_core::state::release::{
    Baseline, Kind, Member, Progress, ProjectId, Release, ReleaseChange, ReleaseId,
    Status as ReleaseStatus, Step, Verb,
};
use roadstead_core::volumes::writers;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_project::{Action, Policy, Revision, plan};
use roadstead_proto::console::{self as wire, ReleasePlan, ReleaseRequest};
use roadstead_proto::ecs::CreateServiceRequest;
use serde_json::json;
use tonic::Status;

use super::super::delegation;
use super::intent::{self, Intent};
use super::planning::{Plan, Rejected, stored_record};
use super::{describe, execute, promotion, survey};
use crate::api::Api;
use crate::api::roadstead::client::{Client, invalid, is_transient};
use crate::clock;
use crate::convert::name;
use crate::error::ApiError;
use crate::launch::resolve;
use crate::store::document;

const MAX_TOKEN_BYTES: usize = 64;

/// A plan that was tried on a copy of the state.
struct Submission {
    cluster: ClusterName,
    plan: Plan,
    intent: Intent,
    /// Empty if the release is not recorded in a project.
    project: String,
    remarks: Vec<String>,
    problems: Vec<String>,
    rejection: Option<Rejected>,
    /// The project's running release.
    running: Option<(ReleaseId, Succession)>,
}

pub(super) async fn plan(api: &Api, mut request: ReleaseRequest) -> Result<ReleasePlan, Status> {
    Ok(Box::pin(Submission::prepare(api, &mut request, None))
        .await?
        .describe())
}

pub(super) async fn submit(api: &Api, request: ReleaseRequest) -> Result<ReleasePlan, Status> {
    Box::pin(start(api, request, None)).await
}

/// Runs in a transaction, so the record, the secrets and the release are written together.
///
/// `policy` replaces the one that the request's flags choose.
pub(in crate::api) async fn start(
    api: &Api,
    mut request: ReleaseRequest,
    policy: Option<Policy>,
) -> Result<ReleasePlan, Status> {
    let state = api.read().await?;
    let repeated = request.client_token.clone().and_then(|token| {
        let mut releases = state.releases.find(ReleaseKey::Token(token));
        releases.find(|release| release.author.principal == api.context.caller)
    });
    if let Some(release) = repeated {
        return Ok(ReleasePlan {
            release: Some(describe::release(&state, release)),
            ..Default::default()
        });
    }
    let submission = Box::pin(Submission::prepare(api, &mut request, policy)).await?;
    if let Some((id, Succession::Join)) = &submission.running
        && submission.rejection.is_none()
        && let Some(release) = state.releases.get(id)
    {
        return Ok(ReleasePlan {
            release: Some(describe::release(&state, release)),
            ..Default::default()
        });
    }
    submission.check(request.confirmed.as_ref())?;

    let client = Client::for_release(api.clone(), &submission.cluster, &submission.project);
    let is_recorded = !submission.project.is_empty();
    let plan = &submission.plan;
    plan.apply(&client, &[Kind::Cluster]).await?;
    if is_recorded {
        plan.write_record(&client).await?;
        plan.write_declarations(&client).await?;
    }
    plan.apply(&client, &[Kind::Secret, Kind::Files]).await?;
    promotion::copy_images(api, &submission.intent.image_copies).await?;

    let mut response = submission.describe();
    let mut steps = plan.stored_steps(api).await?;
    let newest = state
        .releases_of(&submission.cluster, &submission.project)
        .pop();
    let unfinished = state.unfinished_release(&submission.cluster, &submission.project);
    let has_work = !steps.is_empty() || unfinished.is_some() || submission.intent.needs_release;
    if !has_work || submission.intent.only_stores {
        return Ok(response);
    }
    let mut immediate = Vec::new();
    if plan.spec.policy.applies_at_once {
        submission.expect_revisions(&mut steps);
        immediate = submission.pinned_steps();
    }
    let number = newest.map_or(1, |newest| newest.id.number + 1);
    let mut release = submission
        .into_release(api, &state, number)
        .map_err(ApiError::from)?;
    release.ignores_errors = request.ignore_errors();
    (release.steps, release.token) = (steps, request.client_token);
    if let Some(milliseconds) = request.progress_timeout_ms {
        release.progress_timeout = Duration::from_millis(milliseconds.unsigned_abs());
    }
    let (id, at) = (release.id.clone(), release.created_at);
    let change = ReleaseChange::StartRelease {
        release: Box::new(release),
        after: newest.map(|newest| newest.version),
    };
    let mut state = api.write(Command::ChangeReleases { change, at }).await?;
    for (step, action) in immediate {
        execute::action(&client, &step.name, action).await?;
        let advance = state.releases[&id].advance(Progress::Applied(1), at);
        state = api.write(advance).await?;
    }
    response.release = state
        .releases
        .get(&id)
        .map(|release| describe::release(&state, release));
    Ok(response)
}

impl Submission {
    async fn prepare(
        api: &Api,
        request: &mut ReleaseRequest,
        policy: Option<Policy>,
    ) -> Result<Self, Status> {
        let cluster = name::cluster(request.cluster.as_deref());
        api.require(
            "ecs:DescribeClusters",
            &json!({"clusters": [cluster.as_str()]}),
        )?;
        if request.client_token().len() > MAX_TOKEN_BYTES || request.progress_timeout_ms() < 0 {
            return Err(invalid(
                "clientToken can have at most 64 bytes, and progressTimeoutMs cannot be negative.",
            ));
        }

        let mut client = Client::new(api.dry_run().await?, &cluster);
        let state = client.api.newest();
        let (mut spec, mut intent) = Box::pin(intent::read(&client, request, policy)).await?;
        client.api.context.is_planned = !spec.record.name.is_empty();
        let stored = document::find(&state, &project::key(&cluster, &spec.record.name))
            .map_err(ApiError::from)?;
        let delegated =
            delegation::current(api, &state, &cluster, &spec.record.name, stored.as_ref());
        spec.record.delegated = spec.record.delegated.or(delegated);
        let plan = Plan::new(&client, spec).await?;
        let mut submission = Self {
            remarks: Vec::new(),
            problems: [
                std::mem::take(&mut intent.problems),
                plan::problems(&plan.spec, &plan.changes),
            ]
            .concat(),
            project: plan.spec.record.name.clone(),
            rejection: None,
            running: None,
            cluster,
            intent,
            plan,
        };
        submission.remarks.extend(delegation::remark(
            &submission.cluster,
            stored.as_ref(),
            &submission.plan.spec.record,
        ));
        if submission.problems.is_empty() {
            submission.rejection = Box::pin(submission.rehearse(&client))
                .await
                .err()
                .map(|rejected| *rejected);
        }
        if let Some(rejected) = submission
            .rejection
            .take_if(|rejected| is_transient(&rejected.status))
        {
            return Err(rejected.status);
        }

        let Plan {
            spec,
            current,
            changes,
        } = &submission.plan;
        submission
            .remarks
            .splice(..0, plan::remarks(spec, current, changes));
        submission.remarks.append(&mut submission.intent.remarks);
        if let Some(running) = running_release(&state, &submission.cluster, &submission.project) {
            let goal = Goal {
                restores: submission
                    .intent
                    .rollback
                    .as_ref()
                    .map(|(number, _)| *number),
                variables: &spec.variable_changes,
                ignores_errors: request.ignore_errors(),
            };
            let succession = goal::succession(running, goal);
            if submission.rejection.is_none() {
                submission
                    .remarks
                    .push(describe::succession(running, succession));
            }
            submission.running = Some((running.id.clone(), succession));
        }
        Ok(submission)
    }

    /// Returns the steps with the revisions that they would register now.
    fn pinned_steps(&self) -> Vec<(Step, Action)> {
        let mut steps = self.plan.steps();
        for (_, action) in &mut steps {
            action.pin(&|family| self.plan.current.next.get(family).map(Revision::name));
        }
        steps
    }

    /// Makes the release stale if another client registers one of those revisions first.
    fn expect_revisions(&self, steps: &mut [Arc<Step>]) {
        for step in steps.iter_mut().filter(|step| step.verb == Verb::Register) {
            let next = self.plan.current.next[&step.name].name();
            if let Ok((family, Some(revision))) = name::task_definition(Some(&next)) {
                let outcome = Arc::make_mut(step).outcome.get_or_insert_default();
                outcome.revision = Some(TaskDefinitionId { family, revision });
            }
        }
    }

    /// Applies everything to the client's copy of the state, without waiting for any task.
    async fn rehearse(&mut self, client: &Client) -> Result<(), Box<Rejected>> {
        let (plan, steps, before) = (&self.plan, self.pinned_steps(), client.api.newest());
        plan.apply(client, &[Kind::Cluster]).await?;
        if !self.project.is_empty()
            && let Err(status) = plan.write_record(client).await
        {
            let is_running =
                running_release(&client.api.newest(), &self.cluster, &self.project).is_some();
            if plan.spec.policy.needs_record || is_running || is_transient(&status) {
                return Err(Rejected::new(Kind::Project, &self.project, status));
            }
            self.project.clear();
            let warning = "warning: the project is not recorded, so it has no release history, and `ctl down` will find only its services";
            self.remarks.extend(
                steps
                    .first()
                    .map(|_| format!("{warning}: {}", status.message())),
            );
        }
        plan.apply(client, &[Kind::Secret, Kind::Files]).await?;
        for (step, action) in steps {
            execute::action(client, &step.name, action)
                .await
                .map_err(|status| Rejected::new(step.kind, &step.name, status))?;
        }

        let after = client.api.newest();
        for name in plan
            .spec
            .services
            .iter()
            .map(CreateServiceRequest::service_name)
        {
            let id = ServiceId::new(&self.cluster, ServiceName::new(name));
            let harm = databases::lost_majority(&before, &after, &id)
                .or_else(|| databases::emptied_volume(&before, &after, &id));
            if let Some(reason) = harm {
                return Err(Rejected::new(Kind::Service, name, invalid(reason)));
            }
            self.remarks
                .extend(databases::interrupted_import(&before, &after, &id));
        }

        // A user may be allowed to create a resource but not to describe it. The plan then stays as it was predicted.
        if let Ok(result) = Box::pin(survey::resources(client, &plan.spec)).await {
            plan::confirm(&mut self.plan.changes, &self.plan.current, &result);
        }

        // A service would wait forever for another writer of its data to stop.
        let leftover = writers::leftover(&after, &self.cluster, &self.project);
        leftover.map_or(Ok(()), |reason| {
            Err(Rejected::new(Kind::Project, &self.project, invalid(reason)))
        })
    }

    fn check(&self, confirmed: Option<&wire::ConfirmedDeletions>) -> Result<(), Status> {
        if let Some(awaited) = self.awaited() {
            return Err(invalid(format!(
                "Nothing was changed, because {awaited} is a rollback or a change of a secret, and has not finished. Try again when `ctl releases` shows its outcome."
            )));
        }
        if !self.problems.is_empty() {
            return Err(invalid(self.problems.join("; ")));
        }
        if let Some(rejected) = &self.rejection {
            return Err(rejected.to_status());
        }
        for change in self
            .plan
            .changes
            .iter()
            .filter(|change| change.action.verb() == Verb::Delete)
        {
            let (kind, name) = (change.kind.to_string(), &change.name);
            if confirmed.is_some_and(|confirmed| {
                !confirmed
                    .resources
                    .iter()
                    .any(|resource| resource.kind() == kind && resource.name() == name)
            }) {
                return Err(invalid(format!(
                    "Nothing was changed, because the plan would now also delete {kind} {name}. Review it again."
                )));
            }
        }
        Ok(())
    }

    fn awaited(&self) -> Option<&ReleaseId> {
        let (id, succession) = self.running.as_ref()?;
        (*succession == Succession::Wait).then_some(id)
    }

    fn describe(&self) -> ReleasePlan {
        let rejection = self
            .rejection
            .as_ref()
            .map(|rejected| describe::rejection(rejected.kind, &rejected.name, &rejected.status));
        ReleasePlan {
            changes: self
                .plan
                .changes
                .iter()
                .map(|change| describe::change(&self.plan.current, change))
                .collect(),
            remarks: self.remarks.clone(),
            problems: self.problems.clone(),
            rejection: rejection.as_ref().map(describe::failure),
            release: None,
            waits_for: self.awaited().map(|id| id.number),
            restores: self.intent.rollback.as_ref().map(|(number, _)| *number),
            concerns: self.intent.concerns.clone(),
            variables: self
                .plan
                .spec
                .variable_changes
                .iter()
                .map(describe::variable)
                .collect(),
            kept_secrets: self.intent.kept_secrets.clone(),
            needs_secrets: self.intent.needs_secrets.then_some(true),
            site: self.intent.site.clone(),
            definitions: self.intent.definitions.clone(),
        }
    }

    /// `state` is from before the submission's writes.
    fn into_release(
        self,
        api: &Api,
        state: &ClusterState,
        number: u32,
    ) -> Result<Release, Rejection> {
        let Plan { spec, current, .. } = &self.plan;
        let record = stored_record(state, &self.cluster, &self.project)?;
        let earlier = state
            .configuration(&ProjectId::new(&self.cluster, &self.project))
            .cloned();
        let is_recorded = !self.project.is_empty();
        // A project with only schedules has no completed deployment, but has variables to return to.
        let mut history = state.releases_of(&self.cluster, &self.project).into_iter();
        let has_worked = !current.completed.is_empty()
            || earlier.is_some()
                && history.any(|release| release.status == ReleaseStatus::Succeeded);
        let id = ReleaseId {
            cluster: self.cluster,
            project: self.project,
            number,
        };
        let mut release = Release::new(id, api.context.to_author(state), clock::now());
        release.retires_revisions = is_recorded;
        release.baseline = has_worked.then(|| Baseline {
            site: record.site,
            writers: record.known_writers.into_iter().collect(),
            configuration: earlier,
        });
        if let Some(configuration) = spec.configuration.as_ref().filter(|_| is_recorded) {
            release.source = configuration.source.clone().map(Arc::new);
            release.variables.clone_from(&spec.variable_changes);
        }
        if let Some((number, exemptions)) = self.intent.rollback {
            (release.restores, release.exemptions) = (Some(number), exemptions);
        }
        for service in spec
            .services
            .iter()
            .filter(|service| spec.only.is_empty() || spec.only.contains(service.service_name()))
        {
            let images = match spec.definition_of(service) {
                Some(definition) => definition
                    .container_definitions
                    .iter()
                    .map(|container| container.image().to_owned())
                    .collect(),
                None => resolve(state, service.task_definition.as_deref()).map_or_else(
                    |_| Vec::new(),
                    |revision| describe::images(state, &revision),
                ),
            };
            release.services.insert(
                service.service_name().to_owned(),
                Member {
                    images,
                    deployment: None,
                },
            );
        }
        Ok(release)
    }
}

fn running_release<'a>(
    state: &'a ClusterState,
    cluster: &ClusterName,
    project: &str,
) -> Option<&'a Release> {
    state
        .releases_of(cluster, project)
        .pop()
        .filter(|newest| newest.status.is_active() && !project.is_empty())
}

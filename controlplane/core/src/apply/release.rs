//! Starts, advances, ends and deletes releases.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::id::{Family, ServiceId, TaskId};
use crate::state::release::change::{Progress, ReleaseChange};
use crate::state::release::{
    Cause, Failure, Job, Kind, PlannedDeployment, Release, ReleaseId, Status, Verb,
};
use crate::state::service::{Deployment, RolloutState};
use crate::{ClusterState, Event, Rejection, Timestamp};

/// For each project.
const MAX_FINISHED: usize = 20;
/// The same, including releases that are running or that a running one may have to undo.
const MAX_STORED: usize = 100;
const MAX_LISTED_ATTEMPTS: usize = 10;

impl ClusterState {
    pub(super) fn change_releases(
        &mut self,
        change: ReleaseChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        match change {
            ReleaseChange::StartRelease { release, after } => {
                self.start_release(*release, after, at)
            }
            ReleaseChange::AdvanceRelease {
                id,
                version,
                progress,
            } => {
                let stored = self.releases.get(&id);
                let current = stored
                    .filter(|release| release.status.is_active() && release.version == version);
                let mut release = Release::clone(
                    current.ok_or_else(|| Rejection::stale(format!("{id} has changed")))?,
                );
                if let Progress::Applied(count) = *progress {
                    self.declare_steps(&release, count);
                }
                let first = release.next;
                self.advance_release(&mut release, *progress, at);
                self.mark_retirable(&release, first);
                let pulls = crate::deployment::prefetch::during_job(self, &release);
                let tasks = pulls
                    .into_iter()
                    .flat_map(|(service, _)| self.live_tasks_of(service));
                for host in Vec::from_iter(tasks.map(|task| task.container_instance.clone())) {
                    self.touch_instance(&host);
                }
                release.version += 1;
                self.releases.insert(id.clone(), Arc::new(release));
                Ok(vec![Event::ReleaseChanged(id)])
            }
            ReleaseChange::MarkCrashLoop { id, failure } => {
                let release = self
                    .releases
                    .get_mut(&id)
                    .filter(|release| release.status == Status::Succeeded);
                let release =
                    release.ok_or_else(|| Rejection::stale(format!("{id} has changed")))?;
                Arc::make_mut(release).crash_loop = Some(failure);
                Ok(vec![Event::ReleaseChanged(id)])
            }
            ReleaseChange::Declare {
                project,
                declarations,
            } => self.declare(project, declarations),
            ReleaseChange::ForgetDeclarations(project) => {
                self.declarations.remove(&project);
                Ok(Vec::new())
            }
            ReleaseChange::ChangeRemoval {
                project,
                before,
                after,
            } => self.change_removal(project, before.as_ref(), after),
            ReleaseChange::RetireRevisions(ids) => Ok(self.retire_revisions(&ids, at)),
            ReleaseChange::DeleteReleases { cluster, project } => {
                Ok(self.delete_releases(|id| id.cluster == cluster && id.project == project))
            }
        }
    }

    pub(super) fn delete_releases(&mut self, is_meant: impl Fn(&ReleaseId) -> bool) -> Vec<Event> {
        let ids = Vec::from_iter(self.releases.keys().filter(|id| is_meant(id)).cloned());
        for id in &ids {
            self.releases.remove(id);
        }
        ids.into_iter().map(Event::ReleaseChanged).collect()
    }

    /// A restore must not repeat a migration that ran after the backup. Releases without a remaining job continue.
    pub(super) fn fail_releases_with_jobs(&mut self, at: Timestamp) {
        for release in self
            .releases
            .clone()
            .values()
            .filter(|release| release.status.is_active())
        {
            let first = release
                .job
                .as_ref()
                .and_then(|job| job.step)
                .unwrap_or(release.next);
            let Some(job) = release
                .steps
                .iter()
                .skip(first)
                .find(|step| step.kind == Kind::Job)
            else {
                continue;
            };
            let mut failed = Release::clone(release);
            failed.failures.push(Failure {
                cause: Cause::Job,
                rejected_for: None,
                kind: Kind::Job,
                name: job.name.clone(),
                reason: "the control plane was restored from a backup, so its result is unknown"
                    .to_owned(),
                task: None,
            });
            failed.finish(Status::Failed, at);
            self.releases.insert(failed.id.clone(), Arc::new(failed));
        }
    }

    fn start_release(
        &mut self,
        mut release: Release,
        after: Option<u32>,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let id = release.id.clone();
        self.active_cluster(&id.cluster)?;
        let earlier = self.releases_of(&id.cluster, &id.project);
        let newest = earlier.last().filter(|_| !id.project.is_empty());
        // Steps that are applied in this write state the revisions that they expect to register.
        let outcomes = release.steps.iter().flat_map(|step| &step.outcome);
        let mut expected = outcomes.flat_map(|outcome| &outcome.revision);
        if earlier.last().map_or(1, |last| last.id.number + 1) != id.number
            || expected.any(|revision| self.task_definitions.contains_key(revision))
            || newest.is_some_and(|newest| Some(newest.version) != after)
        {
            return Err(Rejection::stale(
                "another release has changed the project; try again",
            ));
        }
        if earlier
            .iter()
            .filter(|other| other.status.is_active())
            .count()
            >= MAX_STORED
        {
            let message = format!(
                "{MAX_STORED} files are already being applied to this cluster. Wait until one has finished."
            );
            return Err(Rejection::limit_exceeded(message));
        }
        let expired = expired(&earlier);
        let running = newest
            .filter(|newest| newest.status.is_active())
            .map(|running| Release::clone(running));
        if let Some(unfinished) = self.unfinished_release(&id.cluster, &id.project).cloned() {
            if unfinished.status.is_active() || unfinished.baseline.is_none() {
                release.baseline.clone_from(&unfinished.baseline);
            }
            // A service with a step of its own is judged only after that step, which may repair it.
            let steps = release
                .steps
                .iter()
                .filter(|step| step.kind == Kind::Service);
            let changed = BTreeSet::from_iter(steps.map(|step| step.name.clone()));
            for (name, member) in &unfinished.services {
                if member.deployment.is_some()
                    && release.services.contains_key(name)
                    && !changed.contains(name)
                {
                    self.watch_deployment(&mut release, name);
                }
            }
        }
        if let Some(mut running) = running {
            release.job = running.job.take().map(|job| Job { step: None, ..job });
            running.finish(Status::Superseded, at);
            self.releases.insert(running.id.clone(), Arc::new(running));
        }
        for id in expired {
            self.releases.remove(&id);
        }

        let mut events = vec![Event::ReleaseChanged(id.clone())];
        if release.may_break_older_versions() {
            for service in release.services.keys().map(|name| id.service(name)) {
                if let Some(found) = self.services.get(&service) {
                    events.extend(self.stop_retiring_tasks(
                        &service,
                        self.retiring_tasks(found),
                        at,
                    ));
                }
            }
        }
        self.releases.insert(id, Arc::new(release));
        Ok(events)
    }

    fn advance_release(&mut self, release: &mut Release, progress: Progress, at: Timestamp) {
        match progress {
            Progress::Applied(count) => (0..count).for_each(|_| self.note_applied(release, None)),
            Progress::Skipped(count, failure) => {
                release.next += count;
                release.failures.push(failure);
            }
            Progress::JobStarted(task) => self.note_applied(release, Some(task)),
            Progress::JobEnded => release.job = None,
            Progress::RetryJob => {
                release.next = release
                    .job
                    .take()
                    .and_then(|job| job.step)
                    .unwrap_or(release.next);
            }
            Progress::RollBack {
                failure,
                steps,
                services,
                exemptions,
            } => {
                for member in release.services.values_mut() {
                    member.deployment = None;
                }
                services
                    .iter()
                    .for_each(|name| self.watch_deployment(release, name));
                (release.status, release.job, release.exemptions) =
                    (Status::RollingBack, None, exemptions);
                release.next = release.steps.len();
                release.rollback_start = Some(release.next);
                release.steps.extend(steps);
                release.failures.push(failure);
            }
            Progress::End(failures) => {
                release.failures.extend(failures);
                let status = match (release.rollback_start, release.failures.len()) {
                    (None, 0) => Status::Succeeded,
                    (Some(_), 1) => Status::RolledBack,
                    _ => Status::Failed,
                };
                release.finish(status, at);
                self.end_moves(release);
            }
        }
    }

    /// The routes have arrived, so a service that has only one version left needs only its own target groups.
    fn end_moves(&mut self, release: &Release) {
        for name in release.services.keys() {
            let service = self.services.get_mut(&release.id.service(name));
            if let Some(service) = service.filter(|service| {
                service.deployments.len() == 1 && !service.primary().terms.moved_routes.is_empty()
            }) {
                Arc::make_mut(service).deployments[0]
                    .terms
                    .moved_routes
                    .clear();
                self.routing_version = self.version;
            }
        }
    }

    fn watch_deployment(&mut self, release: &mut Release, name: &str) {
        let id = release.id.service(name);
        let member = release.services.entry(name.to_owned()).or_default();
        member.deployment = self.services.get(&id).map(|service| service.primary().id);

        self.change_terms(&id, |deployment| {
            deployment.terms.progress_timeout = Some(release.progress_timeout);
            deployment.terms.ignores_errors = release.ignores_errors;
        });
    }

    fn change_terms(&mut self, id: &ServiceId, change: impl FnOnce(&mut Deployment)) {
        let service = self
            .services
            .get_mut(id)
            .filter(|service| service.deployment_in_progress().is_some());
        if let Some(service) = service.filter(|_| self.settings.has_safe_defaults) {
            change(&mut Arc::make_mut(service).deployments[0]);
        }
    }

    /// Reads the next step's outcome from the state, which the step has changed in the same write.
    fn note_applied(&mut self, release: &mut Release, task: Option<TaskId>) {
        let index = release.next;
        let Some(step) = release.steps.get_mut(index).map(Arc::make_mut) else {
            return;
        };
        release.next += 1;
        let outcome = step.outcome.get_or_insert_default();
        if let Some(task) = task {
            outcome.revision = self
                .tasks
                .get(&task)
                .map(|task| task.task_definition.clone());
            outcome.attempts += 1;
            outcome.tasks.push(task.clone());
            if outcome.tasks.len() > MAX_LISTED_ATTEMPTS {
                outcome.tasks.remove(0);
            }
            release.job = Some(Job {
                task,
                step: Some(index),
            });
        } else if step.kind == Kind::TaskDefinition {
            let family = Family::new(&step.name);
            outcome.revision = self
                .revisions(&family)
                .next_back()
                .map(|newest| newest.id.clone());
        } else if step.kind == Kind::Service
            && step.verb != Verb::Delete
            && let Some(service) = self.services.get(&release.id.service(&step.name))
        {
            let primary = service.primary();
            outcome.revision = Some(primary.task_definition.clone());
            outcome.deployment =
                (primary.rollout_state != RolloutState::Completed).then_some(primary.id);

            let id = service.id.clone();
            if let Some(plan) = &step.deployment {
                self.change_terms(&id, |deployment| follow_plan(deployment, plan));
            }
            self.watch_deployment(release, id.service.as_str());
        }
    }
}

fn follow_plan(deployment: &mut Deployment, plan: &PlannedDeployment) {
    // The digests for other architectures stay only if the tag has not moved.
    let moved = Vec::from_iter(
        plan.images
            .iter()
            .filter(|image| !deployment.images.contains(image)),
    );
    deployment.images.retain(|image| {
        plan.images.contains(image) || moved.iter().all(|new| new.container != image.container)
    });
    deployment.images.extend(moved.into_iter().cloned());

    deployment
        .terms
        .moved_routes
        .extend(plan.moved_routes.iter().cloned());
    if let Some(dependents) = &plan.dependents {
        deployment.terms.dependents.clone_from(dependents);
    }
}

/// Returns the releases that make room for a new one.
fn expired(releases: &[&Release]) -> Vec<ReleaseId> {
    let is_open =
        |release: &&&Release| release.status.is_active() || release.status == Status::Superseded;
    let open = releases.iter().rev().take_while(is_open).count();
    let kept = (open + 1).clamp(MAX_FINISHED, MAX_STORED);
    let older = releases.iter().rev().skip(kept - 1);
    older
        .filter(|release| !release.status.is_active())
        .map(|release| release.id.clone())
        .collect()
}

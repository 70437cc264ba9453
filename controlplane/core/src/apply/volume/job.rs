//! Starts and advances volume jobs.

use std::sync::Arc;
use std::time::Duration;

use crate::state::task::StopCode;
use crate::state::volume::job::{Job, JobKind, Phase};
use crate::state::volume::repository::Repository;
use crate::{ClusterState, Rejection, Timestamp};

/// No other task takes the new connections, so a deregistration delay would only extend the downtime.
const MAX_DRAIN: Duration = Duration::from_secs(1);

impl ClusterState {
    pub(super) fn start_job(&mut self, job: Job) -> Result<(), Rejection> {
        if job.parts.is_empty()
            || self.storage.jobs.contains_key(&job.id)
            || self.job_blocking(&job).is_some()
        {
            return Err(Rejection::stale("another job is using the volume"));
        }
        if let Some(obstacle) = self.job_obstacle(&job) {
            return Err(Rejection::stale(obstacle));
        }
        if job.destination().is_some() {
            self.enforce_volume_limit(job.parts.iter().map(|part| &part.volume))?;
        }
        if let JobKind::Snapshot(store) = &job.kind {
            for id in job.repositories() {
                Arc::make_mut(&mut self.storage)
                    .repositories
                    .entry(id.clone())
                    .or_insert_with(|| {
                        Repository::new(id.clone(), store.clone(), job.started_at).into()
                    });
            }
        }
        self.notify_hosts(&job);
        Arc::make_mut(&mut self.storage)
            .jobs
            .insert(job.id, job.into());
        Ok(())
    }

    pub(super) fn advance_job(
        &mut self,
        job: &Job,
        phase: Phase,
        at: Timestamp,
    ) -> Result<Vec<crate::Event>, Rejection> {
        let (tasks, mut events) = (self.tasks_of_job(job), Vec::new());
        match (&job.phase, &phase) {
            (Phase::Copying, Phase::Ready) if job.stops_tasks() => {}
            (Phase::Ready, Phase::Stopping) if self.job_obstacle(job).is_none() => {
                let reason = format!(
                    "Stopped for the {} of volume {}",
                    job.kind.name(),
                    job.volume().name
                );
                events = self.stop_tasks(&tasks, StopCode::UserInitiated, &reason, at)?;
                for id in &tasks {
                    let task = Arc::make_mut(&mut self.tasks[id]);
                    task.draining_until = task.draining_until.min(Some(at.after(MAX_DRAIN)));
                    // DNS has no other task to offer, so waiting for cached answers to expire would only extend the downtime.
                    if task.draining_until.is_some()
                        && task.settings.replica.is_none()
                        && self.target_groups_of(&self.tasks[id]).next().is_none()
                    {
                        events.extend(self.finish_drain(id)?);
                    }
                }
            }
            (Phase::Stopping, Phase::Finishing) if tasks.is_empty() => self.notify_hosts(job),
            _ => return Err(Rejection::stale("the volume job is in another phase")),
        }
        Arc::make_mut(&mut self.storage).jobs.insert(
            job.id,
            Job {
                phase,
                ..job.clone()
            }
            .into(),
        );
        Ok(events)
    }

    pub(super) fn notify_hosts(&mut self, job: &Job) {
        for host in Vec::from_iter(self.hosts_of_job(job).cloned()) {
            self.touch_instance(&host);
        }
    }
}

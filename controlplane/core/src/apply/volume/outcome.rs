//! The end of a volume job. This is the only place where a job changes a volume's files, and it does so only when no task can use them.

use std::sync::Arc;

use crate::id::{ContainerInstanceId, TaskId, VolumeId};
use crate::state::task::StopCode;
use crate::state::volume::VolumeFiles;
use crate::state::volume::job::{Job, JobKind, Part, Phase};
use crate::state::volume::outcome::{Cause, Fence, Listing, Outcome};
use crate::state::volume::policy::{Failure, Loss};
use crate::state::volume::repository::Snapshot;
use crate::{ClusterState, Event, Rejection, Timestamp};

/// Clients poll for the result of the job that they started.
const KEPT_RESULTS: usize = 100;
const KEPT_LOSSES: usize = 10;
const MISSING_REPOSITORY: &str =
    "the repository is missing; check that its disk is mounted, or delete its snapshots";

impl ClusterState {
    pub(super) fn end_job(
        &mut self,
        mut job: Job,
        outcome: Outcome,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let outcome = match (outcome, self.job_obstacle(&job)) {
            (Outcome::Succeeded { .. }, Some(message)) => Outcome::Failed {
                message,
                cause: Cause::Cancelled,
            },
            (Outcome::Succeeded { .. }, None)
                if job.stops_tasks() && job.phase != Phase::Finishing =>
            {
                return Err(Rejection::stale("the volume's tasks have not stopped"));
            }
            (Outcome::Succeeded { listings, .. }, None) if self.has_vanished(&job, &listings) => {
                Outcome::Failed {
                    message: MISSING_REPOSITORY.to_owned(),
                    cause: Cause::Other,
                }
            }
            (outcome, _) => outcome,
        };
        self.notify_hosts(&job);
        let mut events = Vec::new();
        match outcome {
            Outcome::Succeeded { listings, warnings } => {
                (job.phase, job.warnings) = (Phase::Done, [job.warnings, warnings].concat());
                events = self.record_success(&mut job, listings, at);
            }
            Outcome::Failed { message, cause } => {
                for part in &job.parts {
                    self.record_failure(&job, part, &message, cause, at);
                }
                job.phase = Phase::Failed(message);
            }
        }
        let storage = Arc::make_mut(&mut self.storage);
        storage.jobs.remove(&job.id);
        if !job.is_automatic {
            storage.results.insert(0, job.into());
            storage.results.truncate(KEPT_RESULTS);
        }
        Ok(events)
    }

    /// Returns whether a prune has found nothing where there should be snapshots. Forgetting the repository would lose its password.
    fn has_vanished(&self, job: &Job, listings: &[Listing]) -> bool {
        let mut repositories = job
            .repositories()
            .filter_map(|id| self.storage.repositories.get(id));
        job.kind == JobKind::Prune
            && listings.iter().any(|listing| listing.snapshots.is_empty())
            && repositories.any(|repository| {
                (!repository.is_deleted || repository.is_recoverable)
                    && !repository.snapshots.is_empty()
                    && !crate::volumes::is_outdated(self, repository)
            })
    }

    fn record_success(
        &mut self,
        job: &mut Job,
        listings: Vec<Listing>,
        at: Timestamp,
    ) -> Vec<Event> {
        match job.kind.clone() {
            JobKind::Snapshot(_) => {
                for (part, mut listing) in job.parts.iter_mut().zip(listings) {
                    if job.has_format_13 {
                        self.correct_future_times(&part.volume, job.started_at);
                    }
                    if let Some(created) = listing
                        .snapshots
                        .iter_mut()
                        .find(|snapshot| Some(&snapshot.id) == listing.created.as_ref())
                    {
                        // The host's clock may be wrong.
                        (created.taken_at, created.is_manual) =
                            (created.taken_at.max(job.started_at), !job.is_automatic);
                    }
                    part.snapshot = listing.created;
                    self.record_snapshot(part, listing.snapshots, at);
                }
            }
            JobKind::Prune => {
                for (id, listing) in job.repositories().zip(listings) {
                    if listing.snapshots.is_empty() {
                        Arc::make_mut(&mut self.storage).repositories.remove(id);
                    } else if let Some(repository) = self.repository_mut(id) {
                        (repository.needs_prune, repository.prune_failure) =
                            (repository.is_deleted, None);
                        repository.adopt(listing.snapshots, at);
                    }
                }
            }
            JobKind::Drill => {
                self.change_protection(job.volume(), |protection| protection.drilled_at = Some(at));
            }
            JobKind::Move { to } => return self.switch_files(job, &to, at),
            JobKind::Restore | JobKind::Failover { .. } => {
                return self.switch_files(job, &job.host, at);
            }
        }
        Vec::new()
    }

    fn record_snapshot(&mut self, part: &Part, listed: Vec<Snapshot>, at: Timestamp) {
        let sealing_key = self.sealing_key.clone();
        if let Some(repository) = part
            .repository
            .as_ref()
            .and_then(|id| self.repository_mut(id))
        {
            (repository.needs_scrub, repository.sealing_key) =
                (false, repository.sealing_key.take().or(sealing_key));
            repository.adopt(listed, at);
        }
        self.change_protection(&part.volume, |protection| {
            (
                protection.snapshot_failure,
                protection.store_failures,
                protection.found_empty_at,
            ) = (None, 0, part.snapshot.is_none().then_some(at));
        });
        self.apply_retention(&part.volume);
    }

    fn record_failure(
        &mut self,
        job: &Job,
        part: &Part,
        message: &str,
        cause: Cause,
        at: Timestamp,
    ) {
        let earlier_failures = self
            .volumes
            .get(&part.volume)
            .and_then(|volume| volume.protection.snapshot_failure.as_ref())
            .map_or(0, |failure| failure.count);
        if let Some(host) = job.destination() {
            self.discard(
                VolumeFiles {
                    container_instance: host.clone(),
                    name: part.volume.name.clone(),
                    generation: job.id,
                },
                at,
            );
        }
        if let Some(repository) = part
            .repository
            .as_ref()
            .and_then(|id| self.repository_mut(id))
        {
            // The first retries reuse the data that was already stored.
            repository.needs_prune |= cause == Cause::DiskFull || earlier_failures % 4 == 3;
            repository.needs_scrub |= cause == Cause::Damage;
            if let Some(snapshot) = repository
                .snapshots
                .iter_mut()
                .find(|snapshot| Some(&snapshot.id) == part.snapshot.as_ref())
            {
                snapshot.is_damaged |= cause == Cause::Damage;
            }
            if job.kind == JobKind::Prune {
                Failure::record(&mut repository.prune_failure, message, at);
            }
        }
        if self.files_of(&part.volume) != part.files || cause == Cause::Cancelled {
            return;
        }
        self.change_protection(&part.volume, |protection| match job.kind {
            JobKind::Snapshot(_) => {
                Failure::record(&mut protection.snapshot_failure, message, at);
                protection.store_failures +=
                    u32::from(matches!(cause, Cause::DiskFull | Cause::UnreachablePeer));
            }
            JobKind::Move { .. } | JobKind::Failover { .. } if job.is_automatic => {
                Failure::record(&mut protection.move_failure, message, at);
            }
            JobKind::Move { .. }
            | JobKind::Failover { .. }
            | JobKind::Prune
            | JobKind::Restore
            | JobKind::Drill => {}
        });
    }

    fn switch_files(&mut self, job: &Job, host: &ContainerInstanceId, at: Timestamp) -> Vec<Event> {
        // Only a failover still has tasks.
        let reason = format!(
            "Volume {} failed over to host {}",
            job.volume().name,
            self.host_name(host)
        );
        let mut events = Vec::from_iter(self.tasks_of_job(job).iter().filter_map(|task| {
            self.fence(task);
            self.end_task(task, StopCode::UserInitiated, &reason, at)
        }));
        for part in &job.parts {
            self.announce_switch(job, part, host, at);
            self.record_loss(job, part, at);
            let (created_at, restored_at) =
                self.volumes.get(&part.volume).map_or((at, None), |volume| {
                    (volume.created_at, volume.protection.restored_at)
                });
            self.replace_files(&part.volume, host.clone(), job.id, at);
            self.volumes[&part.volume].created_at = created_at;
            if job.kind != JobKind::Restore {
                self.change_protection(&part.volume, |protection| {
                    protection.restored_at = restored_at;
                });
            }
            match part.files.clone() {
                // A forced move skips a directory that is missing, perhaps only because its disk is not mounted.
                Some(old) if matches!(job.kind, JobKind::Move { .. }) && !job.is_forced => {
                    self.discard(old, at);
                }
                old => self.change_protection(&part.volume, |protection| {
                    protection.kept_copies.extend(old);
                }),
            }
            events.push(Event::VolumeRestored(part.volume.clone()));
        }
        events
    }

    fn record_loss(&mut self, job: &Job, part: &Part, at: Timestamp) {
        let is_reported = job.has_format_13 && matches!(job.kind, JobKind::Failover { .. });
        let (true, Some(kept), Some(snapshot)) =
            (is_reported, part.files.clone(), self.snapshot_of(part))
        else {
            return;
        };
        let loss = Loss {
            from: snapshot.taken_at,
            // A host that is only cut off keeps writing until its lease ends, which is before the job starts.
            to: job.started_at.min(at),
            host_name: self.host_name(&kept.container_instance).to_string(),
            kept,
        };
        self.change_protection(&part.volume, |protection| {
            let losses = &mut protection.losses;
            losses.push(loss);
            losses.drain(..losses.len().saturating_sub(KEPT_LOSSES));
        });
    }

    fn snapshot_of(&self, part: &Part) -> Option<&Snapshot> {
        let mut snapshots = self
            .snapshots_of(&part.volume)
            .into_iter()
            .map(|(_, snapshot)| snapshot);
        snapshots.find(|snapshot| Some(&snapshot.id) == part.snapshot.as_ref())
    }

    /// Fences the tasks with volumes on a disconnected host that is being deregistered. A later failover would no longer find them.
    pub(in crate::apply) fn fence_lost_writers(&mut self, host: &ContainerInstanceId) {
        // Without the capability, the command is from an old log, which must replay as it ran.
        let is_lost = self.container_instances.get(host).is_some_and(|host| {
            !host.agent_connected && host.attribute(crate::state::volume::CAPABILITY).is_some()
        });
        let writers = self
            .live_tasks_on(host)
            .filter(|task| is_lost && !self.volumes_of(task).is_empty());
        for task in Vec::from_iter(writers.map(|task| task.id.clone())) {
            self.fence(&task);
        }
    }

    pub(super) fn fence(&mut self, id: &TaskId) {
        let task = &self.tasks[id];
        let bound = task.port_bindings().map(|binding| binding.host_port);
        let host_ports = bound
            .chain(task.reserved.ports.iter().map(|(_, port)| *port))
            .collect();
        let fence = Fence {
            host: task.container_instance.clone(),
            address: task.assigned_address,
            host_ports,
        };
        Arc::make_mut(&mut self.storage)
            .fences
            .insert(id.clone(), fence);
    }

    fn announce_switch(
        &mut self,
        job: &Job,
        part: &Part,
        host: &ContainerInstanceId,
        at: Timestamp,
    ) {
        let origin = self.snapshot_of(part).map(|snapshot| {
            format!(
                " from snapshot {:.8}, which is {} old",
                snapshot.id,
                crate::volumes::age(at.since(snapshot.taken_at))
            )
        });
        let message = format!(
            "has volume {} on host {} after a {}{}.",
            part.volume.name,
            self.host_name(host),
            job.kind.name(),
            origin.unwrap_or_default()
        );
        self.move_services(&part.volume, host, &message, at);
    }

    /// Adds an event to the volume's services, and moves their `sameInstance` pins.
    pub(super) fn move_services(
        &mut self,
        volume: &VolumeId,
        host: &ContainerInstanceId,
        message: &str,
        at: Timestamp,
    ) {
        let users = crate::volumes::users(self, &volume.cluster)
            .into_iter()
            .filter(|user| user.volumes.contains(volume));
        for id in std::collections::BTreeSet::from_iter(
            users.filter_map(|user| Some(user.service?.id.clone())),
        ) {
            self.tell(&id, message, at);
            if let Some(service) = self.services.get_mut(&id).map(Arc::make_mut) {
                service.pinned_to = service.pinned_to.take().map(|_| host.clone());
            }
        }
    }
}

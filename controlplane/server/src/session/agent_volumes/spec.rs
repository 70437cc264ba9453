//! Describes a volume job to an agent. Passwords are derived from the sealing key, so every backup of the control plane can open them.

use std::sync::Arc;

use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::volume::{Job, JobKind, Repository, Store};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::agent::volume_job_spec::Kind;
use roadstead_proto::agent::{
    BucketAccess, RepositoryAccess, VolumeHost, VolumeJobPart, VolumeJobSpec,
};
use roadstead_proto::ecs::ContainerDefinition;

use crate::convert::task_definition::container_to_proto;
use crate::effects::automation::authorize_snapshot;
use crate::error::ApiError;
use crate::registry::Registry;
use crate::sealing::Sealing;

pub(crate) const BUCKET_PREFIX: &str = "roadstead/volumes";

#[derive(Debug)]
pub(crate) struct VolumeKeys {
    pub(crate) sealing: Arc<Sealing>,
    pub(crate) registry: Arc<Registry>,
}

pub(crate) fn bucket_prefix(repository: &Repository) -> String {
    format!(
        "{BUCKET_PREFIX}/{}/{}",
        repository.id.volume.cluster,
        repository.id.directory()
    )
}

/// The purpose is part of the stored format.
pub(crate) async fn repository_password(
    sealing: &Sealing,
    state: &ClusterState,
    repository: &Repository,
) -> Result<String, ApiError> {
    // If a rotation has started since `state`, it has assigned that state's key to a new repository.
    let key = repository
        .sealing_key
        .as_deref()
        .or(state.sealing_key.as_deref());
    Ok(sealing
        .password(
            key,
            &format!("volume-snapshots/{}", repository.id.directory()),
        )
        .await?)
}

impl VolumeKeys {
    pub(in crate::session) async fn job_spec(
        &self,
        state: &ClusterState,
        asker: &ContainerInstanceId,
        id: u64,
    ) -> Result<VolumeJobSpec, ApiError> {
        let job = state
            .storage
            .jobs
            .get(&id)
            .filter(|job| state.hosts_of_job(job).any(|host| host == asker))
            .ok_or_else(|| Rejection::client("The volume job has ended."))?;
        let mut spec = VolumeJobSpec {
            id,
            token: self
                .sealing
                .password(state.volume_job_key(id), &format!("volume-job/{id}"))
                .await?,
            stops_tasks: job.stops_tasks(),
            max_pause_ms: u64::MAX,
            is_manual: !job.is_automatic,
            ..VolumeJobSpec::default()
        };
        let kind = match &job.kind {
            JobKind::Snapshot(_) => Kind::Snapshot,
            JobKind::Prune => Kind::Prune,
            JobKind::Restore => Kind::Restore,
            JobKind::Drill => Kind::Drill,
            JobKind::Move { to } => {
                (spec.destination, spec.containers) = (host(state, to), containers(state, job));
                Kind::Move
            }
            JobKind::Failover { from } => {
                let is_reused = |lost: &VolumeHost| {
                    state
                        .container_instances
                        .values()
                        .any(|other| other.agent_connected && other.address == lost.address)
                };
                spec.lost_host =
                    host(state, from).filter(|lost| !job.skips_host_check && !is_reused(lost));
                spec.lost_tasks = state
                    .tasks_of_job(job)
                    .iter()
                    .map(ToString::to_string)
                    .collect();
                Kind::Restore
            }
        };
        spec.set_kind(kind);
        for part in &job.parts {
            let mut described = VolumeJobPart {
                name: part.volume.name.clone(),
                generation: part.files.as_ref().map_or(0, |files| files.generation),
                snapshot: part.snapshot.clone().unwrap_or_default(),
                has_data: kind == Kind::Move && !job.is_forced
                    || !state.snapshots_of(&part.volume).is_empty(),
                ..VolumeJobPart::default()
            };
            if let Some(volume) = state
                .volumes
                .get(&part.volume)
                .filter(|_| *asker == job.host)
            {
                let policy = volume.protection.policy();
                // A snapshot without its commands is still crash-consistent, which is better than none.
                if authorize_snapshot(state, &part.volume).is_ok() {
                    let commands = volume.protection.commands();
                    described.trusted_commands =
                        commands.map(|(_, command)| command.clone()).collect();
                    let tasks = state.tasks_with_volume(&part.volume);
                    described.permitted_tasks = tasks.map(ToString::to_string).collect();
                    if !described.permitted_tasks.is_empty() {
                        described.before = policy.before.unwrap_or_default();
                        described.after = policy.after.unwrap_or_default();
                    }
                }
                spec.max_pause_ms = spec
                    .max_pause_ms
                    .min(policy.max_pause.as_millis().try_into().unwrap_or(u64::MAX));
            }
            if let Some(id) = &part.repository {
                let repository = state
                    .storage
                    .repositories
                    .get(id)
                    .ok_or_else(|| Rejection::client("The snapshots have been deleted."))?;
                described.repository = Some(self.access(state, repository, job, asker).await?);
            }
            spec.parts.push(described);
        }
        Ok(spec)
    }

    async fn access(
        &self,
        state: &ClusterState,
        repository: &Repository,
        job: &Job,
        asker: &ContainerInstanceId,
    ) -> Result<RepositoryAccess, ApiError> {
        // A prune may have started before the volume was deleted.
        let is_deleted = repository.is_deleted && !repository.is_recoverable;
        let mut access = RepositoryAccess {
            directory: repository.id.directory(),
            is_deleted,
            needs_scrub: repository.needs_scrub,
            ..RepositoryAccess::default()
        };
        if *asker != job.host {
            return Ok(access);
        }
        access.expired.extend(repository.expired.iter().cloned());
        if !is_deleted || job.kind != JobKind::Prune {
            access.password = repository_password(&self.sealing, state, repository).await?;
        }
        match &repository.store {
            Store::Host(store) => access.host = host(state, store).filter(|_| store != asker),
            Store::Bucket(bucket) => {
                let key = self.registry.bucket_key(state, &bucket.secret).await?;
                let key = key.map_or_else(Vec::new, |key| {
                    serde_json::to_vec(&key).expect("a key is two strings")
                });
                access.bucket = Some(BucketAccess {
                    url: bucket.url.clone(),
                    region: bucket.region.clone(),
                    prefix: bucket_prefix(repository),
                    key,
                });
            }
        }
        Ok(access)
    }
}

fn host(state: &ClusterState, id: &ContainerInstanceId) -> Option<VolumeHost> {
    state.container_instances.get(id).map(|host| VolumeHost {
        name: host.host_name.clone(),
        address: host.address.clone(),
    })
}

/// Returns the containers that a move restarts, except those whose pulls need a task's secrets.
fn containers(state: &ClusterState, job: &Job) -> Vec<ContainerDefinition> {
    let mut by_image = std::collections::BTreeMap::new();
    for task in job
        .parts
        .iter()
        .flat_map(|part| state.tasks_with_volume(&part.volume))
        .map(|id| &state.tasks[id])
    {
        for container in state
            .task_definitions
            .get(&task.task_definition)
            .into_iter()
            .flat_map(|definition| &definition.content.containers)
        {
            let image = state.image_for(task, container);
            by_image.insert(
                image.clone(),
                ContainerDefinition {
                    image: Some(image),
                    ..container_to_proto(container)
                },
            );
        }
    }
    by_image
        .into_values()
        .filter(|container| container.repository_credentials.is_none())
        .collect()
}

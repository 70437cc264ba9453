//! Volumes that one task mounts must be on the same host and from the same moment, so jobs treat them as a group.

use std::path::Path;

use crate::ClusterState;
use crate::id::{ClusterName, VolumeId};
use crate::state::service::Service;
use crate::state::task_definition::{TaskDefinition, VolumeSource};

/// A revision of a service, one of its numbered replicas, a schedule, or a standalone task.
#[derive(Debug)]
pub struct User<'a> {
    pub service: Option<&'a Service>,
    pub definition: &'a TaskDefinition,
    pub volumes: Vec<VolumeId>,
    /// How many tasks need room after a move.
    pub count: u32,
}

#[derive(Debug)]
pub(super) struct Group<'a> {
    /// The volume that was asked for comes first.
    pub volumes: Vec<VolumeId>,
    pub users: Vec<User<'a>>,
}

/// Returns the services of a cluster that have shared volumes.
#[must_use]
pub fn users<'a>(state: &'a ClusterState, cluster: &ClusterName) -> Vec<User<'a>> {
    let mut users = Vec::new();
    for service in state
        .active_services()
        .filter(|service| service.id.cluster == *cluster)
    {
        for (position, deployment) in service.deployments.iter().enumerate() {
            let Some(definition) = state.task_definitions.get(&deployment.task_definition) else {
                continue;
            };
            let user = |replica, count| User {
                service: Some(service),
                definition,
                volumes: definition.shared_volumes(cluster, replica),
                count: if position == 0 { count } else { 0 },
            };
            if definition.content.has_replica_volumes() {
                let desired = service.spec.desired_count;
                let replicas = (0..)
                    .map(|replica| (replica, user(Some(replica), u32::from(replica < desired))));
                users.extend(replicas.map_while(|(replica, user)| {
                    (replica < desired
                        || user.volumes.iter().all(|id| state.volumes.contains_key(id)))
                    .then_some(user)
                }));
            } else if definition.content.shared_volumes().next().is_some() {
                users.push(user(None, service.spec.desired_count));
            }
        }
    }
    users
}

impl<'a> Group<'a> {
    pub(super) fn around(state: &'a ClusterState, id: &VolumeId) -> Self {
        let host = |id: &VolumeId| Some(&state.volumes.get(id)?.container_instance);
        let mut others = users(state, &id.cluster);
        let standalone = host(id)
            .into_iter()
            .flat_map(|host| state.live_tasks_on(host))
            .filter(|task| task.service.is_none());
        others.extend(standalone.filter_map(|task| {
            Some(User {
                service: None,
                definition: state.task_definitions.get(&task.task_definition)?,
                volumes: state.volumes_of(task),
                count: 0,
            })
        }));
        let scheduled = state
            .schedules
            .iter()
            .filter(|(schedule, _)| schedule.cluster == id.cluster)
            .filter_map(|(_, schedule)| scheduled_definition(state, &schedule.request));
        others.extend(scheduled.map(|definition| User {
            service: None,
            definition,
            volumes: definition.shared_volumes(&id.cluster, None),
            count: 0,
        }));
        let mut group = Self {
            volumes: vec![id.clone()],
            users: Vec::new(),
        };
        while let Some(position) = others.iter().position(|user| {
            user.volumes
                .iter()
                .any(|volume| group.volumes.contains(volume))
        }) {
            let user = others.remove(position);
            let added = Vec::from_iter(
                user.volumes
                    .iter()
                    .filter(|volume| host(volume) == host(id) && !group.volumes.contains(volume))
                    .cloned(),
            );
            group.volumes.extend(added);
            group.users.push(user);
        }
        group
    }

    /// Returns whether a volume is only a name for a host directory.
    pub(super) fn is_bind(&self, state: &ClusterState, id: &VolumeId) -> bool {
        let binds = |definition: &TaskDefinition| {
            definition
                .content
                .docker_volume(&id.name)
                .is_some_and(|docker| docker.driver_opts.contains_key("device"))
        };
        if self.users.is_empty() {
            return !state.volumes[id].protection.is_on_by_default
                && state
                    .task_definitions
                    .values()
                    .any(|definition| binds(definition));
        }
        self.users.iter().any(|user| binds(user.definition))
    }

    /// Describes data of the group that no job can copy.
    pub(super) fn data_on_host(&self, state: &ClusterState) -> Option<String> {
        let path = self.users.iter().find_map(|user| {
            Some(format!(
                "Task definition {} also writes to host path {}",
                user.definition.id,
                user.definition.content.writable_host_path()?
            ))
        });
        path.or_else(|| {
            self.users
                .iter()
                .find_map(|user| path_shared_with_a_writer(state, user.definition))
        })
        .or_else(|| {
            Some(format!(
                "Volume {} is a bind mount of a host directory",
                self.volumes.iter().find(|id| self.is_bind(state, id))?.name
            ))
        })
    }
}

fn scheduled_definition<'a>(state: &'a ClusterState, request: &str) -> Option<&'a TaskDefinition> {
    let request: serde_json::Value = serde_json::from_str(request).ok()?;
    let mut name = request["taskDefinition"]
        .as_str()?
        .rsplit('/')
        .next()?
        .split(':');
    let family = state
        .families
        .get_key_value(&crate::id::Family::new(name.next()?))?
        .0;
    let revision = name.next().and_then(|number| number.parse().ok());
    state
        .revisions(family)
        .rev()
        .find(|definition| {
            revision.map_or(definition.active(), |number: u32| {
                definition.id.revision.get() == number
            })
        })
        .map(AsRef::as_ref)
}

/// Finds a host path that a task reads, and that a service with the same placement constraints writes.
fn path_shared_with_a_writer(state: &ClusterState, reader: &TaskDefinition) -> Option<String> {
    let constraints = Some(&reader.content.placement_constraints)
        .filter(|constraints| !constraints.is_empty())?;
    let definitions = state
        .services
        .values()
        .filter_map(|service| state.task_definitions.get(&service.spec.task_definition));
    let mut written = definitions
        .filter(|writer| writer.content.placement_constraints == *constraints)
        .flat_map(|writer| writer.content.writable_host_paths());
    let is_read = |written: &&str| {
        reader.content.volumes.iter().any(|volume| matches!(&volume.source, VolumeSource::HostPath(read) if Path::new(read).starts_with(written) || Path::new(written).starts_with(read)))
    };
    Some(format!(
        "Task definition {} shares host path {} with another service",
        reader.id,
        written.find(is_read)?
    ))
}

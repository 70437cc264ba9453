//! Validates a request for standalone tasks and places them, for RunTask, StartTask and schedules. Nothing here writes.

mod chosen;
mod place;
pub(crate) mod scheduled;
pub(crate) mod target;

use prost::Message;
use roadstead_core::id::{ClusterName, ContainerInstanceId, ServiceId, TaskDefinitionId};
use roadstead_core::scheduler::NoPlacement;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::document::host_group::HostGroup;
use roadstead_core::state::document::project::sealed_hash;
use roadstead_core::state::placement::{Constraint, Strategy};
use roadstead_core::state::priority::LowPriority;
use roadstead_core::state::service::{CapacityProvider, LaunchType, PropagateTags, check_capacity};
use roadstead_core::state::task::{ClientToken, ContainerOverride, NewTask, TaskSettings};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_proto::ecs::{Failure, RunTaskRequest, RunTaskResponse, VolumeConfiguration};
use sha2::{Digest as _, Sha256};

use crate::convert::service::settings;
use crate::convert::tag::Tags;
use crate::convert::{name, placement, task as convert};
use crate::{clock, id};

const MAX_TASKS: i32 = 10;
/// ECS limits overrides to 8192 characters.
const MAX_OVERRIDES_SIZE: usize = 8192;
const MAX_STARTED_BY_LENGTH: usize = 128;
const MAX_TOKEN_LENGTH: usize = 64;

/// A validated request to start tasks.
pub(crate) struct TaskLaunchRequest {
    pub(crate) cluster: ClusterName,
    pub(crate) definition: Option<String>,
    /// The service whose revision the tasks run. If it is pinned to a host, they need that host's files too.
    pub(crate) service: Option<ServiceId>,
    pub(crate) count: i32,
    pub(crate) group: Option<String>,
    pub(crate) started_by: Option<String>,
    pub(crate) strategy: Vec<Strategy>,
    pub(crate) constraints: Vec<Constraint>,
    pub(crate) launch_type: Option<LaunchType>,
    pub(crate) capacity_providers: Vec<CapacityProvider>,
    pub(crate) overrides: Vec<ContainerOverride>,
    pub(crate) settings: TaskSettings,
    pub(crate) volumes: Vec<VolumeConfiguration>,
    /// Whether the tasks get the tags of their definition too.
    pub(crate) propagate_tags: bool,
    /// Instances on which to start one task each. If empty, the scheduler places the tasks.
    pub(crate) instances: Vec<ContainerInstanceId>,
    /// No caller would see and retry a refusal.
    pub(crate) is_scheduled: bool,
}

impl TaskLaunchRequest {
    pub(crate) fn read(request: RunTaskRequest) -> Result<Self, Rejection> {
        let (propagate_tags, settings) = read_settings(&request)?;
        let constraints = placement::constraints(&request.placement_constraints)?;
        if constraints.contains(&Constraint::SameInstance) {
            return Err(Rejection::invalid(
                "The sameInstance placement constraint is only for services.",
            ));
        }
        let count = request.count.unwrap_or(1);
        if !(1..=MAX_TASKS).contains(&count) {
            return Err(Rejection::invalid("count must be 1 to 10."));
        }
        if request
            .started_by
            .as_ref()
            .is_some_and(|text| text.len() > MAX_STARTED_BY_LENGTH)
        {
            return Err(Rejection::invalid(
                "startedBy may have at most 128 characters.",
            ));
        }
        if request
            .group
            .as_ref()
            .is_some_and(|group| group.starts_with("service:") || group.len() > 255)
        {
            return Err(Rejection::invalid(
                "group must have at most 255 characters and not begin with service:.",
            ));
        }
        if request.overrides.as_ref().map_or(0, Message::encoded_len) > MAX_OVERRIDES_SIZE {
            return Err(Rejection::invalid(
                "overrides may have at most 8192 characters.",
            ));
        }
        let overrides = request.overrides.unwrap_or_default();
        let volumes = convert::volume::from_proto(&request.volume_configurations)?;
        let settings = TaskSettings {
            volume_gib: volumes.first().map(|volume| volume.size_gib),
            size: convert::size_from_proto(&overrides)?,
            distinct_instance: constraints.contains(&Constraint::DistinctInstance),
            task_role_arn: overrides.task_role_arn.filter(|arn| !arn.is_empty()),
            execution_role_arn: overrides.execution_role_arn.filter(|arn| !arn.is_empty()),
            ..settings
        };
        Ok(Self {
            cluster: name::cluster(request.cluster.as_deref()),
            service: request
                .task_definition
                .as_deref()
                .and_then(name::service_arn),
            definition: request.task_definition,
            count,
            group: request.group,
            started_by: request.started_by,
            constraints,
            strategy: placement::strategies(&request.placement_strategy)?,
            launch_type: settings::launch_type(request.launch_type.as_deref())?,
            capacity_providers: settings::capacity_providers(&request.capacity_provider_strategy)?,
            overrides: overrides
                .container_overrides
                .into_iter()
                .map(convert::override_from_proto)
                .collect::<Result<_, _>>()?,
            settings,
            volumes: request.volume_configurations,
            propagate_tags,
            instances: Vec::new(),
            is_scheduled: false,
        })
    }

    /// Checks the network configuration, the volume and the overrides.
    pub(crate) fn check(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
    ) -> Result<(), Rejection> {
        roadstead_core::network::vpc::check_one_vpc(
            state,
            &self.settings.subnets,
            &self.settings.security_groups,
        )?;
        roadstead_core::network::vpc::check_network_mode(
            state,
            &self.settings.subnets,
            definition.content.network_mode,
        )?;
        convert::volume::check(state, &self.volumes, Some(definition))?;
        let unknown = self
            .overrides
            .iter()
            .find(|container| definition.container(&container.name).is_none());
        let bad = |(name, _): &(String, String)| name.is_empty() || name.contains('=');
        if self
            .overrides
            .iter()
            .any(|container| container.environment.iter().any(bad))
        {
            return Err(Rejection::invalid(
                "overrides have an environment name that is empty or contains '='.",
            ));
        }
        for one in &self.overrides {
            let secrets = definition.container(&one.name);
            let secrets = secrets.map_or(&[][..], |container| &container.advanced.secrets);
            // A sealed value is an ordinary variable.
            let secrets = secrets
                .iter()
                .filter(|secret| sealed_hash(&secret.value_from).is_none());
            let mut names = one.environment.iter().map(|(name, _)| name);
            if let Some(name) =
                names.find(|name| secrets.clone().any(|secret| secret.name == **name))
            {
                return Err(Rejection::invalid(format!(
                    "The secret name must be unique and not shared with any new or existing environment variables set on the container, such as '{name}'."
                )));
            }
        }
        match unknown {
            None => {
                let sized = definition.sized(self.settings.size, &self.overrides);
                sized.content.check()
            }
            Some(one) => Err(Rejection::invalid(format!(
                "overrides name container '{}', which is not in the task definition.",
                one.name
            ))),
        }
    }

    fn low_priority(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
    ) -> Option<LowPriority> {
        state.low_priority_for(
            &self.cluster,
            self.effective_strategy(state),
            definition.content.compose_project(),
        )
    }

    fn effective_strategy<'a>(&'a self, state: &'a ClusterState) -> &'a [CapacityProvider] {
        state.effective_strategy(&self.cluster, self.launch_type, &self.capacity_providers)
    }

    fn new_task(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
        on: ContainerInstanceId,
    ) -> NewTask {
        NewTask {
            id: id::task(),
            cluster: self.cluster.clone(),
            task_definition: definition.id.clone(),
            container_instance: on,
            service: None,
            group: self.group.clone(),
            started_by: self.started_by.clone(),
            overrides: self.overrides.clone(),
            settings: TaskSettings {
                low_priority: self.low_priority(state, definition),
                ..self.settings_for(definition)
            },
        }
    }

    fn settings_for(&self, definition: &TaskDefinition) -> TaskSettings {
        let mut settings = self.settings.clone();
        if self.propagate_tags {
            let own = |key: &String| {
                self.settings
                    .tags
                    .iter()
                    .any(|(existing, _)| existing == key)
            };
            let propagated = definition.content.tags.iter();
            let propagated = propagated.filter(|(key, _)| !own(key));
            settings.tags.extend(propagated.cloned());
        }
        settings
    }

    /// If the request repeats an earlier one, returns the tasks that the earlier one started.
    pub(crate) fn repeated(
        &self,
        state: &ClusterState,
    ) -> Result<Option<RunTaskResponse>, Rejection> {
        let Some(token) = &self.settings.client_token else {
            return Ok(None);
        };
        let (started, same) = state.started_by_token(&self.cluster, token, clock::now());
        if !same {
            return Err(Rejection::new(
                Exception::ConflictException,
                format!("clientToken {} was used for another request.", token.token),
            ));
        }
        let tasks = started.iter().filter_map(|id| state.tasks.get(id));
        let tasks = tasks.map(|task| convert::to_proto(state, task));
        Ok((!started.is_empty()).then(|| RunTaskResponse {
            tasks: tasks.collect(),
            failures: Vec::new(),
        }))
    }
}

/// Returns whether to propagate the definition's tags, and the settings stored with the tasks. Also validates the
/// launch type and capacity providers. Every launch type uses the same hosts.
fn read_settings(request: &RunTaskRequest) -> Result<(bool, TaskSettings), Rejection> {
    let launch_type = settings::launch_type(request.launch_type.as_deref())?;
    let providers = settings::capacity_providers(&request.capacity_provider_strategy)?;
    check_capacity(launch_type, &providers)?;
    let network = settings::network(request.network_configuration.as_ref())?;
    let propagate_tags = match settings::propagate_tags(request.propagate_tags.as_deref())? {
        Some(PropagateTags::Service) => {
            return Err(Rejection::invalid(
                "propagateTags SERVICE is for tasks of services; use TASK_DEFINITION.",
            ));
        }
        Some(PropagateTags::TaskDefinition) => true,
        Some(PropagateTags::None) | None => false,
    };
    let mut tags = Tags::new(&request.tags).checked()?;
    if request.enable_ecs_managed_tags == Some(true) {
        let cluster = name::cluster(request.cluster.as_deref()).to_string();
        tags.push(("aws:ecs:clusterName".to_owned(), cluster));
    }
    let token = request.client_token.clone();
    if token
        .as_ref()
        .is_some_and(|token| token.len() > MAX_TOKEN_LENGTH)
    {
        return Err(Rejection::invalid(
            "clientToken may have at most 64 characters.",
        ));
    }
    let fargate = providers
        .iter()
        .any(|provider| provider.name.starts_with("FARGATE"));
    let settings = TaskSettings {
        launch_type: launch_type.or(fargate.then_some(LaunchType::Fargate)),
        public_ip: network
            .as_ref()
            .is_some_and(|network| network.assign_public_ip == Some(true)),
        subnets: network
            .as_ref()
            .map(|network| network.subnets.clone())
            .unwrap_or_default(),
        security_groups: network
            .map(|network| network.security_groups)
            .unwrap_or_default(),
        tags,
        execute_command: request.enable_execute_command(),
        client_token: token.map(|token| ClientToken {
            token,
            request: fingerprint(request),
        }),
        ..TaskSettings::default()
    };
    Ok((propagate_tags, settings))
}

/// Hashes the whole request.
fn fingerprint(request: &RunTaskRequest) -> String {
    hex::encode(Sha256::digest(request.encode_to_vec()))
}

pub(crate) fn check_instances(
    state: &ClusterState,
    cluster: &ClusterName,
) -> Result<(), Rejection> {
    let mut instances = state.container_instances.values();
    let cluster = state.host_cluster(cluster);
    let can_grow = HostGroup::providers(state, cluster).next().is_some();
    if can_grow
        || instances.any(|instance| {
            instance.cluster == *cluster && instance.status != InstanceStatus::Inactive
        })
    {
        return Ok(());
    }
    Err(Rejection::invalid(
        "No Container Instances were found in your cluster.",
    ))
}

fn capacity_failure(detail: String) -> Failure {
    Failure {
        arn: None,
        reason: Some("CAPACITY".to_owned()),
        detail: Some(detail),
    }
}

fn failures(state: &ClusterState, cluster: &ClusterName, nowhere: NoPlacement) -> Vec<Failure> {
    let (arns, cluster) = (state.arns(), state.host_cluster(cluster));
    let failure =
        |(instance, unfit): (ContainerInstanceId, roadstead_core::scheduler::Ineligible)| Failure {
            arn: Some(arns.container_instance(cluster, &instance)),
            reason: Some(unfit.failure_reason().to_owned()),
            detail: unfit.detail(),
        };
    nowhere.0.into_iter().map(failure).collect()
}

/// Like [`resolve`], for a launch in `cluster`. A bare family never means the revision of an outsider.
pub(crate) fn resolve_in(
    state: &ClusterState,
    cluster: &ClusterName,
    reference: Option<&str>,
) -> Result<TaskDefinitionId, Rejection> {
    let id = resolve(state, reference)?;
    let (family, revision) = name::revision(state, reference)?;
    if revision.is_none() && !state.task_definitions[&id].is_followed_in(cluster) {
        return Err(Rejection::client(format!(
            "The newest revision of {family}, {id}, was registered by a user without a role in cluster {cluster}. Name the revision that you mean."
        )));
    }
    Ok(id)
}

/// Resolves a task definition reference. A bare family means its newest active revision.
pub(crate) fn resolve(
    state: &ClusterState,
    reference: Option<&str>,
) -> Result<TaskDefinitionId, Rejection> {
    let (family, revision) = name::revision(state, reference)?;
    let usable = state.usable_task_definition(&family, revision);
    let usable = usable.map_err(|rejection| {
        // Start with ECS's message, which clients match on.
        let words = rejection.message.trim_end_matches('.');
        let named = reference.unwrap_or_default();
        Rejection {
            message: format!("{words}. '{named}' names no active revision."),
            ..rejection
        }
    })?;
    Ok(usable.id.clone())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tasks_keep_the_settings_of_their_request() {
        let request = RunTaskRequest {
            launch_type: Some("FARGATE".to_owned()),
            enable_ecs_managed_tags: Some(true),
            propagate_tags: Some("TASK_DEFINITION".to_owned()),
            client_token: Some("once".to_owned()),
            ..RunTaskRequest::default()
        };
        let (propagate_tags, settings) = read_settings(&request).unwrap();
        assert!(propagate_tags);
        assert_eq!(settings.launch_type, Some(LaunchType::Fargate));
        let cluster = ("aws:ecs:clusterName".to_owned(), "default".to_owned());
        assert_eq!(settings.tags, [cluster]);
        assert_eq!(settings.client_token.unwrap().token, "once");
    }

    #[test]
    fn tags_of_a_service_are_for_its_own_tasks() {
        let request = RunTaskRequest {
            propagate_tags: Some("SERVICE".to_owned()),
            ..RunTaskRequest::default()
        };
        let refusal = read_settings(&request).unwrap_err();
        assert!(refusal.message.contains("TASK_DEFINITION"), "{refusal}");
    }
}

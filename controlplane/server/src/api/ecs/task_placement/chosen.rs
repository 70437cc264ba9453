//! StartTask: one task on each container instance that a user has chosen. Nobody calls it by gRPC: its messages are here.

use roadstead_core::ClusterState;
use roadstead_core::Rejection;
use roadstead_core::scheduler::{Demand, Scratch};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::task::NewTask;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_proto::ecs::{
    Failure, NetworkConfiguration, RunTaskRequest, RunTaskResponse, Tag, TaskOverride,
};
use serde::Deserialize;

use super::{Wanted, carry_out, failures};
use crate::api::convert::name;
use crate::api::status::Refusal;
use crate::api::{Api, calls, within};

calls! {
    /// The operation of Amazon ECS that starts tasks where a user wants them.
    Chosen {
        StartTask: start,
    }
}

const MOST_INSTANCES: usize = 10;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct StartTaskRequest {
    cluster: Option<String>,
    container_instances: Vec<String>,
    #[serde(rename = "enableECSManagedTags")]
    enable_ecs_managed_tags: Option<bool>,
    enable_execute_command: Option<bool>,
    group: Option<String>,
    network_configuration: Option<NetworkConfiguration>,
    overrides: Option<TaskOverride>,
    propagate_tags: Option<String>,
    started_by: Option<String>,
    tags: Vec<Tag>,
    task_definition: Option<String>,
}

async fn start(api: &Api, request: StartTaskRequest) -> Result<RunTaskResponse, Refusal> {
    within(
        request.container_instances.len(),
        MOST_INSTANCES,
        "containerInstances",
    )?;
    let instances = request.container_instances.iter();
    let instances = instances.map(|one| name::container_instance(Some(one)));
    let instances = instances.collect::<Result<Vec<_>, _>>()?;
    if instances.is_empty() {
        let text = "containerInstances must name 1 to 10 container instances.";
        return Err(Rejection::invalid(text).into());
    }
    let wanted = Wanted::read(RunTaskRequest {
        cluster: request.cluster,
        task_definition: request.task_definition,
        group: request.group,
        overrides: request.overrides,
        started_by: request.started_by,
        network_configuration: request.network_configuration,
        enable_ecs_managed_tags: request.enable_ecs_managed_tags,
        enable_execute_command: request.enable_execute_command,
        propagate_tags: request.propagate_tags,
        tags: request.tags,
        ..RunTaskRequest::default()
    })?;
    carry_out(
        api,
        Wanted {
            instances,
            ..wanted
        },
    )
    .await
}

impl Wanted {
    /// Places a task on each chosen instance where one fits; strategies, constraints and capacity providers have no say.
    pub(super) fn place_where_chosen(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
        demand: &Demand<'_>,
    ) -> (Vec<NewTask>, Vec<Failure>) {
        let mut scratch = Scratch::new(state);
        let (mut tasks, mut refused) = (Vec::new(), Vec::new());
        for instance in &self.instances {
            let known = state.container_instances.get(instance);
            let known = known.filter(|one| one.cluster == self.cluster);
            let reason = match known.map(|one| one.status) {
                None => "MISSING",
                Some(InstanceStatus::Inactive) => "INACTIVE",
                Some(InstanceStatus::Active | InstanceStatus::Draining) => {
                    let demand = Demand {
                        instance: Some(instance),
                        capacity: Vec::new(),
                        constraints: Vec::new(),
                        ..demand.clone()
                    };
                    match scratch.places(&demand).take() {
                        Ok(on) => tasks.push(self.new_task(definition, on)),
                        Err(nowhere) => refused.extend(failures(state, &self.cluster, nowhere)),
                    }
                    continue;
                }
            };
            refused.push(Failure {
                arn: Some(state.arns().container_instance(&self.cluster, instance)),
                reason: Some(reason.to_owned()),
                detail: None,
            });
        }
        (tasks, refused)
    }
}

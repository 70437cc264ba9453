//! `StartTask`: starts one task on each listed container instance. It has no gRPC clients, so its messages are defined
//! here.

use roadstead_core::Rejection;
use roadstead_proto::ecs::{
    NetworkConfiguration, RunTaskRequest, RunTaskResponse, Tag, TaskOverride, VolumeConfiguration,
};
use serde::Deserialize;

use crate::api::aws::ecs::run_task::carry_out;
use crate::api::{Api, operations};
use crate::convert::{name, within};
use crate::error::ApiError;
use crate::launch::TaskLaunchRequest;

operations! {
    [aws(Ecs)] {
        StartTask: start, write(InCluster(Operator)).on(&[on::ecs::definition]).in_cluster().also(needs::to_run).direct(Waits);
    }
}

const MAX_INSTANCES: usize = 10;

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
    volume_configurations: Vec<VolumeConfiguration>,
}

async fn start(api: &Api, request: StartTaskRequest) -> Result<RunTaskResponse, ApiError> {
    within(
        request.container_instances.len(),
        MAX_INSTANCES,
        "containerInstances",
    )?;
    let instances = request.container_instances.iter();
    let instances = instances.map(|reference| name::container_instance(Some(reference)));
    let instances = instances.collect::<Result<Vec<_>, _>>()?;
    if instances.is_empty() {
        let text = "containerInstances must name 1 to 10 container instances.";
        return Err(Rejection::invalid(text).into());
    }
    let mut wanted = TaskLaunchRequest::read(RunTaskRequest {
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
        volume_configurations: request.volume_configurations,
        ..RunTaskRequest::default()
    })?;
    wanted.instances = instances;
    carry_out(api, wanted).await
}

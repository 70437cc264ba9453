//! The volumes that outlive their tasks, for people.

use roadstead_core::id::VolumeId;
use roadstead_core::{Command, Rejection};
use roadstead_proto::console::{
    ListVolumesRequest, ListVolumesResponse, RemoveVolumeRequest, Volume,
};
use tonic::Status;

use crate::api::Api;
use crate::clock;
use crate::convert::{name, seconds};
use crate::error::Refusal;

pub(super) async fn list(
    api: &Api,
    request: ListVolumesRequest,
) -> Result<ListVolumesResponse, Refusal> {
    let state = api.read().await?;
    let cluster = name::cluster(request.cluster.as_deref());
    let arns = state.arns();
    let volumes = state.volumes.iter().filter(|(id, _)| id.cluster == cluster);
    let volumes = volumes.map(|(id, volume)| {
        let instance = state.container_instances.get(&volume.container_instance);
        let tasks = state.tasks_with_volume(id);
        Volume {
            name: Some(id.name.clone()),
            container_instance_arn: Some(arns.container_instance(
                instance.map_or(&cluster, |one| &one.cluster),
                &volume.container_instance,
            )),
            host_name: instance.map(|instance| instance.host_name.clone()),
            created_at: Some(seconds(volume.created_at)),
            protection: Some(crate::convert::volume::protection(&state, id, volume)),
            task_arns: tasks.map(|task| arns.task(&cluster, task)).collect(),
        }
    });
    Ok(ListVolumesResponse {
        volumes: volumes.collect(),
    })
}

pub(super) fn removal(request: RemoveVolumeRequest) -> Result<Command, Status> {
    let cluster = name::cluster(request.cluster.as_deref());
    let Some(name) = request.name.filter(|name| !name.is_empty()) else {
        return Err(Refusal::from(Rejection::invalid("name is required.")).into());
    };
    Ok(Command::RemoveVolume {
        id: VolumeId { cluster, name },
        at: clock::now(),
    })
}

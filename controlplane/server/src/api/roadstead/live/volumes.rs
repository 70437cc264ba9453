//! User-facing operations on persistent volumes.

use roadstead_core::id::VolumeId;
use roadstead_core::state::volume::{DeletedVolume, VolumeChange};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console::{
    self as wire, ListVolumesRequest, ListVolumesResponse, RemoveVolumeRequest,
    RemoveVolumeResponse, Volume,
};

use crate::api::Api;
use crate::clock;
use crate::convert::{given, name, seconds};
use crate::error::ApiError;

pub(super) async fn list(
    api: &Api,
    request: ListVolumesRequest,
) -> Result<ListVolumesResponse, ApiError> {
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
                instance.map_or(&cluster, |instance| &instance.cluster),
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
        deleted_volumes: state
            .deleted_volumes()
            .filter(|deleted| deleted.id.cluster == cluster)
            .map(|deleted| to_proto(&state, deleted))
            .collect(),
    })
}

fn to_proto(state: &ClusterState, deleted: &DeletedVolume) -> wire::DeletedVolume {
    let host = state
        .container_instances
        .get(&deleted.volume.container_instance);
    wire::DeletedVolume {
        name: Some(deleted.id.name.clone()),
        copy: Some(deleted.volume.generation.to_string()),
        host_name: host.map(|host| host.host_name.clone()),
        deleted_at: Some(seconds(deleted.deleted_at)),
        expires_at: Some(seconds(deleted.expires_at())),
    }
}

/// Returns the deleted volume that has this name and copy.
pub(super) fn find_deleted<'a>(
    state: &'a ClusterState,
    id: &VolumeId,
    copy: &str,
) -> Option<&'a DeletedVolume> {
    state
        .deleted_volumes()
        .find(|deleted| deleted.id == *id && deleted.volume.generation.to_string() == copy)
}

pub(in crate::api) async fn remove(
    api: &Api,
    request: RemoveVolumeRequest,
) -> Result<RemoveVolumeResponse, ApiError> {
    let id = VolumeId {
        cluster: name::cluster(request.cluster.as_deref()),
        name: given(request.name.as_deref(), "name")?.to_owned(),
    };
    let (state, at) = (api.read_with_volumes().await?, clock::now());
    if let Some(copy) = request.purge_copy {
        let unknown = || {
            Rejection::client(format!(
                "Volume {:.255} has no deleted copy {copy:.20}. See `ctl volume list`.",
                id.name
            ))
        };
        let files = find_deleted(&state, &id, &copy)
            .ok_or_else(unknown)?
            .files();
        api.command(VolumeChange::Purge(id, files).at(at)).await?;
        return Ok(RemoveVolumeResponse::default());
    }
    let state = api.write(VolumeChange::Delete(id.clone()).at(at)).await?;
    let deleted = state
        .deleted_volumes()
        .find(|deleted| deleted.id == id && deleted.deleted_at == at);
    Ok(RemoveVolumeResponse {
        deleted_volume: deleted.map(|deleted| to_proto(&state, deleted)),
    })
}

//! The copies of shared volumes that hosts have on disk, whether or not the state knows them.

use std::collections::BTreeSet;

use futures_util::future::join_all;
use roadstead_core::id::{ClusterName, ContainerInstanceId, VolumeId};
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::volume::{VolumeChange, VolumeFiles};
use roadstead_core::volumes::secrets::{self, Recovery};
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console::{
    ListVolumeCopiesRequest, ListVolumeCopiesResponse, VolumeCopy, VolumeCopyRequest,
};

use crate::api::Api;
use crate::clock;
use crate::convert::{given, name};
use crate::error::ApiError;

pub(super) async fn list(
    api: &Api,
    request: ListVolumeCopiesRequest,
) -> Result<ListVolumeCopiesResponse, ApiError> {
    let leader_term = api.services.leader_terms.current()?;
    let state = api.read().await?;
    let cluster = name::cluster(request.cluster.as_deref());
    // A deleted cluster no longer borrows hosts, but its volumes stay on them.
    let volume_hosts: BTreeSet<&ContainerInstanceId> = state
        .volumes
        .iter()
        .filter(|(id, _)| id.cluster == cluster)
        .map(|(_, volume)| &volume.container_instance)
        .collect();
    if volume_hosts.is_empty() {
        state.active_cluster(&cluster)?;
    }
    let hosts = state.registered_hosts().filter(|instance| {
        state.may_use_hosts(&cluster, &instance.cluster) || volume_hosts.contains(&instance.id)
    });
    let usage = &api.services.metrics.usage;
    let queries = hosts.map(async |host| (host, usage.volume_copies(&leader_term, &host.id).await));
    let mut response = ListVolumeCopiesResponse::default();
    for (host, copies) in join_all(queries).await {
        let describe = |copy: VolumeCopy| {
            let id = VolumeId::new(&cluster, copy.name());
            let current = state.volumes.get(&id).is_some_and(|volume| {
                volume.container_instance == host.id && volume.generation.to_string() == copy.copy()
            });
            VolumeCopy {
                container_instance: Some(host.id.to_string()),
                host_name: Some(host.host_name.clone()),
                current: Some(current),
                ..copy
            }
        };
        match copies {
            Ok(copies) => {
                let own = copies
                    .into_iter()
                    .filter(|copy| is_visible(api, &state, &cluster, host, copy));
                response.copies.extend(own.map(describe));
            }
            Err(why) => response
                .unreachable_hosts
                .push(format!("{}: {why}", host.host_name)),
        }
    }
    response
        .copies
        .sort_by(|one, other| one.name.cmp(&other.name));
    Ok(response)
}

/// Returns whether `cluster` may see and use a copy.
///
/// Nothing says which cluster wrote a copy that the state does not know. It belongs to the host's cluster, and only a caller with
/// full access can claim it for a cluster that borrows the host.
fn is_visible(
    api: &Api,
    state: &ClusterState,
    cluster: &ClusterName,
    host: &ContainerInstance,
    copy: &VolumeCopy,
) -> bool {
    let current = state.volumes.iter().find(|(id, volume)| {
        id.name == copy.name()
            && volume.container_instance == host.id
            && volume.generation.to_string() == copy.copy()
    });
    let deleted = state.deleted_volumes().find(|deleted| {
        deleted.all_files().any(|files| {
            files.name == copy.name()
                && files.container_instance == host.id
                && files.generation.to_string() == copy.copy()
        })
    });
    match current
        .map(|(id, _)| id)
        .or(deleted.map(|deleted| &deleted.id))
    {
        Some(id) => id.cluster == *cluster,
        None => host.cluster == *cluster || matches!(api.context.caller, Principal::Operator(_)),
    }
}

pub(super) async fn use_copy(
    api: &Api,
    request: VolumeCopyRequest,
) -> Result<VolumeCopy, ApiError> {
    let state = api.read().await?;
    let (copy, files) = match find_deleted(&state, &request) {
        Some(found) => found,
        None => find(api, &request).await?,
    };
    let recovery = match state
        .deleted_volumes()
        .find(|deleted| deleted.files() == files)
    {
        Some(deleted) => secrets::recover(&state, deleted, clock::now())?,
        None => Recovery::default(),
    };

    let id = VolumeId::new(&name::cluster(request.cluster.as_deref()), files.name);
    if !copy.current() {
        let command = Command::UseVolumeCopy {
            id,
            container_instance: files.container_instance,
            generation: files.generation,
            at: clock::now(),
        };
        api.write_all([vec![command], recovery.commands].concat())
            .await?;
    } else if api.read().await?.dispute(&id).is_some() {
        api.write(VolumeChange::KeepCurrentCopy(id).at(clock::now()))
            .await?;
    }
    Ok(VolumeCopy {
        current: Some(true),
        notes: recovery.notes,
        ..copy
    })
}

pub(super) async fn delete(api: &Api, request: VolumeCopyRequest) -> Result<VolumeCopy, ApiError> {
    if find_deleted(&*api.read().await?, &request).is_some() {
        return Err(Rejection::invalid(format!(
            "Copy {} is a deleted volume that can still be recovered. To destroy it, run `ctl volume delete {} --purge`.",
            request.copy(),
            request.name()
        ))
        .into());
    }
    let (copy, volume) = find(api, &request).await?;
    if copy.current() {
        return Err(Rejection::invalid(format!(
            "Copy {} is the current copy of volume {1}. To delete the volume, run `ctl volume delete {1}`.",
            copy.copy(),
            copy.name()
        ))
        .into());
    }
    let at = clock::now();
    api.write(Command::DiscardVolume { volume, at }).await?;
    Ok(copy)
}

/// Finds a deleted volume without asking its host, which may be lost.
fn find_deleted(
    state: &ClusterState,
    request: &VolumeCopyRequest,
) -> Option<(VolumeCopy, VolumeFiles)> {
    let id = VolumeId::new(&name::cluster(request.cluster.as_deref()), request.name());
    let files = super::volumes::find_deleted(state, &id, request.copy())?.files();
    let copy = VolumeCopy {
        name: request.name.clone(),
        copy: request.copy.clone(),
        container_instance: Some(files.container_instance.to_string()),
        host_name: Some(state.host_name(&files.container_instance).to_string()),
        ..VolumeCopy::default()
    };
    Some((copy, files))
}

async fn find(
    api: &Api,
    request: &VolumeCopyRequest,
) -> Result<(VolumeCopy, VolumeFiles), ApiError> {
    let name = given(request.name.as_deref(), "name")?;
    let wanted = given(request.copy.as_deref(), "copy")?;
    let cluster = request.cluster.clone();
    let listed = list(api, ListVolumeCopiesRequest { cluster }).await?;
    let copy = listed
        .copies
        .into_iter()
        .find(|copy| copy.name() == name && copy.copy() == wanted);
    let Some((copy, generation)) = copy.zip(wanted.parse().ok()) else {
        let message = match &listed.unreachable_hosts[..] {
            [] => format!(
                "No host has copy {wanted} of volume {name}. List the copies with `ctl volume copies`."
            ),
            hosts => format!(
                "Copy {wanted} of volume {name} may be on a host that did not respond ({:.500}). Try again when `ctl volume copies` lists it.",
                hosts.join("; ")
            ),
        };
        return Err(Rejection::invalid(message).into());
    };
    let files = VolumeFiles {
        container_instance: ContainerInstanceId::new(copy.container_instance()),
        name: name.to_owned(),
        generation,
    };
    Ok((copy, files))
}

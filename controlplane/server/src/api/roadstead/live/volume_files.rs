//! Streams the files of persistent volumes to and from clients as archives.

use std::sync::Arc;

use futures_util::StreamExt as _;
use roadstead_core::id::{ClusterName, ContainerInstanceId, VolumeId};
use roadstead_core::state::volume::{Volume, VolumeFiles};
use roadstead_core::{ClusterState, Command, Rejection, arn};
use roadstead_proto::agent::OpenStream;
use roadstead_proto::stream::purpose::Purpose as Wanted;
use roadstead_proto::stream::to_client::Message;
use roadstead_proto::stream::{End, Purpose, ReadVolume, ToAgent, ToClient, WriteVolume};
use tokio::task::JoinError;
use tonic::Status;
use tracing::{info, warn};

use crate::api::Api;
use crate::convert::name;
use crate::error::ApiError;
use crate::leader::LeaderTerm;
use crate::raft::Node;
use crate::session::Half;
use crate::{clock, id};

/// A request to read or write a volume.
#[derive(Debug, Clone, Copy)]
pub(super) enum VolumeTransfer<'a> {
    Read(&'a ReadVolume),
    Write(&'a WriteVolume),
}

impl<'a> VolumeTransfer<'a> {
    pub(super) fn from_purpose(purpose: &'a Wanted) -> Option<Self> {
        match purpose {
            Wanted::ReadVolume(read) => Some(Self::Read(read)),
            Wanted::WriteVolume(write) => Some(Self::Write(write)),
            _ => None,
        }
    }
}

/// Opens a stream to the host of a volume.
pub(super) async fn open_volume(
    api: &Api,
    leader_term: &LeaderTerm,
    state: &ClusterState,
    transfer: VolumeTransfer<'_>,
    (cluster, caller): (&str, String),
    client: Half<ToAgent>,
) -> Result<Half<ToClient>, Status> {
    let cluster = name::cluster(Some(cluster));
    let (volume, purpose) = match transfer {
        VolumeTransfer::Read(read) => reading(state, cluster, read),
        VolumeTransfer::Write(write) => writing(state, cluster, write, id::volume_generation()),
    }
    .map_err(ApiError::from)?;
    let in_use = matches!(transfer, VolumeTransfer::Read(read) if read.in_use);
    let instance = &volume.files.container_instance;
    let writes = matches!(transfer, VolumeTransfer::Write(_));
    info!(caller, volume = volume.files.name, %instance, writes, "copying volume files");
    let request = OpenStream {
        purpose: Some(Purpose {
            purpose: Some(purpose),
        }),
        caller,
        ..OpenStream::default()
    };
    let opened =
        api.services
            .streams
            .open(leader_term, instance, request, client, &api.services.stop);
    let opened = opened.await?;
    let (node, volume) = (Arc::clone(&api.node), Arc::new(volume));
    let unsettled = writes.then(|| {
        Arc::new(PendingVolumeFiles {
            node: Arc::clone(&node),
            files: volume.files.clone(),
        })
    });
    Ok(Box::pin(opened.then(move |message| {
        let (node, volume) = (Arc::clone(&node), Arc::clone(&volume));
        let unsettled = unsettled.clone();
        async move {
            let message = message?;
            if !is_whole(&message) {
                return Ok(message);
            }
            if !writes {
                return Ok(end(changed(
                    &*node.read().await.map_err(ApiError::from)?,
                    &volume,
                    in_use,
                )));
            }
            // Spawned so that the restore completes even if the client disconnects.
            let restored = roadstead_client::spawn(async move {
                let _unsettled = unsettled;
                restore(&node, &volume).await
            });
            let died = |error: JoinError| Status::internal(error.to_string());
            Ok(end(restored.await.map_err(died)??))
        }
    })))
}

/// A guard for files that a host may have received. When the stream ends for any reason, the host deletes them unless
/// they have become the volume's contents.
struct PendingVolumeFiles {
    node: Arc<Node>,
    files: VolumeFiles,
}

impl Drop for PendingVolumeFiles {
    fn drop(&mut self) {
        let (node, volume) = (Arc::clone(&self.node), self.files.clone());
        roadstead_client::spawn(async move {
            let name = volume.name.clone();
            let at = clock::now();
            let discarded = node.write(Command::DiscardVolume { volume, at }).await;
            if !matches!(discarded, Ok(Ok(()))) {
                warn!(
                    volume = name,
                    "the files of a volume that was not created may remain on their host"
                );
            }
        });
    }
}

/// A volume's current files, or those that will replace them.
struct Files {
    id: VolumeId,
    files: VolumeFiles,
}

fn reading(
    state: &ClusterState,
    cluster: ClusterName,
    read: &ReadVolume,
) -> Result<(Files, Wanted), Rejection> {
    let id = VolumeId {
        cluster,
        name: read.name.clone(),
    };
    // Volumes outlive their cluster, and must stay readable for backups.
    if !state.volumes.contains_key(&id) {
        state.active_cluster(&id.cluster)?;
    }
    let volume = state.volume(&id)?;
    if !read.in_use {
        state.unused(&id)?;
    }
    let generation = volume.generation;
    let instance = volume.container_instance.clone();
    let max_pause = volume.protection.policy().max_pause;
    let wanted = Wanted::ReadVolume(ReadVolume {
        generation,
        max_pause_ms: max_pause.as_millis().try_into().unwrap_or(u64::MAX),
        ..read.clone()
    });
    Ok((files(id, instance, generation), wanted))
}

fn writing(
    state: &ClusterState,
    cluster: ClusterName,
    write: &WriteVolume,
    generation: u64,
) -> Result<(Files, Wanted), Rejection> {
    let id = VolumeId {
        cluster,
        name: write.name.clone(),
    };
    state.active_cluster(&id.cluster)?;
    id.check()?;
    state.unused(&id)?;
    state.check_volume_limit([&id])?;
    let instance = host(state, &id, &write.container_instance)?;
    let wanted = Wanted::WriteVolume(WriteVolume {
        generation,
        ..write.clone()
    });
    Ok((files(id, instance, generation), wanted))
}

fn files(id: VolumeId, container_instance: ContainerInstanceId, generation: u64) -> Files {
    let name = id.name.clone();
    let files = VolumeFiles {
        container_instance,
        name,
        generation,
    };
    Files { id, files }
}

/// Selects the host for restored files: the requested host, else the volume's current host, else the only host.
fn host(
    state: &ClusterState,
    id: &VolumeId,
    host_name: &str,
) -> Result<ContainerInstanceId, Rejection> {
    let cluster = state.host_cluster(&id.cluster);
    let mut hosts = state
        .registered_hosts()
        .filter(|instance| instance.cluster == *cluster)
        .map(|instance| &instance.id);
    if !host_name.is_empty() {
        let host_name = arn::short_name(host_name);
        let found = hosts.find(|host| host.as_str() == host_name);
        return found.cloned().ok_or_else(|| {
            Rejection::client(format!(
                "There is no container instance {host_name} in cluster {}.",
                id.cluster
            ))
        });
    }
    let hosts: Vec<_> = hosts.collect();
    let own = state
        .volumes
        .get(id)
        .map(|volume| &volume.container_instance);
    match (own.filter(|own| hosts.contains(own)), hosts.as_slice()) {
        (Some(own), _) => Ok(own.clone()),
        (None, [only]) => Ok((*only).clone()),
        (None, []) => Err(Rejection::client(format!(
            "Cluster {} has no container instance that could hold volume {}.",
            id.cluster, id.name
        ))),
        (None, _) => Err(Rejection::invalid(format!(
            "Volume {} has no host yet, and cluster {} has several: name a container instance.",
            id.name, id.cluster
        ))),
    }
}

/// Returns why a read may be inconsistent: the volume was removed or restored during it, or a task started using the
/// volume.
fn changed(state: &ClusterState, volume: &Files, in_use: bool) -> Option<String> {
    let Files { id, files } = volume;
    let same = |now: &Volume| now.generation == files.generation;
    if !state.volumes.get(id).is_some_and(same) {
        return Some(format!(
            "volume {} was removed or restored meanwhile",
            id.name
        ));
    }
    let unused = state.unused(id).err().filter(|_| !in_use);
    unused.map(|rejection| rejection.message)
}

/// Returns whether the agent reports a complete transfer.
fn is_whole(message: &ToClient) -> bool {
    matches!(&message.message, Some(Message::End(end)) if end.exit_code == Some(0) && end.failure.is_none())
}

fn end(failure: Option<String>) -> ToClient {
    let end = End {
        exit_code: failure.is_none().then_some(0),
        failure,
    };
    ToClient {
        message: Some(Message::End(end)),
    }
}

/// Makes the uploaded files the volume's contents. Returns the reason if that is rejected.
async fn restore(node: &Node, volume: &Files) -> Result<Option<String>, ApiError> {
    let Files { id, files } = volume;
    let restored = Command::RestoreVolume {
        id: id.clone(),
        container_instance: files.container_instance.clone(),
        generation: files.generation,
        at: clock::now(),
    };
    let restored = node.write(restored).await?;
    Ok(restored.err().map(|rejection| rejection.message))
}

#[cfg(test)]
mod tests {
    use roadstead_core::Timestamp;

    use super::*;

    #[test]
    fn reading_a_volume_needs_no_active_cluster() {
        let (mut state, cluster) = (ClusterState::default(), ClusterName::new("shop"));
        let read = ReadVolume {
            name: "data".to_owned(),
            ..ReadVolume::default()
        };
        assert!(reading(&state, cluster.clone(), &read).is_err());
        let id = VolumeId {
            cluster: cluster.clone(),
            name: read.name.clone(),
        };
        let volume = Volume {
            container_instance: ContainerInstanceId::new("a"),
            generation: 1,
            created_at: Timestamp(0),
            protection: Arc::default(),
        };
        state.volumes.insert(id, volume);
        assert!(reading(&state, cluster, &read).is_ok());
    }
}

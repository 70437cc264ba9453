//! Exec, file copy and port forwarding streams. Resolves the target container and its agent.

use prost::Message as _;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_core::state::task_definition::{NetworkMode, PortMapping};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::agent::OpenStream;
use roadstead_proto::stream::purpose::Purpose as Wanted;
use roadstead_proto::stream::to_agent::Message;
use roadstead_proto::stream::{InspectImage, Open, ToAgent, ToClient};
use tokio_stream::StreamExt as _;
use tonic::Status;
use tracing::info;

use super::task_logs::container_of;
use super::volume_files;
use crate::access::container::check_execute_is_enabled;
use crate::api::Api;
use crate::api::aws::ecs::task;
use crate::api::table::prelude::{Admin, InCluster, Operator, on, read, write};
use crate::api::table::{Check, Request, Requirement, Spec, fields};
use crate::convert::name;
use crate::error::ApiError;
use crate::session::Half;

/// Ample for a typed command. Scripts can use standard input.
const MAX_COMMAND_LENGTH: usize = 128 << 10;
const MAX_PATH_LENGTH: usize = 4096;

const INSPECT_IMAGE: Spec = read(InCluster(Operator)).on(&[on::clusters]);
const READ_VOLUME: Spec = write(InCluster(Operator)).on(&[on::clusters]);
const WRITE_VOLUME: Spec = write(InCluster(Admin)).on(&[on::clusters]);

/// The first message decides: volumes and images have their own actions, and everything in a container counts as `ecs:ExecuteCommand`.
pub(super) fn requirement(request: &Request<'_>) -> Requirement {
    let Ok(ToAgent {
        message: Some(Message::Open(open)),
    }) = ToAgent::decode(request.message)
    else {
        return Requirement::unreadable();
    };
    let cluster = name::cluster(Some(&open.cluster)).to_string();
    let (action, spec, subject) = match open.purpose.and_then(|purpose| purpose.purpose) {
        Some(Wanted::ReadVolume(read)) => ("CopyVolume", READ_VOLUME, read.name),
        Some(Wanted::WriteVolume(write)) => ("WriteVolume", WRITE_VOLUME, write.name),
        Some(Wanted::InspectImage(image)) => ("InspectImage", INSPECT_IMAGE, image.name),
        in_container => {
            let input = fields([("cluster", cluster), ("task", open.task)]);
            return Requirement::from(Check::like("ecs:ExecuteCommand", input)).doing(
                match in_container {
                    Some(Wanted::ReadFiles(_)) => "copy-from",
                    Some(Wanted::WriteFiles(_)) => "copy-to",
                    Some(Wanted::Connect(_)) => "port-forward",
                    _ => "exec",
                },
            );
        }
    };
    let input = fields([("cluster", cluster)]);
    Requirement::from(Check::own(action, spec, input)).about(vec![subject])
}

/// Opens the stream that a client asks for with its first message.
pub(super) async fn open(api: &Api, mut client: Half<ToAgent>) -> Result<Half<ToClient>, Status> {
    let caller = api.context.peer.clone();
    let leader_term = api.services.leader_terms.current()?;
    let first = client.next().await.transpose()?;
    let Some(Message::Open(open)) = first.and_then(|first| first.message) else {
        return Err(Status::invalid_argument(
            "the first message of a stream must be `open`",
        ));
    };
    let purpose = open
        .purpose
        .as_ref()
        .and_then(|purpose| purpose.purpose.as_ref());
    let purpose = purpose.ok_or_else(|| {
        Status::invalid_argument("this server does not support the purpose of the stream")
    })?;
    check(purpose).map_err(ApiError::from)?;
    let state = api.read().await?;
    if let Some(transfer) = volume_files::VolumeTransfer::from_purpose(purpose) {
        return volume_files::open_volume(
            api,
            &leader_term,
            &state,
            transfer,
            (&open.cluster, caller),
            client,
        )
        .await;
    }
    if let Wanted::InspectImage(image) = purpose {
        let host = inspecting_host(&state, &open, image).map_err(ApiError::from)?;
        let request = OpenStream {
            purpose: open.purpose.clone(),
            caller,
            ..OpenStream::default()
        };
        return api
            .services
            .streams
            .open(&leader_term, &host, request, client, &api.services.stop)
            .await;
    }
    let (cluster, named) = (Some(open.cluster.as_str()), Some(open.task.as_str()));
    let task = task::find(&state, cluster, named).map_err(ApiError::from)?;
    check_execute_is_enabled(&state, task).map_err(ApiError::from)?;
    let container = container(&state, task, &open, purpose).map_err(ApiError::from)?;
    info!(
        caller,
        task = %task.id,
        container,
        instance = %task.container_instance,
        what = describe(purpose),
        "opening a stream to a container"
    );
    let request = OpenStream {
        stream_id: String::new(),
        task_id: task.id.to_string(),
        container,
        purpose: open.purpose.clone(),
        caller,
    };
    let instance = &task.container_instance;
    let opened =
        api.services
            .streams
            .open(&leader_term, instance, request, client, &api.services.stop);
    opened.await
}

/// A host has registry credentials, so only a cluster that can run tasks on it may use it.
fn inspecting_host(
    state: &ClusterState,
    open: &Open,
    image: &InspectImage,
) -> Result<ContainerInstanceId, Rejection> {
    let cluster = name::cluster(Some(&open.cluster));
    let host = state
        .container_instances
        .get(&ContainerInstanceId::new(&image.container_instance));
    host.filter(|host| host.cluster == *state.host_cluster(&cluster))
        .map(|host| host.id.clone())
        .ok_or_else(|| {
            Rejection::client(format!("Cluster {cluster} has no such container instance."))
        })
}

fn check(purpose: &Wanted) -> Result<(), Rejection> {
    let path = |path: &str| match path.len() {
        1..=MAX_PATH_LENGTH => Ok(()),
        _ => Err(Rejection::invalid(format!(
            "a path in a container must have 1 to {MAX_PATH_LENGTH} bytes."
        ))),
    };
    match purpose {
        Wanted::Execute(execute) if execute.command.is_empty() => {
            Err(Rejection::invalid("command must name a program."))
        }
        Wanted::Execute(execute) => {
            let texts = execute.command.iter().chain(&execute.environment);
            let texts = texts.chain([&execute.user, &execute.working_directory]);
            let length: usize = texts.map(String::len).sum();
            if length > MAX_COMMAND_LENGTH {
                return Err(Rejection::invalid(format!(
                    "command and environment may have at most {} KiB; pass larger data on standard input.",
                    MAX_COMMAND_LENGTH >> 10
                )));
            }
            Ok(())
        }
        Wanted::InspectImage(image) if image.name.len() > MAX_PATH_LENGTH => {
            Err(Rejection::invalid(format!(
                "an image name can have at most {MAX_PATH_LENGTH} bytes."
            )))
        }
        Wanted::ReadVolume(_) | Wanted::WriteVolume(_) | Wanted::InspectImage(_) => Ok(()),
        Wanted::ReadFiles(read) => path(&read.path),
        Wanted::WriteFiles(write) => path(&write.path),
        Wanted::Connect(connect) if u16::try_from(connect.port).is_ok_and(|port| port > 0) => {
            Ok(())
        }
        Wanted::Connect(connect) => Err(Rejection::invalid(format!(
            "{} is not a port; give 1 to 65535.",
            connect.port
        ))),
    }
}

/// Resolves the target container, which must be running.
fn container(
    state: &ClusterState,
    task: &Task,
    open: &Open,
    purpose: &Wanted,
) -> Result<String, Rejection> {
    let named = Some(open.container.clone()).filter(|name| !name.is_empty());
    let named = match purpose {
        Wanted::Connect(connect) => named.or_else(|| listener(state, task, connect.port)),
        _ => named,
    };
    let name = container_of(state, task, named)?;
    let observed = task
        .containers
        .iter()
        .find(|container| container.name == name);
    let status = observed.map_or(task.last_status, |container| container.last_status);
    match status.max(task.last_status) {
        LastStatus::Pending => Err(Rejection::invalid(format!(
            "container '{name}' of task {} is not running yet; see `ctl task describe`.",
            task.id
        ))),
        LastStatus::Stopped => Err(Rejection::invalid(format!(
            "container '{name}' of task {} has stopped.",
            task.id
        ))),
        LastStatus::Running | LastStatus::Deactivating | LastStatus::Stopping => Ok(name),
    }
}

/// Selects the container whose network to use for `port`: the one that maps the port, or any container if they share a
/// network.
fn listener(state: &ClusterState, task: &Task, port: u32) -> Option<String> {
    let content = &state.task_definitions.get(&task.task_definition)?.content;
    let maps = |mapping: &PortMapping| u32::from(mapping.container_port) == port;
    let mut containers = content.containers.iter();
    let found = containers.find(|container| container.port_mappings.iter().any(maps));
    let shared = match content.network_mode {
        NetworkMode::Awsvpc | NetworkMode::Host => content.containers.first(),
        NetworkMode::Bridge | NetworkMode::None => None,
    };
    found.or(shared).map(|container| container.name.clone())
}

/// Describes the operation for the log, never including the streamed data.
fn describe(purpose: &Wanted) -> String {
    match purpose {
        Wanted::Execute(execute) => format!("run {:?}", execute.command),
        Wanted::ReadFiles(read) => format!("read {:?}", read.path),
        Wanted::WriteFiles(write) => format!("write {:?}", write.path),
        Wanted::Connect(connect) => format!("connect to port {}", connect.port),
        Wanted::ReadVolume(volume) => format!("read volume {:?}", volume.name),
        Wanted::WriteVolume(volume) => format!("write volume {:?}", volume.name),
        Wanted::InspectImage(image) => format!("inspect image {:?}", image.name),
    }
}

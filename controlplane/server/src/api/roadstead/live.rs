//! Live views and logs, served by the leader: it has the counts and the agents' sessions.

mod service_views;
mod streams;
mod task_logs;
mod usage;
mod volume_copies;
mod volume_files;
pub(super) mod volumes;

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::DeploymentId;
use roadstead_core::verdict::Change;
use roadstead_core::{Command, Rejection, Timestamp};
use roadstead_proto::console::{
    DescribeTrafficRequest, DescribeTrafficResponse, ListLogStreamsRequest, ListLogStreamsResponse,
    LogStream, PauseDeploymentRequest, PauseDeploymentResponse, PauseServiceRequest,
    PauseServiceResponse, PutRetentionPolicyRequest, PutRetentionPolicyResponse,
    ResumeServiceRequest, ResumeServiceResponse, ServiceView, WatchServiceRequest,
};
use roadstead_proto::ecs::{RegisterTaskDefinitionRequest, RegisterTaskDefinitionResponse};
use roadstead_proto::rpc::Messages;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;

use crate::api::aws::ecs::{service, service_deployment, task_definition};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{self, name};
use crate::error::ApiError;

pub(in crate::api) use task_logs::container_of;

operations! {
    [grpc(console::console_rpc), servers] {
        WatchService: watch_service, same_as("ecs:DescribeServices").on_leader();
        TaskLogs: task_logs::open, read(InCluster(Viewer)).on(&[on::clusters]).on_leader();
        OpenStream: streams::open, by_request(streams::requirement).on_leader().direct(OtherEffects);
        ListLogStreams: list_log_streams, read(InCluster(Viewer)).on(&[on::clusters]);
        PutRetentionPolicy: put_retention_policy, same_as("logs:PutRetentionPolicy");
        ListLogGroups: super::logs::list_groups, read(Global(Viewer));
        ListVolumeCopies: volume_copies::list, read(InCluster(Viewer)).on(&[on::clusters]).on_leader();
        UseVolumeCopy: volume_copies::use_copy, write(InCluster(Admin)).on(&[on::clusters]).on_leader();
        DeleteVolumeCopy: volume_copies::delete, write(InCluster(Admin)).on(&[on::clusters]).on_leader();
        DescribeUsage: usage::describe, read(InCluster(Viewer)).on(&[on::clusters]).on_leader();
        PauseService: pause_service, same_as("ecs:UpdateService");
        ResumeService: resume_service, same_as("ecs:UpdateService");
        DescribeTraffic: describe_traffic, read(InAnyCluster(Viewer)).on_leader();
    }
    [grpc(console::console_rpc), console, servers] {
        ListVolumes: volumes::list, read(InCluster(Viewer)).on(&[on::clusters]);
        RemoveVolume: volumes::remove, write(InCluster(Admin)).on(&[on::clusters]).direct(Waits);
        PauseDeployment: pause_deployment, same_as("ecs:StopServiceDeployment");
        PreviewTaskDefinition: preview_task_definition,
            read(InAnyCluster(Viewer)).or_in_console(alias::register_task_definition);
    }
}

/// Number of views buffered per caller.
const QUEUE: usize = 8;
const DEFAULT_PAUSE_SECONDS: i32 = 60;
/// Limited because a caller opens all listed streams concurrently.
const MAX_LOG_STREAMS: usize = 500;

async fn watch_service(
    api: &Api,
    request: WatchServiceRequest,
) -> Result<Messages<ServiceView>, Status> {
    let leader_term = api.services.leader_terms.current()?;
    let id = service::reference(request.cluster.as_deref(), request.service.as_deref());
    let id = id.map_err(ApiError::from)?;
    let state = api.read().await?;
    state.service(&id).map_err(ApiError::from)?;
    let (views, stream) = mpsc::channel(QUEUE);
    let (node, stop) = (Arc::clone(&api.node), api.services.stop.clone());
    roadstead_client::spawn(async move {
        let change = Change {
            service: &id,
            deployment: DeploymentId::parse(request.deployment()),
            began: clock::now(),
            progress_timeout: request
                .progress_timeout_ms
                .map(|milliseconds| Duration::from_millis(milliseconds.unsigned_abs())),
        };
        let ended = leader_term.ended.clone();
        let moved = tokio::select! {
            () = stop.cancelled() => true,
            () = ended.cancelled() => true,
            () = service_views::watch(&node, &leader_term, change, &views) => false,
        };
        if moved {
            let moved = Status::unavailable("this server is no longer the leader; watch again");
            // The caller may have disconnected.
            drop(views.try_send(Err(moved)));
        }
    });
    Ok(Box::pin(ReceiverStream::new(stream)))
}

async fn list_log_streams(
    api: &Api,
    request: ListLogStreamsRequest,
) -> Result<ListLogStreamsResponse, Status> {
    let state = api.read().await?;
    let cluster = name::cluster(request.cluster.as_deref());
    let (mut streams, mut seen) = (Vec::new(), std::collections::BTreeSet::new());
    let names = Vec::from_iter(request.name.into_iter().chain(request.more_names));
    for name in super::log_search::names(&state, &cluster, &names, request.project.as_deref())? {
        streams.extend(
            api.services
                .logs
                .list(&state, &cluster, &name)
                .await?
                .into_iter()
                .filter(|stream| seen.insert(stream.key())),
        );
    }
    streams.sort_by_cached_key(|stream| {
        task_logs::last_status(&state, stream).is_none_or(|status| status == "STOPPED")
    });
    let left_out = streams.len().saturating_sub(MAX_LOG_STREAMS);
    streams.truncate(MAX_LOG_STREAMS);
    let streams = streams.into_iter().map(|stream| LogStream {
        last_status: task_logs::last_status(&state, &stream),
        log_stream_name: Some(stream.name),
        task: Some(stream.task),
        container: Some(stream.container),
    });
    Ok(ListLogStreamsResponse {
        covers_all_names: Some(true),
        log_streams: streams.collect(),
        left_out: i32::try_from(left_out).ok(),
    })
}

async fn put_retention_policy(
    api: &Api,
    request: PutRetentionPolicyRequest,
) -> Result<PutRetentionPolicyResponse, Status> {
    let days = request.retention_in_days.map(u32::try_from).transpose();
    let negative = |_| Rejection::invalid("retentionInDays must be a number of days.");
    let command = Command::PutRetentionPolicy {
        group: request.log_group_name.unwrap_or_default(),
        retention_in_days: days.map_err(negative).map_err(ApiError::from)?,
    };
    api.command(command).await?;
    Ok(PutRetentionPolicyResponse {})
}

async fn describe_traffic(
    api: &Api,
    _request: DescribeTrafficRequest,
) -> Result<DescribeTrafficResponse, Status> {
    Ok(DescribeTrafficResponse {
        load_balancer_nodes: api
            .services
            .leader_terms
            .current()?
            .presence
            .complete_reports(),
    })
}

async fn pause_service(
    api: &Api,
    request: PauseServiceRequest,
) -> Result<PauseServiceResponse, Status> {
    let seconds = request.seconds.unwrap_or(DEFAULT_PAUSE_SECONDS);
    let length = Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
    let (at, id) = (clock::now(), (request.cluster, request.service));
    let until = at.after(length);
    pause(api, id, Some(until), at).await?;
    Ok(PauseServiceResponse {
        paused_until: Some(convert::seconds(until)),
    })
}

async fn pause_deployment(
    api: &Api,
    request: PauseDeploymentRequest,
) -> Result<PauseDeploymentResponse, Status> {
    let state = api.read().await?;
    let command = service_deployment::pause(&state, request.service_deployment_arn())?;
    api.command(command).await?;
    Ok(PauseDeploymentResponse {})
}

async fn resume_service(
    api: &Api,
    request: ResumeServiceRequest,
) -> Result<ResumeServiceResponse, Status> {
    let id = (request.cluster, request.service);
    pause(api, id, None, clock::now()).await?;
    Ok(ResumeServiceResponse {})
}

async fn preview_task_definition(
    api: &Api,
    request: RegisterTaskDefinitionRequest,
) -> Result<RegisterTaskDefinitionResponse, Status> {
    // The console's editor calls this as the user types, also when there is no quorum.
    let preview = task_definition::preview(&api.newest(), request);
    Ok(preview.map_err(ApiError::from)?)
}

async fn pause(
    api: &Api,
    (cluster, service): (Option<String>, Option<String>),
    until: Option<Timestamp>,
    at: Timestamp,
) -> Result<(), ApiError> {
    let id = service::reference(cluster.as_deref(), service.as_deref())?;
    api.command(Command::PauseService { id, until, at }).await?;
    Ok(())
}

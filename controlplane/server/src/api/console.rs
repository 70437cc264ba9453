//! Live views and logs, served by the leader: it has the counts and the agents' sessions.

mod service_views;
pub(super) mod session;
mod streams;
mod task_logs;
mod usage;
mod volume_files;
mod volumes;

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::{ClusterState, Command, Rejection, Timestamp, arn};
use roadstead_proto::console::console_client::ConsoleClient;
use roadstead_proto::console::console_server::Console as Wire;
use roadstead_proto::console::{
    AwsEndpoint, ControlPlaneMember, DescribeControlPlaneRequest, DescribeControlPlaneResponse,
    DescribeTrafficRequest, DescribeTrafficResponse, DescribeUsageRequest, DescribeUsageResponse,
    ListLogGroupsRequest, ListLogGroupsResponse, ListLogStreamsRequest, ListLogStreamsResponse,
    ListVolumesRequest, ListVolumesResponse, LoadBalancerNode, LogChunk, LogGroup, LogStream,
    PauseDeploymentRequest, PauseDeploymentResponse, PauseServiceRequest, PauseServiceResponse,
    PutRetentionPolicyRequest, PutRetentionPolicyResponse, RemoveVolumeRequest,
    RemoveVolumeResponse, ResumeServiceRequest, ResumeServiceResponse, ServiceView,
    TaskLogsRequest, WatchServiceRequest,
};
use roadstead_proto::ecs::{RegisterTaskDefinitionRequest, RegisterTaskDefinitionResponse};
use roadstead_proto::lb::NodeReport;
use roadstead_proto::stream::{ToAgent, ToClient};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt as _};
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Request, Response, Status, Streaming};

use crate::api::convert::{self, name};
use crate::api::status::Refusal;
use crate::api::{
    Api, drill,
    ecs::{service, service_deployment, task_definition},
    elb::report,
    leader,
};
use crate::backup::resume::Resumption;
use crate::backup::schedule;
use crate::container_logs::ContainerLogs;
use crate::leader::Reigns;
use crate::raft::{Member, Node};
use crate::registry::Registry;
use crate::session::{Half, LogRelay, StreamRelay, UsageRelay};
use crate::{aws, clock};
pub(super) use task_logs::container_of;

/// Views on their way to one caller.
const QUEUE: usize = 8;
const DEFAULT_PAUSE_SECONDS: i32 = 60;
/// A caller opens all of them at once.
const MOST_LOG_STREAMS: usize = 500;
/// More than the reports of all load balancers.
const MOST_BYTES: usize = 64 << 20;

/// Serves consoles.
#[derive(Debug)]
pub(crate) struct Console {
    node: Arc<Node>,
    reigns: Reigns,
    relay: LogRelay,
    streams: StreamRelay,
    usage: UsageRelay,
    logs: Arc<ContainerLogs>,
    /// Where AWS's tools reach this server.
    aws: aws::Address,
    registry: Arc<Registry>,
    resumption: Resumption,
    stop: CancellationToken,
}

impl Console {
    pub(crate) fn new(
        api: &Api,
        (relay, streams): (&LogRelay, &StreamRelay),
        resumption: &Resumption,
        stop: CancellationToken,
    ) -> Self {
        Self {
            node: Arc::clone(&api.node),
            reigns: api.reigns.clone(),
            relay: relay.clone(),
            streams: streams.clone(),
            usage: api.metrics.usage.clone(),
            logs: Arc::clone(&api.logs),
            aws: Arc::clone(&api.registry.listening),
            registry: Arc::clone(&api.registry),
            resumption: resumption.clone(),
            stop,
        }
    }

    async fn read(&self) -> Result<Arc<ClusterState>, Refusal> {
        Ok(self.node.read().await?)
    }

    async fn pause(
        &self,
        (cluster, service): (Option<String>, Option<String>),
        until: Option<Timestamp>,
        at: Timestamp,
    ) -> Result<(), Refusal> {
        let id = service::reference(cluster.as_deref(), service.as_deref())?;
        self.node
            .write(Command::PauseService { id, until, at })
            .await??;
        Ok(())
    }
}

/// Returns the console of another server.
pub(super) fn client(channel: Channel) -> ConsoleClient<Channel> {
    ConsoleClient::new(channel).max_decoding_message_size(MOST_BYTES)
}

type Answers<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

#[tonic::async_trait]
impl Wire for Console {
    type WatchServiceStream = Answers<ServiceView>;
    type TaskLogsStream = Answers<LogChunk>;
    type OpenStreamStream = Half<ToClient>;

    async fn watch_service(
        &self,
        request: Request<WatchServiceRequest>,
    ) -> Result<Response<Answers<ServiceView>>, Status> {
        let request = match leader::elsewhere(&self.node, request).await {
            Ok((leader, request)) => {
                let views = client(leader).watch_service(request).await?.into_inner();
                return Ok(Response::new(Box::pin(views)));
            }
            Err(request) => request.into_inner(),
        };
        let reign = self.reigns.current()?;
        let id = service::reference(request.cluster.as_deref(), request.service.as_deref());
        let id = id.map_err(Refusal::from)?;
        let state = self.read().await?;
        state.service(&id).map_err(Refusal::from)?;
        let (views, stream) = mpsc::channel(QUEUE);
        let (node, stop) = (Arc::clone(&self.node), self.stop.clone());
        tokio::spawn(async move {
            let ended = reign.ended.clone();
            let moved = tokio::select! {
                () = stop.cancelled() => true,
                () = ended.cancelled() => true,
                () = service_views::watch(&node, &reign, &id, &views) => false,
            };
            if moved {
                let moved = Status::unavailable("this server no longer leads; watch again");
                // A caller that has hung up needs no answer.
                drop(views.try_send(Err(moved)));
            }
        });
        Ok(Response::new(Box::pin(ReceiverStream::new(stream))))
    }

    async fn task_logs(
        &self,
        request: Request<TaskLogsRequest>,
    ) -> Result<Response<Answers<LogChunk>>, Status> {
        let request = match leader::elsewhere(&self.node, request).await {
            Ok((leader, request)) => {
                let lines = client(leader).task_logs(request).await?.into_inner();
                return Ok(Response::new(Box::pin(lines)));
            }
            Err(request) => request.into_inner(),
        };
        let reign = self.reigns.current()?;
        let state = self.read().await?;
        let lines = self.lines(&reign, &state, request).await?;
        Ok(Response::new(Box::pin(lines)))
    }

    async fn open_stream(
        &self,
        request: Request<Streaming<ToAgent>>,
    ) -> Result<Response<Half<ToClient>>, Status> {
        let caller = leader::caller(&request);
        let stream = match leader::elsewhere(&self.node, request).await {
            Ok((leader, request)) => {
                // A client that breaks off ends the stream without its last word, which says as much.
                let sent = request.into_inner().map_while(Result::ok);
                let request = leader::passed_on_for(sent, &caller);
                let opened = client(leader).open_stream(request).await?;
                Box::pin(opened.into_inner())
            }
            Err(request) => self.open(caller, request.into_inner()).await?,
        };
        Ok(Response::new(stream))
    }

    async fn list_log_streams(
        &self,
        request: Request<ListLogStreamsRequest>,
    ) -> Result<Response<ListLogStreamsResponse>, Status> {
        let request = request.into_inner();
        let state = self.read().await?;
        let cluster = name::cluster(request.cluster.as_deref());
        let named = request.name.unwrap_or_default();
        let named = arn::short_name(&named);
        let mut streams = self.logs.list(&state, &cluster, named).await?;
        let left_out = streams.len().saturating_sub(MOST_LOG_STREAMS);
        streams.truncate(MOST_LOG_STREAMS);
        let streams = streams.into_iter().map(|stream| LogStream {
            last_status: task_logs::last_status(&state, &stream),
            log_stream_name: Some(stream.name),
            task: Some(stream.task),
            container: Some(stream.container),
        });
        Ok(Response::new(ListLogStreamsResponse {
            log_streams: streams.collect(),
            left_out: i32::try_from(left_out).ok(),
        }))
    }

    async fn put_retention_policy(
        &self,
        request: Request<PutRetentionPolicyRequest>,
    ) -> Result<Response<PutRetentionPolicyResponse>, Status> {
        let request = request.into_inner();
        let days = request.retention_in_days.map(u32::try_from).transpose();
        let negative = |_| Rejection::invalid("retentionInDays is a number of days.");
        let command = Command::PutRetentionPolicy {
            group: request.log_group_name.unwrap_or_default(),
            retention_in_days: days.map_err(negative).map_err(Refusal::from)?,
        };
        let written = self.node.write(command).await.map_err(Refusal::from)?;
        written.map_err(Refusal::from)?;
        Ok(Response::new(PutRetentionPolicyResponse {}))
    }

    async fn list_log_groups(
        &self,
        _request: Request<ListLogGroupsRequest>,
    ) -> Result<Response<ListLogGroupsResponse>, Status> {
        let state = self.read().await?;
        let log_groups = state.named_log_groups().into_iter().map(|(name, group)| {
            let days = group.and_then(|group| group.retention_in_days);
            LogGroup {
                log_group_name: Some(name),
                retention_in_days: days.and_then(|days| i32::try_from(days).ok()),
            }
        });
        Ok(Response::new(ListLogGroupsResponse {
            log_groups: log_groups.collect(),
        }))
    }

    async fn list_volumes(
        &self,
        request: Request<ListVolumesRequest>,
    ) -> Result<Response<ListVolumesResponse>, Status> {
        let state = self.read().await?;
        volumes::list(&state, request.get_ref())
    }

    async fn remove_volume(
        &self,
        request: Request<RemoveVolumeRequest>,
    ) -> Result<Response<RemoveVolumeResponse>, Status> {
        let command = volumes::removal(request.into_inner())?;
        let written = self.node.write(command).await.map_err(Refusal::from)?;
        written.map_err(Refusal::from)?;
        Ok(Response::new(RemoveVolumeResponse {}))
    }

    async fn describe_traffic(
        &self,
        request: Request<DescribeTrafficRequest>,
    ) -> Result<Response<DescribeTrafficResponse>, Status> {
        if let Ok((leader, request)) = leader::elsewhere(&self.node, request).await {
            return client(leader).describe_traffic(request).await;
        }
        let reports = self.reigns.current()?.presence.reports();
        let nodes = reports.iter().map(|report| report.as_ref().clone());
        Ok(Response::new(DescribeTrafficResponse {
            load_balancer_nodes: nodes.collect(),
        }))
    }

    async fn describe_usage(
        &self,
        request: Request<DescribeUsageRequest>,
    ) -> Result<Response<DescribeUsageResponse>, Status> {
        match leader::elsewhere(&self.node, request).await {
            Ok((leader, request)) => client(leader).describe_usage(request).await,
            Err(request) => Ok(Response::new(self.usage_of(request.into_inner()).await?)),
        }
    }

    async fn pause_service(
        &self,
        request: Request<PauseServiceRequest>,
    ) -> Result<Response<PauseServiceResponse>, Status> {
        let request = request.into_inner();
        let seconds = request.seconds.unwrap_or(DEFAULT_PAUSE_SECONDS);
        let pause = Duration::from_secs(u64::try_from(seconds).unwrap_or(0));
        let (at, id) = (clock::now(), (request.cluster, request.service));
        let until = at.after(pause);
        self.pause(id, Some(until), at).await?;
        Ok(Response::new(PauseServiceResponse {
            paused_until: Some(convert::seconds(until)),
        }))
    }

    async fn pause_deployment(
        &self,
        request: Request<PauseDeploymentRequest>,
    ) -> Result<Response<PauseDeploymentResponse>, Status> {
        let state = self.read().await?;
        let command =
            service_deployment::pause(&state, request.get_ref().service_deployment_arn())?;
        self.node.write(command).await?.map_err(Refusal::from)?;
        Ok(Response::new(PauseDeploymentResponse {}))
    }

    async fn resume_service(
        &self,
        request: Request<ResumeServiceRequest>,
    ) -> Result<Response<ResumeServiceResponse>, Status> {
        let request = request.into_inner();
        let id = (request.cluster, request.service);
        self.pause(id, None, clock::now()).await?;
        Ok(Response::new(ResumeServiceResponse {}))
    }

    async fn preview_task_definition(
        &self,
        request: Request<RegisterTaskDefinitionRequest>,
    ) -> Result<Response<RegisterTaskDefinitionResponse>, Status> {
        let state = self.read().await?;
        let preview = task_definition::preview(&state, request.into_inner());
        Ok(Response::new(preview.map_err(Refusal::from)?))
    }

    async fn describe_control_plane(
        &self,
        _request: Request<DescribeControlPlaneRequest>,
    ) -> Result<Response<DescribeControlPlaneResponse>, Status> {
        let (term, _) = self.node.progress();
        let state = self.node.newest();
        let members = self.node.survey().await.into_iter();
        // Only who leads has heard them.
        let reports = report::newest(&self.node, &self.reigns).await;
        let load_balancers = reports.iter().map(describe_node).collect();
        Ok(Response::new(DescribeControlPlaneResponse {
            members: members.map(describe_member).collect(),
            term: i64::try_from(term).ok(),
            network_problems: crate::network::problems(&state),
            registry_problems: self.registry.problems().await?,
            load_balancer_nodes: state
                .load_balancer_nodes
                .keys()
                .map(ToString::to_string)
                .collect(),
            load_balancers,
            drills: drill::newest(&state),
            backup_schedule: schedule::described(&state),
            restore: self.resumption.status(&state),
            aws: Some(AwsEndpoint {
                url: self.aws.get().map(|address| {
                    let host = match address.ip() {
                        ip if !ip.is_unspecified() => address.to_string(),
                        _ => format!("127.0.0.1:{}", address.port()),
                    };
                    format!("http://{host}")
                }),
                port: self.aws.get().and_then(|address| {
                    let port = i32::from(address.port());
                    (!address.ip().is_loopback()).then_some(port)
                }),
                authority: state.trusted_authorities(),
                region: Some(state.identity.region.clone()),
                control_plane_id: Some(state.identity.control_plane_id.clone()),
            }),
        }))
    }
}

fn describe_node(report: &NodeReport) -> LoadBalancerNode {
    let trouble = &report.trouble;
    LoadBalancerNode {
        id: Some(report.node_id.clone()),
        table_revision: i64::try_from(report.table_revision).ok(),
        uptime_seconds: i64::try_from(report.uptime_milliseconds / 1000).ok(),
        trouble: (!trouble.is_empty()).then(|| trouble.clone()),
    }
}

fn describe_member((member, progress): (Member, Result<u64, String>)) -> ControlPlaneMember {
    ControlPlaneMember {
        id: i64::try_from(member.id).ok(),
        endpoint: Some(member.endpoint),
        // What this server heard last may be long ago: who does not answer leads nobody.
        leader: Some(member.leads && progress.is_ok()),
        voter: Some(member.votes),
        applied_index: progress
            .as_ref()
            .ok()
            .and_then(|index| i64::try_from(*index).ok()),
        trouble: progress.err(),
    }
}

//! Agent sessions: send each instance its desired tasks and receive their observed state.

mod open;

use std::pin::Pin;
use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::id::{ClusterName, ContainerInstanceId, TaskId};
use roadstead_core::state::container_instance::{
    InstanceCondition, InstanceRegistration, RejectedClone, SILENT_BEFORE_MOVING,
};
use roadstead_core::state::join::Role;
use roadstead_proto::agent::agent_message::Message;
use roadstead_proto::agent::agent_session_server::AgentSession;
use roadstead_proto::agent::{
    AgentInstruction, AgentMessage, ContainerRequest, ContainerResponse, CopyRecord,
    GetVolumeJobRequest, KeepLogsRequest, KeepLogsResponse, ListNeededImagesRequest,
    ListNeededImagesResponse, LogPush, NetworkReport, PushLogsResponse, RenewLeasesRequest,
    RenewLeasesResponse, ReportUsageRequest, ReportUsageResponse, VolumeJobSpec,
};
use roadstead_proto::stream::{ToAgent, ToClient};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use tracing::{info, warn};

use super::agent_volumes::{self, VolumeKeys};
use super::{Half, LogRelay, StreamRelay, agent_convert, reject_old_version};
use crate::access::caller;
use crate::container_logs::ContainerLogs;
use crate::leader::LeaderTerms;
use crate::metrics::UsageRelay;
use crate::raft::Node;
use crate::raft::log::Log;
use crate::session::agent_secrets::SecretSources;
use crate::{clock, error, network};
use open::Session;

/// Capacity of each agent's instruction queue.
const QUEUE: usize = 16;

/// Answers the HTTP requests that agents relay from containers. The implementation is a front end, which this layer cannot import.
#[tonic::async_trait]
pub(crate) trait ContainerRequests: std::fmt::Debug + Send + Sync {
    async fn answer(&self, request: ContainerRequest) -> Result<ContainerResponse, Status>;
}

/// The parts of the server that agents use. The simulation has none of the optional ones.
#[derive(Debug, Default)]
pub(crate) struct AgentServices {
    pub(crate) relay: LogRelay,
    pub(crate) streams: StreamRelay,
    pub(crate) usage: UsageRelay,
    pub(crate) logs: Option<Arc<ContainerLogs>>,
    pub(crate) secrets: Option<Arc<SecretSources>>,
    pub(crate) volume_keys: Option<VolumeKeys>,
    pub(crate) containers: Option<Arc<dyn ContainerRequests>>,
}

/// Serves the sessions of agents.
#[derive(Debug)]
pub(crate) struct Agents<L = Node> {
    log: Arc<L>,
    leader_terms: LeaderTerms<L>,
    services: AgentServices,
    stop: CancellationToken,
}

impl<L: Log> Agents<L> {
    pub(crate) fn new(
        log: &Arc<L>,
        leader_terms: &LeaderTerms<L>,
        services: AgentServices,
        stop: CancellationToken,
    ) -> Self {
        Self {
            log: Arc::clone(log),
            leader_terms: leader_terms.clone(),
            services,
            stop,
        }
    }

    /// Opens a session with an agent, if `admit` lets the caller register as that instance.
    pub(crate) async fn open<S>(
        &self,
        admit: impl Fn(&InstanceRegistration) -> Result<(), Status>,
        mut messages: S,
    ) -> Result<ReceiverStream<AgentInstruction>, Status>
    where
        S: Stream<Item = Result<AgentMessage, Status>> + Send + Unpin + 'static,
    {
        let leader_term = self.leader_terms.current()?;
        let mut register = match messages
            .next()
            .await
            .transpose()?
            .and_then(|message| message.message)
        {
            Some(Message::Register(register)) => register,
            Some(Message::Heartbeat(_) | Message::Report(_) | Message::VolumeJobs(_)) | None => {
                return Err(Status::invalid_argument(
                    "the first message of a session must be `register`",
                ));
            }
        };
        let report = register.network.take();
        let copies = std::mem::take(&mut register.volume_copies);
        let is_supported = register.takes_fixed_names;
        let known = register.known_tasks.take().unwrap_or_default();
        let reserve = register.memory_reserve_mib;
        let mut instance = agent_convert::registration(register)?;
        let memory = &mut instance.registered.memory_mib;
        *memory = self
            .log
            .newest()
            .memory_after_reserve(&instance.id, *memory, reserve);
        let id = instance.id.clone();
        admit(&instance)?;
        if !is_supported {
            return Err(reject_old_version("the agent on host", &instance.host_name));
        }
        Box::pin(self.reject_clone(&instance)).await?;
        let (instructions, outgoing) = mpsc::channel(QUEUE);
        // Mark the agent present before registering it, or it could be considered disconnected in between.
        let (superseded, changed) = leader_term.presence.agent_joined(&id, instructions.clone());
        let register = Box::pin(self.register(instance, report.as_ref(), copies));
        if let Err(refused) = leader_term.presence.write(&id, register).await {
            leader_term.presence.agent_left(&id, &instructions);
            return Err(refused);
        }
        info!(instance = %id, "agent connected");
        let session = Session {
            log: Arc::clone(&self.log),
            leader_term: Arc::clone(&leader_term),
            secrets: self.services.secrets.clone(),
            id: id.clone(),
            instructions: instructions.clone(),
            changed,
            sent: None,
            known: known.task_ids.iter().map(TaskId::new).collect(),
            views: leader_term.network.join(&id),
            sent_view: network::SentView::default(),
        };
        leader_term.network.note_report(&id, report.as_ref());
        let stop = self.stop.clone();
        roadstead_client::spawn(async move {
            let end = tokio::select! {
                biased;
                () = stop.cancelled() => Ok(()),
                () = leader_term.ended.cancelled() => Ok(()),
                () = superseded.cancelled() => Ok(()),
                end = session.run(messages) => end,
            };
            match end {
                Ok(()) => info!(instance = %id, "agent session ended"),
                Err(status) => {
                    warn!(instance = %id, reason = status.message(), "agent session failed");
                }
            }
            // Dropping the last sender ends the agent's stream, which makes it reconnect.
            leader_term.presence.agent_left(&id, &instructions);
        });
        Ok(ReceiverStream::new(outgoing))
    }

    /// Fails if another agent holds this identity. Both would otherwise run the instance's tasks, each on its own copy of the volumes.
    async fn reject_clone(&self, agent: &InstanceRegistration) -> Result<(), Status> {
        let now = clock::now();
        let known = self
            .log
            .newest()
            .container_instances
            .get(&agent.id)
            .cloned();
        let Some(known) = known.filter(|known| known.is_cloned_at(&agent.address, now)) else {
            return Ok(());
        };
        let recorded = known.rejected_clone.as_ref();
        if recorded.is_none_or(|clone| now.since(clone.seen_at) >= RejectedClone::RECORDED_EVERY) {
            warn!(instance = %agent.id, registered = known.address, rejected = agent.address, "two agents have the same identity");
            let clone = RejectedClone {
                address: agent.address.clone(),
                first_seen_at: known
                    .clone_at(&agent.address, now)
                    .map_or(now, |clone| clone.first_seen_at),
                seen_at: now,
            };
            let command = Command::ReportInstanceCondition {
                id: agent.id.clone(),
                condition: InstanceCondition::Cloned(clone),
            };
            // The agent is rejected even if the write fails.
            drop(self.log.write(command).await);
        }
        Err(Status::already_exists(format!(
            "container instance {} is registered at {}, and this agent at {} has the same identity. If this host is a clone, run \
             `ctl agent delete` here and join it again. If its address has changed, it is accepted once the old address has been \
             silent for {} s",
            agent.id,
            known.address,
            agent.address,
            SILENT_BEFORE_MOVING.as_secs()
        )))
    }

    /// Registers the instance and gives it its subnet in one entry of the log, so that no task is placed in between.
    async fn register(
        &self,
        instance: InstanceRegistration,
        report: Option<&NetworkReport>,
        copies: Vec<CopyRecord>,
    ) -> Result<(), Status> {
        let id = instance.id.clone();
        let joins = network::report::of_host(&self.log.newest(), &instance.id, report);
        let register = Command::RegisterContainerInstance {
            instance,
            at: clock::now(),
        };
        let outcomes = self
            .log
            .propose([register].into_iter().chain(joins).collect())
            .await?;
        outcomes
            .into_iter()
            .try_for_each(|outcome| outcome.map_err(|rejection| error::rejected(&rejection)))?;
        let Some(check) = agent_volumes::copy_check(&self.log.newest(), &id, copies) else {
            return Ok(());
        };
        let outcome = self.log.write(check.at(clock::now())).await?;
        outcome.map_err(|rejection| error::rejected(&rejection))
    }
}

#[tonic::async_trait]
impl AgentSession for Agents {
    type SessionStream = Pin<Box<dyn Stream<Item = Result<AgentInstruction, Status>> + Send>>;
    type JoinStreamStream = Half<ToAgent>;

    async fn session(
        &self,
        request: Request<Streaming<AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let itself = caller::itself(&request, Role::Agent);
        let caller = caller::Caller::from_connection(request.extensions());
        let admit = move |instance: &InstanceRegistration| {
            itself(instance.id.as_str())?;
            caller.check_cluster(&self.log.newest(), instance)
        };
        let outgoing = self.open(admit, request.into_inner()).await?;
        Ok(Response::new(Box::pin(outgoing.map(Ok))))
    }

    async fn push_logs(
        &self,
        request: Request<Streaming<LogPush>>,
    ) -> Result<Response<PushLogsResponse>, Status> {
        let chunks = request.into_inner();
        self.services.relay.pushed(chunks, &self.stop).await?;
        Ok(Response::new(PushLogsResponse {}))
    }

    async fn join_stream(
        &self,
        request: Request<Streaming<ToClient>>,
    ) -> Result<Response<Half<ToAgent>>, Status> {
        let agent = request.into_inner();
        Ok(Response::new(
            self.services.streams.join(agent, &self.stop).await?,
        ))
    }

    async fn report_usage(
        &self,
        request: Request<ReportUsageRequest>,
    ) -> Result<Response<ReportUsageResponse>, Status> {
        self.services.usage.reported(request.into_inner());
        Ok(Response::new(ReportUsageResponse {}))
    }

    async fn keep_logs(
        &self,
        request: Request<KeepLogsRequest>,
    ) -> Result<Response<KeepLogsResponse>, Status> {
        let itself = caller::itself(&request, Role::Agent);
        let request = request.into_inner();
        itself(&request.container_instance_id)?;
        Ok(Response::new(match &self.services.logs {
            Some(logs) => logs.take(request).await?,
            None => KeepLogsResponse::default(),
        }))
    }

    async fn list_needed_images(
        &self,
        request: Request<ListNeededImagesRequest>,
    ) -> Result<Response<ListNeededImagesResponse>, Status> {
        let cluster = ClusterName::new(request.into_inner().cluster);
        let images = self.log.read().await?.needed_images(&cluster);
        Ok(Response::new(ListNeededImagesResponse {
            images: images.into_iter().collect(),
        }))
    }

    async fn get_volume_job(
        &self,
        request: Request<GetVolumeJobRequest>,
    ) -> Result<Response<VolumeJobSpec>, Status> {
        let GetVolumeJobRequest {
            container_instance_id,
            id,
        } = request.get_ref();
        caller::itself(&request, Role::Agent)(container_instance_id)?;
        let keys = self
            .services
            .volume_keys
            .as_ref()
            .ok_or_else(|| Status::unimplemented("this server has no keys for volumes"))?;
        Ok(Response::new(
            keys.job_spec(
                &*self.log.read().await?,
                &ContainerInstanceId::new(container_instance_id),
                *id,
            )
            .await?,
        ))
    }

    async fn renew_leases(
        &self,
        request: Request<RenewLeasesRequest>,
    ) -> Result<Response<RenewLeasesResponse>, Status> {
        let host = &request.get_ref().container_instance_id;
        caller::itself(&request, Role::Agent)(host)?;
        let (state, host) = (self.log.read().await?, ContainerInstanceId::new(host));
        // The delay of a failover starts when the host is marked as disconnected, which is after this read.
        if !state.is_connected(&host) {
            return Err(Status::failed_precondition("the agent has no session"));
        }
        // A task that was paused before a failover must not resume because a restore has forgotten that failover.
        if state.awaits_copies() {
            return Err(Status::failed_precondition(
                "the hosts have not reported their volumes yet",
            ));
        }
        Ok(Response::new(RenewLeasesResponse {
            leases: agent_volumes::leases(&state, &host),
        }))
    }

    async fn answer_container(
        &self,
        request: Request<ContainerRequest>,
    ) -> Result<Response<ContainerResponse>, Status> {
        let itself = caller::itself(&request, Role::Agent);
        let request = request.into_inner();
        itself(&request.container_instance_id)?;
        let containers = self.services.containers.as_ref();
        let containers = containers.ok_or_else(|| {
            Status::unimplemented("this server does not serve requests from containers")
        })?;
        Ok(Response::new(containers.answer(request).await?))
    }
}

//! The session of an agent: which tasks its instance shall run, and what became of them.

use std::pin::Pin;
use std::sync::Arc;

use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::state::container_instance::{InstanceRegistration, InstanceStatus};
use roadstead_core::state::join::Role;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::agent_message::Message;
use roadstead_proto::agent::agent_session_server::AgentSession;
use roadstead_proto::agent::{
    AgentInstruction, AgentMessage, ContainerRequest, ContainerResponse, KeepLogsRequest,
    KeepLogsResponse, ListNeededImagesRequest, ListNeededImagesResponse, LogPush, PushLogsResponse,
    ReportUsageRequest, ReportUsageResponse, TaskReport,
};
use roadstead_proto::stream::{ToAgent, ToClient};
use tokio::sync::{mpsc, watch};
use tokio_stream::wrappers::ReceiverStream;
use tokio_stream::{Stream, StreamExt};
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status, Streaming};
use tracing::{info, warn};

use super::{
    Half, LogRelay, StreamRelay, UsageRelay, agent_convert, agent_secrets, container_request,
};
use crate::api::{Api, status};
use crate::container_logs::ContainerLogs;
use crate::leader::{Reign, Reigns};
use crate::log::{Endpoints, Log};
use crate::raft::Node;
use crate::sealing::Sealing;
use crate::{actions, authorize, clock};

/// Instructions on their way to one agent.
const QUEUE: usize = 16;

/// Serves the sessions of agents.
#[derive(Debug)]
pub(crate) struct Agents<L = Node> {
    log: Arc<L>,
    reigns: Reigns<L>,
    relay: LogRelay,
    streams: StreamRelay,
    usage: UsageRelay,
    logs: Option<Arc<ContainerLogs>>,
    sealing: Option<Arc<Sealing>>,
    api: Option<Api>,
    stop: CancellationToken,
}

impl<L: Log> Agents<L> {
    pub(crate) fn new(
        log: &Arc<L>,
        reigns: &Reigns<L>,
        relay: &LogRelay,
        stop: CancellationToken,
    ) -> Self {
        Self {
            log: Arc::clone(log),
            reigns: reigns.clone(),
            relay: relay.clone(),
            streams: StreamRelay::default(),
            usage: UsageRelay::default(),
            logs: None,
            sealing: None,
            api: None,
            stop,
        }
    }

    /// Lets agents bring what containers have written.
    #[must_use]
    pub(crate) fn with_logs(self, logs: &Arc<ContainerLogs>) -> Self {
        let logs = Some(Arc::clone(logs));
        Self { logs, ..self }
    }

    /// Lets agents have the secrets of their tasks.
    #[must_use]
    pub(crate) fn sealed_by(self, sealing: &Arc<Sealing>) -> Self {
        let sealing = Some(Arc::clone(sealing));
        Self { sealing, ..self }
    }

    /// Lets containers ask by way of their agents.
    #[must_use]
    pub(crate) fn answering_by(self, api: &Api) -> Self {
        let api = Some(api.clone());
        Self { api, ..self }
    }

    /// Lets agents come to the clients that wait for them, and say what their hosts use.
    #[must_use]
    pub(crate) fn with_clients(self, streams: &StreamRelay, usage: &UsageRelay) -> Self {
        let (streams, usage) = (streams.clone(), usage.clone());
        Self {
            streams,
            usage,
            ..self
        }
    }

    /// Opens a session with an agent for which `itself` lets the caller speak.
    pub(crate) async fn open<S>(
        &self,
        itself: impl Fn(&str) -> Result<(), Status>,
        mut messages: S,
    ) -> Result<ReceiverStream<AgentInstruction>, Status>
    where
        S: Stream<Item = Result<AgentMessage, Status>> + Send + Unpin + 'static,
    {
        let reign = self.reigns.current()?;
        let register = match messages
            .next()
            .await
            .transpose()?
            .and_then(|message| message.message)
        {
            Some(Message::Register(register)) => register,
            Some(Message::Heartbeat(_) | Message::Report(_)) | None => {
                return Err(Status::invalid_argument(
                    "the first message of a session must be `register`",
                ));
            }
        };
        let instance = agent_convert::registration(register)?;
        let id = instance.id.clone();
        itself(id.as_str())?;
        let (instructions, outgoing) = mpsc::channel(QUEUE);
        // Present before it is registered, or it could be found missing in between.
        let superseded = reign.presence.agent_joined(&id, instructions.clone());
        if let Err(refused) = self.register(instance).await {
            reign.presence.agent_left(&id, &instructions);
            return Err(refused);
        }
        info!(instance = %id, "agent connected");
        let session = Session {
            log: Arc::clone(&self.log),
            reign: Arc::clone(&reign),
            sealing: self.sealing.clone(),
            id: id.clone(),
            instructions: instructions.clone(),
            sent: None,
        };
        let stop = self.stop.clone();
        tokio::spawn(async move {
            let end = tokio::select! {
                biased;
                () = stop.cancelled() => Ok(()),
                () = reign.ended.cancelled() => Ok(()),
                () = superseded.cancelled() => Ok(()),
                end = session.run(messages) => end,
            };
            match end {
                Ok(()) => info!(instance = %id, "agent session ended"),
                Err(status) => {
                    warn!(instance = %id, reason = status.message(), "agent session failed");
                }
            }
            // With the last sender the agent's stream ends, and it connects again.
            reign.presence.agent_left(&id, &instructions);
        });
        Ok(ReceiverStream::new(outgoing))
    }

    async fn register(&self, instance: InstanceRegistration) -> Result<(), Status> {
        let command = Command::RegisterContainerInstance {
            instance,
            at: clock::now(),
        };
        let written = self.log.write(command).await?;
        written.map_err(|rejection| status::rejected(&rejection))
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
        let itself = authorize::itself(&request, Role::Agent);
        let outgoing = self.open(itself, request.into_inner()).await?;
        Ok(Response::new(Box::pin(outgoing.map(Ok))))
    }

    async fn push_logs(
        &self,
        request: Request<Streaming<LogPush>>,
    ) -> Result<Response<PushLogsResponse>, Status> {
        let chunks = request.into_inner();
        self.relay.pushed(chunks, &self.stop).await?;
        Ok(Response::new(PushLogsResponse {}))
    }

    async fn join_stream(
        &self,
        request: Request<Streaming<ToClient>>,
    ) -> Result<Response<Half<ToAgent>>, Status> {
        let agent = request.into_inner();
        Ok(Response::new(self.streams.join(agent, &self.stop).await?))
    }

    async fn report_usage(
        &self,
        request: Request<ReportUsageRequest>,
    ) -> Result<Response<ReportUsageResponse>, Status> {
        self.usage.reported(request.into_inner());
        Ok(Response::new(ReportUsageResponse {}))
    }

    async fn keep_logs(
        &self,
        request: Request<KeepLogsRequest>,
    ) -> Result<Response<KeepLogsResponse>, Status> {
        let itself = authorize::itself(&request, Role::Agent);
        let request = request.into_inner();
        itself(&request.container_instance_id)?;
        if let Some(logs) = &self.logs {
            logs.take(request).await?;
        }
        Ok(Response::new(KeepLogsResponse {}))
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

    async fn answer_container(
        &self,
        request: Request<ContainerRequest>,
    ) -> Result<Response<ContainerResponse>, Status> {
        let itself = authorize::itself(&request, Role::Agent);
        let request = request.into_inner();
        itself(&request.container_instance_id)?;
        let api = self.api.as_ref();
        let api = api.ok_or_else(|| Status::unimplemented("this server answers no containers"))?;
        Ok(Response::new(
            container_request::answer(api, request).await?,
        ))
    }
}

struct Session<L> {
    log: Arc<L>,
    reign: Arc<Reign>,
    sealing: Option<Arc<Sealing>>,
    id: ContainerInstanceId,
    instructions: mpsc::Sender<AgentInstruction>,
    /// The version of the desired set that was sent last, and the servers with it.
    sent: Option<(u64, Endpoints)>,
}

impl<L: Log> Session<L> {
    async fn run<S>(mut self, mut messages: S) -> Result<(), Status>
    where
        S: Stream<Item = Result<AgentMessage, Status>> + Unpin,
    {
        let (mut newest, mut servers) = (self.log.watch(), self.log.servers());
        loop {
            self.send_if_changed(&mut newest, &mut servers).await?;
            tokio::select! {
                // An agent that speaks without a pause still hears what changed: every turn begins with that.
                biased;
                message = messages.next() => match message.transpose()? {
                    Some(message) => self.receive(message).await?,
                    None => return Ok(()),
                },
                changed = newest.changed() => changed.map_err(|_| Status::unavailable("the server stops"))?,
                changed = servers.changed() => changed.map_err(|_| Status::unavailable("the server stops"))?,
            }
        }
    }

    async fn send_if_changed(
        &mut self,
        newest: &mut watch::Receiver<Arc<ClusterState>>,
        servers: &mut watch::Receiver<Endpoints>,
    ) -> Result<(), Status> {
        let state = Arc::clone(&newest.borrow_and_update());
        let Some(instance) = state.container_instances.get(&self.id) else {
            return Err(Status::not_found("the container instance is gone"));
        };
        let named = Arc::clone(&servers.borrow_and_update());
        let current = Some((instance.desired_version, Arc::clone(&named)));
        if self.sent == current {
            return Ok(());
        }
        let mut desired = agent_convert::desired_tasks(&state, &self.id, named.to_vec());
        let complete = match &self.sealing {
            Some(sealing) => agent_secrets::add(&mut desired, &state, sealing).await,
            None => true,
        };
        // Without a secret that there is, the next turn tries again; the agent's heartbeat brings it soon.
        self.sent = current.filter(|_| complete);
        let instruction = AgentInstruction {
            instruction: Some(Instruction::Desired(desired)),
        };
        // Bounded: an agent that does not read holds up only its own session.
        let sent = self.instructions.send(instruction).await;
        sent.map_err(|_| Status::cancelled("the agent has hung up"))
    }

    async fn receive(&mut self, message: AgentMessage) -> Result<(), Status> {
        self.reign.presence.agent_heard(&self.id);
        match message.message {
            Some(Message::Report(report)) => self.report(report).await,
            Some(Message::Heartbeat(heartbeat)) => {
                if heartbeat.leaving {
                    self.reign.presence.agent_leaves(&self.id);
                }
                if !heartbeat.end_notice.is_empty() {
                    self.drain(heartbeat.end_notice).await?;
                }
                Ok(())
            }
            Some(Message::Register(_)) | None => Err(Status::invalid_argument(
                "a session registers once, with its first message",
            )),
        }
    }

    /// Drains the instance, whose host has announced its end.
    async fn drain(&self, notice: String) -> Result<(), Status> {
        let state = self.log.newest();
        let instance = state.container_instances.get(&self.id);
        // A drain by a failed daemon would end by itself.
        if instance.is_none_or(|instance| !instance.is_in_service()) {
            return Ok(());
        }
        let command = Command::SetContainerInstanceStatus {
            id: self.id.clone(),
            status: InstanceStatus::Draining,
        };
        let author = format!("the host's end notice: {}", agent_convert::bounded(notice));
        let written = actions::by(author, self.log.write(command)).await?;
        written.map_err(|rejection| status::rejected(&rejection))
    }

    async fn report(&mut self, report: TaskReport) -> Result<(), Status> {
        let state = self.log.newest();
        let mut changes = Vec::new();
        for observed in report.tasks {
            let change = agent_convert::task_state_change(&self.id, observed)?;
            // The agent may still name tasks that have long been over here.
            if state
                .tasks
                .get(&change.task)
                .is_some_and(|task| task.changed_by(&change))
            {
                changes.push(change);
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        let command = Command::SubmitTaskStateChanges {
            changes,
            at: clock::now(),
        };
        self.log
            .write(command)
            .await?
            .map_err(|rejection| status::rejected(&rejection))
    }
}

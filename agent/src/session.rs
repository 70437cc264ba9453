//! The session with the control plane. Registers the instance, sends reports and passes the desired tasks to the
//! engine.
//!
//! Both sides send complete sets, so a new session recovers from a lost connection without special handling. While
//! disconnected, the engine keeps running the last desired set.

mod heartbeats;
mod push;
mod ship;
pub(crate) mod streams;
pub(crate) mod task_endpoint;
pub(crate) mod usage;
mod window;

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::agent_instruction::Instruction;
use roadstead_client::proto::agent::agent_message::Message;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::agent::{
    AgentMessage, DesiredImages, DesiredTask, DesiredTasks, Heartbeat, KnownTasks, NetworkView,
    OpenStream, Register, TaskReport,
};
use roadstead_client::{Backoff, ConnectError, ControlPlane, with_causes};
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tracing::{debug, error, info, warn};

use crate::config::MAX_MESSAGE_SIZE;
use crate::host::identity::{Identity, IdentityError};
use crate::logs::forwarding::Forwarding;
use crate::network::Views;
use crate::records::Records;
use crate::runtime::gpu;
use crate::runtime::secrets::Secrets;
use crate::task::Desired;
use crate::volumes::Volumes;
use heartbeats::Heartbeats;
use window::{Window, Windows};

/// The timeout for opening a session or sending a message.
const DEADLINE: Duration = Duration::from_secs(5);
const QUEUE: usize = 8;
/// The maximum number of concurrent log readers. A user may read the logs of all tasks on a large host.
const LOGS: usize = 512;

/// Why a session ended.
#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("the control plane ended the session")]
    Ended(#[source] Box<Status>),
    #[error("the control plane closed the session")]
    Closed,
    #[error("the control plane no longer accepts messages")]
    Stalled,
    /// The next session gets the definition.
    #[error("the control plane omitted the definition of an unknown task")]
    UnknownTask,
    #[error("cannot save the control plane's identity")]
    Identity(#[from] IdentityError),
}

/// The state and channels of the control plane session.
#[derive(Debug)]
pub(crate) struct Session {
    pub(crate) control_plane: ControlPlane,
    pub(crate) identity: Identity,
    pub(crate) register: Register,
    pub(crate) gpus: gpu::Monitor,
    pub(crate) records: Records,
    pub forwarding: Arc<Forwarding>,
    pub(crate) volumes: Volumes,
    pub(crate) volume_jobs: crate::volume_jobs::Channels,
    pub(crate) secrets: Secrets,
    pub(crate) desired: watch::Sender<Desired>,
    pub(crate) report: watch::Receiver<TaskReport>,
    /// Cancelled when the host is being shut down.
    pub(crate) leaving: CancellationToken,
    /// The host's termination notice, or empty if there is none.
    pub(crate) end_notice: watch::Receiver<String>,
    /// Whether the disk is too full for new tasks.
    pub(crate) disk_pressure: watch::Receiver<bool>,
    pub(crate) load: watch::Receiver<roadstead_client::proto::agent::HostLoad>,
    /// Streams that the control plane asks for.
    pub(crate) streams: mpsc::Sender<OpenStream>,
    /// Requests for this host's resource usage.
    pub(crate) usage: mpsc::Sender<usage::PendingUsageRequest>,
    /// The task network's desired view and its report.
    pub(crate) views: Arc<Views>,
    /// The registries and prefetches of the desired set.
    pub(crate) images: watch::Sender<Option<DesiredImages>>,
    /// The latest accepted revision of the desired set.
    pub(crate) revision: u64,
}

impl Session {
    /// Maintains a session, reconnecting as needed, until `stop` is cancelled.
    pub(crate) async fn run(mut self, stop: &CancellationToken) {
        let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(5));
        loop {
            let ended = tokio::select! {
                () = stop.cancelled() => return,
                ended = self.once(&mut backoff) => ended,
            };
            if let Err(ended) = ended {
                if let SessionError::Ended(status) = &ended
                    && status.code() == Code::Unavailable
                    && self.control_plane.learn(status)
                {
                    backoff.reset();
                }
                warn!(
                    error = with_causes(&ended),
                    "no session with the control plane"
                );
            }
            tokio::select! {
                () = stop.cancelled() => return,
                () = sleep(backoff.pause()) => {}
            }
        }
    }

    /// Runs one session to its end.
    async fn once(&mut self, backoff: &mut Backoff) -> Result<(), SessionError> {
        let (channel, server) = self.control_plane.connect_with_endpoint().await?;
        let (send, receive) = mpsc::channel(QUEUE);
        let mut reports = self.views.reports();
        let network = Some(reports.borrow_and_update().clone());
        self.gpus.refresh().await;
        let register = Register {
            gpu_ids: self.gpus.ids().to_vec(),
            network,
            volume_copies: self.volumes.roles(),
            known_tasks: Some(KnownTasks::from_tasks(&self.last_set())),
            ..self.register.clone()
        };
        say(&send, Message::Register(register)).await?;
        self.report.mark_changed();
        let mut client =
            AgentSessionClient::new(channel.clone()).max_decoding_message_size(MAX_MESSAGE_SIZE);
        let opened = timeout(DEADLINE, client.session(ReceiverStream::new(receive))).await;
        let opened = opened.map_err(|_| SessionError::Stalled)?;
        let opened = opened.map_err(ended)?;
        let mut instructions = opened.into_inner();
        // Cancels this session's log streams when the session ends.
        let over = CancellationToken::new();
        let _guard = over.clone().drop_guard();
        let (logs, mut windows) = (Arc::new(Semaphore::new(LOGS)), Windows::default());
        let (flush, flushes) = watch::channel(0);
        let mut shipping = std::pin::pin!(ship::run(
            AgentSessionClient::new(channel.clone()),
            self.records.clone(),
            self.register.container_instance_id.clone(),
            Arc::clone(&self.forwarding),
            flushes,
        ));
        let mut job_reports = self.volume_jobs.reports.subscribe();
        let mut heartbeat = Heartbeats::new(reports.clone());
        loop {
            tokio::select! {
                changed = self.report.changed() => {
                    if changed.is_err() {
                        return Ok(());
                    }
                    let report = self.report.borrow_and_update().clone();
                    say(&send, Message::Report(report)).await?;
                }
                never = &mut shipping => match never {},
                Ok(()) = job_reports.changed() => {
                    let reports = job_reports.borrow_and_update().clone();
                    say(&send, Message::VolumeJobs(reports)).await?;
                }
                () = heartbeat.due() => {
                    let has_changed = reports.has_changed().unwrap_or(false);
                    let heartbeat = Heartbeat {
                        leaving: self.leaving.is_cancelled(),
                        end_notice: self.end_notice.borrow().clone(),
                        network: has_changed.then(|| reports.borrow_and_update().clone()),
                        disk_pressure: *self.disk_pressure.borrow(),
                        load: Some(*self.load.borrow()),
                    };
                    say(&send, Message::Heartbeat(heartbeat)).await?;
                    if self.gpus.refresh().await {
                        // The next session registers the new list.
                        return Ok(());
                    }
                }
                received = instructions.message() => {
                    let instruction = received.map_err(ended)?.ok_or(SessionError::Closed)?;
                    backoff.reset();
                    match instruction.instruction {
                        Some(Instruction::Desired(set)) => self.take(set)?,
                        Some(Instruction::Network(view)) => self.take_view(view)?,
                        Some(Instruction::OpenLogs(request)) => {
                            let window = windows.open(&request);
                            self.open_logs(&channel, &logs, &over, request, window);
                        }
                        Some(Instruction::TakeLogs(taken)) => windows.take(&taken),
                        Some(Instruction::FlushLogs(number)) => flush.send_modify(|last| *last = number.max(*last)),
                        Some(Instruction::OpenStream(request)) => {
                            // Only this server waits for the stream, and another call may have fallen back to a follower.
                            self.control_plane.prefer(server.clone());
                            if self.streams.try_send(request).is_err() {
                                warn!("too many concurrent stream requests; dropping one");
                            }
                        }
                        Some(Instruction::SampleUsage(request)) => {
                            let client = AgentSessionClient::new(channel.clone());
                            // Drop the request if the queue is full.
                            let _ = self.usage.try_send(usage::PendingUsageRequest { request, client });
                        }
                        // From a control plane that is newer than this agent.
                        None => debug!("an instruction is not known here"),
                    }
                }
            }
        }
    }

    fn last_set(&self) -> Arc<Vec<DesiredTask>> {
        self.desired.borrow().clone().unwrap_or_default()
    }

    /// Accepts a desired set, unless it is stale or from another control plane.
    fn take(&mut self, set: DesiredTasks) -> Result<(), SessionError> {
        if !self.identity.belongs_to(&set.control_plane_id)? {
            error!(
                control_plane = set.control_plane_id,
                "refused the tasks of a control plane that this agent does not belong to"
            );
            return Ok(());
        }
        if set.revision < self.revision {
            warn!(
                revision = set.revision,
                newest = self.revision,
                "refused an older set of tasks"
            );
            return Ok(());
        }
        let mut set = set
            .expand(&self.last_set())
            .ok_or(SessionError::UnknownTask)?;
        if self.revision == 0 {
            info!(
                revision = set.revision,
                tasks = set.tasks.len(),
                "first set of tasks"
            );
        }
        self.control_plane.learn_servers(&set.servers);
        self.revision = set.revision;
        self.volumes.set_namesakes(set.namesake_volumes);
        let desired_volumes = set.volumes.unwrap_or_default();
        self.volumes.update_roles(&desired_volumes);
        let (volumes, removed) = (self.volumes.clone(), set.removed_volumes);
        if !removed.is_empty() {
            roadstead_client::spawn(async move { volumes.remove(&removed).await });
        }
        let images = set.images.unwrap_or_default();
        self.images.send_replace(Some(images));
        self.volume_jobs.desired.send_replace(Some(desired_volumes));
        self.secrets.take(&mut set.tasks);
        self.desired.send_replace(Some(Arc::new(set.tasks)));
        Ok(())
    }

    /// Accepts a task network view, unless it is from another control plane. That error is logged for the task set that
    /// follows.
    fn take_view(&mut self, view: NetworkView) -> Result<(), IdentityError> {
        if self.identity.belongs_to(&view.control_plane_id)? {
            self.views.want(view);
        }
        Ok(())
    }

    fn open_logs(
        &self,
        channel: &Channel,
        logs: &Arc<Semaphore>,
        over: &CancellationToken,
        request: roadstead_client::proto::agent::OpenLogs,
        window: Window,
    ) {
        let push = push::Push {
            client: AgentSessionClient::new(channel.clone()),
            records: self.records.clone(),
            report: self.report.clone(),
            request,
            window,
        };
        let permit = Arc::clone(logs).try_acquire_owned();
        roadstead_client::spawn(over.clone().run_until_cancelled_owned(async move {
            match permit {
                Ok(_permit) => push.run().await,
                Err(_) => push.refuse("too many logs are being read").await,
            }
        }));
    }
}

async fn say(send: &mpsc::Sender<AgentMessage>, message: Message) -> Result<(), SessionError> {
    let message = AgentMessage {
        message: Some(message),
    };
    match timeout(DEADLINE, send.send(message)).await {
        Ok(Ok(())) => Ok(()),
        // This may be noticed before the response stream delivers the actual error.
        Ok(Err(_)) => Err(SessionError::Closed),
        Err(_) => Err(SessionError::Stalled),
    }
}

fn ended(status: Status) -> SessionError {
    SessionError::Ended(Box::new(status))
}

#[cfg(test)]
mod tests;

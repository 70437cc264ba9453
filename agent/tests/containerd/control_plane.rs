//! A minimal fake control plane that sends desired tasks and records reports.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_client::proto::agent::agent_instruction::Instruction;
use roadstead_client::proto::agent::agent_message::Message;
use roadstead_client::proto::agent::agent_session_server::{AgentSession, AgentSessionServer};
use roadstead_client::proto::agent::{
    AgentInstruction, AgentMessage, ContainerRequest, ContainerResponse, DesiredTask, DesiredTasks,
    DesiredVolumes, GetVolumeJobRequest, KeepLogsRequest, KeepLogsResponse,
    ListNeededImagesRequest, ListNeededImagesResponse, LogPush, ObservedTask, OpenLogs,
    PushLogsResponse, Register, RenewLeasesRequest, RenewLeasesResponse, ReportUsageRequest,
    ReportUsageResponse, TaskReport, VolumeGeneration, VolumeJobSpec,
};
use roadstead_client::proto::stream::{ToAgent, ToClient};
use tokio::net::UnixListener;
use tokio::sync::{broadcast, mpsc, watch};
use tokio::time::timeout;
use tokio_stream::wrappers::{ReceiverStream, UnixListenerStream};
use tonic::{Request, Response, Status, Streaming};

const DEADLINE: Duration = Duration::from_secs(60);

/// State shared by the test and the server.
#[derive(Debug)]
pub(crate) struct ControlPlane {
    desired: watch::Sender<DesiredTasks>,
    report: watch::Sender<TaskReport>,
    pub registered: Mutex<Option<Register>>,
    instructions: broadcast::Sender<Instruction>,
    /// Receives the chunks of the most recently requested log.
    pushes: Mutex<Option<mpsc::Sender<LogPush>>>,
}

impl ControlPlane {
    pub(crate) fn start(socket: &Path) -> Arc<Self> {
        let this = Arc::new(Self {
            desired: watch::Sender::new(DesiredTasks {
                revision: 1,
                control_plane_id: "test".into(),
                tasks: Vec::new(),
                ..DesiredTasks::default()
            }),
            report: watch::Sender::new(TaskReport::default()),
            registered: Mutex::new(None),
            instructions: broadcast::Sender::new(8),
            pushes: Mutex::default(),
        });
        let listener = UnixListener::bind(socket).expect("the socket can be bound");
        let service = AgentSessionServer::new(Service(Arc::clone(&this)));
        tokio::spawn(
            tonic::transport::Server::builder()
                .add_service(service)
                .serve_with_incoming(UnixListenerStream::new(listener)),
        );
        this
    }

    /// Replaces the desired tasks.
    pub(crate) fn desire(&self, tasks: Vec<DesiredTask>) {
        self.desired.send_modify(|set| {
            set.revision += 1;
            set.tasks = tasks;
        });
    }

    /// Sends tasks, each with a lease of `seconds`. Leases are never renewed.
    pub(crate) fn desire_with_lease(&self, tasks: Vec<DesiredTask>, seconds: Option<u64>) {
        let leases = tasks
            .iter()
            .filter_map(|task| Some((task.task_id.clone(), seconds?)));
        let volumes = DesiredVolumes {
            leases: leases.collect(),
            ..DesiredVolumes::default()
        };
        self.desired.send_modify(|set| {
            set.revision += 1;
            (set.tasks, set.volumes) = (tasks, Some(volumes));
        });
    }

    /// Tells the agent to remove a volume.
    pub(crate) fn remove_volume(&self, name: &str, generation: u64) {
        let name = name.to_owned();
        self.desired.send_modify(|set| {
            set.revision += 1;
            set.removed_volumes = vec![VolumeGeneration { name, generation }];
        });
    }

    /// Sends an instruction separately from the desired set. Instructions arrive in order.
    pub(crate) fn send(&self, instruction: Instruction) {
        let sent = self.instructions.send(instruction);
        sent.expect("an agent is connected");
    }

    pub(crate) fn revision(&self) -> u64 {
        self.desired.borrow().revision
    }

    /// Discards the last report, as a control plane restart would.
    pub(crate) fn forget(&self) {
        self.report.send_replace(TaskReport::default());
    }

    /// Waits until a task is reported that satisfies a condition.
    pub(crate) async fn task(
        &self,
        id: &str,
        what: impl Fn(&ObservedTask) -> bool,
    ) -> ObservedTask {
        let find = |report: &TaskReport| {
            let mut tasks = report.tasks.iter();
            tasks.find(|task| task.task_id == id && what(task)).cloned()
        };
        let mut report = self.report.subscribe();
        let found = timeout(DEADLINE, report.wait_for(|report| find(report).is_some())).await;
        match found {
            Ok(report) => find(&report.expect("the server lives")).expect("it was found"),
            Err(_) => panic!("task {id} is not as expected: {:#?}", self.report.borrow()),
        }
    }

    pub(crate) async fn status(&self, id: &str, status: &str) -> ObservedTask {
        self.task(id, |task| task.last_status == status).await
    }

    /// Waits until a task is not reported any more.
    pub(crate) async fn gone(&self, id: &str) {
        let mut report = self.report.subscribe();
        let gone = |report: &TaskReport| report.tasks.iter().all(|task| task.task_id != id);
        let gone = timeout(DEADLINE, report.wait_for(gone)).await;
        assert!(gone.is_ok(), "task {id} is still reported");
    }

    /// Asks for a log, and waits until the agent has begun to send it.
    pub(crate) async fn open_logs(&self, request: OpenLogs) -> Log {
        let (pushes, pushed) = mpsc::channel(1024);
        *self.pushes.lock() = Some(pushes);
        let request_id = request.request_id.clone();
        self.send(Instruction::OpenLogs(request));
        let mut log = Log(pushed);
        // Only the first chunk carries the request ID.
        assert_eq!(log.next_push().await.request_id, request_id);
        log
    }
}

/// The chunks of one log.
pub(crate) struct Log(mpsc::Receiver<LogPush>);

impl Log {
    pub(crate) async fn next_push(&mut self) -> LogPush {
        let push = timeout(DEADLINE, self.0.recv()).await;
        push.expect("a chunk arrives in time")
            .expect("the log goes on")
    }
}

struct Service(Arc<ControlPlane>);

#[tonic::async_trait]
impl AgentSession for Service {
    type SessionStream = ReceiverStream<Result<AgentInstruction, Status>>;
    type JoinStreamStream = ReceiverStream<Result<ToAgent, Status>>;

    async fn join_stream(
        &self,
        _request: Request<Streaming<ToClient>>,
    ) -> Result<Response<Self::JoinStreamStream>, Status> {
        Err(Status::unimplemented("no client waits here"))
    }

    async fn report_usage(
        &self,
        _request: Request<ReportUsageRequest>,
    ) -> Result<Response<ReportUsageResponse>, Status> {
        Ok(Response::new(ReportUsageResponse {}))
    }

    async fn session(
        &self,
        request: Request<Streaming<AgentMessage>>,
    ) -> Result<Response<Self::SessionStream>, Status> {
        let mut messages = request.into_inner();
        let first = messages
            .message()
            .await?
            .and_then(|message| message.message);
        let Some(Message::Register(register)) = first else {
            return Err(Status::invalid_argument(
                "the first message is not `register`",
            ));
        };
        *self.0.registered.lock() = Some(register);
        let (send, receive) = mpsc::channel(8);
        let this = Arc::clone(&self.0);
        let mut desired = this.desired.subscribe();
        let mut instructions = this.instructions.subscribe();
        desired.mark_changed();
        tokio::spawn(async move {
            loop {
                let instruction = tokio::select! {
                    message = messages.message() => match message {
                        Ok(Some(message)) => {
                            if let Some(Message::Report(report)) = message.message {
                                this.report.send_replace(report);
                            }
                            continue;
                        }
                        Ok(None) | Err(_) => return,
                    },
                    Ok(()) = desired.changed() => {
                        Instruction::Desired(desired.borrow_and_update().clone())
                    }
                    Ok(instruction) = instructions.recv() => instruction,
                };
                let instruction = AgentInstruction {
                    instruction: Some(instruction),
                };
                if send.send(Ok(instruction)).await.is_err() {
                    return;
                }
            }
        });
        Ok(Response::new(ReceiverStream::new(receive)))
    }

    async fn keep_logs(
        &self,
        _request: Request<KeepLogsRequest>,
    ) -> Result<Response<KeepLogsResponse>, Status> {
        Ok(Response::new(KeepLogsResponse::default()))
    }

    async fn answer_container(
        &self,
        _request: Request<ContainerRequest>,
    ) -> Result<Response<ContainerResponse>, Status> {
        Err(Status::unimplemented("containers ask nothing here"))
    }

    async fn get_volume_job(
        &self,
        _request: Request<GetVolumeJobRequest>,
    ) -> Result<Response<VolumeJobSpec>, Status> {
        Err(Status::not_found("this control plane assigns no jobs"))
    }

    async fn renew_leases(
        &self,
        _request: Request<RenewLeasesRequest>,
    ) -> Result<Response<RenewLeasesResponse>, Status> {
        Ok(Response::new(RenewLeasesResponse::default()))
    }

    async fn list_needed_images(
        &self,
        _request: Request<ListNeededImagesRequest>,
    ) -> Result<Response<ListNeededImagesResponse>, Status> {
        Ok(Response::new(ListNeededImagesResponse::default()))
    }

    async fn push_logs(
        &self,
        request: Request<Streaming<LogPush>>,
    ) -> Result<Response<PushLogsResponse>, Status> {
        let log = self.0.pushes.lock().take().expect("a log was asked for");
        let mut pushes = request.into_inner();
        while let Some(push) = pushes.message().await? {
            let sent = log.send(push).await;
            sent.map_err(|_| Status::cancelled("nobody reads"))?;
        }
        Ok(Response::new(PushLogsResponse {}))
    }
}

//! Streams between clients and containers: exec, file copies, port forwarding and volume transfers.
//!
//! The session only delivers the request. Each stream opens its own connection to the control plane, so a slow client
//! blocks neither the session nor other streams, and the stream survives a leader change.

mod connect;
mod files;
mod image;
mod volume;

use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::OpenStream;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::proto::stream::purpose::Purpose;
use roadstead_client::proto::stream::{End, ToAgent, to_agent, to_client};
use roadstead_client::with_causes;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tonic::Streaming;
use tracing::{debug, info, warn};

use crate::file::FileError;
use crate::records::Records;
use crate::runtime::Runtime as _;
use crate::runtime::stream::{Incoming, Outgoing, failed};
use crate::task::{ContainerId, TaskId};
use crate::volume_jobs::Host;

/// The maximum number of concurrent streams on this host.
const MAX_STREAMS: usize = 128;
/// The number of messages queued for the client. Each has at most [`CHUNK`] bytes.
const QUEUE: usize = 4;
/// The timeout for joining a stream at the control plane.
const DEADLINE: Duration = Duration::from_secs(10);
/// Time allowed for final messages to be delivered when the agent stops.
const FINAL_FLUSH_DELAY: Duration = Duration::from_millis(500);
/// How long a stopping agent waits for streams to finish.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Opens streams when the control plane asks for them.
#[derive(Debug)]
pub(crate) struct Streams {
    pub(crate) records: Records,
    pub(crate) host: Arc<Host>,
}

impl Streams {
    /// Serves streams until `stop` is cancelled, then waits for their commands to end.
    pub(crate) async fn run(
        self,
        mut requests: mpsc::Receiver<OpenStream>,
        stop: &CancellationToken,
    ) {
        let (streams, open) = (Arc::new(self), TaskTracker::new());
        let room = Arc::new(Semaphore::new(MAX_STREAMS));
        loop {
            let request = tokio::select! {
                () = stop.cancelled() => break,
                request = requests.recv() => match request {
                    Some(request) => request,
                    None => break,
                },
            };
            let (streams, stop) = (Arc::clone(&streams), stop.clone());
            let permit = Arc::clone(&room).try_acquire_owned().ok();
            open.spawn(async move {
                let full = permit.is_none();
                Box::pin(streams.open(request, full, &stop)).await;
                drop(permit);
            });
        }
        open.close();
        open.wait().await;
    }

    /// Connects to the waiting client, serves its request and sends the result.
    async fn open(&self, request: OpenStream, full: bool, stop: &CancellationToken) {
        let (send, sent) = mpsc::channel(QUEUE);
        let client = Outgoing(send);
        let joined = timeout(DEADLINE, async {
            // The queue is empty, so this cannot block.
            let join = to_client::Message::Join(request.stream_id.clone());
            let _ = client.send(join).await;
            let channel = self.host.control_plane.connect().await;
            let channel = channel.map_err(|error| with_causes(&error))?;
            let mut session = AgentSessionClient::new(channel);
            let joined = session.join_stream(ReceiverStream::new(sent)).await;
            joined.map_err(|status| with_causes(&status))
        });
        let from_client = match joined.await {
            Ok(Ok(joined)) => joined.into_inner(),
            Ok(Err(error)) => return debug!(error, "a client does not wait any more"),
            Err(_) => return warn!("the control plane does not take a stream that it asked for"),
        };
        let (pass_on, incoming) = mpsc::channel(QUEUE);
        let served = async {
            let end = if full {
                failed(format!(
                    "{MAX_STREAMS} commands, copies and forwarded connections are open on this host already; end some first"
                ))
            } else {
                let (Ok(end) | Err(end)) =
                    self.serve(request, incoming, client.clone(), stop).await;
                end
            };
            // Ignore a disconnected client.
            let _ = client.send(to_client::Message::End(end)).await;
            drop(client);
        };
        let mut received = std::pin::pin!(receive(from_client, pass_on));
        let mut served = std::pin::pin!(served);
        // A stalled client must not block the agent's exit, or the host would be considered lost.
        let mut cut_off = std::pin::pin!(async {
            stop.cancelled().await;
            sleep(STOP_TIMEOUT).await;
        });
        tokio::select! {
            () = &mut served => {}
            () = &mut received => {
                tokio::select! {
                    () = served => {}
                    () = cut_off => {}
                }
                return;
            }
            () = &mut cut_off => return,
        }
        let stopped = async {
            stop.cancelled().await;
            sleep(FINAL_FLUSH_DELAY).await;
        };
        // Let the client close the stream. Closing it first would discard data that is still in flight.
        tokio::select! {
            () = received => {}
            () = stopped => {}
        }
    }

    /// Returns the stream's final message, as an error if the stream cannot begin.
    async fn serve(
        &self,
        request: OpenStream,
        incoming: Incoming,
        client: Outgoing,
        stop: &CancellationToken,
    ) -> Result<End, End> {
        let purpose = request.purpose.clone().and_then(|wrapper| wrapper.purpose);
        let too_old = "the agent of this host is older than the server and cannot do that";
        let runtime = &self.host.containerd;
        let (task, container, caller) = (&request.task_id, &request.container, &request.caller);
        Ok(match purpose.ok_or_else(|| failed(too_old))? {
            Purpose::ReadVolume(volume) => volume::read(&self.host, volume, client, stop).await,
            Purpose::WriteVolume(volume) => {
                volume::write(&self.host.volumes, &volume, incoming, client, stop).await
            }
            Purpose::InspectImage(image) => image::inspect(runtime, &image.name, client).await,
            Purpose::Execute(execute) => {
                let id = self.find(&request).await?;
                info!(caller, task, container, command = ?execute.command, "a command is run");
                let command = runtime.run_command(&id, &execute, incoming, client, stop);
                let ended = Box::pin(command).await;
                let end = ended.unwrap_or_else(|error| failed(with_causes(&error)));
                info!(
                    caller,
                    task,
                    container,
                    exit_code = end.exit_code,
                    "a command has ended"
                );
                end
            }
            Purpose::Connect(connect) => {
                debug!(
                    caller,
                    task,
                    container,
                    port = connect.port,
                    "a port is connected"
                );
                let process = self.process(&request).await?;
                connect::run(process, &connect, incoming, client, stop).await
            }
            Purpose::ReadFiles(files) => {
                info!(caller, task, container, path = files.path, "files are read");
                let process = self.process(&request).await?;
                files::read(process, files, client, stop).await
            }
            Purpose::WriteFiles(files) => {
                info!(
                    caller,
                    task,
                    container,
                    path = files.path,
                    "files are written"
                );
                let process = self.process(&request).await?;
                files::write(process, files, incoming, client, stop).await
            }
        })
    }

    /// Returns the PID of a running container's main process.
    async fn process(&self, request: &OpenStream) -> Result<u32, End> {
        let id = self.find(request).await?;
        match self.host.containerd.process_id(&id).await {
            Ok(Some(process)) => Ok(process),
            Ok(None) => Err(failed("the container is not running")),
            Err(error) => Err(failed(with_causes(&error))),
        }
    }

    async fn find(&self, request: &OpenStream) -> Result<ContainerId, End> {
        let unknown = || failed("this container instance has no such container");
        let task = TaskId::parse(&request.task_id).ok_or_else(unknown)?;
        let (records, name) = (self.records.clone(), request.container.clone());
        let found = roadstead_client::spawn_blocking(move || {
            let found = records.find(&task)?;
            let mut containers = found.iter().flat_map(|task| &task.containers);
            let index = containers.position(|container| container.name() == name);
            Ok::<_, FileError>(index.map(|index| ContainerId::new(&task, index)))
        });
        let found = found.await.map_err(|error| failed(with_causes(&error)))?;
        let found = found.map_err(|error| failed(with_causes(&error)))?;
        found.ok_or_else(unknown)
    }
}

/// Forwards a client's messages until it disconnects. Keeps draining them after the receiver is dropped.
async fn receive(mut client: Streaming<ToAgent>, to: mpsc::Sender<to_agent::Message>) {
    while let Ok(Some(message)) = client.message().await {
        if let Some(message) = message.message {
            let _ = to.send(message).await;
        }
    }
}

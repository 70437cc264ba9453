//! Relays a bidirectional stream between a client and the agent on a container's host.
//!
//! Messages are forwarded unchanged and unbuffered, so a slow reader only applies backpressure to its peer. When either
//! side disconnects, both directions close.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{Stream, StreamExt as _};
use parking_lot::Mutex;
use roadstead_core::id::ContainerInstanceId;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::{AgentInstruction, OpenStream};
use roadstead_proto::stream::to_client::Message;
use roadstead_proto::stream::{ToAgent, ToClient};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use crate::id;
use crate::leader::LeaderTerm;

/// Maximum number of open streams. Each can have 1 MiB in flight.
const MAX_OPEN_STREAMS: usize = 256;
/// The timeout for the agent to join a stream.
const DEADLINE: Duration = Duration::from_secs(10);

/// One direction of a relayed stream.
pub(crate) type Half<T> = Pin<Box<dyn Stream<Item = Result<T, Status>> + Send>>;

/// A client that waits for an agent.
struct Waiting {
    client: Half<ToAgent>,
    joined: oneshot::Sender<Streaming<ToClient>>,
    permit: Arc<OwnedSemaphorePermit>,
}

impl std::fmt::Debug for Waiting {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.debug_struct("Waiting").finish_non_exhaustive()
    }
}

/// The clients that wait for an agent. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct StreamRelay {
    waiting: Arc<Mutex<BTreeMap<String, Waiting>>>,
    room: Arc<Semaphore>,
}

impl Default for StreamRelay {
    fn default() -> Self {
        Self {
            waiting: Arc::default(),
            room: Arc::new(Semaphore::new(MAX_OPEN_STREAMS)),
        }
    }
}

impl StreamRelay {
    /// Asks the agent of `instance` to join, and returns the stream of its messages.
    pub(crate) async fn open(
        &self,
        leader_term: &LeaderTerm,
        instance: &ContainerInstanceId,
        open: OpenStream,
        client: Half<ToAgent>,
        stop: &CancellationToken,
    ) -> Result<Half<ToClient>, Status> {
        let away = || {
            Status::unavailable(format!(
                "the agent of container instance {instance} is not connected"
            ))
        };
        let agent = leader_term.presence.agent(instance).ok_or_else(away)?;
        let permit = Arc::clone(&self.room).try_acquire_owned().map_err(|_| {
            Status::resource_exhausted(format!(
                "{MAX_OPEN_STREAMS} commands, copies and forwarded connections are open already; end some first"
            ))
        })?;
        let permit = Arc::new(permit);
        let (joined, agent_came) = oneshot::channel();
        let stream_id = id::hex32();
        let waiting = Waiting {
            client,
            joined,
            permit: Arc::clone(&permit),
        };
        self.waiting.lock().insert(stream_id.clone(), waiting);
        // The guard also cleans up if the client disconnects while waiting.
        let _forget = PendingStreamGuard(self, &stream_id);
        let open = OpenStream {
            stream_id: stream_id.clone(),
            ..open
        };
        let instruction = AgentInstruction {
            instruction: Some(Instruction::OpenStream(open)),
        };
        let come = async {
            agent.send(instruction).await.map_err(|_| away())?;
            // The session may end; the stream does not need it.
            drop(agent);
            agent_came.await.map_err(|_| away())
        };
        let Ok(agent) = tokio::time::timeout(DEADLINE, come).await else {
            return Err(Status::deadline_exceeded(format!(
                "the agent of container instance {instance} did not answer; it may be older than this server"
            )));
        };
        Ok(half(agent?, permit, stop))
    }

    /// Connects an agent to a waiting client, and returns the stream of the client's messages.
    pub(crate) async fn join(
        &self,
        mut agent: Streaming<ToClient>,
        stop: &CancellationToken,
    ) -> Result<Half<ToAgent>, Status> {
        let first = agent.next().await.transpose()?;
        let Some(Message::Join(stream_id)) = first.and_then(|first| first.message) else {
            return Err(Status::invalid_argument(
                "the first message of a stream must be `join`",
            ));
        };
        let waiting = self.waiting.lock().remove(&stream_id);
        let gone = || Status::not_found("no client is waiting for this stream any more");
        let Waiting {
            client,
            joined,
            permit,
        } = waiting.ok_or_else(gone)?;
        joined.send(agent).map_err(|_| gone())?;
        Ok(half(client, permit, stop))
    }
}

/// Removes a waiting client's entry on drop.
struct PendingStreamGuard<'a>(&'a StreamRelay, &'a str);

impl Drop for PendingStreamGuard<'_> {
    fn drop(&mut self) {
        self.0.waiting.lock().remove(self.1);
    }
}

/// Wraps one direction of a stream so that it holds the permit and ends when the server stops.
fn half<T: Send + 'static>(
    from: impl Stream<Item = Result<T, Status>> + Send + 'static,
    permit: Arc<OwnedSemaphorePermit>,
    stop: &CancellationToken,
) -> Half<T> {
    let open = from.take_until(stop.clone().cancelled_owned());
    Box::pin(open.inspect(move |_| {
        let _open = &permit;
    }))
}

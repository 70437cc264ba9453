//! Joins a client with the agent of a container's host.
//!
//! Each side is given what the other one sends, as it is: nothing is kept here, and who reads slowly is felt by the other
//! side alone. When one side goes, its half ends, and with it the other half.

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
use crate::leader::Reign;

/// Streams that are open at once. Each may have a MiB on its way.
const MOST: usize = 256;
/// The agent has to come within this.
const DEADLINE: Duration = Duration::from_secs(10);

/// What one side of a stream is given of the other.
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
            room: Arc::new(Semaphore::new(MOST)),
        }
    }
}

impl StreamRelay {
    /// Asks the agent of `instance` to come, and returns what it sends.
    pub(crate) async fn open(
        &self,
        reign: &Reign,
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
        let agent = reign.presence.agent(instance).ok_or_else(away)?;
        let permit = Arc::clone(&self.room).try_acquire_owned().map_err(|_| {
            Status::resource_exhausted(format!(
                "{MOST} commands, copies and forwarded connections are open already; end some first"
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
        // Also when the client hangs up meanwhile.
        let _forget = Forget(self, &stream_id);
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
                "the agent of container instance {instance} did not answer; one that is older than this server cannot"
            )));
        };
        Ok(half(agent?, permit, stop))
    }

    /// An agent has come: returns what the client sends.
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
        let gone = || Status::not_found("nobody waits for this stream any more");
        let Waiting {
            client,
            joined,
            permit,
        } = waiting.ok_or_else(gone)?;
        joined.send(agent).map_err(|_| gone())?;
        Ok(half(client, permit, stop))
    }
}

/// Takes a client off the list that is not waiting any more.
struct Forget<'a>(&'a StreamRelay, &'a str);

impl Drop for Forget<'_> {
    fn drop(&mut self) {
        self.0.waiting.lock().remove(self.1);
    }
}

/// Returns what one side sends, until this server stops; it counts as open for as long.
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

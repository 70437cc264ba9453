//! Relays container logs from agents to clients.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_core::id::ContainerInstanceId;
use roadstead_proto::agent::agent_instruction::Instruction;
use roadstead_proto::agent::{AgentInstruction, LogPush, OpenLogs, TakeLogs};
use roadstead_proto::console::LogChunk;
use roadstead_proto::container_log::{ACK_THRESHOLD, WINDOW, in_flight_size};
use tokio::sync::{mpsc, oneshot};
use tokio_stream::StreamExt;
use tokio_util::sync::CancellationToken;
use tonic::{Status, Streaming};

use crate::id;
use crate::leader::LeaderTerm;

/// Capacity of each client's line queue.
const QUEUE: usize = 256;
/// The timeout for the agent's first response.
const DEADLINE: Duration = Duration::from_secs(10);

type Lines = mpsc::Sender<Result<LogChunk, Status>>;

/// A client waiting for a log. The sender to the agent is weak, so that a reader does not keep the agent's session
/// open.
#[derive(Debug)]
struct Waiting {
    lines: Lines,
    hello: oneshot::Sender<LogPush>,
    agent: mpsc::WeakSender<AgentInstruction>,
}

/// A log that an agent sends.
#[derive(Debug)]
pub(crate) struct HostLog {
    /// The agent's first message, which says where its files start.
    pub(crate) hello: oneshot::Receiver<LogPush>,
    pub(crate) lines: mpsc::Receiver<Result<LogChunk, Status>>,
}

/// The log requests that wait for an agent. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct LogRelay {
    waiting: Arc<Mutex<BTreeMap<String, Waiting>>>,
}

impl LogRelay {
    /// Asks the agent of `instance` for a log; the lines come through the receiver.
    pub(crate) async fn open(
        &self,
        leader_term: &LeaderTerm,
        instance: &ContainerInstanceId,
        request: OpenLogs,
    ) -> Result<HostLog, Status> {
        let away = || {
            Status::unavailable(format!(
                "the agent of container instance {instance} is not connected"
            ))
        };
        let agent = leader_term.presence.agent(instance).ok_or_else(away)?;
        let (lines, receiver) = mpsc::channel(QUEUE);
        let request_id = id::hex32();
        let (hello, first) = oneshot::channel();
        let waiting = Waiting {
            hello,
            lines,
            agent: agent.downgrade(),
        };
        self.waiting.lock().insert(request_id.clone(), waiting);
        let open = OpenLogs {
            request_id: request_id.clone(),
            window: WINDOW,
            ..request
        };
        let instruction = AgentInstruction {
            instruction: Some(Instruction::OpenLogs(open)),
        };
        let sent = tokio::time::timeout(DEADLINE, agent.send(instruction)).await;
        if !matches!(sent, Ok(Ok(()))) {
            self.waiting.lock().remove(&request_id);
            return Err(away());
        }
        self.give_up_later(request_id);
        Ok(HostLog {
            hello: first,
            lines: receiver,
        })
    }

    /// Sends the client an error if the agent does not respond in time.
    fn give_up_later(&self, request_id: String) {
        let relay = self.clone();
        roadstead_client::spawn(async move {
            tokio::time::sleep(DEADLINE).await;
            let unanswered = relay.waiting.lock().remove(&request_id);
            if let Some(Waiting { lines, .. }) = unanswered {
                let late =
                    Status::deadline_exceeded("the agent did not answer the request for the log");
                // The client may have disconnected.
                drop(lines.try_send(Err(late)));
            }
        });
    }

    /// Forwards an agent's log lines until either side disconnects or the server stops. An interrupted log ends with an
    /// error, so that the client does not mistake it for complete.
    pub(crate) async fn pushed(
        &self,
        mut chunks: Streaming<LogPush>,
        stop: &CancellationToken,
    ) -> Result<(), Status> {
        let Some(first) = chunks.next().await.transpose()? else {
            return Ok(());
        };
        let waiting = self.waiting.lock().remove(&first.request_id);
        let gone = || Status::not_found("no client is waiting for this log any more");
        let Waiting {
            lines,
            agent,
            hello,
        } = waiting.ok_or_else(gone)?;
        drop(hello.send(first.clone()));
        let request_id = first.request_id.clone();
        let (mut next, mut taken) = (Some(first), 0);
        while let Some(chunk) = next {
            taken += in_flight_size(&chunk.message);
            if let Some(line) = line(chunk)
                && lines.send(line).await.is_err()
            {
                return Ok(());
            }
            if taken >= ACK_THRESHOLD {
                let more = TakeLogs {
                    request_id: request_id.clone(),
                    bytes: std::mem::take(&mut taken),
                };
                let instruction = Some(Instruction::TakeLogs(more));
                // If the session has ended, the agent closes its log streams itself.
                if let Some(agent) = agent.upgrade() {
                    let delivery = agent.send(AgentInstruction { instruction });
                    drop(tokio::time::timeout(DEADLINE, delivery).await);
                }
            }
            let broke_off = tokio::select! {
                () = lines.closed() => return Ok(()),
                () = stop.cancelled() => Status::unavailable("the server stops"),
                chunk = chunks.next() => match chunk.transpose() {
                    Ok(chunk) => {
                        next = chunk;
                        continue;
                    }
                    Err(_) => Status::unavailable("the agent interrupted the transfer"),
                },
            };
            // The client may have disconnected or stopped reading.
            drop(lines.try_send(Err(broke_off.clone())));
            return Err(broke_off);
        }
        Ok(())
    }
}

/// Converts a chunk to a log line. Returns `None` for the chunk that only identifies the request, which is sent even
/// for an empty log.
#[expect(
    clippy::cast_precision_loss,
    reason = "milliseconds since the epoch fit a double exactly"
)]
fn line(chunk: LogPush) -> Option<Result<LogChunk, Status>> {
    if !chunk.error.is_empty() {
        return Some(Err(Status::not_found(chunk.error)));
    }
    let line = LogChunk {
        timestamp: Some(chunk.timestamp as f64 / 1000.0),
        message: Some(chunk.message),
        stream: Some(chunk.stream).filter(|stream| !stream.is_empty()),
    };
    line.stream.is_some().then_some(Ok(line))
}

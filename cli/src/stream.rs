//! Streams to a host, shared by `ctl exec`, `cp`, `port-forward` and `volume backup`.

pub(crate) mod archive;
pub(crate) mod task_log;

use std::error::Error as _;

use roadstead_base::connection::{Connection, with_request_id};
use roadstead_base::error::Error;
use roadstead_client::proto::stream::purpose::Purpose as Wanted;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{End, Open, Purpose, ToAgent, ToClient, to_agent};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

/// Bytes per read and per message.
pub(crate) const CHUNK: usize = 32 << 10;
/// Capacity of the outgoing message queue.
const QUEUE: usize = 4;

/// The container that a stream connects to.
#[derive(Debug, Default, Clone)]
pub(crate) struct Target {
    pub(crate) task: String,
    /// Optional if the choice is unambiguous.
    pub(crate) container: Option<String>,
}

/// An open stream.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) sender: Sender,
    pub(crate) receiver: Receiver,
    /// For a file download, whether the source is a directory.
    pub(crate) directory: bool,
    /// For an image, the digest of its tag.
    pub(crate) tag: Option<roadstead_client::proto::stream::TagStatus>,
}

/// Sends messages to the agent. Dropping the last clone closes the stream.
#[derive(Debug, Clone)]
pub(crate) struct Sender(pub(crate) mpsc::Sender<ToAgent>);

impl Sender {
    /// Sends a message. Returns `false` if the stream is closed, in which case the receiver reports the cause.
    pub(crate) async fn send(&self, message: to_agent::Message) -> bool {
        self.0.send(wrapped(message)).await.is_ok()
    }

    /// Blocking version of `send`.
    pub(crate) fn send_blocking(&self, message: to_agent::Message) -> bool {
        self.0.blocking_send(wrapped(message)).is_ok()
    }
}

fn wrapped(message: to_agent::Message) -> ToAgent {
    ToAgent {
        message: Some(message),
    }
}

/// Receives messages from the agent.
#[derive(Debug)]
pub(crate) struct Receiver(Streaming<ToClient>);

impl Receiver {
    /// Returns the next message. It is an error for the stream to close before `End`.
    pub(crate) async fn next(&mut self) -> Result<Message, Error> {
        let message = self.0.message().await;
        // A locally generated status only has low-level details about HTTP frames and bodies.
        let lost = |status: Status| match status.source() {
            Some(_) => "the connection to the control plane was lost".to_owned(),
            None => status.message().to_owned(),
        };
        let message = message.map_err(|status| Error::BrokeOff(lost(status)))?;
        let ended =
            || Error::BrokeOff("the control plane or the agent closed the connection".to_owned());
        message
            .and_then(|response| response.message)
            .ok_or_else(ended)
    }
}

/// Opens a stream and waits until the requested operation has started.
///
/// # Errors
/// Fails if the container does not exist or cannot perform the operation.
pub(crate) async fn open(
    connection: &Connection,
    target: &Target,
    wanted: Wanted,
) -> Result<Stream, Error> {
    let open = Open {
        cluster: connection.cluster.clone().unwrap_or_default(),
        task: target.task.clone(),
        container: target.container.clone().unwrap_or_default(),
        purpose: Some(Purpose {
            purpose: Some(wanted),
        }),
    };
    let (sender, receiver) = connection
        .console(async |mut console| {
            let (sender, receiver) = mpsc::channel(QUEUE);
            let sender = Sender(sender);
            sender.send(to_agent::Message::Open(open.clone())).await;
            let opened = console
                .open_stream(with_request_id(ReceiverStream::new(receiver)))
                .await?;
            Ok(opened.map(|receiver| (sender, receiver)))
        })
        .await?;
    let mut receiver = Receiver(receiver);
    match receiver.next().await? {
        Message::Opened(opened) => Ok(Stream {
            sender,
            receiver,
            directory: opened.directory,
            tag: opened.tag,
        }),
        Message::End(end) => Err(failure(end)
            .unwrap_or_else(|| Error::BrokeOff("the stream closed immediately".to_owned()))),
        Message::Join(_) | Message::Data(_) | Message::ErrorData(_) | Message::EndOfData(_) => Err(
            Error::BrokeOff("the agent sent an unexpected message".to_owned()),
        ),
    }
}

/// Opens a stream for a volume or an image.
///
/// # Errors
/// Fails if the volume or image cannot be read or written.
pub(crate) async fn open_without_task(
    connection: &Connection,
    wanted: Wanted,
) -> Result<Stream, Error> {
    open(connection, &Target::default(), wanted).await
}

/// Converts a stream's final message into an error, if the operation failed.
pub(crate) fn failure(end: End) -> Option<Error> {
    let End { exit_code, failure } = end;
    let code = exit_code.unwrap_or_else(|| failure.is_some().into());
    (code != 0 || failure.is_some()).then(|| Error::Ended {
        code: u8::try_from(code).unwrap_or(u8::MAX),
        failure,
    })
}

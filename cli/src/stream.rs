//! A stream to a host: what `ctl exec`, `cp`, `port-forward` and `volume backup` have in common.

pub(crate) mod archive;

use std::error::Error as _;

use roadstead_client::proto::stream::purpose::Purpose as Wanted;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{End, Open, Purpose, ToAgent, ToClient, to_agent};
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Status, Streaming};

use crate::connection::Connection;
use crate::error::Error;

/// What is read, and sent, at once.
pub(crate) const CHUNK: usize = 32 << 10;
/// Messages on their way to the agent.
const QUEUE: usize = 4;

/// Where a stream leads.
#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) task: String,
    /// May be left out where only one can be meant.
    pub(crate) container: Option<String>,
}

/// A stream that has begun.
#[derive(Debug)]
pub(crate) struct Stream {
    pub(crate) sender: Sender,
    pub(crate) receiver: Receiver,
    /// Whether a directory comes, when files were asked for.
    pub(crate) directory: bool,
}

/// The way to the agent. The stream ends with the last clone.
#[derive(Debug, Clone)]
pub(crate) struct Sender(pub(crate) mpsc::Sender<ToAgent>);

impl Sender {
    /// Sends a message. When nobody takes it any more, the receiver tells why.
    pub(crate) async fn send(&self, message: to_agent::Message) -> bool {
        self.0.send(wrapped(message)).await.is_ok()
    }

    /// Does the same on a thread that may wait.
    pub(crate) fn send_blocking(&self, message: to_agent::Message) -> bool {
        self.0.blocking_send(wrapped(message)).is_ok()
    }
}

fn wrapped(message: to_agent::Message) -> ToAgent {
    ToAgent {
        message: Some(message),
    }
}

/// What the agent sends.
#[derive(Debug)]
pub(crate) struct Receiver(Streaming<ToClient>);

impl Receiver {
    /// Returns the next message; there is always one until `End`.
    pub(crate) async fn next(&mut self) -> Result<Message, Error> {
        let message = self.0.message().await;
        // A status that was made on this side speaks of frames and bodies.
        let lost = |status: Status| match status.source() {
            Some(_) => "the connection to the control plane was lost".to_owned(),
            None => status.message().to_owned(),
        };
        let message = message.map_err(|status| Error::BrokeOff(lost(status)))?;
        let ended =
            || Error::BrokeOff("the control plane or the agent closed the connection".to_owned());
        message.and_then(|one| one.message).ok_or_else(ended)
    }
}

/// Opens a stream; returns when what was asked for has begun.
///
/// # Errors
/// Fails when there is no such container, or it cannot do what is wanted.
pub(crate) async fn open(
    connection: &Connection,
    target: &Target,
    wanted: Wanted,
) -> Result<Stream, Error> {
    let (task, container) = (target.task.clone(), target.container.clone());
    begin(connection, task, container.unwrap_or_default(), wanted).await
}

/// Opens a stream for a volume or an image.
///
/// # Errors
/// Fails when it cannot be read or written.
pub(crate) async fn open_without_task(
    connection: &Connection,
    wanted: Wanted,
) -> Result<Stream, Error> {
    begin(connection, String::new(), String::new(), wanted).await
}

async fn begin(
    connection: &Connection,
    task: String,
    container: String,
    wanted: Wanted,
) -> Result<Stream, Error> {
    let open = Open {
        cluster: connection.cluster.clone().unwrap_or_default(),
        task,
        container,
        purpose: Some(Purpose {
            purpose: Some(wanted),
        }),
    };
    let (sender, receiver) = connection
        .console(async |mut console| {
            let (sender, receiver) = mpsc::channel(QUEUE);
            let sender = Sender(sender);
            sender.send(to_agent::Message::Open(open.clone())).await;
            let opened = console.open_stream(ReceiverStream::new(receiver)).await?;
            Ok(opened.map(|receiver| (sender, receiver)))
        })
        .await?;
    let mut receiver = Receiver(receiver);
    match receiver.next().await? {
        Message::Opened(opened) => Ok(Stream {
            sender,
            receiver,
            directory: opened.directory,
        }),
        Message::End(end) => Err(failure(end)
            .unwrap_or_else(|| Error::BrokeOff("the stream closed immediately".to_owned()))),
        Message::Join(_) | Message::Data(_) | Message::ErrorData(_) | Message::EndOfData(_) => Err(
            Error::BrokeOff("the agent sent an unexpected message".to_owned()),
        ),
    }
}

/// Returns why a stream did not do what it was for.
pub(crate) fn failure(end: End) -> Option<Error> {
    let End { exit_code, failure } = end;
    let code = exit_code.unwrap_or_else(|| failure.is_some().into());
    (code != 0 || failure.is_some()).then(|| Error::Ended {
        code: u8::try_from(code).unwrap_or(u8::MAX),
        failure,
    })
}

//! The two directions of a stream between a client and a container.

use roadstead_client::proto::stream::{End, Opened, ToClient, to_agent, to_client};
use tokio::sync::mpsc;

/// The maximum payload of one message, in bytes.
pub(crate) const CHUNK: usize = 32 << 10;

/// Receives messages from a client, until it disconnects.
pub(crate) type Incoming = mpsc::Receiver<to_agent::Message>;

/// Sends messages to a client. Clones share the stream.
#[derive(Debug, Clone)]
pub struct Outgoing(pub(crate) mpsc::Sender<ToClient>);

/// The client has disconnected.
#[derive(Debug)]
pub struct Gone;

impl Outgoing {
    /// Waits until the client disconnects.
    pub async fn gone(&self) {
        self.0.closed().await;
    }

    /// Returns whether the client has disconnected.
    pub(crate) fn has_gone(&self) -> bool {
        self.0.is_closed()
    }

    /// Tells the client that the requested operation has started.
    ///
    /// # Errors
    /// Fails if the client has disconnected.
    pub async fn opened(&self, directory: bool) -> Result<(), Gone> {
        self.send(to_client::Message::Opened(Opened {
            directory,
            tag: None,
        }))
        .await
    }

    /// Blocking version of `opened`.
    ///
    /// # Errors
    /// Fails if the client has disconnected.
    pub(crate) fn opened_blocking(&self, directory: bool) -> Result<(), Gone> {
        self.send_blocking(to_client::Message::Opened(Opened {
            directory,
            tag: None,
        }))
    }

    /// Blocking version of `send`.
    ///
    /// # Errors
    /// Fails if the client has disconnected.
    pub(crate) fn send_blocking(&self, message: to_client::Message) -> Result<(), Gone> {
        let message = ToClient {
            message: Some(message),
        };
        self.0.blocking_send(message).map_err(|_| Gone)
    }

    /// Sends a message, waiting if the queue is full.
    ///
    /// # Errors
    /// Fails if the client has disconnected.
    pub async fn send(&self, message: to_client::Message) -> Result<(), Gone> {
        let message = ToClient {
            message: Some(message),
        };
        self.0.send(message).await.map_err(|_| Gone)
    }
}

/// Builds the final message of a failed stream.
pub(crate) fn failed(failure: impl Into<String>) -> End {
    End {
        exit_code: None,
        failure: Some(failure.into()),
    }
}

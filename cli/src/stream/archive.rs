//! Sends and receives archives over a stream, with file I/O on a dedicated thread.

use std::collections::VecDeque;
use std::io::{self, Read, Write};

use roadstead_base::error::Error;
use roadstead_client::proto::stream::EndOfData;
use roadstead_client::proto::stream::to_agent::Message as ToThere;
use roadstead_client::proto::stream::to_client::Message;
use tokio::sync::{mpsc, oneshot};

use super::{CHUNK, Receiver, Sender, Stream, failure};

/// Maximum number of received chunks waiting to be written.
const QUEUE: usize = 4;

/// Receives an archive. Returns the result of `read` only if the peer confirms that the archive was complete.
pub(crate) async fn take<T: Send + 'static>(
    stream: Stream,
    read: impl FnOnce(Incoming) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let Stream {
        sender: _open,
        receiver,
        ..
    } = stream;
    let (pieces, archive) = mpsc::channel(QUEUE);
    let taken = aside(move || {
        read(Incoming {
            pieces: archive,
            piece: VecDeque::new(),
        })
    });
    let (warnings, taken) = tokio::try_join!(receive(receiver, Some(pieces)), taken)?;
    print_warnings(&warnings);
    Ok(taken)
}

/// Sends an archive and waits until the peer has received all of it.
pub(crate) async fn give<T: Send + 'static>(
    stream: Stream,
    write: impl FnOnce(Outgoing) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let Stream {
        sender, receiver, ..
    } = stream;
    // Keep the stream open until the peer has written everything.
    let _open = sender.clone();
    let given = aside(move || {
        let given = write(Outgoing(sender.clone()))?;
        sender.send_blocking(ToThere::EndOfData(EndOfData {}));
        Ok(given)
    });
    let (warnings, given) = tokio::try_join!(receive(receiver, None), given)?;
    print_warnings(&warnings);
    Ok(given)
}

/// Passes the peer's data to `pieces` until the stream ends, and returns the peer's warnings.
async fn receive(
    mut receiver: Receiver,
    pieces: Option<mpsc::Sender<Vec<u8>>>,
) -> Result<Vec<String>, Error> {
    let mut warnings = Vec::new();
    loop {
        match receiver.next().await? {
            // If the reader has stopped, it reports its own error.
            Message::Data(data) if let Some(pieces) = &pieces => drop(pieces.send(data).await),
            Message::ErrorData(line) => warnings.push(String::from_utf8_lossy(&line).into_owned()),
            Message::End(end) => return failure(end).map_or(Ok(warnings), Err),
            Message::Join(_) | Message::Opened(_) | Message::Data(_) | Message::EndOfData(_) => {}
        }
    }
}

/// Prints warnings about anything that the copy did not preserve.
pub(crate) fn print_warnings(warnings: &[String]) {
    for warning in warnings {
        eprintln!("warning: {warning}");
    }
}

/// Runs `work` on a detached thread, so that it cannot delay process exit.
async fn aside<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let (send, receive) = oneshot::channel();
    std::thread::spawn(move || drop(send.send(work())));
    let died = |_| Err(Error::InvalidInput("the copy was interrupted".to_owned()));
    receive.await.unwrap_or_else(died)
}

/// Reader for an incoming archive.
#[derive(Debug)]
pub(crate) struct Incoming {
    pieces: mpsc::Receiver<Vec<u8>>,
    piece: VecDeque<u8>,
}

impl Read for Incoming {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.piece.is_empty()
            && let Some(piece) = self.pieces.blocking_recv()
        {
            self.piece = piece.into();
        }
        self.piece.read(to)
    }
}

/// Writer for an outgoing archive.
#[derive(Debug)]
pub(crate) struct Outgoing(Sender);

impl Write for Outgoing {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let data = &data[..data.len().min(CHUNK)];
        // If the stream is closed, the receiver reports the cause.
        self.0.send_blocking(ToThere::Data(data.to_vec()));
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

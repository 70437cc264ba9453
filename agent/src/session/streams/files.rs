//! Copies files to and from a container as tar archives. Needs no tools in the image.

mod read;
mod root;
mod write;

use std::io::{self, Read, Write};
use std::path::PathBuf;

use roadstead_archive::{ArchiveKind, Warnings};
use roadstead_client::proto::stream::to_agent::Message as FromThere;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{End, ReadFiles, WriteFiles};
use roadstead_client::with_causes;
use tokio_util::sync::CancellationToken;

use crate::runtime::stream::{CHUNK, Incoming, Outgoing, failed};
use crate::thread;
use crate::volume_jobs::temporary::TemporarySnapshot;
use root::Root;

/// Sends a file or a directory.
pub(super) async fn read(
    process: u32,
    files: ReadFiles,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let send = client.clone();
    let work = move || {
        read::run(
            &Root::for_process(process)?,
            &files.path,
            ArchiveKind::Copy,
            send,
        )
    };
    carry_out(work, client, stop).await
}

/// Sends a directory of the host.
pub(super) async fn read_directory(
    directory: PathBuf,
    take_snapshot: impl FnOnce() -> io::Result<Option<TemporarySnapshot>> + Send + 'static,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let send = client.clone();
    let work = move || {
        let snapshot = take_snapshot()?;
        let directory = snapshot
            .as_ref()
            .map_or(directory, TemporarySnapshot::directory);
        read::run(&Root::at(directory)?, "/", ArchiveKind::Backup, send)
    };
    carry_out(work, client, stop).await
}

/// Receives a file or a directory.
pub(super) async fn write(
    process: u32,
    files: WriteFiles,
    from_client: Incoming,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let send = client.clone();
    let work = move || {
        let archive = Archive::new(from_client);
        write::run(&Root::for_process(process)?, &files, archive, &send)
    };
    carry_out(work, client, stop).await
}

/// Runs `work` on a dedicated thread, so that a stalled client cannot tie up a shared one. If the client disconnects,
/// the thread's next send fails and it exits.
pub(super) async fn carry_out(
    work: impl FnOnce() -> io::Result<Warnings> + Send + 'static,
    client: Outgoing,
    stop: &CancellationToken,
) -> End {
    let warned = client.clone();
    let run = move || work().map(|warnings| send_warnings(&warnings, &warned));
    tokio::select! {
        done = thread::dedicated("files", run) => match done {
            Ok(Ok(())) => End {
                exit_code: Some(0),
                failure: None,
            },
            Ok(Err(error)) => failed(with_causes(&error)),
            Err(error) => failed(format!("the agent aborted the transfer: {error}")),
        },
        () = client.gone() => End::default(),
        () = stop.cancelled() => failed("the host's agent is stopping"),
    }
}

fn send_warnings(warnings: &Warnings, client: &Outgoing) {
    for line in warnings.lines() {
        // A client that has disconnected needs no warning.
        let _ = client.send_blocking(Message::ErrorData(line.into_bytes()));
    }
}

/// A writer that sends archive data to the client.
struct Sending(Outgoing);

impl Write for Sending {
    fn write(&mut self, data: &[u8]) -> io::Result<usize> {
        let data = &data[..data.len().min(CHUNK)];
        let sent = self.0.send_blocking(Message::Data(data.to_vec()));
        sent.map_err(|_| io::ErrorKind::BrokenPipe)?;
        Ok(data.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// A reader of archive data from the client.
pub(super) struct Archive {
    client: Incoming,
    rest: Vec<u8>,
    read: usize,
    /// Whether EOF has been reached.
    ended: bool,
}

impl Archive {
    pub(super) fn new(client: Incoming) -> Self {
        let rest = Vec::new();
        Self {
            client,
            rest,
            read: 0,
            ended: false,
        }
    }
}

impl Read for Archive {
    fn read(&mut self, to: &mut [u8]) -> io::Result<usize> {
        while self.read == self.rest.len() && !self.ended {
            match self.client.blocking_recv() {
                Some(FromThere::Data(data)) => (self.rest, self.read) = (data, 0),
                Some(FromThere::EndOfData(_)) => self.ended = true,
                Some(FromThere::Open(_) | FromThere::TerminalSize(_)) => {}
                None => return Err(io::ErrorKind::UnexpectedEof.into()),
            }
        }
        let mut rest = &self.rest[self.read..];
        let read = rest.read(to)?;
        self.read += read;
        Ok(read)
    }
}

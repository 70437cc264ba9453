//! The named pipes of one exec command. Their names identify the container and command, so that a restarted agent can
//! kill leftover commands.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::stat::Mode;
use nix::unistd::mkfifo;
use roadstead_client::proto::stream::{Execute, to_client};
use tokio::io::AsyncReadExt as _;
use tokio::net::unix::pipe;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::runtime::stream::{CHUNK, Outgoing};
use crate::task::ContainerId;

/// How long to keep reading output after a command exits. Its background processes may hold the pipe open indefinitely.
const OUTPUT_DRAIN_TIMEOUT: Duration = Duration::from_millis(500);
/// The retry interval while waiting for the shim to open its end, which it does soon after the start.
const OPEN_RETRY_INTERVAL: Duration = Duration::from_millis(2);
const MAX_OPEN_ATTEMPTS: usize = 2500;

/// The pipes of one command. Deleted on drop.
#[derive(Debug)]
pub(super) struct Pipes {
    pub(super) files: Files,
    pub(super) input: Option<PathBuf>,
    pub(super) output: (PathBuf, pipe::Receiver),
    pub(super) errors: Option<(PathBuf, pipe::Receiver)>,
}

#[derive(Debug, Default)]
pub(super) struct Files(Vec<PathBuf>);

impl Drop for Files {
    fn drop(&mut self) {
        for path in &self.0 {
            // Leftover pipes are deleted at the next agent start.
            let _ = fs::remove_file(path);
        }
    }
}

impl Files {
    fn make(&mut self, path: PathBuf) -> io::Result<PathBuf> {
        mkfifo(&path, Mode::S_IRUSR | Mode::S_IWUSR)?;
        self.0.push(path.clone());
        Ok(path)
    }

    fn make_receiver(&mut self, path: PathBuf) -> io::Result<(PathBuf, pipe::Receiver)> {
        let path = self.make(path)?;
        let receiver = pipe::OpenOptions::new().open_receiver(&path)?;
        Ok((path, receiver))
    }
}

impl Pipes {
    pub(super) fn make(
        directory: &Path,
        id: &ContainerId,
        exec_id: &str,
        execute: &Execute,
    ) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let path = |end: &str| directory.join(format!("{id}.{exec_id}.{end}"));
        let mut files = Files::default();
        let output = files.make_receiver(path("out"))?;
        let errors = match execute.terminal {
            // A terminal merges stdout and stderr.
            Some(_) => None,
            None => Some(files.make_receiver(path("err"))?),
        };
        let input = match execute.input {
            true => Some(files.make(path("in"))?),
            false => None,
        };
        Ok(Self {
            files,
            input,
            output,
            errors,
        })
    }

    pub(super) fn input_path(&self) -> String {
        let input = self.input.as_ref();
        input.map_or_else(String::new, |path| path.display().to_string())
    }

    pub(super) fn output_path(&self) -> String {
        self.output.0.display().to_string()
    }

    pub(super) fn errors_path(&self) -> String {
        let errors = self.errors.as_ref();
        errors.map_or_else(String::new, |(path, _)| path.display().to_string())
    }
}

/// Opens a command's stdin pipe. Returns `None` if the shim does not open the other end.
pub(super) async fn writer(path: &Path) -> Option<pipe::Sender> {
    for _ in 0..MAX_OPEN_ATTEMPTS {
        match pipe::OpenOptions::new().open_sender(path) {
            // The pipe has no reader yet.
            Err(error) if error.raw_os_error() == Some(Errno::ENXIO as i32) => {
                sleep(OPEN_RETRY_INTERVAL).await;
            }
            opened => return opened.ok(),
        }
    }
    None
}

/// Copies a pipe to the client until EOF, or until the command has exited and its output is drained.
pub(super) async fn copy(
    mut pipe: pipe::Receiver,
    client: &Outgoing,
    message: fn(Vec<u8>) -> to_client::Message,
    exited: &CancellationToken,
) {
    let mut chunk = vec![0; CHUNK];
    // Start the timer only once, because background processes may keep writing.
    let mut silent = std::pin::pin!(async {
        exited.cancelled().await;
        sleep(OUTPUT_DRAIN_TIMEOUT).await;
    });
    loop {
        let read = tokio::select! {
            biased;
            read = pipe.read(&mut chunk) => read,
            () = &mut silent => return,
        };
        // Treat a read error as EOF.
        let Ok(read @ 1..) = read else { return };
        if client.send(message(chunk[..read].to_vec())).await.is_err() {
            return;
        }
    }
}

/// Returns the commands whose pipes are still there.
pub(super) fn left(directory: &Path) -> BTreeSet<(ContainerId, String)> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| {
        let name = entry.file_name();
        let mut parts = name.to_str()?.split('.');
        let id = ContainerId::parse(parts.next()?)?;
        Some((id, parts.next()?.to_owned()))
    });
    names.collect()
}

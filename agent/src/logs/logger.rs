//! The logger process. The containerd shim starts one for each container to write its log.
//!
//! The logger outlives the agent and containerd, so a crash of either loses no lines and does not block the container.
//! It uses one thread and two small buffers. It never stops reading: on a full disk, it drops lines instead of blocking
//! the container.
//!
//! Most programs die when they write to a pipe without a reader. The logger therefore forks: the child writes the log,
//! and the parent holds the pipes open and restarts the child if it dies.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, FromRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork};

use crate::logs::line::{Splitter, Stream};
use crate::logs::now;
use crate::logs::writer::{MAX_FILE_BYTES, Writer};

/// A log has two files once its lines are delivered.
pub(crate) const MAX_LOG_SIZE: u64 = 2 * MAX_FILE_BYTES;
const BUFFER: usize = 16 << 10;
/// The delay before restarting a writer, in case it is killed repeatedly.
const PAUSE: Duration = Duration::from_millis(100);

/// An error in the logger process.
#[derive(Debug, thiserror::Error)]
pub enum LoggerError {
    #[error("cannot open log {path}")]
    Open {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot wait for output")]
    Wait(#[source] io::Error),
}

/// Copies file descriptors 3 (stdout) and 4 (stderr) to a log in `directory` until both reach EOF. Closes descriptor 5
/// to signal readiness. Call this first in a process started by a shim: nothing else may use these descriptors.
///
/// # Errors
/// Fails if the log cannot be opened.
pub fn container_logger(directory: &Path) -> Result<(), LoggerError> {
    // The shim sends SIGTERM as soon as the container exits, but the pipes must still be drained.
    let mut signals = SigSet::empty();
    signals.add(Signal::SIGTERM);
    signals
        .thread_block()
        .map_err(|errno| LoggerError::Wait(errno.into()))?;
    let mut log = Writer::open(directory).map_err(|cause| LoggerError::Open {
        path: directory.join(crate::logs::FILE),
        cause,
    })?;
    let pipes = [inherited(3), inherited(4)];
    let mut ready = Some(inherited(5));
    while let Some(writer) = begin_writer()? {
        drop(ready.take());
        match waitpid(writer, None) {
            Ok(WaitStatus::Signaled(..)) => {}
            // The writer reached EOF, or hit an error that would recur.
            Ok(_) => return Ok(()),
            Err(errno) => return Err(LoggerError::Wait(errno.into())),
        }
        std::thread::sleep(PAUSE);
        // The dead writer may have rotated the log. If reopening fails, reuse the old handle.
        if let Ok(newest) = Writer::open(directory) {
            log = newest;
        }
    }
    drop(ready);
    write(log, pipes)
}

/// Forks a writer. Returns its PID in the parent and `None` in the child.
fn begin_writer() -> Result<Option<Pid>, LoggerError> {
    #[expect(unsafe_code, reason = "there is no other way to share what is open")]
    // SAFETY: this process is single-threaded, so the child cannot inherit a lock held by another thread.
    let forked = unsafe { fork() };
    match forked.map_err(|errno| LoggerError::Wait(errno.into()))? {
        ForkResult::Parent { child } => Ok(Some(child)),
        ForkResult::Child => Ok(None),
    }
}

fn write(mut log: Writer, [stdout, stderr]: [OwnedFd; 2]) -> Result<(), LoggerError> {
    let mut inputs = [
        Some((Input::new(stdout), Stream::Stdout)),
        Some((Input::new(stderr), Stream::Stderr)),
    ];
    while inputs.iter().any(Option::is_some) {
        for index in wait(&inputs)? {
            let Some((input, stream)) = &mut inputs[index] else {
                continue;
            };
            let lines = input.read(now(), *stream);
            log.write(&input.out, now());
            if !lines {
                inputs[index] = None;
            }
        }
    }
    Ok(())
}

fn inherited(number: i32) -> OwnedFd {
    #[expect(
        unsafe_code,
        reason = "a descriptor that was inherited has no owner yet"
    )]
    // SAFETY: the shim opened 3, 4 and 5 for this process, and each is taken once, right at its start.
    unsafe {
        OwnedFd::from_raw_fd(number)
    }
}

/// Waits until an input is readable or closed, and returns the indices of the ready inputs.
fn wait(inputs: &[Option<(Input, Stream)>; 2]) -> Result<Vec<usize>, LoggerError> {
    let open = inputs.iter().enumerate();
    let open = open.filter_map(|(index, input)| Some((index, &input.as_ref()?.0)));
    let (indices, mut polled): (Vec<usize>, Vec<PollFd>) = open
        .map(|(index, input)| (index, PollFd::new(input.pipe.as_fd(), PollFlags::POLLIN)))
        .unzip();
    match poll(&mut polled, PollTimeout::NONE) {
        Ok(_) => {}
        Err(nix::errno::Errno::EINTR) => return Ok(Vec::new()),
        Err(errno) => return Err(LoggerError::Wait(errno.into())),
    }
    let ready = indices.into_iter().zip(polled);
    let ready = ready.filter(|(_, fd)| fd.any().unwrap_or(true));
    Ok(ready.map(|(index, _)| index).collect())
}

struct Input {
    pipe: File,
    splitter: Splitter,
    /// The complete log lines produced by the last read.
    out: Vec<u8>,
}

impl Input {
    fn new(pipe: OwnedFd) -> Self {
        Self {
            pipe: File::from(pipe),
            splitter: Splitter::default(),
            out: Vec::new(),
        }
    }

    /// Reads once. Returns `false` at EOF or on a permanent error.
    fn read(&mut self, now: i64, stream: Stream) -> bool {
        self.out.clear();
        let mut buffer = [0; BUFFER];
        match self.pipe.read(&mut buffer) {
            Ok(0) => {
                self.splitter.end(now, stream, &mut self.out);
                false
            }
            Ok(length) => {
                self.splitter
                    .push(&buffer[..length], now, stream, &mut self.out);
                true
            }
            Err(error) => error.kind() == io::ErrorKind::Interrupted,
        }
    }
}

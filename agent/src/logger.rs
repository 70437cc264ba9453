//! The process that writes a container's log: started by the containerd shim, one for each container.
//!
//! It outlives agent and containerd, so neither loses a line nor blocks the container when it dies. It
//! has one thread and two small buffers, and it never stops reading: a full disk costs lines, not the
//! container's progress.
//!
//! A pipe that nobody reads any more ends most programs at their next line. So there are two processes: one writes, and the
//! other only holds the pipes and begins another writer when that one dies.

use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, FromRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use nix::sys::signal::{SigSet, Signal};
use nix::sys::wait::{WaitStatus, waitpid};
use nix::unistd::{ForkResult, Pid, fork};

use crate::logs::line::{Splitter, Stream};
use crate::logs::writer::{MAX_FILE_BYTES, Writer};

/// A log has two files once its lines are delivered.
pub(crate) const LARGEST_LOG: u64 = 2 * MAX_FILE_BYTES;
const BUFFER: usize = 16 << 10;
/// Between a writer's death and the next one: what kills it may do so again.
const PAUSE: Duration = Duration::from_millis(100);

/// Why there is no log.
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

/// Writes what arrives on the file descriptors 3 (stdout) and 4 (stderr) into `directory`, until both
/// have ended. Closes 5 when it is ready. To be called first thing in a process that a shim started:
/// nothing else may use these descriptors.
///
/// # Errors
/// Fails when the log cannot be opened.
pub fn container_logger(directory: &Path) -> Result<(), LoggerError> {
    // The shim sends SIGTERM as soon as the container is gone; what is in the pipes still counts.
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
            // It has read everything, or it would fail again.
            Ok(_) => return Ok(()),
            Err(errno) => return Err(LoggerError::Wait(errno.into())),
        }
        std::thread::sleep(PAUSE);
        // The dead one may have begun a new file. Without another one, its own does.
        if let Ok(newest) = Writer::open(directory) {
            log = newest;
        }
    }
    drop(ready);
    write(log, pipes)
}

/// Begins another process here; returns it, or `None` in the new one.
fn begin_writer() -> Result<Option<Pid>, LoggerError> {
    #[expect(unsafe_code, reason = "there is no other way to share what is open")]
    // SAFETY: this process has one thread, so no lock can be held by another one that is not there any more.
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

/// Waits until some inputs have something, or have ended; returns which.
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
    /// What the last read made: whole lines for the log.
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

    /// Reads once; returns `false` when there is no more to come.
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

pub(crate) fn now() -> i64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH);
    since.map_or(0, |since| i64::try_from(since.as_millis()).unwrap_or(0))
}

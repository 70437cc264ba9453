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
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::time::Duration;

use crate::line::Splitter;
use crate::{FILE, Writer, now, system};

/// The capacity of a pipe.
const BUFFER: usize = 64 << 10;
/// The delay before restarting a writer, in case it is killed repeatedly.
const PAUSE: Duration = Duration::from_millis(100);

/// Copies file descriptors 3 (stdout) and 4 (stderr) to a log in `directory` until both reach EOF. Closes descriptor 5
/// to signal readiness. Call this first in a process started by a shim: nothing else may use these descriptors.
///
/// # Errors
/// Fails if the log cannot be opened.
pub fn container_logger(directory: &Path) -> io::Result<()> {
    // The shim sends SIGTERM as soon as the container exits, but the pipes must still be drained.
    system::ignore_sigterm();
    let mut log = Writer::open(directory).map_err(|cause| {
        let path = directory.join(FILE);
        io::Error::new(
            cause.kind(),
            format!("cannot open log {}: {cause}", path.display()),
        )
    })?;
    let [stdout, stderr, ready] = system::inherited_pipes();
    drop(ready);
    while let Some(writer) = system::fork_process()? {
        // The writer reached EOF, or hit an error that would recur.
        if system::wait_for_exit(writer)?.signal().is_none() {
            return Ok(());
        }
        std::thread::sleep(PAUSE);
        // The dead writer may have rotated the log. If reopening fails, reuse the old handle.
        if let Ok(newest) = Writer::open(directory) {
            log = newest;
        }
    }
    write(log, [(stdout, "stdout"), (stderr, "stderr")])
}

fn write(mut log: Writer, pipes: [(File, &'static str); 2]) -> io::Result<()> {
    let mut inputs = pipes.map(|(pipe, stream)| Some((pipe, Splitter::new(stream))));
    let (mut buffer, mut lines) = (vec![0; BUFFER], Vec::new());
    while inputs.iter().any(Option::is_some) {
        let ready =
            system::wait_for_input(inputs.each_ref().map(|input| Some(&input.as_ref()?.0)))?;
        for (input, is_ready) in inputs.iter_mut().zip(ready) {
            let Some((pipe, splitter)) = input.as_mut().filter(|_| is_ready) else {
                continue;
            };
            lines.clear();
            match pipe.read(&mut buffer) {
                Ok(length @ 1..) => splitter.push(&buffer[..length], now(), &mut lines),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Ok(0) | Err(_) => {
                    splitter.end(now(), &mut lines);
                    *input = None;
                }
            }
            log.write(&lines, now());
        }
    }
    Ok(())
}

//! The optional init process of a container. Forwards signals to the command and reaps orphaned processes.

use std::ffi::OsString;
use std::io;
use std::process::Command;

use nix::errno::Errno;
use nix::sys::signal::{SigSet, Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

/// Runs a command and returns its exit code, or 128 plus the signal number if it was killed.
///
/// # Errors
/// Fails if the command cannot be started.
pub fn container_init(command: &[OsString]) -> io::Result<i32> {
    let Some((program, arguments)) = command.split_first() else {
        return Err(io::Error::other("no command is given"));
    };
    let child = Command::new(program).args(arguments).spawn()?;
    let child = Pid::from_raw(i32::try_from(child.id()).map_err(io::Error::other)?);
    // Only after the spawn, because the command would inherit the mask and never receive a signal.
    let signals = SigSet::all();
    signals.thread_block()?;
    // If the command has already exited, its SIGCHLD was discarded.
    if let Some(code) = reap(child)? {
        return Ok(code);
    }
    loop {
        match signals.wait()? {
            Signal::SIGCHLD => {
                if let Some(code) = reap(child)? {
                    return Ok(code);
                }
            }
            // Ignore ESRCH: if the command has just exited, SIGCHLD follows.
            signal => match kill(child, signal) {
                Ok(()) | Err(Errno::ESRCH) => {}
                Err(errno) => return Err(errno.into()),
            },
        }
    }
}

/// Reaps all exited processes. Returns the command's exit code if it is among them.
fn reap(command: Pid) -> io::Result<Option<i32>> {
    let mut ended = None;
    loop {
        match waitpid(None, Some(WaitPidFlag::WNOHANG)) {
            Ok(WaitStatus::Exited(pid, code)) if pid == command => ended = Some(code),
            Ok(WaitStatus::Signaled(pid, signal, _)) if pid == command => {
                ended = Some(128 + signal as i32);
            }
            Ok(WaitStatus::StillAlive) | Err(Errno::ECHILD) => return Ok(ended),
            Ok(_) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
}

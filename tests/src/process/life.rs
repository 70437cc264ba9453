//! One run of a role: either a child process or a successor started by one.

use std::io;
use std::os::unix::process::ExitStatusExt as _;
use std::process::{Child, ExitStatus};

use anyhow::Context as _;
use nix::sys::prctl::set_child_subreaper;
use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, WaitStatus, waitpid};
use nix::unistd::Pid;

#[derive(Debug)]
pub(super) enum ProcessHandle {
    Started(Child),
    /// An orphan that was reparented to this process.
    Adopted(u32),
}

/// Makes this process a subreaper for orphaned descendants.
pub(super) fn adopt_orphans() -> io::Result<()> {
    Ok(set_child_subreaper(true)?)
}

impl ProcessHandle {
    pub(super) fn pid(&self) -> u32 {
        match self {
            Self::Started(child) => child.id(),
            Self::Adopted(pid) => *pid,
        }
    }

    pub(super) fn signal(&self, signal: Signal) -> io::Result<()> {
        Ok(kill(raw(self.pid())?, signal)?)
    }

    /// Returns the exit status, or `None` if the process is still running.
    pub(super) fn try_wait(&mut self) -> io::Result<Option<ExitStatus>> {
        match self {
            Self::Started(child) => child.try_wait(),
            Self::Adopted(pid) => match waitpid(raw(*pid)?, Some(WaitPidFlag::WNOHANG)) {
                // It becomes our child only when its predecessor has exited.
                Err(nix::errno::Errno::ECHILD) if kill(raw(*pid)?, None).is_ok() => Ok(None),
                waited => Ok(status(waited?)),
            },
        }
    }

    /// Kills the process with SIGKILL and waits for it to exit.
    pub(super) fn kill(&mut self) -> io::Result<()> {
        match self {
            Self::Started(child) => {
                child.kill()?;
                child.wait()?;
            }
            Self::Adopted(pid) => {
                let pid = raw(*pid)?;
                kill(pid, Signal::SIGKILL)?;
                waitpid(pid, None)?;
            }
        }
        Ok(())
    }
}

/// Returns whether the process has a handler for the signal.
pub(super) fn catches(pid: u32, signal: Signal) -> anyhow::Result<bool> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status"))?;
    let mask = status.lines().find_map(|line| line.strip_prefix("SigCgt:"));
    let mask = u64::from_str_radix(mask.context("the status has no SigCgt")?.trim(), 16)?;
    Ok(mask & (1 << (signal as i32 - 1)) != 0)
}

fn raw(pid: u32) -> io::Result<Pid> {
    let pid = i32::try_from(pid).map_err(io::Error::other)?;
    Ok(Pid::from_raw(pid))
}

fn status(waited: WaitStatus) -> Option<ExitStatus> {
    match waited {
        WaitStatus::Exited(_, code) => Some(ExitStatus::from_raw(code << 8)),
        WaitStatus::Signaled(_, signal, _) => Some(ExitStatus::from_raw(signal as i32)),
        _ => None,
    }
}

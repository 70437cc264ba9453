//! The process that a load balancer starts to take its place.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::fs::File;
use std::net::TcpListener;
use std::os::unix::net::UnixStream as Link;
use std::process::ExitStatus;
use std::sync::Arc;
use std::time::Duration;
use std::{env, io};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use roadstead_lb::TargetName;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::UnixStream;
use tokio::process::{Child, Command};
use tokio::time::timeout;
use tracing::warn;

use super::busy::BusyReport;
use super::inheritance::{InheritableFds, VARIABLE};
use super::{GO, HandoverError, READY};

/// How long to wait for a successor to exit after it closes its link.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout for writing a report to the successor.
const REPORT_TIMEOUT: Duration = Duration::from_secs(1);

/// A running successor. Closing the link tells it that this process has no more requests.
#[derive(Debug)]
pub(crate) struct Successor {
    child: Child,
    link: UnixStream,
    pid: u32,
    /// False once a busy-target report has failed.
    receives_reports: bool,
    last_report: Option<BusyReport>,
}

impl Successor {
    /// Spawns this process's own command line, using the binary that is now at that path.
    pub(super) fn start(
        lock: Option<&File>,
        sockets: &[Arc<TcpListener>],
    ) -> Result<Self, HandoverError> {
        let mut line = env::args_os();
        let program = line.next().unwrap_or_default();
        start(&program, line, lock, sockets).map_err(|cause| HandoverError::Start {
            program: program.to_string_lossy().into_owned(),
            cause,
        })
    }

    pub(super) fn pid(&self) -> u32 {
        self.pid
    }

    /// Waits until the successor is ready to serve.
    pub(super) async fn ready(&mut self) -> Result<(), HandoverError> {
        let mut message = [0; READY.len()];
        match self.link.read_exact(&mut message).await {
            Ok(_) if message == READY => Ok(()),
            Ok(_) | Err(_) => {
                let ended = timeout(EXIT_TIMEOUT, self.child.wait()).await;
                Err(match ended {
                    Ok(Ok(status)) => HandoverError::Ended(status),
                    Ok(Err(_)) | Err(_) => HandoverError::Silent,
                })
            }
        }
    }

    /// Sends the busy targets if they have changed, with a short timeout.
    pub(super) async fn report(&mut self, busy: Option<BTreeSet<TargetName>>) {
        let report = BusyReport { busy };
        if !self.receives_reports || self.last_report.as_ref() == Some(&report) {
            return;
        }

        let write = async { self.link.write_all(&report.line()?).await };
        if !matches!(timeout(REPORT_TIMEOUT, write).await, Ok(Ok(()))) {
            // The successor falls back to waiting for this process to exit.
            warn!("the successor is not receiving reports of in-flight requests");
            self.receives_reports = false;
        }
        self.last_report = Some(report);
    }

    /// Tells the successor to start serving.
    pub(super) fn go(&self) -> io::Result<()> {
        match self.link.try_write(&[GO])? {
            0 => Err(io::ErrorKind::WriteZero.into()),
            _ => Ok(()),
        }
    }

    /// Asks the successor to hand over in turn, once this process has exited.
    pub(super) fn ask(&self) -> io::Result<()> {
        let pid = i32::try_from(self.pid).map_err(io::Error::other)?;
        Ok(kill(Pid::from_raw(pid), Signal::SIGUSR2)?)
    }

    /// Waits for the successor to exit.
    pub(super) async fn ended(&mut self) -> io::Result<ExitStatus> {
        self.child.wait().await
    }

    /// Kills the successor and waits for it to exit.
    pub(super) async fn end(mut self) -> io::Result<ExitStatus> {
        self.child.start_kill().ok(); // fails only for one that has ended
        self.child.wait().await
    }
}

fn start(
    program: &OsStr,
    arguments: env::ArgsOs,
    lock: Option<&File>,
    sockets: &[Arc<TcpListener>],
) -> io::Result<Successor> {
    let (link, theirs) = Link::pair()?;
    link.set_nonblocking(true)?;
    let link = UnixStream::from_std(link)?;
    let inherited = InheritableFds::new(&theirs, lock, sockets)?;
    let child = Command::new(program)
        .args(arguments)
        .env(VARIABLE, &inherited.variable)
        .spawn()?;
    let ended = || io::Error::other("it has ended already");
    let pid = child.id().ok_or_else(ended)?;
    Ok(Successor {
        child,
        link,
        pid,
        receives_reports: true,
        last_report: None,
    })
}

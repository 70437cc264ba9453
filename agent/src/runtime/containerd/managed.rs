//! The managed containerd, for hosts that do not already run one.
//!
//! It runs as a daemon in its own session and outlives the agent, which reconnects through its socket. Its root is in
//! the data directory, and its state and socket are in `/run`.
//!
//! No package script restarts it, and an old daemon may be unable to start a new shim. The agent therefore restarts it
//! after an upgrade. Containers belong to their shims, and keep running.

mod binary;

use std::fs::{self, OpenOptions};
use std::io;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::thread::JoinHandle;
use std::time::Duration;

use containerd_client::services::v1::SubscribeRequest;
use containerd_client::services::v1::events_client::EventsClient;
use nix::errno::Errno;
use nix::fcntl::{Flock, FlockArg};
use nix::sys::signal::{Signal, kill};
use nix::unistd::{Pid, setsid};
use roadstead_client::tick;
use roadstead_client::{Backoff, with_causes};
use tokio::net::UnixStream;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::{info, warn};

use super::capability;
use super::client::{Client, ContainerdError};
use crate::config::Config;
use crate::file::{FileError, failed};

/// An overloaded host that has just booted can need minutes, and a restart would begin again.
const START_DEADLINE: Duration = Duration::from_mins(5);
const STOP_DEADLINE: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_millis(20);
/// A launch checks for itself, and waits for the restart.
const UPGRADE_POLL: Duration = Duration::from_secs(5);

/// An error starting or stopping the managed containerd.
#[derive(Debug, thiserror::Error)]
pub enum ManagedContainerdError {
    #[error(transparent)]
    File(#[from] FileError),
    #[error("cannot start containerd; is it installed?")]
    Spawn(#[source] io::Error),
    #[error("containerd exited during startup; see {0}")]
    Exited(PathBuf),
    #[error(
        "containerd exited during startup; see {0}. SELinux is enforcing: if the audit log shows denials for containerd, run roadstead-provision again to update the agent's unit"
    )]
    ExitedUnderSelinux(PathBuf),
    #[error("containerd was started but does not answer; see {log}")]
    Silent {
        log: PathBuf,
        #[source]
        cause: ContainerdError,
    },
    #[error("containerd with pid {0} did not stop")]
    Stuck(i32),
}

/// A containerd daemon managed by the agent.
#[derive(Debug, Clone)]
pub struct ManagedContainerd {
    directory: PathBuf,
    run_dir: PathBuf,
    namespace: String,
}

impl ManagedContainerd {
    /// Returns a handle to an agent's containerd, without starting it.
    #[must_use]
    pub fn from_config(config: &Config) -> Self {
        Self {
            directory: config.data_dir.join("containerd"),
            run_dir: config.run_dir(),
            namespace: config.name.clone(),
        }
    }

    #[must_use]
    pub fn socket(&self) -> PathBuf {
        self.run_dir.join("containerd.sock")
    }

    /// Starts containerd if it is not responding.
    ///
    /// # Errors
    /// Fails if it cannot be started or does not respond in time.
    pub async fn ensure(&self) -> Result<(), ManagedContainerdError> {
        let _lock = self.lock().await?;
        if self.answers().await.is_ok() {
            return Ok(());
        }
        self.restart().await
    }

    /// Like `ensure`, but also replaces an outdated daemon. Only the agent does this: other commands have another environment.
    async fn ensure_current(&self) -> Result<(), ManagedContainerdError> {
        let Some(reason) = self.restart_reason().await else {
            return self.ensure().await;
        };
        let _lock = self.lock().await?;
        info!(reason, "restarting containerd; containers keep running");
        self.restart().await
    }

    /// Returns why the running daemon must be replaced. Returns `None` while the installed binary cannot be run.
    pub(super) async fn restart_reason(&self) -> Option<&'static str> {
        let pid = self.started()?;
        let recorded = fs::read_to_string(self.fingerprint_file()).ok();
        // Agents up to 0.2.0 record no fingerprint.
        let changed = recorded.is_some() && recorded != binary::fingerprint();
        let reason = if changed || binary::is_deleted(pid) {
            "its binary has changed"
        } else if capability::has_fewer_than_agent(pid) {
            "the agent has gained capabilities"
        } else {
            return None;
        };
        binary::runs().await.then_some(reason)
    }

    async fn until_outdated(&self) {
        loop {
            tick::wait(UPGRADE_POLL).await;
            if self.restart_reason().await.is_some() {
                return;
            }
        }
    }

    async fn lock(&self) -> Result<Flock<fs::File>, FileError> {
        for directory in [&self.directory, &self.run_dir] {
            fs::create_dir_all(directory).map_err(failed("create", directory))?;
        }
        // The lock prevents two processes from starting containerd concurrently.
        let path = self.directory.join("lock");
        let file = fs::File::create(&path).map_err(failed("create", &path))?;
        let locked =
            roadstead_client::spawn_blocking(move || Flock::lock(file, FlockArg::LockExclusive));
        locked
            .await
            .map_err(|error| failed("lock", &path)(error.into()))?
            .map_err(|(_, errno)| failed("lock", &path)(errno.into()))
    }

    /// The caller holds the lock.
    async fn restart(&self) -> Result<(), ManagedContainerdError> {
        // A hung daemon would lock the new one out of its root directory.
        self.stop().await?;
        let reaper = self.spawn()?;
        let started = Instant::now();
        while let Err(cause) = self.answers().await {
            if reaper.is_finished() {
                return Err(if selinux_is_enforcing() {
                    ManagedContainerdError::ExitedUnderSelinux(self.log())
                } else {
                    ManagedContainerdError::Exited(self.log())
                });
            }
            if started.elapsed() > START_DEADLINE {
                let log = self.log();
                return Err(ManagedContainerdError::Silent { log, cause });
            }
            sleep(POLL).await;
        }
        info!(socket = %self.socket().display(), "started containerd");
        Ok(())
    }

    /// Restarts containerd whenever it dies or is outdated, until `stop` is cancelled.
    pub async fn keep_running(&self, stop: &CancellationToken) {
        let keep = async {
            let mut backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
            loop {
                match self.ensure_current().await {
                    Ok(()) => {
                        tokio::select! {
                            () = self.until_death() => warn!("containerd died"),
                            () = self.until_outdated() => {}
                        }
                        backoff.reset();
                    }
                    Err(error) => warn!(error = with_causes(&error), "containerd failed to start"),
                }
                sleep(backoff.pause()).await;
            }
        };
        stop.run_until_cancelled(Box::pin(keep)).await;
    }

    /// Stops containerd if it is running.
    ///
    /// # Errors
    /// Fails if neither SIGTERM nor SIGKILL stops it.
    pub async fn stop(&self) -> Result<(), ManagedContainerdError> {
        let Some(pid) = self.running().await else {
            return Ok(());
        };
        for signal in [Signal::SIGTERM, Signal::SIGKILL] {
            match kill(pid, signal) {
                Ok(()) => {}
                Err(Errno::ESRCH) => return Ok(()),
                Err(_) => return Err(ManagedContainerdError::Stuck(pid.as_raw())),
            }
            let signalled_at = Instant::now();
            while signalled_at.elapsed() < STOP_DEADLINE {
                if command_line(pid).is_empty() {
                    return Ok(());
                }
                sleep(POLL).await;
            }
        }
        Err(ManagedContainerdError::Stuck(pid.as_raw()))
    }

    /// Returns the daemon's PID. Prefers the socket's peer credentials, and falls back to the PID file if nothing is
    /// listening.
    async fn running(&self) -> Option<Pid> {
        listener(&self.socket()).await.or_else(|| self.started())
    }

    /// Returns the PID from the PID file, unless another process has reused it.
    fn started(&self) -> Option<Pid> {
        let pid: i32 = fs::read_to_string(self.pid_file())
            .ok()?
            .trim()
            .parse()
            .ok()?;
        let pid = Pid::from_raw(pid);
        let ours = command_line(pid).contains(&*self.config_file().to_string_lossy());
        ours.then_some(pid)
    }

    async fn answers(&self) -> Result<(), ContainerdError> {
        let client = Client::connect(&self.socket(), &self.namespace).await?;
        client.version().await.map(drop)
    }

    /// Returns a thread that finishes when the daemon exits.
    fn spawn(&self) -> Result<JoinHandle<io::Result<ExitStatus>>, ManagedContainerdError> {
        let config_file = self.config_file();
        fs::write(&config_file, self.config()).map_err(failed("write", &config_file))?;
        let log = self.log();
        let log_file = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&log)
            .map_err(failed("open", &log))?;
        let for_errors = log_file.try_clone().map_err(failed("open", &log))?;
        if let Some(fingerprint) = binary::fingerprint() {
            let path = self.fingerprint_file();
            fs::write(&path, fingerprint).map_err(failed("write", &path))?;
        }
        let mut command = Command::new("containerd");
        command
            .arg("--config")
            .arg(&config_file)
            .stdin(Stdio::null())
            .stdout(log_file)
            .stderr(for_errors);
        #[expect(
            unsafe_code,
            reason = "the standard library has no way to lead a session"
        )]
        // SAFETY: setsid(2) is async-signal-safe, and the closure does nothing else.
        unsafe {
            command.pre_exec(|| setsid().map(drop).map_err(io::Error::from));
        }
        let mut child = command.spawn().map_err(ManagedContainerdError::Spawn)?;
        let pid_file = self.pid_file();
        fs::write(&pid_file, child.id().to_string()).map_err(failed("write", &pid_file))?;
        // Reap containerd if it exits before the agent. A blocked thread is cheap.
        std::thread::Builder::new()
            .name("containerd".to_owned())
            .stack_size(64 << 10)
            .spawn(move || child.wait())
            .map_err(ManagedContainerdError::Spawn)
    }

    /// Waits for containerd to exit, by subscribing to an event topic that never fires.
    async fn until_death(&self) {
        let Ok(client) = Client::connect(&self.socket(), &self.namespace).await else {
            return;
        };
        let nothing = SubscribeRequest {
            filters: vec![r#"topic=="/nothing""#.to_owned()],
        };
        let mut events = EventsClient::new(client.channel());
        if let Ok(stream) = events.subscribe(client.endless(nothing)).await {
            let mut stream = stream.into_inner();
            while let Ok(Some(_)) = stream.message().await {}
        }
    }

    fn config(&self) -> String {
        let (directory, run_dir) = (self.directory.display(), self.run_dir.display());
        // Disable the plugins that the agent does not use, to save memory and startup time. Without a pause threshold, the garbage
        // collector looks for work once a second. With the default, it does so the more often the less it has to do.
        format!(
            r#"version = 2
root = "{directory}/root"
state = "{run_dir}/state"
disabled_plugins = [
  "io.containerd.grpc.v1.cri",
  "io.containerd.internal.v1.opt",
  "io.containerd.internal.v1.restart",
  "io.containerd.internal.v1.tracing",
  "io.containerd.tracing.processor.v1.otlp",
  "io.containerd.snapshotter.v1.aufs",
  "io.containerd.snapshotter.v1.btrfs",
  "io.containerd.snapshotter.v1.devmapper",
  "io.containerd.snapshotter.v1.zfs",
]

[grpc]
address = "{run_dir}/containerd.sock"

[debug]
level = "warn"

[plugins."io.containerd.gc.v1.scheduler"]
pause_threshold = 0.0
"#
        )
    }

    fn config_file(&self) -> PathBuf {
        self.directory.join("config.toml")
    }

    fn fingerprint_file(&self) -> PathBuf {
        self.run_dir.join("containerd.fingerprint")
    }

    fn pid_file(&self) -> PathBuf {
        self.directory.join("pid")
    }

    fn log(&self) -> PathBuf {
        self.directory.join("log")
    }
}

/// Returns the process that listens on a socket, unless it is in another process namespace.
pub(super) async fn listener(socket: &Path) -> Option<Pid> {
    let stream = UnixStream::connect(socket).await.ok()?;
    let pid = stream.peer_cred().ok()?.pid()?;
    (pid != 0).then(|| Pid::from_raw(pid))
}

/// Returns a process's command line. Empty if it has exited, including as a zombie.
fn command_line(pid: Pid) -> String {
    let line = fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    String::from_utf8_lossy(&line).into_owned()
}

fn selinux_is_enforcing() -> bool {
    fs::read_to_string("/sys/fs/selinux/enforce").is_ok_and(|mode| mode.trim() == "1")
}

//! Manages the resolver process and the files that it shares with the agent.
//!
//! Each agent starts a resolver of its own version. The new resolver writes its PID once it is listening, and the
//! previous one notices and exits. No signals are sent, so PID reuse is harmless.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use prost::Message as _;
use roadstead_client::durable;
use roadstead_client::proto::agent::NetworkView;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use tokio::io::Interest;
use tokio::io::unix::AsyncFd;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

const DEADLINE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(10);
/// How often a resolver checks whether it should exit, once the PID file has changed.
const PID_CHECK_INTERVAL: Duration = Duration::from_millis(250);
/// How long a replaced resolver waits for its upstream queries to finish.
const LINGER: Duration = Duration::from_secs(5);

/// A directory under `/run`, so that stale names do not survive a reboot.
#[derive(Debug, Clone)]
pub(crate) struct Files(pub(crate) PathBuf);

impl Files {
    /// Returns the mount point of the agent's network namespace.
    pub(crate) fn namespace(&self) -> PathBuf {
        self.0.join("namespace")
    }

    pub(crate) fn read_view(&self) -> io::Result<NetworkView> {
        Ok(NetworkView::decode(fs::read(self.view())?.as_slice())?)
    }

    pub(crate) fn write_view(&self, view: &NetworkView) -> io::Result<()> {
        // No fsync: the file need not survive a power failure.
        let draft = self.view().with_extension("new");
        fs::create_dir_all(&self.0)?;
        fs::write(&draft, view.encode_to_vec())?;
        fs::rename(draft, self.view())
    }

    pub(super) fn view(&self) -> PathBuf {
        self.0.join("view")
    }

    fn pid_file(&self) -> PathBuf {
        self.0.join("resolver.pid")
    }

    fn newest(&self) -> io::Result<u32> {
        fs::read_to_string(self.pid_file())?
            .parse()
            .map_err(io::Error::other)
    }
}

/// The resolver that this agent has started.
#[derive(Debug)]
pub(crate) struct Process {
    binary: PathBuf,
    files: Files,
    child: Option<Child>,
}

impl Process {
    pub(crate) fn new(binary: PathBuf, files: Files) -> Self {
        Self {
            binary,
            files,
            child: None,
        }
    }

    /// Makes the next `ensure` start a new resolver.
    pub(crate) fn replace(&mut self) {
        self.child = None;
    }

    /// Starts the resolver if it is not running, and waits until it listens.
    pub(crate) async fn ensure(&mut self) -> io::Result<()> {
        if let Some(child) = &mut self.child
            && child.try_wait()?.is_none()
        {
            return Ok(());
        }
        let log = self.files.0.join("resolver.log");
        // Passing the lock as stdin holds it for exactly the lifetime of the process.
        let lock = File::create(self.files.0.join("lock"))?;
        lock.lock_shared()?;
        let mut command = Command::new(&self.binary);
        command
            .args(["agent", "resolver"])
            .arg(&self.files.0)
            .process_group(0);
        command
            .stdin(lock)
            .stdout(Stdio::null())
            .stderr(File::create(&log)?);
        let child = self.child.insert(command.spawn()?);
        let listens = async {
            while child.try_wait()?.is_none() {
                if self.files.newest().ok() == child.id() {
                    return Ok(());
                }
                sleep(POLL).await;
            }
            Err(io::Error::other(
                fs::read_to_string(&log)?.trim().to_owned(),
            ))
        };
        timeout(DEADLINE, listens).await?
    }
}

/// Registers this process as the current resolver, and returns when it should exit.
pub(super) async fn wait_until_replaced(files: &Files) -> io::Result<()> {
    let own = std::process::id();
    durable::replace(&files.pid_file(), own.to_string().as_bytes())?;
    // The limit of inotify instances may be reached. The loop below works without one.
    drop(wait_for_other_pid(files, own).await);

    let mut was_newest = Instant::now();
    loop {
        sleep(PID_CHECK_INTERVAL).await;
        match files.newest() {
            Ok(newest) if newest != own && was_newest.elapsed() > LINGER => return Ok(()),
            Ok(newest) if newest == own => was_newest = Instant::now(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            // Retry after other errors, such as running out of file descriptors.
            Ok(_) | Err(_) => {}
        }
    }
}

/// Waits, without polling, until the PID file may have been replaced or removed.
async fn wait_for_other_pid(files: &Files, own: u32) -> io::Result<()> {
    let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    let changes =
        WatchFlags::ATTRIB | WatchFlags::MODIFY | WatchFlags::DELETE_SELF | WatchFlags::MOVE_SELF;
    inotify::add_watch(&events, files.pid_file(), changes)?;

    // SAFETY: an `OwnedFd` refers to the same open file for its whole lifetime.
    #[expect(unsafe_code, reason = "tokio cannot know it of every type")]
    let events = unsafe { AsyncFd::register_with_interest(events, Interest::READABLE) }?;

    if files.newest()? == own {
        drop(events.readable().await?);
    }
    Ok(())
}

/// Stops all resolvers that use these files, if any.
pub(crate) async fn stop(files: &Files) -> io::Result<()> {
    let lock = match File::open(files.0.join("lock")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let ended = async {
        loop {
            // Remove the PID file repeatedly, because a starting resolver recreates it.
            if fs::exists(files.pid_file())? {
                fs::remove_file(files.pid_file())?;
            }
            match lock.try_lock() {
                Err(TryLockError::WouldBlock) => sleep(POLL).await,
                other => return Ok(other?),
            }
        }
    };
    timeout(DEADLINE, ended).await?
}

//! The life of the resolver's process, and the files that it shares with the agent.
//!
//! Each agent starts a resolver of its own version. That writes its process id when it listens, and the one before it sees that and
//! ends. Nobody is sent a signal, so no stranger with an old id gets one.

use std::fs::{self, File, TryLockError};
use std::io;
use std::path::PathBuf;
use std::process::Stdio;
use std::time::Duration;

use prost::Message as _;
use roadstead_client::durable;
use roadstead_client::proto::agent::NetworkView;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep, timeout};

const DEADLINE: Duration = Duration::from_secs(20);
const POLL: Duration = Duration::from_millis(10);
/// How often a resolver looks whether it is still wanted.
const LOOK: Duration = Duration::from_millis(250);
/// One that is replaced waits so long for what it has passed on.
const LINGER: Duration = Duration::from_secs(5);

/// A directory below `/run`: a host that boots knows no old name.
#[derive(Debug, Clone)]
pub(crate) struct Files(pub(crate) PathBuf);

impl Files {
    /// Returns where the agent's network namespace is held.
    pub(crate) fn namespace(&self) -> PathBuf {
        self.0.join("namespace")
    }

    pub(crate) fn read_view(&self) -> io::Result<NetworkView> {
        Ok(NetworkView::decode(fs::read(self.view())?.as_slice())?)
    }

    pub(crate) fn write_view(&self, view: &NetworkView) -> io::Result<()> {
        // Nothing of it has to outlive a power cut, so it does not wait for a disk.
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

    /// Has the next `ensure` start another one.
    pub(crate) fn replace(&mut self) {
        self.child = None;
    }

    /// Starts one unless it runs, and waits until it listens.
    pub(crate) async fn ensure(&mut self) -> io::Result<()> {
        if let Some(child) = &mut self.child
            && child.try_wait()?.is_none()
        {
            return Ok(());
        }
        let log = self.files.0.join("resolver.log");
        // As its standard input, the lock is held for exactly as long as the process lives.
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

/// Says that this process is the resolver now, and returns when it shall end.
pub(super) async fn hold_place(files: &Files) -> io::Result<()> {
    let own = std::process::id();
    durable::replace(&files.pid_file(), own.to_string().as_bytes())?;
    let mut was_newest = Instant::now();
    loop {
        sleep(LOOK).await;
        match files.newest() {
            Ok(newest) if newest != own && was_newest.elapsed() > LINGER => return Ok(()),
            Ok(newest) if newest == own => was_newest = Instant::now(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
            // Without a free file descriptor, say, it looks again.
            Ok(_) | Err(_) => {}
        }
    }
}

/// Ends every resolver of these files; none is a success.
pub(crate) async fn stop(files: &Files) -> io::Result<()> {
    let lock = match File::open(files.0.join("lock")) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        other => other?,
    };
    let ended = async {
        loop {
            // Again and again: one that is just starting writes it anew.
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

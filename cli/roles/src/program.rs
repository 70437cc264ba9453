//! Selects the binary that a role runs: the installed one, or one that `ctl upgrade` stored in its data directory.
//!
//! Servers and load balancers cannot overwrite the installed binary, so it always starts first and then execs the
//! selected one.
//!
//! ```text
//! program/DIGEST/ctl     an uploaded binary
//! program/choice.toml    the kept, previous and trial binaries
//! program/installed      size and mtime of the installed binary, which takes over again if they change
//! ```
//!
//! A trial binary is started only once. After it exits or crashes, the next start runs the kept binary.

mod draft;

use std::convert::Infallible;
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::MetadataExt as _;
use std::os::unix::process::{CommandExt as _, parent_id};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;
use roadstead_base::checksum::digest_of;
use roadstead_base::error::Error;
use roadstead_base::{config, runtime, stop};
use roadstead_client::durable;
use roadstead_core::format::{FORMAT, MIN_RUNNING_FORMAT, MIN_RUNNING_VERSION};
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use tracing::{info, warn};

use draft::Draft;

/// The environment variable that delays startup, in seconds, after a drill's simulated crash.
const PAUSE: &str = "ROADSTEAD_PAUSE_AT_START";
/// The environment variable that holds the PID of the process supervising a trial.
const WATCHER: &str = "ROADSTEAD_TRIAL_WATCHER";
/// A trial binary exits when its trial expires. If it hangs, it is killed after this grace period.
const TRIAL_KILL_GRACE: Duration = Duration::from_secs(10);

/// The selected binaries, by digest. No digest means the installed binary.
///
/// Older and newer versions read this file, so new fields need a default and unknown fields are ignored.
#[derive(Debug, Default, Clone, PartialEq, Serialize, Deserialize)]
#[serde(default)]
struct Choice {
    kept: Option<String>,
    before: Option<String>,
    trial: Option<Trial>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Trial {
    digest: String,
    seconds: u64,
    started: bool,
}

impl Choice {
    /// Returns the digest of the binary to start, consuming any pending trial.
    fn start(&mut self) -> Option<String> {
        self.trial = self
            .trial
            .take()
            .filter(|trial| !trial.started)
            .map(|trial| Trial {
                started: true,
                ..trial
            });
        self.trial
            .as_ref()
            .map(|trial| trial.digest.clone())
            .or_else(|| self.kept.clone())
    }
}

/// The binaries of one role.
#[derive(Debug, Clone)]
pub(super) struct Programs {
    directory: PathBuf,
    /// The digest of the running binary, or `None` for the installed one.
    running: Option<String>,
    installed_digest: Arc<Mutex<Option<String>>>,
    draft: Arc<Draft>,
}

impl Programs {
    /// Execs the binary selected for a data directory, or returns if that is this one. Call this before opening any
    /// resources.
    ///
    /// # Errors
    /// Fails if the selection cannot be read or the binary cannot be executed.
    pub(super) fn launch(data_dir: &Path) -> Result<Self, Error> {
        if let Some(seconds) = std::env::var(PAUSE).ok().and_then(|text| text.parse().ok()) {
            std::thread::sleep(Duration::from_secs(seconds));
        }
        let directory = data_dir.join("program");
        let own = std::env::current_exe().map_err(anyhow::Error::from)?;
        let within = directory.canonicalize().ok().and_then(|directory| {
            Some(
                own.strip_prefix(directory)
                    .ok()?
                    .parent()?
                    .display()
                    .to_string(),
            )
        });
        let programs = Self {
            draft: Arc::new(Draft::new(directory.join("draft"))),
            directory,
            running: within,
            installed_digest: Arc::default(),
        };
        if programs.running.is_none() && programs.choice_file().exists() {
            programs.exec_selected(&own)?;
        }
        if programs.trial().is_some() {
            programs.check_predecessor()?;
        }
        Ok(programs)
    }

    /// Fails a trial that skips a release, so that the role rolls back before it has changed any data. An older `ctl upgrade` does not
    /// check this, and the upgraded server would then reject all other roles.
    fn check_predecessor(&self) -> anyhow::Result<()> {
        let kept = self.choice()?.kept;
        let previous = kept.map_or_else(installed, |digest| self.path(&digest));
        ensure!(
            !format_of(&previous).is_ok_and(|format| format < MIN_RUNNING_FORMAT),
            "cannot upgrade from a version older than {MIN_RUNNING_VERSION}; run `ctl upgrade --to {MIN_RUNNING_VERSION}` first"
        );
        Ok(())
    }

    fn exec_selected(&self, installed: &Path) -> anyhow::Result<()> {
        let (file, stamp) = (fs::metadata(installed)?, self.directory.join("installed"));
        let found = format!("{} {}\n", file.size(), file.mtime());
        let is_same = fs::read_to_string(&stamp).is_ok_and(|known| known == found);
        let chosen = self.change(|choice| {
            if !is_same && choice.kept.take().is_some() {
                info!(program = %installed.display(), "another binary was installed; it replaces the one from `ctl upgrade`");
            }
            Ok(choice.start())
        })?;
        if !is_same {
            durable::replace(&stamp, found.as_bytes())?;
        }
        let Some(path) = chosen.map(|digest| self.path(&digest)) else {
            return Ok(());
        };
        Err(as_started(&path).exec()).with_context(|| {
            format!(
                "cannot run {}; remove {} to run the installed binary",
                path.display(),
                self.directory.display()
            )
        })
    }

    /// Returns the trial's duration if the running binary is on trial.
    pub(super) fn trial(&self) -> Option<Duration> {
        let trial = self.choice().ok()?.trial?;
        (Some(&trial.digest) == self.running.as_ref()).then(|| Duration::from_secs(trial.seconds))
    }

    /// Returns the running binary's digest. Hashing the installed binary is slow, so the result is cached.
    pub(super) fn digest(&self) -> io::Result<String> {
        if let Some(digest) = &self.running {
            return Ok(digest.clone());
        }
        let mut known = self.installed_digest.lock();
        let digest = match known.take() {
            Some(digest) => digest,
            None => digest_of(Path::new("/proc/self/exe"))?,
        };
        Ok(known.insert(digest).clone())
    }

    /// Stores a chunk of an uploaded binary. Duplicate chunks succeed, because commands may be retried.
    pub(super) fn receive(&self, offset: u64, data: &[u8]) -> anyhow::Result<()> {
        fs::create_dir_all(&self.directory)?;
        self.draft.receive(offset, data)
    }

    /// Selects the uploaded binary for the next start, for a trial of `seconds`.
    pub(super) fn begin_trial(&self, digest: &str, seconds: u64) -> anyhow::Result<()> {
        let draft = self.draft.path();
        ensure!(
            self.draft.digest().context("no binary was sent")? == digest,
            "the binary arrived incomplete or corrupted"
        );
        let format = format_of(draft)?;
        ensure!(
            format >= FORMAT,
            "the new binary reads data format {format}, but the running one has written format {FORMAT}"
        );
        fs::create_dir_all(self.directory.join(digest))?;
        fs::rename(draft, self.path(digest))?;
        File::open(self.directory.join(digest))?.sync_all()?;
        self.change(|choice| {
            choice.trial = Some(Trial {
                digest: digest.to_owned(),
                seconds,
                started: false,
            });
            Ok(())
        })
    }

    /// Keeps the running binary and deletes all others except the previous one. Returns whether this ended a trial.
    pub(super) fn keep(&self, digest: &str) -> anyhow::Result<bool> {
        ensure!(
            self.running.as_deref() == Some(digest),
            "it runs a different binary"
        );
        let was_on_trial = self.change(|choice| {
            let trial = choice.trial.take();
            if trial.is_some() {
                choice.before = choice.kept.replace(digest.to_owned());
            }
            Ok(trial.is_some())
        })?;
        let before = self.choice()?.before.unwrap_or_default();
        for entry in fs::read_dir(&self.directory)?.flatten() {
            if entry.path().is_dir() && entry.file_name() != digest && entry.file_name() != *before
            {
                fs::remove_dir_all(entry.path())?;
            }
        }
        Ok(was_on_trial)
    }

    /// Selects the binary that preceded `digest` for the next start. Returns whether `digest` is running.
    pub(super) fn undo(&self, digest: &str) -> anyhow::Result<bool> {
        self.change(|choice| {
            choice.trial = None;
            if choice.kept.as_deref() == Some(digest) {
                choice.kept = choice.before.take();
            }
            Ok(self.running.as_deref() == Some(digest))
        })
    }

    /// Restarts a server or agent that stopped for a restart. A trial runs as a child process, so that this process can
    /// roll back.
    ///
    /// # Errors
    /// Fails if the binary cannot be executed.
    pub(super) fn restart(&self) -> Result<(), Error> {
        if std::env::var(WATCHER).is_ok_and(|watcher| watcher == parent_id().to_string()) {
            return Ok(());
        }
        if let Some(trial) = self.choice()?.trial.filter(|trial| !trial.started)
            && runtime::block_on(watch(Duration::from_secs(trial.seconds) + TRIAL_KILL_GRACE))?
                == Watched::ToldToStop
        {
            return Ok(());
        }
        exec_installed(Duration::ZERO).map(|never| match never {})
    }

    fn change<T>(
        &self,
        change: impl FnOnce(&mut Choice) -> anyhow::Result<T>,
    ) -> anyhow::Result<T> {
        let before = self.choice()?;
        let mut choice = before.clone();
        let outcome = change(&mut choice)?;
        if choice != before {
            durable::replace(&self.choice_file(), toml::to_string(&choice)?.as_bytes())?;
        }
        Ok(outcome)
    }

    fn choice(&self) -> Result<Choice, config::ConfigError> {
        config::read_file_if_any(&self.choice_file())
    }

    fn choice_file(&self) -> PathBuf {
        self.directory.join("choice.toml")
    }

    fn path(&self, digest: &str) -> PathBuf {
        self.directory.join(digest).join("ctl")
    }
}

/// Execs a data directory's kept binary if it writes a newer data format, which this binary would corrupt.
///
/// # Errors
/// Fails if the selection cannot be read or that binary cannot be executed.
pub(super) fn become_newest(data_dir: &Path) -> anyhow::Result<()> {
    let directory = data_dir.join("program");
    let choice: Choice = config::read_file_if_any(&directory.join("choice.toml"))?;
    let Some(kept) = choice.kept.map(|kept| directory.join(kept).join("ctl")) else {
        return Ok(());
    };
    let format = format_of(&kept).with_context(|| {
        format!(
            "{} does not report its data format; if this binary is at least as new, remove {}",
            kept.display(),
            directory.display()
        )
    })?;
    if format <= FORMAT {
        return Ok(());
    }
    Err(as_started(&kept).exec())
        .with_context(|| format!("cannot run {}, which wrote this data", kept.display()))
}

/// Runs a binary to ask which data format it writes.
fn format_of(binary: &Path) -> anyhow::Result<u32> {
    const TIMEOUT_SECONDS: &str = "10";
    const TIMED_OUT: i32 = 124;
    let mut command = Command::new("timeout");
    command.arg(TIMEOUT_SECONDS).arg(binary).arg("format");
    let output = command.output().context("cannot run `timeout`")?;
    ensure!(
        output.status.code() != Some(TIMED_OUT),
        "the binary did not respond within {TIMEOUT_SECONDS} s; try again when the host is less busy"
    );
    let format = String::from_utf8_lossy(&output.stdout).trim().parse();
    format.ok().with_context(|| {
        let stderr = String::from_utf8_lossy(&output.stderr);
        let cause: String = match stderr.lines().next() {
            Some(line) => line.chars().take(200).collect(),
            None => output.status.to_string(),
        };
        format!("the binary does not run on this host, or is too old for `ctl upgrade` ({cause})")
    })
}

#[derive(PartialEq)]
enum Watched {
    Ended,
    ToldToStop,
}

async fn watch(longest: Duration) -> Result<Watched, Error> {
    let stop = stop::on_signal()?;
    let mut command = tokio::process::Command::from(as_started(&installed()));
    let mut child = command
        .env(WATCHER, std::process::id().to_string())
        .spawn()
        .context("cannot start the trial")?;
    let watched = tokio::select! {
        ended = child.wait() => {
            match ended {
                Ok(status) if status.success() => info!("the trial is over"),
                ended => warn!(?ended, "the binary on trial failed; rolling back"),
            }
            return Ok(Watched::Ended);
        }
        () = sleep(longest) => Watched::Ended,
        () = stop.cancelled() => Watched::ToldToStop,
    };
    if let Some(pid) = child.id().and_then(|pid| i32::try_from(pid).ok()) {
        kill(Pid::from_raw(pid), Signal::SIGTERM).context("cannot stop the trial")?;
    }
    if timeout(TRIAL_KILL_GRACE, child.wait()).await.is_err() {
        child.kill().await.context("cannot kill the trial")?;
    }
    Ok(watched)
}

/// Execs the installed binary, abruptly closing all files and connections. The role starts again after `pause`.
///
/// # Errors
/// Fails if the installed binary cannot be executed.
pub(super) fn exec_installed(pause: Duration) -> Result<Infallible, Error> {
    let error = as_started(&installed())
        .env(PAUSE, pause.as_secs().to_string())
        .exec();
    Err(anyhow::Error::from(error)
        .context("cannot start again")
        .into())
}

/// Returns the installed binary's path from `argv[0]`, which is preserved across execs.
fn installed() -> PathBuf {
    std::env::args_os().next().unwrap_or_default().into()
}

fn as_started(program: &Path) -> Command {
    let mut command = Command::new(program);
    command
        .arg0(installed())
        .args(std::env::args_os().skip(1))
        .env_remove(PAUSE);
    command
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_says_why_a_binary_reports_no_format() {
        let error = |binary: &str| format_of(Path::new(binary)).unwrap_err().to_string();
        assert!(error("/bin/false").ends_with("(exit status: 1)"));
        assert!(error("/dev/null").ends_with("Permission denied)"));
    }

    #[test]
    fn a_trial_is_started_once_and_then_the_kept_program_again() {
        let trial = Trial {
            digest: "new".to_owned(),
            seconds: 1,
            started: false,
        };
        let mut choice = Choice {
            kept: Some("old".to_owned()),
            before: None,
            trial: Some(trial),
        };
        assert_eq!(
            [choice.start(), choice.start()].map(Option::unwrap),
            ["new", "old"]
        );
        assert_eq!(choice.trial, None);
    }
}

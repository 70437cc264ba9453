//! A role's process, which a test can kill and restart. All its runs append to one log file.

mod life;

use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

use anyhow::{Context, bail, ensure};
use nix::sys::signal::Signal;

use self::life::ProcessHandle;
use crate::eventually;
use crate::leftovers::processes;

/// How long a role may take to exit after SIGTERM.
const STOP_DEADLINE: Duration = Duration::from_secs(20);
/// How long a load balancer may take to hand over and finish its in-flight requests.
const HANDOVER_DEADLINE: Duration = Duration::from_secs(40);
const TAIL_LINES: usize = 60;

/// One role; killed with SIGKILL when dropped.
#[derive(Debug)]
pub struct Process {
    name: String,
    program: PathBuf,
    arguments: Vec<OsString>,
    environment: Vec<(&'static str, PathBuf)>,
    log: PathBuf,
    life: Option<ProcessHandle>,
}

impl Process {
    /// Starts `program`, appending its stdout and stderr to `log`.
    ///
    /// # Errors
    /// Fails if the program or the log cannot be opened.
    pub fn start(
        name: &str,
        program: &Path,
        arguments: impl IntoIterator<Item = impl Into<OsString>>,
        log: PathBuf,
    ) -> anyhow::Result<Self> {
        let arguments = arguments.into_iter().map(Into::into).collect();
        Self::start_with_environment(name, program, arguments, Vec::new(), log)
    }

    pub(crate) fn start_with_environment(
        name: &str,
        program: &Path,
        arguments: Vec<OsString>,
        environment: Vec<(&'static str, PathBuf)>,
        log: PathBuf,
    ) -> anyhow::Result<Self> {
        let mut process = Self {
            name: name.to_owned(),
            program: program.to_owned(),
            arguments,
            environment,
            log,
            life: None,
        };
        process.start_again()?;
        Ok(process)
    }

    /// Starts the role unless it is running, as systemd would. Returns its exit status if it had exited by itself.
    ///
    /// # Errors
    /// Fails if it cannot be started.
    pub fn supervise(&mut self) -> anyhow::Result<Option<ExitStatus>> {
        let Some(life) = &mut self.life else {
            return self.start_again().map(|()| None);
        };
        let status = life.try_wait()?;
        if status.is_some() {
            // The next call restarts it.
            self.life = None;
        }
        Ok(status)
    }

    /// Kills the role with SIGKILL, unless it has exited already.
    pub fn kill_if_running(&mut self) {
        if let Some(mut life) = self.life.take() {
            life.kill().ok();
        }
    }

    /// Restarts the role with the same arguments.
    ///
    /// # Errors
    /// Fails if it is still running or cannot be started.
    pub fn start_again(&mut self) -> anyhow::Result<()> {
        ensure!(self.life.is_none(), "{} runs already", self.name);
        let log = File::options()
            .create(true)
            .append(true)
            .open(&self.log)
            .with_context(|| format!("cannot open {}", self.log.display()))?;
        let child = Command::new(&self.program)
            .args(&self.arguments)
            .envs(self.environment.iter().cloned())
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .spawn()
            .with_context(|| format!("cannot start {}", self.program.display()))?;
        self.life = Some(ProcessHandle::Started(child));
        Ok(())
    }

    /// Kills the role with SIGKILL and waits for it to exit.
    ///
    /// # Errors
    /// Fails if it had already exited, which would invalidate the test.
    pub fn kill(&mut self) -> anyhow::Result<()> {
        self.check_running()?;
        if let Some(mut life) = self.life.take() {
            life.kill()?;
        }
        Ok(())
    }

    /// Sends SIGTERM and returns the exit status.
    ///
    /// # Errors
    /// Fails if the role had already exited, or does not exit within 20 s.
    pub async fn terminate(&mut self) -> anyhow::Result<ExitStatus> {
        self.check_running()?;
        self.signal(Signal::SIGTERM)?;
        self.ended(STOP_DEADLINE).await
    }

    /// Like [`Process::terminate`], but first waits for the role's signal handler, which a role that has just started lacks.
    ///
    /// # Errors
    /// Also fails if the role does not install a handler within 20 s.
    pub async fn stop_gracefully(&mut self) -> anyhow::Result<ExitStatus> {
        let what = format!("the SIGTERM handler of {}", self.name);
        let pid = self.pid()?;
        eventually(STOP_DEADLINE, &what, async || {
            Ok(life::catches(pid, Signal::SIGTERM)?.then_some(()))
        })
        .await?;

        self.terminate().await
    }

    /// Tells a load balancer to hand over and waits for it to exit. `self` then refers to the successor.
    ///
    /// # Errors
    /// Fails if it exits unsuccessfully or has no successor.
    pub async fn hand_over(&mut self) -> anyhow::Result<()> {
        self.begin_handover()?;
        self.end_handover().await
    }

    /// Tells a load balancer to hand over.
    ///
    /// # Errors
    /// Fails if it is not running.
    pub fn begin_handover(&mut self) -> anyhow::Result<()> {
        Self::expect_handovers()?;
        self.signal(Signal::SIGUSR2)
    }

    /// Makes this process a subreaper, so that it adopts a load balancer's successor even if another process triggers
    /// the handover.
    ///
    /// # Errors
    /// Fails if the system call fails.
    pub fn expect_handovers() -> anyhow::Result<()> {
        Ok(life::adopt_orphans()?)
    }

    /// Waits for a load balancer to exit after a handover. `self` then refers to the successor.
    ///
    /// # Errors
    /// Fails if it exits unsuccessfully or has no successor.
    pub async fn end_handover(&mut self) -> anyhow::Result<()> {
        let status = self.ended(HANDOVER_DEADLINE).await?;
        ensure!(status.success(), "{} ended with {status}", self.name);
        // `nsenter` execs the role, so its own arguments are not in the role's command line.
        let line: Vec<_> = self
            .arguments
            .iter()
            .filter(|argument| !argument.to_string_lossy().starts_with("--net="))
            .map(|argument| argument.to_string_lossy())
            .collect();

        // After several handovers in a row, a predecessor may still be exiting.
        let what = format!("the only successor of {}", self.name);
        let successor = eventually(HANDOVER_DEADLINE, &what, async || {
            match processes(&line.join(" "))?.as_slice() {
                [successor] => Ok(Some(successor.pid)),
                found => bail!("the candidates are {found:?}"),
            }
        })
        .await?;
        self.life = Some(ProcessHandle::Adopted(successor.try_into()?));
        Ok(())
    }

    /// Sends the role a signal.
    ///
    /// # Errors
    /// Fails if it is not running.
    pub fn signal(&mut self, signal: Signal) -> anyhow::Result<()> {
        self.check_running()?;
        let life = self.life.as_ref().context("never started")?;
        Ok(life.signal(signal)?)
    }

    /// Waits for the role to exit on its own, and returns its exit status.
    ///
    /// # Errors
    /// Fails if it was killed, or is still running after `deadline`.
    pub async fn ended(&mut self, deadline: Duration) -> anyhow::Result<ExitStatus> {
        let what = format!("the end of {}", self.name);
        let life = self.life.as_mut().context("never started")?;
        let status = eventually(deadline, &what, async || Ok(life.try_wait()?)).await?;
        self.life = None;
        Ok(status)
    }

    /// Checks that the role is running.
    ///
    /// # Errors
    /// Fails if it is not. The error includes the exit status if it exited on its own.
    pub fn check_running(&mut self) -> anyhow::Result<()> {
        let life = self
            .life
            .as_mut()
            .with_context(|| format!("{} is not running", self.name))?;
        let ended = life.try_wait()?;
        ensure!(
            ended.is_none(),
            "{} has ended by itself: {ended:?}",
            self.name
        );
        Ok(())
    }

    /// Returns the path of the log file.
    #[must_use]
    pub fn log(&self) -> &Path {
        &self.log
    }

    /// Returns the process ID.
    ///
    /// # Errors
    /// Fails if the role is not running.
    pub fn pid(&mut self) -> anyhow::Result<u32> {
        self.check_running()?;
        Ok(self.life.as_ref().context("never started")?.pid())
    }

    /// Returns the last lines of its log under a heading, for the report of a failed test.
    #[must_use]
    pub fn log_tail(&self) -> String {
        let text = fs::read_to_string(&self.log).unwrap_or_else(|error| error.to_string());
        let lines: Vec<&str> = text.lines().collect();
        let tail = &lines[lines.len().saturating_sub(TAIL_LINES)..];
        format!("---- {} ----\n{}\n", self.name, tail.join("\n"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.kill_if_running();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sleeper(log: &str) -> Process {
        let log = std::env::temp_dir().join(format!("{log}-{}", std::process::id()));
        Process::start("sleeper", Path::new("/bin/sleep"), ["60"], log).unwrap()
    }

    #[tokio::test]
    async fn a_killed_role_restarts_and_terminates_on_request() {
        let mut role = sleeper("rs-sleeper");
        role.kill().unwrap();
        assert!(role.check_running().is_err());
        role.start_again().unwrap();
        role.check_running().unwrap();
        assert!(!role.terminate().await.unwrap().success());
        fs::remove_file(&role.log).unwrap();
    }

    #[tokio::test]
    async fn a_role_that_starts_slowly_is_stopped_gracefully() {
        let log = tempfile::NamedTempFile::new().unwrap();
        let script = "sleep 0.2; trap 'exit 0' TERM; while :; do sleep 0.05; done";
        let shell = Path::new("/bin/sh");
        let mut role = Process::start("slow", shell, ["-c", script], log.path().into()).unwrap();

        assert!(role.stop_gracefully().await.unwrap().success());
    }
}

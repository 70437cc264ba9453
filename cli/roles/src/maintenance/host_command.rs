//! Runs the host's own update and reboot commands for `ctl host patch`. The leader sends no command text.
//!
//! An update may restart the agent, so a command outlives it. Its state is in `patch/NAME.{run,exit,log,lock}` in the data directory.

use std::fs::{self, File, TryLockError};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::Command;

use anyhow::{Context as _, bail};
use roadstead_agent::Config;
use roadstead_client::durable;
use roadstead_client::proto::maintenance::{HostCommandStatus, RunHostCommand};
use tracing::{info, warn};

/// Holds the lock as its standard input, which the command and the daemons that it starts do not inherit.
const WRAPPER: &str = r#"sh -c "$1" </dev/null >"$2.log" 2>&1; echo $? >"$2.exit""#;
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

#[derive(Debug, PartialEq)]
enum Status {
    NotStarted,
    Running,
    Done,
}

pub(super) fn run(config: &Config, order: &RunHostCommand) -> HostCommandStatus {
    let (name, command) = if order.reboots {
        ("reboot", &config.reboot_command)
    } else {
        ("update", &config.update_command)
    };
    let status = command
        .as_deref()
        .context("it is not set")
        .and_then(|command| {
            let directory = config.data_dir.join("patch");
            fs::create_dir_all(&directory)?;
            let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id")?;
            poll(&directory.join(name), command, order, &boot)
        });
    HostCommandStatus {
        has_started: !matches!(status, Ok(Status::NotStarted)),
        is_done: matches!(status, Ok(Status::Done)),
        failure: status
            .err()
            .map(|error| format!("{name}_command failed: {error:#}")),
    }
}

fn poll(stem: &Path, command: &str, order: &RunHostCommand, boot: &str) -> anyhow::Result<Status> {
    let [run, exit, log, lock] =
        ["run", "exit", "log", "lock"].map(|extension| stem.with_extension(extension));
    let lock = File::create(lock)?;
    match lock.try_lock() {
        Err(TryLockError::WouldBlock) => return Ok(Status::Running),
        locked => locked?,
    }
    let started = if run.try_exists()? {
        fs::read_to_string(&run)?
    } else {
        String::new()
    };
    let Some(first_boot) = started.strip_prefix(&format!("{} ", order.run_id)) else {
        if !order.may_start {
            return Ok(Status::NotStarted);
        }
        // On disk first, so that the host does not reboot again when it returns.
        durable::replace(&exit, b"")?;
        durable::replace(&run, format!("{} {boot}", order.run_id).as_bytes())?;
        info!(log = %log.display(), "running a command of `ctl host patch`");
        spawn(stem, command, lock)?;
        return Ok(Status::Running);
    };
    match (
        order.reboots,
        fs::read_to_string(exit)?.trim().parse::<u8>().ok(),
    ) {
        (true, _) if first_boot != boot => Ok(Status::Done),
        // The shutdown may kill the command.
        (true, None | Some(0 | 129..)) => Ok(Status::Running),
        (false, Some(0)) => Ok(Status::Done),
        (false, None) => bail!("it was interrupted; its output is in {}", log.display()),
        (_, Some(code)) => bail!(
            "it exited with code {code}; its output is in {}",
            log.display()
        ),
    }
}

fn spawn(stem: &Path, command: &str, lock: File) -> anyhow::Result<()> {
    let mut child = Command::new("/bin/sh")
        .args(["-c", WRAPPER, "sh", command])
        .arg(stem)
        .env_clear()
        .envs([("PATH", PATH), ("HOME", "/root")])
        .current_dir("/")
        .stdin(lock)
        .process_group(0)
        .spawn()?;
    std::thread::spawn(move || {
        if let Err(error) = child.wait() {
            warn!(%error, "cannot wait for a command of `ctl host patch`");
        }
    });
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the status after the command has ended.
    fn outcome(
        stem: &Path,
        command: &str,
        order: &RunHostCommand,
        boot: &str,
    ) -> Result<Status, String> {
        poll(stem, command, order, boot).unwrap();
        File::open(stem.with_extension("lock"))
            .unwrap()
            .lock()
            .unwrap();
        poll(stem, command, order, boot).map_err(|error| error.to_string())
    }

    #[test]
    fn a_reboot_starts_once_for_each_run_and_ends_with_a_new_boot() {
        let directory = tempfile::tempdir().unwrap();
        let [stem, count] = ["command", "count"].map(|name| directory.path().join(name));
        let command = format!("echo >>{}", count.display());
        for (run, may_start, boot, status, starts) in [
            ("1", false, "a", Status::NotStarted, 0),
            ("1", true, "a", Status::Running, 1),
            ("1", true, "b", Status::Done, 1),
            ("2", true, "b", Status::Running, 2),
        ] {
            let order = RunHostCommand {
                run_id: run.to_owned(),
                reboots: true,
                may_start,
            };
            assert_eq!(outcome(&stem, &command, &order, boot), Ok(status));
            assert_eq!(fs::read(&count).unwrap_or_default().len(), starts);
        }
    }

    #[test]
    fn an_update_succeeds_only_with_exit_code_0() {
        let directory = tempfile::tempdir().unwrap();
        for (command, expected) in [
            ("true", "Done"),
            ("kill -9 $PPID", "interrupted"),
            ("exit 100", "code 100"),
        ] {
            let order = RunHostCommand {
                run_id: expected.to_owned(),
                reboots: false,
                may_start: true,
            };
            let status = format!(
                "{:?}",
                outcome(&directory.path().join("update"), command, &order, "a")
            );
            assert!(status.contains(expected), "{status}");
        }
    }
}

//! Pauses all processes of a task through its control group, for a snapshot or because its lease has expired.

use std::collections::BTreeMap;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;
use tracing::warn;

use crate::task::TaskId;

/// Resumes the tasks when its standard input closes, which happens if the agent is killed.
const WATCHDOG: &str = r#"read -r line; for file do echo "$0" > "$file"; done"#;

#[derive(Debug)]
struct Interface {
    control: &'static str,
    frozen: &'static str,
    thawed: &'static str,
    /// A file, and the line that it has once every process has stopped.
    confirmation: (&'static str, &'static str),
}

const V1: Interface = Interface {
    control: "freezer.state",
    frozen: "FROZEN",
    thawed: "THAWED",
    confirmation: ("freezer.state", "FROZEN"),
};
const V2: Interface = Interface {
    control: "cgroup.freeze",
    frozen: "1",
    thawed: "0",
    confirmation: ("cgroup.events", "frozen 1"),
};

#[derive(Debug)]
pub(crate) struct Freezer {
    parent: PathBuf,
    interface: &'static Interface,
    tasks: Mutex<BTreeMap<TaskId, Holds>>,
}

#[derive(Debug, Default)]
struct Holds {
    snapshots: usize,
    is_suspended: bool,
    changed_at: Option<Instant>,
}

/// Resumes the tasks when it is dropped.
#[derive(Debug)]
pub(crate) struct Pause<'a> {
    freezer: &'a Freezer,
    tasks: Vec<TaskId>,
    watchdog: Child,
}

impl Holds {
    fn is_paused(&self) -> bool {
        self.snapshots > 0 || self.is_suspended
    }
}

impl Freezer {
    pub(super) fn new(root: &Path, parent: &str, is_unified: bool) -> Self {
        let (hierarchy, interface) = if is_unified {
            ("", &V2)
        } else {
            ("freezer", &V1)
        };
        Self {
            parent: root.join(hierarchy).join(parent),
            interface,
            tasks: Mutex::default(),
        }
    }

    fn file(&self, task: &TaskId, name: &str) -> PathBuf {
        self.parent.join(task.as_str()).join(name)
    }

    /// Returns whether a container of the task has been started.
    pub(crate) fn has_group(&self, task: &TaskId) -> bool {
        self.file(task, self.interface.control).exists()
    }

    /// Blocks until every process of the tasks has stopped.
    pub(crate) fn pause(&self, tasks: &[TaskId], timeout: Duration) -> io::Result<Pause<'_>> {
        let controls = tasks
            .iter()
            .map(|task| self.file(task, self.interface.control));
        let watchdog = Command::new("/bin/sh")
            .args(["-c", WATCHDOG, self.interface.thawed])
            .args(controls)
            .stdin(Stdio::piped())
            .process_group(0)
            .spawn()?;
        let (mut pause, started) = (
            Pause {
                freezer: self,
                tasks: Vec::new(),
                watchdog,
            },
            Instant::now(),
        );
        for task in tasks {
            pause.tasks.push(task.clone());
            self.change(task, |holds| holds.snapshots += 1)?;
        }
        let (file, line) = self.interface.confirmation;
        for task in tasks {
            while !fs::read_to_string(self.file(task, file))?
                .lines()
                .any(|other| other == line)
            {
                if started.elapsed() > timeout {
                    return Err(io::Error::other(format!(
                        "task {task} did not pause in time; one of its processes may be waiting for a disk"
                    )));
                }
                std::thread::sleep(Duration::from_millis(1));
                // Version 1 misses a process that was forking.
                self.change(task, |_| ())?;
            }
        }
        Ok(pause)
    }

    /// Pauses or resumes a task. Unlike a snapshot's pause, this one outlasts the agent.
    pub(crate) fn set_suspended(&self, task: &TaskId, is_suspended: bool) {
        self.change_or_warn(task, |holds| holds.is_suspended = is_suspended);
    }

    /// Kills a task's processes without letting a paused one run again.
    pub(crate) fn kill(&self, task: &TaskId) {
        self.set_suspended(task, true);
        for container in fs::read_dir(self.file(task, ""))
            .into_iter()
            .flatten()
            .flatten()
        {
            let processes =
                fs::read_to_string(container.path().join("cgroup.procs")).unwrap_or_default();
            for pid in processes
                .lines()
                .filter_map(|pid| pid.parse().ok())
                .filter(|pid| *pid > 0)
            {
                // It may have exited.
                let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
            }
        }
        self.set_suspended(task, false);
    }

    /// Returns the paused tasks, including those that an earlier agent has paused.
    pub(crate) fn paused_tasks(&self) -> Vec<TaskId> {
        let tasks = fs::read_dir(&self.parent)
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(|group| TaskId::parse(group.file_name().to_str()?));
        tasks
            .filter(|task| {
                fs::read_to_string(self.file(task, self.interface.control))
                    .is_ok_and(|state| state.trim() != self.interface.thawed)
            })
            .collect()
    }

    pub(crate) fn suspended_tasks(&self) -> Vec<TaskId> {
        let mut tasks = self.paused_tasks();
        tasks.retain(|task| {
            self.tasks
                .lock()
                .get(task)
                .is_some_and(|holds| holds.is_suspended)
        });
        tasks
    }

    pub(super) fn was_paused_since(&self, task: &TaskId, since: Instant) -> bool {
        self.tasks
            .lock()
            .get(task)
            .is_some_and(|holds| holds.is_paused() || holds.changed_at >= Some(since))
    }

    pub(super) fn forget(&self, task: &TaskId) {
        self.tasks.lock().remove(task);
    }

    fn change(&self, task: &TaskId, change: impl FnOnce(&mut Holds)) -> io::Result<()> {
        let mut tasks = self.tasks.lock();
        let holds = tasks.entry(task.clone()).or_default();
        change(holds);
        holds.changed_at = Some(Instant::now());
        fs::write(
            self.file(task, self.interface.control),
            if holds.is_paused() {
                self.interface.frozen
            } else {
                self.interface.thawed
            },
        )
    }

    fn change_or_warn(&self, task: &TaskId, change: impl FnOnce(&mut Holds)) {
        if let Err(error) = self.change(task, change)
            && error.kind() != io::ErrorKind::NotFound
        {
            warn!(%task, %error, "cannot pause or resume a task");
        }
    }
}

impl Drop for Pause<'_> {
    fn drop(&mut self) {
        for task in &self.tasks {
            self.freezer.change_or_warn(task, |holds| {
                holds.snapshots = holds.snapshots.saturating_sub(1);
            });
        }
        // It may have exited.
        let _ = self.watchdog.kill().and_then(|()| self.watchdog.wait());
    }
}

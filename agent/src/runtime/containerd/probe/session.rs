//! Finds and kills the processes of one health check in a container.
//!
//! The OCI runtime creates a session for each command (setsid(2)). The command's descendants stay in that session even
//! after their parent exits.
//!
//! Children are killed first, and their parents reap them. An orphan would go to the container's first process, and PostgreSQL takes
//! any killed child for a crashed backend.

use std::collections::BTreeSet;
use std::thread;
use std::time::{Duration, Instant};

use nix::sys::signal::{self, Signal};
use nix::unistd::Pid;
use rustix::process::{Resource, Rlimit, prlimit};

/// Processes may fork while others are being killed. This many rounds suffice unless they fork endlessly.
const ROUNDS: usize = 10;
/// A parent that has not reaped its children by then is killed anyway.
const REAP_TIMEOUT: Duration = Duration::from_secs(3);
/// A parent usually reaps at once, and should be stopped again before it forks its next command.
const BUSY_WAIT: Duration = Duration::from_millis(2);

/// A process's entry in /proc.
#[derive(Debug, Clone, Copy)]
struct Process {
    pid: i32,
    parent: i32,
    session: i32,
    is_stopped: bool,
}

/// Kills a session's processes and their descendants, which can take seconds. Only considers the PIDs that `processes` returns.
pub(super) fn kill(leader: i32, processes: impl Fn() -> Vec<i32>) {
    let members = || {
        let mut all = Vec::from_iter(processes().into_iter().filter_map(read));
        let session = of_session(leader, &all);
        all.retain(|process| session.contains(&process.pid));
        all.extend(Vec::from_iter(all.iter().copied().flat_map(zombies)));
        all
    };

    let deadline = Instant::now() + REAP_TIMEOUT;
    let mut was_stopped = false;
    while Instant::now() < deadline {
        let session = members();
        if session.is_empty() {
            return;
        }

        // Only a list that was read after all processes had stopped has every child.
        let is_stopped = session.iter().all(|process| process.is_stopped);
        if !is_stopped {
            session
                .iter()
                .for_each(|process| send(process.pid, Signal::SIGSTOP));
            thread::sleep(BUSY_WAIT);
        } else if was_stopped {
            kill_youngest(&session, deadline);
        }
        was_stopped = is_stopped && !was_stopped;
    }

    for _ in 0..ROUNDS {
        members()
            .iter()
            .for_each(|process| send(process.pid, Signal::SIGKILL));
    }
}

/// Kills one group of siblings that have no children, and lets their parent run until it has reaped them.
fn kill_youngest(session: &[Process], deadline: Instant) {
    let children = |parent: i32| session.iter().filter(move |child| child.parent == parent);
    let is_leaf = |process: &Process| children(process.pid).next().is_none();
    let parent = session
        .iter()
        .find(|process| !is_leaf(process) && children(process.pid).all(is_leaf));
    let Some(&Process { pid: parent, .. }) = parent else {
        return session
            .iter()
            .for_each(|process| send(process.pid, Signal::SIGKILL));
    };

    forbid_commands(parent);
    children(parent).for_each(|child| send(child.pid, Signal::SIGKILL));
    send(parent, Signal::SIGCONT);

    let began = Instant::now();
    let exists = |child: &Process| signal::kill(Pid::from_raw(child.pid), None).is_ok();
    while children(parent).any(exists) && Instant::now() < deadline {
        if began.elapsed() > BUSY_WAIT {
            thread::sleep(BUSY_WAIT);
        }
    }
    send(parent, Signal::SIGSTOP);
}

/// Keeps a shell from continuing its script: it can neither open a file nor load a program.
fn forbid_commands(pid: i32) {
    let Some(pid) = rustix::process::Pid::from_raw(pid) else {
        return;
    };
    for resource in [Resource::Core, Resource::Nofile, Resource::As] {
        // The process may already have exited.
        let _ = prlimit(
            Some(pid),
            resource,
            Rlimit {
                current: Some(0),
                maximum: Some(0),
            },
        );
    }
}

fn send(pid: i32, signal: Signal) {
    // The process may already have exited.
    let _ = signal::kill(Pid::from_raw(pid), signal);
}

fn of_session(leader: i32, all: &[Process]) -> BTreeSet<i32> {
    let mut found = BTreeSet::new();
    loop {
        let before = found.len();
        let belongs =
            |process: &&Process| process.session == leader || found.contains(&process.parent);
        let more: Vec<i32> = all
            .iter()
            .filter(belongs)
            .map(|process| process.pid)
            .collect();
        found.extend(more);
        if found.len() == before {
            return found;
        }
    }
}

/// Returns the children that have exited and are not reaped yet. A cgroup does not list them.
fn zombies(parent: Process) -> Vec<Process> {
    let children = procfs::process::Process::new(parent.pid)
        .and_then(|process| process.task_main_thread()?.children());
    children
        .unwrap_or_default()
        .into_iter()
        .map(u32::cast_signed)
        .filter(|pid| read(*pid).is_none())
        .map(|pid| Process {
            pid,
            parent: parent.pid,
            ..parent
        })
        .collect()
}

/// Returns `None` for a zombie process.
fn read(pid: i32) -> Option<Process> {
    let stat = procfs::process::Process::new(pid).ok()?.stat().ok()?;
    (!matches!(stat.state, 'Z' | 'X')).then_some(Process {
        pid,
        parent: stat.ppid,
        session: stat.session,
        // A parent in vfork(2) cannot stop before its child runs a program.
        is_stopped: matches!(stat.state, 'T' | 't' | 'D'),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_has_its_orphans_and_the_descendants_that_left_it() {
        let all = [
            (1, 0, 1),
            (7, 900, 7),
            (8, 1, 7),
            (9, 7, 9),
            (10, 9, 9),
            (12, 1, 1),
        ]
        .map(|(pid, parent, session)| Process {
            pid,
            parent,
            session,
            is_stopped: false,
        });
        assert_eq!(of_session(7, &all), BTreeSet::from([7, 8, 9, 10]));
    }
}

//! Finds and kills the processes of one health check in a container.
//!
//! The OCI runtime creates a session for each command (setsid(2)). The command's descendants stay in that session even
//! after their parent exits.

use std::collections::BTreeSet;
use std::fs;

use nix::sys::signal::{Signal, kill as send};
use nix::unistd::Pid;

/// Processes may fork while others are being killed. This many rounds suffice unless they fork endlessly.
const ROUNDS: usize = 10;

/// A process's entry in /proc.
#[derive(Debug, Clone, Copy)]
struct Process {
    pid: i32,
    parent: i32,
    session: i32,
}

/// Kills a session's processes and their descendants. Only considers the PIDs that `processes` returns.
pub(super) fn kill(leader: i32, processes: impl Fn() -> Vec<i32>) {
    for _ in 0..ROUNDS {
        let all: Vec<Process> = processes().into_iter().filter_map(read).collect();
        let found = of_session(leader, &all);
        if found.is_empty() {
            return;
        }
        for pid in found {
            // The process may already have exited.
            let _ = send(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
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

fn read(pid: i32) -> Option<Process> {
    parse(pid, &fs::read_to_string(format!("/proc/{pid}/stat")).ok()?)
}

/// Parses `/proc/PID/stat` (proc(5)). The name may contain any character, and is followed by the state, parent, process
/// group and session. Skips zombie processes.
fn parse(pid: i32, stat: &str) -> Option<Process> {
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?;
    let parent = fields.next()?.parse().ok()?;
    let session = fields.nth(1)?.parse().ok()?;
    let process = Process {
        pid,
        parent,
        session,
    };
    (!matches!(state, "Z" | "X")).then_some(process)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_session_has_its_orphans_and_the_descendants_that_left_it() {
        let lines = [
            (1, "1 (init) S 0 1 1 0"),
            (7, "7 (sh) S 900 7 7 0"),
            (8, "8 (a) b) (c) S 1 7 7 0"),
            (9, "9 (left) S 7 9 9 0"),
            (10, "10 (its child) S 9 9 9 0"),
            (11, "11 (dead) Z 7 7 7 0"),
            (12, "12 (web) S 1 1 1 0"),
        ];
        let all: Vec<Process> = lines.iter().filter_map(|(pid, s)| parse(*pid, s)).collect();
        assert_eq!(of_session(7, &all), BTreeSet::from([7, 8, 9, 10]));
    }
}

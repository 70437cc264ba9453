//! The checks beside the numbered guarantees: logs, crashes, leaks, and whether the run has done enough.

use std::collections::{BTreeMap, BTreeSet};

use super::{Guarantee, Violation};
use crate::history::{Exit, History, LogRead, Time, median, seconds};
use crate::schedule::{AGENTS, Kind, SERVERS};
use crate::usage::RETAINED;

/// Finds lines that `ctl logs` printed twice, and gaps between two lines that no loss of a disk explains.
pub(super) fn logs(history: &History) -> Vec<Violation> {
    let mut found = BTreeMap::new();
    for read @ LogRead { at, entries, .. } in &history.log_reads {
        let mut sorted = entries.clone();
        sorted.sort_unstable();
        for pair in sorted
            .windows(2)
            .filter(|pair| pair[0].0 == pair[1].0 && pair[0].1 + 1 != pair[1].1)
        {
            let [(writer, first), (_, second)] = [pair[0], pair[1]];
            let written = history
                .writers
                .get(&writer)
                .and_then(|writer| writer.writes.get(first as usize - 1))
                .map_or(*at, |write| write.start);
            if first == second {
                found.entry((writer, true)).or_insert((
                    *at,
                    format!("entry {first} of writer {writer} is printed twice"),
                ));
            } else if !may_be_missing(history, written, read) {
                found.entry((writer, false)).or_insert((*at, format!("the entries between {first} and {second} of writer {writer}, from {written:.1?}, are missing")));
            }
        }
    }
    found
        .into_values()
        .map(|(at, description)| Guarantee::CompleteLogs.violated(at, description))
        .collect()
}

/// A line is stored on two servers if two are reachable, and a replaced server's copy is not rebuilt.
/// An absent server's copy counts as missing only if the user was told.
fn may_be_missing(history: &History, written: Time, read: &LogRead) -> bool {
    let since = Vec::from_iter(history.faults_in(&(written..read.at), seconds(10)));
    let erased_disks = since
        .iter()
        .filter(|fault| {
            matches!(
                fault.kind,
                Kind::ReplaceServer | Kind::DamagedFiles | Kind::RollBackServer
            )
        })
        .count();
    let copies = if history
        .faults_in(&(written..sent_by(history, written)), seconds(10))
        .any(|fault| fault.hosts.iter().any(|host| SERVERS.contains(host)))
    {
        1
    } else {
        2
    };
    erased_disks + usize::from(read.reports_absent_server) >= copies
        || since.iter().any(|fault| {
            fault.kind.cuts_power() || matches!(fault.kind, Kind::FullDisk | Kind::RestoreBackup)
        })
}

/// Returns the latest time at which an agent sends a line. An agent that is stopped or cut off sends its backlog when it returns.
fn sent_by(history: &History, written: Time) -> Time {
    let normally = written + seconds(2);
    history
        .faults_in(&(written..normally), seconds(2))
        .filter(|fault| fault.hosts.iter().any(|host| AGENTS.contains(host)))
        .filter(|fault| {
            matches!(fault.kind, Kind::Kill | Kind::Pause) || fault.kind.affects_network()
        })
        .map(|fault| fault.span.end.saturating_add(seconds(2)))
        .fold(normally, Time::max)
}

pub(super) fn exits(history: &History) -> Vec<Violation> {
    let is_expected = |exit: &Exit| {
        let moment = exit.at..exit.at;
        let mut faults = history
            .faults_in(&moment, seconds(5))
            .filter(|fault| fault.hosts.contains(&exit.host));
        let has_bad_disk =
            faults.any(|fault| matches!(fault.kind, Kind::FullDisk | Kind::DamagedFiles));
        exit.last_lines.contains("crash point")
            || has_bad_disk && !exit.last_lines.contains("panicked")
    };
    let mut hosts = BTreeSet::new();
    let unexpected = history
        .exits
        .iter()
        .filter(|exit| !is_expected(exit) && hosts.insert(exit.host));
    unexpected
        .map(|exit| {
            Guarantee::NoCrash.violated(
                exit.at,
                format!(
                    "the role of host {} exited with {}:\n{}",
                    exit.host, exit.status, exit.last_lines
                ),
            )
        })
        .collect()
}

/// Compares the medians of the last two thirds of each series. The first third is the warm-up. Retained data has a fixed limit.
pub(super) fn resources(history: &History) -> Vec<Violation> {
    let mut found = Vec::new();
    for ((host, resource), samples) in &history.usage {
        let third = samples.len() / 3;
        let (middle, last) = (
            median(&samples[third..2 * third]),
            median(&samples[2 * third..]),
        );
        let retained = RETAINED
            .iter()
            .find(|retained| retained.resource == *resource);
        let max = retained.map_or(middle + middle / 10 + 8, |retained| retained.max_mib);
        if third > 0 && last > max {
            found.push(Guarantee::BoundedResources.violated(
                seconds(0),
                format!("{resource} on host {host} grew from {middle} to {last}, which is more than {max}"),
            ));
        }
    }
    found
}

/// Each group of work must have succeeded in a quarter of its attempts, and some fault must have happened.
pub(super) fn progress(history: &History) -> Vec<Violation> {
    let too_little = |group: &str| {
        let counts = history.counts.iter().filter(|(kind, _)| {
            kind.starts_with(group) && **kind != "volume: synced write" && **kind != "web: request"
        });
        let (tried, succeeded) = counts.fold((0, 0), |sum, (_, counts)| {
            (sum.0 + counts.0, sum.1 + counts.1)
        });
        (succeeded == 0 || succeeded * 4 < tried).then(|| {
            Guarantee::Progress.violated(
                seconds(0),
                format!("{group} {succeeded} of {tried} attempts succeeded"),
            )
        })
    };
    [
        "state:",
        "web:",
        "volume:",
        "project:",
        "stack:",
        "on call:",
        "operators:",
        "fault:",
    ]
    .into_iter()
    .filter_map(too_little)
    .collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::fault;
    use super::*;

    #[test]
    fn doubled_and_missing_lines_are_found() {
        let read = |numbers: &[u32], faults, reports_absent_server| {
            logs(&History {
                log_reads: vec![LogRead {
                    at: seconds(9),
                    entries: numbers.iter().map(|number| (1, *number)).collect(),
                    reports_absent_server,
                }],
                faults,
                ..History::default()
            })
            .len()
        };
        let violations = |numbers: &[u32], faults| read(numbers, faults, false);
        assert_eq!(
            [
                violations(&[4, 5, 6], vec![]),
                violations(&[4, 5, 5], vec![]),
                violations(&[4, 6], vec![])
            ],
            [0, 1, 1]
        );
        assert_eq!(violations(&[4, 6], vec![fault(Kind::FullDisk, 3, 1, 8)]), 0);
        let cut_off = fault(Kind::Isolate, 0, 1, 9);
        assert_eq!(violations(&[4, 6], vec![cut_off.clone()]), 1);
        assert_eq!(read(&[4, 6], vec![cut_off.clone()], true), 0);
        assert_eq!(read(&[4, 6], vec![], true), 1);
        let replaced = fault(Kind::ReplaceServer, 1, 7, 8);
        assert_eq!(violations(&[4, 6], vec![cut_off, replaced]), 0);
    }

    #[test]
    fn a_backlog_has_one_copy_if_it_arrives_while_the_other_servers_are_down() {
        let is_explained = |agent_returns| {
            let history = History {
                faults: vec![
                    fault(Kind::Pause, 3, 164, agent_returns),
                    fault(Kind::Pause, 0, 172, 195),
                    fault(Kind::Kill, 2, 173, 197),
                    fault(Kind::DamagedFiles, 1, 219, 240),
                ],
                ..History::default()
            };
            let read = LogRead {
                at: seconds(250),
                entries: Vec::new(),
                reports_absent_server: false,
            };
            may_be_missing(&history, seconds(164), &read)
        };
        assert!(is_explained(182));
        assert!(!is_explained(166));
    }

    #[test]
    fn a_bad_disk_explains_an_exit_but_not_a_panic() {
        let violations = |last_lines: &str, kind| {
            let exit = Exit {
                at: seconds(5),
                host: 1,
                status: String::new(),
                last_lines: last_lines.to_owned(),
            };
            exits(&History {
                exits: vec![exit],
                faults: vec![fault(kind, 1, 1, 8)],
                ..History::default()
            })
            .len()
        };
        assert_eq!(
            [
                violations("error", Kind::FullDisk),
                violations("error", Kind::Isolate),
                violations("panicked", Kind::FullDisk)
            ],
            [0, 1, 1]
        );
    }

    #[test]
    fn a_leak_is_found_and_a_warm_up_is_not() {
        let violations = |samples: Vec<u64>| {
            resources(&History {
                usage: [((0, "threads"), samples)].into(),
                ..History::default()
            })
            .len()
        };
        assert_eq!(violations((0..90).collect()), 1);
        assert_eq!(
            violations((0..90).map(|sample| sample.min(30)).collect()),
            0
        );
    }

    #[test]
    fn retained_data_may_grow_only_up_to_its_limit() {
        let violations = |end| {
            resources(&History {
                usage: [((0, "action log in MiB"), Vec::from_iter(0..end))].into(),
                ..History::default()
            })
            .len()
        };
        assert_eq!([60, 90].map(violations), [0, 1]);
    }

    #[test]
    fn a_run_in_which_little_succeeded_fails() {
        let kinds = [
            "state: a",
            "web: a",
            "volume: a",
            "project: a",
            "stack: a",
            "on call: a",
            "operators: a",
            "fault: a",
        ];
        let mut history = History {
            counts: kinds.map(|kind| (kind, (10, 5))).into(),
            ..History::default()
        };
        assert_eq!(progress(&history).len(), 0);
        history.counts.insert("volume: a", (10, 2));
        history.counts.remove("fault: a");
        assert_eq!(progress(&history).len(), 2);
    }
}

//! Guarantees 2, 3 and 4, from the reports of the ledgers.

use std::collections::BTreeMap;

use roadstead_tests::ledger::WriterId;

use super::{Guarantee, Violation};
use crate::history::{History, Outcome, Span, Writer, overlap, seconds};
use crate::schedule::{AGENTS, Kind};
use crate::work::volumes::{FAILOVER, RESTORE};

/// Returns each ledger's writers in the order in which they opened it.
fn by_ledger(history: &History) -> impl Iterator<Item = Vec<(WriterId, &Writer)>> {
    let mut ledgers = BTreeMap::<&str, Vec<_>>::new();
    for (id, writer) in &history.writers {
        ledgers
            .entry(&writer.ledger)
            .or_default()
            .push((*id, writer));
    }
    ledgers.into_values().map(|mut writers| {
        writers.sort_by_key(|(_, writer)| writer.opened_at);
        writers
    })
}

pub(super) fn writers(history: &History) -> Vec<Violation> {
    let mut found = Vec::new();
    for writers in by_ledger(history) {
        for (index, (id, writer)) in writers.iter().enumerate() {
            let Some(first) = writer.writes.first() else {
                continue;
            };
            for (earlier_id, earlier) in &writers[..index] {
                let Some(last) = earlier.writes.last().filter(|last| last.start > first.end) else {
                    continue;
                };
                if !(writer.ledger == "auto" && could_not_pause(history, &(first.end..last.start)))
                {
                    let time = last.start - first.end;
                    let description = format!(
                        "writers {earlier_id} and {id} both wrote to ledger {} for {time:.1?}",
                        writer.ledger
                    );
                    found.push(Guarantee::OneWriter.violated(first.end, description));
                }
            }
        }
    }
    found
}

/// The documented limit of automatic failover: a host that is cut off while its agent is not running cannot pause its tasks.
fn could_not_pause(history: &History, span: &Span) -> bool {
    let faults = || history.faults_in(span, seconds(15));
    let is_cut_off =
        |host| faults().any(|fault| fault.kind.affects_network() && fault.hosts == [host]);
    let has_no_agent = |host| {
        faults()
            .any(|fault| matches!(fault.kind, Kind::Kill | Kind::Pause) && fault.hosts == [host])
    };
    AGENTS
        .into_iter()
        .any(|host| is_cut_off(host) && has_no_agent(host))
}

pub(super) fn rollbacks(history: &History) -> Vec<Violation> {
    let mut found = Vec::new();
    for writers in by_ledger(history) {
        for pair in writers.windows(2) {
            let [previous, (id, writer)] = [pair[0], pair[1]];
            let missing = missing_entries(history, previous, writer);
            let fault = if writer
                .contents
                .values()
                .any(|entries| entries.count != entries.last)
            {
                "a damaged file".to_owned()
            } else if missing > 0 && writer.contents.is_empty() {
                "an empty file".to_owned()
            } else if missing > 0 && !is_chosen(history, previous.1, writer) {
                format!(
                    "a file without {missing} synced entries, although nobody chose that and no loss was reported"
                )
            } else {
                continue;
            };
            found.push(Guarantee::NoSilentRollback.violated(
                writer.opened_at,
                format!("writer {id} of ledger {} started on {fault}", writer.ledger),
            ));
        }
    }
    found
}

/// Counts the synced entries that the previous writer had found or written, and that this one lacks.
fn missing_entries(
    history: &History,
    (previous_id, previous): (WriterId, &Writer),
    writer: &Writer,
) -> usize {
    let synced = |id| {
        history.writers.get(&id).map_or(0, |other| {
            other
                .writes
                .partition_point(|write| write.end < writer.opened_at)
        })
    };
    let found = |writer: &Writer, id| {
        writer
            .contents
            .get(&id)
            .map_or(0, |entries| entries.last as usize)
    };
    let inherited = previous
        .contents
        .keys()
        .map(|id| (*id, found(previous, *id).min(synced(*id))));
    inherited
        .chain([(previous_id, synced(previous_id))])
        .map(|(id, expected)| expected.saturating_sub(found(writer, id)))
        .sum()
}

/// If a writer has run since a restore, and a late host then brings a newer copy, each copy has writes that the other lacks.
fn has_chosen_between_branches(history: &History, previous: &Writer, writer: &Writer) -> bool {
    let last_restore = history
        .faults
        .iter()
        .filter(|fault| fault.kind == Kind::RestoreBackup && fault.span.start < writer.opened_at)
        .map(|fault| fault.span.start)
        .max();
    let choice = format!("volume use {} ", writer.ledger);
    last_restore.is_some_and(|restore| restore < previous.opened_at)
        && history.operations.iter().any(|operation| {
            operation.subject.starts_with(&choice)
                && operation.outcome != Outcome::Rejected
                && overlap(&operation.span, &(previous.opened_at..writer.opened_at))
        })
}

/// Returns whether an operator asked for older data between the starts of two writers, or was told of a failover's loss.
fn is_chosen(history: &History, previous: &Writer, writer: &Writer) -> bool {
    let between = previous.opened_at..writer.opened_at;
    let mut operations = history.operations.iter().filter(|operation| {
        [RESTORE, FAILOVER].contains(&operation.kind)
            && writer.ledger.starts_with(&operation.subject)
    });
    let is_requested = operations.any(|operation| match operation.outcome {
        Outcome::Succeeded => overlap(&operation.span, &between),
        // The job may have outlived its client.
        Outcome::Unknown => overlap(
            &(operation.span.start..operation.span.end + seconds(90)),
            &between,
        ),
        Outcome::Rejected => false,
    });
    let last_write = previous
        .writes
        .last()
        .map_or(previous.opened_at, |write| write.end)
        .min(writer.opened_at);
    let report_window = last_write..writer.opened_at + seconds(120);
    is_requested
        || has_chosen_between_branches(history, previous, writer)
        || history
            .reported_losses
            .iter()
            .any(|(at, ledger)| *ledger == writer.ledger && report_window.contains(at))
}

/// [`rollbacks`] checks the contents of a recovered volume.
pub(super) fn deletions(history: &History) -> Vec<Violation> {
    let violation = |(at, name): &(_, String)| {
        Guarantee::RecoverableDeletion.violated(
            *at,
            format!("volume {name} is gone, and is not listed as deleted"),
        )
    };
    history.unrecoverable.iter().map(violation).collect()
}

#[cfg(test)]
mod tests {
    use roadstead_tests::ledger::Entries;

    use super::super::fixture::{fault, violated};
    use super::*;
    use crate::history::Operation;

    /// Writer 1 syncs ten entries in the first ten seconds. Writer 2 then opens the file, and finds some of them.
    fn history(opened_at: u64, count: u32, last: u32) -> History {
        let writer = |from: u64, contents| Writer {
            ledger: "auto".to_owned(),
            opened_at: seconds(from),
            contents,
            writes: (from..from + 10)
                .map(|at| seconds(at)..seconds(at))
                .collect(),
        };
        let contents = BTreeMap::from_iter((last > 0).then_some((1, Entries { count, last })));
        History {
            writers: [
                (1, writer(0, BTreeMap::new())),
                (2, writer(opened_at, contents)),
            ]
            .into(),
            ..History::default()
        }
    }

    #[test]
    fn overlapping_writers_are_found_unless_their_host_could_not_pause_them() {
        assert_eq!(violated(writers, &history(11, 10, 10)), []);
        let mut both = history(5, 5, 5);
        both.faults.push(fault(Kind::Isolate, 3, 0, 20));
        assert_eq!(violated(writers, &both), [Guarantee::OneWriter]);
        both.faults.push(fault(Kind::Kill, 3, 0, 20));
        assert_eq!(violated(writers, &both), []);
    }

    #[test]
    fn lost_damaged_and_empty_files_are_found() {
        assert_eq!(violated(rollbacks, &history(20, 10, 10)), []);
        for (count, last) in [(9, 9), (9, 10), (0, 0)] {
            assert_eq!(
                violated(rollbacks, &history(20, count, last)),
                [Guarantee::NoSilentRollback]
            );
        }
    }

    #[test]
    fn older_data_needs_a_request_or_a_report() {
        let restore = |outcome, at| Operation {
            kind: RESTORE,
            subject: "auto".to_owned(),
            span: seconds(at)..seconds(at + 1),
            outcome,
            error: String::new(),
        };
        for (operation, violations) in [
            (restore(Outcome::Succeeded, 10), 0),
            (restore(Outcome::Rejected, 10), 1),
            (restore(Outcome::Succeeded, 25), 1),
        ] {
            assert_eq!(
                rollbacks(&History {
                    operations: vec![operation],
                    ..history(20, 4, 4)
                })
                .len(),
                violations
            );
        }
        for (at, violations) in [(25, 0), (3, 1)] {
            assert_eq!(
                rollbacks(&History {
                    reported_losses: vec![(seconds(at), "auto".to_owned())],
                    ..history(20, 4, 4)
                })
                .len(),
                violations
            );
        }
    }

    #[test]
    fn choosing_a_copy_may_lose_only_writes_from_after_the_restore() {
        for (restored_at, violations) in [(1, 0), (8, 1)] {
            let mut history = history(20, 4, 4);
            history.writers.get_mut(&1).unwrap().opened_at = seconds(5);
            let restore = fault(Kind::RestoreBackup, 0, restored_at, restored_at + 1);
            history.faults.push(restore);
            history.operations.push(Operation {
                kind: "on call: take the next step",
                subject: "volume use auto 7".to_owned(),
                span: seconds(15)..seconds(16),
                outcome: Outcome::Succeeded,
                error: String::new(),
            });
            assert_eq!(rollbacks(&history).len(), violations);
        }
    }

    #[test]
    fn a_permanent_deletion_is_found() {
        let history = History {
            unrecoverable: vec![(seconds(1), "manual".to_owned())],
            ..History::default()
        };
        assert_eq!(
            violated(deletions, &history),
            [Guarantee::RecoverableDeletion]
        );
    }
}

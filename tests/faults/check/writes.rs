//! Guarantee 1, and the part of guarantee 5 that is about versions.

use std::collections::BTreeSet;

use super::{Guarantee, Violation};
use crate::history::{Contest, History, Outcome};

pub(super) fn registers(history: &History) -> Vec<Violation> {
    let broken = history
        .registers
        .iter()
        .filter(|(_, calls)| calls.has_both() && !calls.is_linearizable());
    broken
        .map(|(at, calls)| {
            Guarantee::AtomicWrites.violated(
                *at,
                format!(
                    "a parameter is not linearizable ({calls}): {:?}",
                    calls.contradictions()
                ),
            )
        })
        .collect()
}

pub(super) fn contests(history: &History) -> Vec<Violation> {
    let violation = |contest: &Contest| {
        Some(Guarantee::AtomicWrites.violated(
            contest.at,
            format!("{}: {contest:?}", contest_fault(contest)?),
        ))
    };
    history.contests.iter().filter_map(violation).collect()
}

fn contest_fault(contest: &Contest) -> Option<&'static str> {
    let with = |outcome| {
        Vec::from_iter(
            (0_usize..)
                .zip(&contest.outcomes)
                .filter(|(_, own)| **own == outcome)
                .map(|(client, _)| client.to_string()),
        )
    };
    let winners = with(Outcome::Succeeded);
    match &contest.found {
        _ if winners.len() > 1 => Some("several creates of one name succeeded"),
        _ if contest.survived_deletion => Some("a deleted secret can be read"),
        None => (!winners.is_empty()).then_some("an acknowledged secret is lost"),
        Some((value, tags)) if tags != std::slice::from_ref(value) => {
            Some("a secret mixes two requests")
        }
        Some((value, _)) if with(Outcome::Rejected).contains(value) => {
            Some("a rejected request took effect")
        }
        Some((value, _)) => winners
            .iter()
            .any(|winner| winner != value)
            .then_some("an acknowledged secret was replaced"),
    }
}

/// A release that failed or lost its client may end in any version, but in only one.
pub(super) fn releases(history: &History) -> Vec<Violation> {
    let broken = history.releases.iter().filter(|release| {
        let versions = Vec::from_iter(BTreeSet::from_iter(release.services.values().copied()));
        let is_whole = matches!(versions[..], [Some(only)] if only == release.number || !release.is_acknowledged);
        !is_whole || !release.missing.is_empty()
    });
    broken
        .map(|release| {
            Guarantee::WholeRelease
                .violated(release.at, format!("a release ended with {release:?}"))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::violated;
    use super::*;
    use crate::history::Outcome::{Rejected, Succeeded, Unknown};
    use crate::history::{Release, seconds};
    use crate::register::{self, Calls, Operation};

    #[test]
    fn a_stale_read_is_found() {
        let mut calls = Calls::default();
        for operation in [Operation::Write(1), Operation::Read(Some(0))] {
            let call = calls.begin(operation);
            calls.end(call, register::Outcome::Done(operation));
        }
        let history = History {
            registers: vec![(seconds(0), calls)],
            ..History::default()
        };
        assert_eq!(violated(registers, &history), [Guarantee::AtomicWrites]);
    }

    #[test]
    fn a_secret_must_be_wholly_that_of_its_only_creator() {
        let fault = |outcomes: [Outcome; 2], found: Option<(&str, &str)>| {
            let found = found.map(|(value, tag)| (value.to_owned(), vec![tag.to_owned()]));
            contest_fault(&Contest {
                outcomes: outcomes.to_vec(),
                found,
                ..Contest::default()
            })
        };
        assert_eq!(fault([Succeeded, Rejected], Some(("0", "0"))), None);
        assert_eq!(fault([Unknown, Rejected], Some(("0", "0"))), None);
        assert_eq!(fault([Unknown, Rejected], None), None);
        assert_eq!(
            fault([Succeeded, Rejected], Some(("0", "1"))),
            Some("a secret mixes two requests")
        );
        assert_eq!(
            fault([Succeeded, Rejected], None),
            Some("an acknowledged secret is lost")
        );
        assert_eq!(
            fault([Unknown, Rejected], Some(("1", "1"))),
            Some("a rejected request took effect")
        );
        assert_eq!(
            fault([Succeeded, Unknown], Some(("1", "1"))),
            Some("an acknowledged secret was replaced")
        );
        assert_eq!(
            fault([Succeeded, Succeeded], Some(("1", "1"))),
            Some("several creates of one name succeeded")
        );
    }

    #[test]
    fn a_release_must_end_in_one_whole_version() {
        for (versions, is_acknowledged, missing, is_violated) in [
            ([2, 2], true, None, false),
            ([1, 1], false, None, false),
            ([1, 1], true, None, true),
            ([2, 1], true, None, true),
            ([2, 1], false, None, true),
            ([1, 1], false, Some("c"), true),
        ] {
            let release = Release {
                at: seconds(0),
                number: 2,
                is_acknowledged,
                services: ["a", "b"]
                    .map(str::to_owned)
                    .into_iter()
                    .zip(versions.map(Some))
                    .collect(),
                missing: Vec::from_iter(missing.map(str::to_owned)),
            };
            let history = History {
                releases: vec![release],
                ..History::default()
            };
            assert_eq!(
                violated(releases, &history) == [Guarantee::WholeRelease],
                is_violated,
                "{:?}",
                history.releases
            );
        }
    }
}

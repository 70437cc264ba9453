//! Pure functions from a history to the guarantees that it violates. Each has a test with a planted violation.

mod capacity;
mod goals;
mod operation;
mod traffic;
mod views;
mod volumes;
mod writes;

use crate::history::{History, Time};

/// The numbered ones are those of docs/concepts/guarantees.md.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Guarantee {
    AtomicWrites,
    OneWriter,
    NoSilentRollback,
    RecoverableDeletion,
    WholeRelease,
    IndependentTraffic,
    TrueViews,
    KeptPlace,
    KeptGoal,
    WorkingHints,
    CompleteLogs,
    NoCrash,
    Convergence,
    NoLeftovers,
    BoundedResources,
    Progress,
}

impl Guarantee {
    pub(crate) fn title(self) -> &'static str {
        match self {
            Self::AtomicWrites => "Guarantee 1: writes are atomic and durable",
            Self::OneWriter => "Guarantee 2: a volume has no unintended second writer",
            Self::NoSilentRollback => "Guarantee 3: data never goes back in time unnoticed",
            Self::RecoverableDeletion => "Guarantee 4: deleted data can be recovered",
            Self::WholeRelease => "Guarantee 5: a release ends in one version",
            Self::IndependentTraffic => {
                "Guarantees 5 and 7: neither a release nor the control plane costs a request"
            }
            Self::TrueViews => {
                "Guarantee 8: all views agree, and each incident reaches a person once"
            }
            Self::KeptPlace => "Guarantee 10: a task within its reservation keeps its place",
            Self::KeptGoal => "An accepted command reaches its goal, and every wait ends",
            Self::WorkingHints => "A suggested command ends its problem",
            Self::CompleteLogs => "Logs have each line once",
            Self::NoCrash => "A role does not exit by itself",
            Self::Convergence => "The cluster converges after the faults",
            Self::NoLeftovers => "Stopped tasks leave nothing behind",
            Self::BoundedResources => "The use of resources levels off",
            Self::Progress => "Enough work succeeds for the run to count",
        }
    }
}

#[derive(Debug)]
pub(crate) struct Violation {
    pub guarantee: Guarantee,
    pub at: Time,
    pub description: String,
}

impl Guarantee {
    pub(crate) fn violated(self, at: Time, description: String) -> Violation {
        Violation {
            guarantee: self,
            at,
            description,
        }
    }
}

pub(crate) fn exits(history: &History) -> Vec<Violation> {
    operation::exits(history)
}

pub(crate) fn all(history: &History) -> Vec<Violation> {
    let checks = [
        writes::registers,
        writes::contests,
        writes::releases,
        volumes::writers,
        volumes::rollbacks,
        volumes::deletions,
        traffic::requests,
        views::hosts,
        views::notifications,
        views::agreement,
        capacity::places,
        goals::outcomes,
        goals::hints,
        operation::logs,
        operation::exits,
        operation::resources,
        operation::progress,
    ];
    checks.iter().flat_map(|check| check(history)).collect()
}

#[cfg(test)]
mod fixture {
    use super::*;
    use crate::history::{Fault, seconds};
    use crate::schedule::Kind;

    pub(super) fn fault(kind: Kind, host: usize, from: u64, to: u64) -> Fault {
        Fault {
            kind,
            hosts: vec![host],
            span: seconds(from)..seconds(to),
            detail: String::new(),
        }
    }

    pub(super) fn violated(
        check: fn(&History) -> Vec<Violation>,
        history: &History,
    ) -> Vec<Guarantee> {
        check(history)
            .into_iter()
            .map(|violation| violation.guarantee)
            .collect()
    }
}

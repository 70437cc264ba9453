//! The register model, and the history that clients observed.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use todc_utils::{Action, History, Specification, WGLChecker};

pub(crate) type Value = u32;

/// A register operation. A completed read carries the value that it returned.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Read(Option<Value>),
    Write(Value),
}

/// A register holds the last value written.
struct Register;

impl Specification for Register {
    type State = Value;
    type Operation = Operation;

    fn init() -> Value {
        0
    }

    fn apply(operation: &Operation, state: &Value) -> (bool, Value) {
        match operation {
            Operation::Read(returned) => (*returned == Some(*state), *state),
            Operation::Write(value) => (true, *value),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Done(Operation),
    /// The call definitely had no effect.
    Nothing,
    /// The call may have taken effect, or may do so later.
    Unknown,
}

/// The interval in which the register held a value (Gibbons and Korach, Testing Shared Memories (1997), section 4).
///
/// It spans from the earliest end to the latest start of the calls on that value. If the latest start comes first, the
/// register held the value at some instant between the two.
#[derive(Debug)]
struct Zone {
    first_end: usize,
    last_begin: usize,
    /// The outcome of the value's write. `None` for the initial value.
    fate: Option<Outcome>,
}

impl Default for Zone {
    fn default() -> Self {
        Self {
            first_end: usize::MAX,
            last_begin: 0,
            fate: None,
        }
    }
}

impl Zone {
    fn include(&mut self, began: usize, ended: usize) {
        self.first_end = self.first_end.min(ended);
        self.last_begin = self.last_begin.max(began);
    }

    fn lasts(&self) -> bool {
        self.first_end < self.last_begin
    }

    /// Whether `other` could only have been held while this value was. `self` must be a zone that `lasts`.
    fn excludes(&self, other: &Self) -> bool {
        self.first_end < other.last_begin && other.first_end < self.last_begin
    }
}

#[derive(Debug)]
struct Call {
    operation: Operation,
    began: usize,
    ended: Option<(usize, Outcome)>,
}

/// The history of one register, with the order in which calls started and ended.
#[derive(Debug, Default)]
pub(crate) struct Calls {
    calls: Vec<Call>,
    events: usize,
}

impl Calls {
    /// Records the start of a call and returns its index.
    pub(crate) fn begin(&mut self, operation: Operation) -> usize {
        self.events += 1;
        self.calls.push(Call {
            operation,
            began: self.events,
            ended: None,
        });
        self.calls.len() - 1
    }

    /// Records a call's outcome.
    pub(crate) fn end(&mut self, call: usize, outcome: Outcome) {
        self.events += 1;
        self.calls[call].ended = Some((self.events, outcome));
    }

    /// Whether at least one read and one write succeeded, so that the check is meaningful.
    pub(crate) fn has_both(&self) -> bool {
        let done = self.calls.iter().filter_map(|call| call.ended);
        let mut done = done.filter_map(|(_, outcome)| match outcome {
            Outcome::Done(operation) => Some(matches!(operation, Operation::Write(_))),
            Outcome::Nothing | Outcome::Unknown => None,
        });
        let first = done.next();
        first.is_some() && done.any(|other| Some(other) != first)
    }

    /// Whether some sequential order explains the history.
    pub(crate) fn is_linearizable(&self) -> bool {
        WGLChecker::<Register>::is_linearizable(History::from_actions(self.actions()))
    }

    /// Returns pairs of values whose zones conflict, and values that were read although their write was rejected.
    pub(crate) fn contradictions(&self) -> Vec<String> {
        let zones = self.zones();
        let mut found = Vec::new();
        for (value, zone) in &zones {
            if zone.fate == Some(Outcome::Nothing) {
                found.push(format!("{value}, {zone:?}, was refused and read"));
            }
            for (other, within) in zones.iter().filter(|(other, _)| *other != value) {
                // A pair of lasting zones is visited twice. Report it once.
                let new = !within.lasts() || value < other;
                if new && zone.lasts() && zone.excludes(within) {
                    found.push(format!("{value}, {zone:?}, and {other}, {within:?}"));
                }
            }
        }
        found
    }

    fn zones(&self) -> BTreeMap<Value, Zone> {
        let first = Zone {
            first_end: 0,
            ..Zone::default()
        };
        let mut zones = BTreeMap::from([(Register::init(), first)]);
        let ended = |call: &Call| call.ended.map(|(at, outcome)| (call.began, at, outcome));
        for (began, at, outcome) in self.calls.iter().filter_map(ended) {
            if let Outcome::Done(Operation::Write(value) | Operation::Read(Some(value))) = outcome {
                zones.entry(value).or_default().include(began, at);
            }
        }
        for call in &self.calls {
            if let Operation::Write(value) = call.operation
                && let Some(zone) = zones.get_mut(&value)
            {
                zone.fate = call.ended.map(|(_, outcome)| outcome);
                zone.include(call.began, usize::MAX);
            }
        }
        zones
    }

    fn actions(&self) -> Vec<(usize, Action<Operation>)> {
        let returned: BTreeSet<Value> = self.calls.iter().filter_map(Call::returned).collect();
        let mut actions = Vec::new();
        // Model each call as a separate process, because a client continues after a call with an unknown outcome.
        for (process, call) in self.calls.iter().enumerate() {
            let (ended, operation) = match call.ended {
                Some((ended, Outcome::Done(operation))) => (ended, operation),
                Some((_, Outcome::Unknown)) | None => match call.operation {
                    // The value was read, so the write took effect. The reads must agree on when.
                    Operation::Write(value) if returned.contains(&value) => {
                        (usize::MAX, call.operation)
                    }
                    // Values are unique, so a write that was never read explains nothing and would only double the
                    // search.
                    Operation::Write(_) | Operation::Read(_) => continue,
                },
                // If the write did take effect, a read of its value fails the check.
                Some((_, Outcome::Nothing)) => continue,
            };
            actions.push((call.began, process, Action::Call(call.operation)));
            actions.push((ended, process, Action::Response(operation)));
        }
        actions.sort_by_key(|(at, ..)| *at);
        let each = actions.into_iter();
        each.map(|(_, process, action)| (process, action)).collect()
    }
}

impl Call {
    fn returned(&self) -> Option<Value> {
        match self.ended {
            Some((_, Outcome::Done(Operation::Read(value)))) => value,
            _ => None,
        }
    }
}

impl fmt::Display for Calls {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |wanted: fn(&Outcome) -> bool| {
            let ended = self.calls.iter().filter_map(|call| call.ended);
            ended.filter(|(_, outcome)| wanted(outcome)).count()
        };
        write!(
            formatter,
            "{} calls done, {} refused, {} of unknown fate",
            count(|outcome| matches!(outcome, Outcome::Done(_))),
            count(|outcome| *outcome == Outcome::Nothing),
            count(|outcome| *outcome == Outcome::Unknown)
        )
    }
}

#[cfg(test)]
mod tests {
    use super::Operation::{Read, Write};
    use super::*;

    fn history(steps: &[(Operation, Outcome)]) -> Calls {
        let mut calls = Calls::default();
        for (operation, outcome) in steps {
            let call = calls.begin(*operation);
            calls.end(call, *outcome);
        }
        calls
    }

    fn read(value: Value) -> (Operation, Outcome) {
        (Read(None), Outcome::Done(Read(Some(value))))
    }

    #[test]
    fn a_stale_read_and_a_lost_write_are_found() {
        let written = (Write(1), Outcome::Done(Write(1)));
        assert!(history(&[written, read(1)]).is_linearizable());
        assert!(!history(&[written, read(0)]).is_linearizable());
        let stale = [written, read(1), read(0)];
        assert!(!history(&stale).is_linearizable());
    }

    #[test]
    fn a_contradiction_names_the_values() {
        let written = |value| (Write(value), Outcome::Done(Write(value)));
        let right = [written(1), read(1), written(2), read(2)];
        assert!(history(&right).contradictions().is_empty());
        let twice = [written(1), read(1), written(2), read(2), read(1)];
        assert_eq!(history(&twice).contradictions().len(), 1);
        let refused = [(Write(7), Outcome::Nothing), read(7)];
        assert!(history(&refused).contradictions()[0].ends_with("was refused and read"));
    }

    #[test]
    fn a_write_of_unknown_fate_may_take_effect_once_and_a_refused_one_never() {
        let unknown = (Write(1), Outcome::Unknown);
        assert!(history(&[unknown, read(0)]).is_linearizable());
        assert!(history(&[unknown, read(0), read(1)]).is_linearizable());
        assert!(!history(&[unknown, read(1), read(0)]).is_linearizable());
        assert!(!history(&[(Write(1), Outcome::Nothing), read(1)]).is_linearizable());
    }
}

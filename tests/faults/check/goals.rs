//! Checks that an accepted command reaches its goal whatever follows it, and that a suggested one ends its problem.

use super::{Guarantee, Violation};
use crate::history::{Goal, Hint, History, Time, seconds};
use crate::schedule::Kind;

/// A server that is cut off lists outdated problems for a while.
const HINT_TIMEOUT: Time = seconds(45);

pub(super) fn outcomes(history: &History) -> Vec<Violation> {
    let problem = |goal: &Goal| match goal.status.as_str() {
        "RUNNING" => Some("a release has not ended, and no problem is listed"),
        // A fault has failed the release itself.
        "ROLLED_BACK" | "FAILED" => None,
        _ => (!goal.is_reached).then_some("the second command has undone the first"),
    };
    let violation = |goal: &Goal| {
        let description = format!("after {}, {}", goal.commands, problem(goal)?);
        Some(Guarantee::KeptGoal.violated(goal.at, description))
    };
    history.goals.iter().filter_map(violation).collect()
}

pub(super) fn hints(history: &History) -> Vec<Violation> {
    let violation = |hint: &Hint| {
        let until = hint
            .lasted_until
            .filter(|until| *until > hint.at + HINT_TIMEOUT)?;
        let span = hint.at..until;
        let mut faults = history.faults_in(&span, Time::ZERO);
        let description = format!(
            "`ctl {}` has succeeded, but the problem stayed: {}",
            hint.command, hint.reason
        );
        (!faults.any(|fault| fault.kind == Kind::RestoreBackup))
            .then(|| Guarantee::WorkingHints.violated(hint.at, description))
    };
    history.hints.iter().filter_map(violation).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_without_effect_is_found() {
        let violations = |lasted_until: Option<u64>| {
            let hint = Hint {
                command: "task stop 1".to_owned(),
                reason: String::new(),
                at: seconds(100),
                lasted_until: lasted_until.map(seconds),
                has_ended: true,
            };
            let history = History {
                hints: vec![hint],
                ..History::default()
            };
            hints(&history).len()
        };
        assert_eq!([None, Some(110), Some(200)].map(violations), [0, 0, 1]);
    }

    #[test]
    fn an_undone_goal_and_a_silent_wait_are_found() {
        let violations = |(status, is_reached): (&str, bool)| {
            let goal = Goal {
                at: seconds(1),
                commands: String::new(),
                status: status.to_owned(),
                is_reached,
            };
            let history = History {
                goals: vec![goal],
                ..History::default()
            };
            outcomes(&history).len()
        };
        let accepted = [("SUCCEEDED", true), ("ROLLED_BACK", false)];
        let planted = [
            ("SUCCEEDED", false),
            ("SUPERSEDED", false),
            ("RUNNING", false),
        ];
        assert_eq!(accepted.map(violations), [0; 2]);
        assert_eq!(planted.map(violations), [1; 3]);
    }
}

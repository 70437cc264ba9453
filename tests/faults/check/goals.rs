//! Checks that an accepted rollback or rotation reaches its goal, whatever command follows it.

use super::{Guarantee, Violation};
use crate::history::{Goal, History};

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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::seconds;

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

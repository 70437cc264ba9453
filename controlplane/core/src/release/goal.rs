//! Decides how a new release relates to the project's running one.
//!
//! A release that takes over and fails undoes both. That would bring back the release that a user is leaving, or a secret that has leaked,
//! so a rollback or a rotation is replaced only by a request with a newer goal of the same kind.

use crate::state::release::configuration::VariableChange;
use crate::state::release::{Release, Status};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Succession {
    TakeOver,
    /// The running release already has this goal.
    Join,
    Wait,
}

/// What a new release is to achieve.
#[derive(Debug, Clone, Copy)]
pub struct Goal<'a> {
    pub restores: Option<u32>,
    pub variables: &'a [VariableChange],
    pub ignores_errors: bool,
}

#[must_use]
pub fn succession(running: &Release, goal: Goal<'_>) -> Succession {
    if running.status != Status::Running {
        return Succession::TakeOver;
    }

    if running.restores.is_some() {
        let is_repeated = goal.restores == running.restores
            && goal.variables.iter().all(|change| change.secret.is_none())
            && (running.ignores_errors || !goal.ignores_errors);
        return match goal.restores {
            None => Succession::Wait,
            Some(_) if is_repeated => Succession::Join,
            Some(_) => Succession::TakeOver,
        };
    }

    let is_replaced =
        |rotation: &VariableChange| goal.variables.iter().any(|own| own.name == rotation.name);
    let mut rotations = running
        .variables
        .iter()
        .filter(|change| is_rotation(change));
    if rotations.all(is_replaced) {
        Succession::TakeOver
    } else {
        Succession::Wait
    }
}

fn is_rotation(change: &VariableChange) -> bool {
    let secret = change.secret.as_ref();
    secret.is_some_and(|secret| secret.before.is_some() && secret.after.is_some())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;
    use crate::id::ClusterName;
    use crate::state::release::ReleaseId;
    use crate::state::release::configuration::SecretChange;

    fn rotation(name: &str) -> VariableChange {
        VariableChange {
            name: name.to_owned(),
            is_unset: false,
            secret: Some(SecretChange {
                before: Some("leaked".to_owned()),
                after: Some("new".to_owned()),
            }),
        }
    }

    #[test]
    fn only_a_newer_value_replaces_a_running_rotation() {
        let id = ReleaseId {
            cluster: ClusterName::new("default"),
            project: "shop".to_owned(),
            number: 2,
        };
        let author = serde_json::from_str(r#"{"name": "alice", "principal": {"Operator": "alice"}, "is_secure": true, "region": "local"}"#).unwrap();
        let mut running = Release::new(id, author, Timestamp(0));
        running.variables.push(rotation("KEY"));

        for (restores, variables, expected) in [
            (None, vec![], Succession::Wait),
            (Some(1), vec![], Succession::Wait),
            (None, vec![rotation("OTHER")], Succession::Wait),
            (None, vec![rotation("KEY")], Succession::TakeOver),
            (Some(1), vec![rotation("KEY")], Succession::TakeOver),
        ] {
            let goal = Goal {
                restores,
                variables: &variables,
                ignores_errors: false,
            };
            assert_eq!(succession(&running, goal), expected, "{goal:?}");
        }
    }
}

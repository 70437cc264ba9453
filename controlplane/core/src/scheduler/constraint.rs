//! Placement constraints. Unlike a strategy, a constraint is binding: a task waits rather than break it.

use serde::{Deserialize, Serialize};

use super::Query;
use crate::Rejection;

/// Of a service or a request together with its task definition, as in ECS.
const MOST: usize = 10;

/// "Define which container instances Amazon ECS uses for tasks".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Constraint {
    /// No two tasks of a service or a group share an instance.
    DistinctInstance,
    /// Tasks go only to instances that the query chooses.
    MemberOf(Query),
    /// A service's tasks stay on the instance of its first task. ECS has no such constraint.
    SameInstance,
}

impl Constraint {
    pub(super) fn query(&self) -> Option<&Query> {
        match self {
            Self::DistinctInstance | Self::SameInstance => None,
            Self::MemberOf(query) => Some(query),
        }
    }
}

/// Checks how many constraints apply to one task.
///
/// # Errors
/// Refuses more than ECS takes.
pub fn check_constraints(
    own: &[Constraint],
    of_definition: &[Constraint],
) -> Result<(), Rejection> {
    if own.len() + of_definition.len() <= MOST {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "placementConstraints may have at most {MOST} entries, those of the task definition included; join expressions with 'and'."
    )))
}

//! Placement constraints. Unlike a strategy, a constraint is binding: a task waits rather than break it.

use serde::{Deserialize, Serialize};

use super::Query;
use crate::Rejection;

/// Combined limit for a service or request and its task definition, as in ECS.
const MAX_CONSTRAINTS: usize = 10;

/// A placement constraint. See "Define which container instances Amazon ECS uses for tasks".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Constraint {
    /// No two tasks of a service or a group share an instance.
    DistinctInstance,
    /// Tasks are only placed on instances that match the query.
    MemberOf(Query),
    /// A service's tasks stay on the instance of its first task. ECS has no such constraint.
    SameInstance,
}

impl Constraint {
    pub(crate) fn query(&self) -> Option<&Query> {
        match self {
            Self::DistinctInstance | Self::SameInstance => None,
            Self::MemberOf(query) => Some(query),
        }
    }
}

/// Checks the number of constraints that apply to one task.
///
/// # Errors
/// Fails if it exceeds ECS's limit.
pub fn check_constraints(
    own: &[Constraint],
    of_definition: &[Constraint],
) -> Result<(), Rejection> {
    if own.len() + of_definition.len() <= MAX_CONSTRAINTS {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "placementConstraints may have at most {MAX_CONSTRAINTS} entries, those of the task definition included; join expressions with 'and'."
    )))
}

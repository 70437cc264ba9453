//! Placement strategies and constraints, as services and task definitions store them.

pub(crate) mod constraint;
pub(crate) mod query;

use serde::{Deserialize, Serialize};

use crate::resources::Resources;
use crate::state::container_instance::ContainerInstance;
pub use constraint::{Constraint, check_constraints};
pub use query::{Query, QueryError};

/// How eligible instances are ranked. See "Amazon ECS task placement strategies".
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Strategy {
    /// Spreads tasks evenly over the values of a field.
    Spread(SpreadField),
    /// Prefers the instance with the least of a resource remaining.
    Binpack(BinpackField),
    /// Uses a pseudorandom order that changes with each state version.
    Random,
}

/// The field that `spread` groups instances by.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum SpreadField {
    Instance,
    Attribute(String),
}

impl SpreadField {
    /// Returns an instance's value for this field. Instances without the attribute form one more group.
    pub(crate) fn of<'a>(&self, instance: &'a ContainerInstance) -> Option<&'a str> {
        match self {
            Self::Instance => Some(instance.id.as_str()),
            Self::Attribute(name) => instance.attribute(name),
        }
    }
}

/// The resource that `binpack` packs by.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum BinpackField {
    Cpu,
    Memory,
}

impl BinpackField {
    /// Returns how much of the resource remains after `reserved`.
    pub(crate) fn left(self, capacity: &Resources, reserved: &Resources) -> usize {
        let amount = |of: &Resources| match self {
            Self::Cpu => of.cpu_units,
            Self::Memory => of.memory_mib,
        };
        amount(capacity).saturating_sub(amount(reserved)) as usize
    }
}

/// Returns ECS's default: evenly over the zones, then over the instances.
#[must_use]
pub fn default_strategy() -> Vec<Strategy> {
    vec![
        Strategy::Spread(SpreadField::Attribute("ecs.availability-zone".to_owned())),
        Strategy::Spread(SpreadField::Instance),
    ]
}

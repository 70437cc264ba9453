//! Parses placement constraints and strategies, as flags and Compose files write them.

use roadstead_client::proto::ecs::{PlacementConstraint, PlacementStrategy};

/// Parses `distinctInstance`, `sameInstance` or a `memberOf` expression.
pub fn constraint(text: &str) -> PlacementConstraint {
    let (kind, expression) = match text {
        "distinctInstance" | "sameInstance" => (text, None),
        _ => ("memberOf", Some(text.to_owned())),
    };
    PlacementConstraint {
        r#type: Some(kind.to_owned()),
        expression,
    }
}

/// Parses `TYPE[:FIELD]`.
pub fn strategy(text: &str) -> PlacementStrategy {
    let (kind, field) = match text.split_once(':') {
        Some((kind, "zone")) => (kind, Some("attribute:ecs.availability-zone")),
        Some((kind, field)) => (kind, Some(field)),
        None => (text, None),
    };
    PlacementStrategy {
        r#type: Some(kind.to_owned()),
        field: field.map(str::to_owned),
    }
}

//! Placement constraints, placement strategies and scheduling strategies.

use roadstead_core::id::ServiceId;
use roadstead_core::state::placement::{
    BinpackField, Constraint, Query, SpreadField, Strategy, default_strategy,
};
use roadstead_core::state::service::{
    DeploymentConfiguration, Scheduling, ServiceSpec, ServiceStatus, check_desired_count,
};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs;

use super::enum_value;
use super::number::unsigned;
use crate::convert::within;

const MAX_CONSTRAINTS: usize = 10;
const MAX_STRATEGIES: usize = 5;

/// Parses a query expression. `field` is used in the error message.
pub(crate) fn query(text: &str, field: &str) -> Result<Query, Rejection> {
    Query::try_from(text.to_owned())
        .map_err(|error| Rejection::invalid(format!("{field} is not a valid expression: {error}.")))
}

pub(crate) fn constraints(
    given: &[ecs::PlacementConstraint],
) -> Result<Vec<Constraint>, Rejection> {
    within(given.len(), MAX_CONSTRAINTS, "placementConstraints")?;
    let constraint = |(at, constraint): (usize, &ecs::PlacementConstraint)| match (
        constraint.r#type(),
        constraint.expression(),
    ) {
        ("distinctInstance", "") => Ok(Constraint::DistinctInstance),
        ("sameInstance", "") => Ok(Constraint::SameInstance),
        ("memberOf", text) => {
            query(text, &format!("placementConstraints[{at}].expression")).map(Constraint::MemberOf)
        }
        _ => Err(Rejection::invalid(format!(
            "placementConstraints[{at}] must have the type memberOf with an expression, or distinctInstance without one."
        ))),
    };
    given.iter().enumerate().map(constraint).collect()
}

pub(crate) fn constraints_to_proto(constraints: &[Constraint]) -> Vec<ecs::PlacementConstraint> {
    let described = constraints.iter().map(|constraint| {
        let (kind, expression) = match constraint {
            Constraint::DistinctInstance => ("distinctInstance", None),
            Constraint::SameInstance => ("sameInstance", None),
            Constraint::MemberOf(query) => ("memberOf", Some(query.as_str().to_owned())),
        };
        ecs::PlacementConstraint {
            r#type: Some(kind.to_owned()),
            expression,
        }
    });
    described.collect()
}

/// Reads placement strategies; none means ECS's default.
pub(crate) fn strategies(given: &[ecs::PlacementStrategy]) -> Result<Vec<Strategy>, Rejection> {
    if given.is_empty() {
        return Ok(default_strategy());
    }
    within(given.len(), MAX_STRATEGIES, "placementStrategy")?;
    given.iter().map(strategy).collect()
}

fn strategy(given: &ecs::PlacementStrategy) -> Result<Strategy, Rejection> {
    let field = given.field();
    match (given.r#type(), field.strip_prefix("attribute:")) {
        ("spread", Some(name)) => Ok(Strategy::Spread(SpreadField::Attribute(name.to_owned()))),
        ("spread", None) if matches!(field, "instanceId" | "host") => {
            Ok(Strategy::Spread(SpreadField::Instance))
        }
        ("binpack", None) if field.eq_ignore_ascii_case("cpu") => {
            Ok(Strategy::Binpack(BinpackField::Cpu))
        }
        ("binpack", None) if field.eq_ignore_ascii_case("memory") => {
            Ok(Strategy::Binpack(BinpackField::Memory))
        }
        ("random", None) if field.is_empty() => Ok(Strategy::Random),
        (kind, _) => Err(Rejection::invalid(format!(
            "placementStrategy type '{kind}' with field '{field}' is not supported; use spread by instanceId, host or \
             attribute:NAME, binpack by cpu or memory, or random without a field."
        ))),
    }
}

pub(crate) fn strategy_to_proto(strategy: &Strategy) -> ecs::PlacementStrategy {
    let (kind, field) = match strategy {
        Strategy::Spread(SpreadField::Instance) => ("spread", Some("instanceId".to_owned())),
        Strategy::Spread(SpreadField::Attribute(name)) => {
            ("spread", Some(format!("attribute:{name}")))
        }
        Strategy::Binpack(BinpackField::Cpu) => ("binpack", Some("CPU".to_owned())),
        Strategy::Binpack(BinpackField::Memory) => ("binpack", Some("MEMORY".to_owned())),
        Strategy::Random => ("random", None),
    };
    ecs::PlacementStrategy {
        r#type: Some(kind.to_owned()),
        field,
    }
}

pub(crate) fn scheduling(given: Option<&str>) -> Result<Option<Scheduling>, Rejection> {
    let known = [
        ("REPLICA", Scheduling::Replica),
        ("DAEMON", Scheduling::Daemon),
    ];
    enum_value("schedulingStrategy", known, given)
}

/// Returns a new service's desired count and default deployment configuration.
pub(crate) fn count_and_defaults(
    request: &ecs::CreateServiceRequest,
    definition: &TaskDefinition,
) -> Result<(u32, DeploymentConfiguration), Rejection> {
    let scheduling = scheduling(request.scheduling_strategy.as_deref())?.unwrap_or_default();
    let count = unsigned(request.desired_count, "desiredCount")?;
    if scheduling == Scheduling::Replica {
        let count = count.ok_or_else(|| Rejection::invalid("desiredCount is required."))?;
        return Ok((count, DeploymentConfiguration::default_for(definition)));
    }
    // Clients written in Go send 0 for an absent number.
    check_desired_count(&scheduling, count.filter(|count| *count > 0))?;
    Ok((
        0,
        DeploymentConfiguration {
            minimum_healthy_percent: 0,
            maximum_percent: 100,
            circuit_breaker: None,
        },
    ))
}

/// Enables rebalancing by default for a new replica service, as ECS does. A repeated request defaults to the existing
/// service's value, which is unset for services created by older versions.
pub(crate) fn with_default_rebalancing(
    state: &ClusterState,
    id: &ServiceId,
    mut spec: ServiceSpec,
) -> ServiceSpec {
    let default = match state
        .services
        .get(id)
        .filter(|service| service.status == ServiceStatus::Active)
    {
        Some(known) => known.spec.settings.availability_zone_rebalancing,
        None => (!spec.settings.is_daemon()).then_some(true),
    };
    let rebalancing = &mut spec.settings.availability_zone_rebalancing;
    *rebalancing = rebalancing.or(default);
    spec
}

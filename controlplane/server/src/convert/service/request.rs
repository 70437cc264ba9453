//! Parses `CreateService` and `UpdateService` requests.

use roadstead_core::Rejection;
use roadstead_core::id::TaskDefinitionId;
use roadstead_core::state::service::{OptionalSetting, ServiceSpec, ServiceUpdate};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_proto::ecs;

use super::configuration::{circuit_breaker, rollout};
use super::{balancer, settings};
use crate::convert::name;
use crate::convert::number::unsigned;
use crate::convert::placement::{self, strategies};

/// Parses a `CreateService` request whose task definition is already resolved.
pub(crate) fn spec_from_request(
    request: &ecs::CreateServiceRequest,
    definition: &TaskDefinition,
) -> Result<ServiceSpec, Rejection> {
    let (desired_count, mut configuration) = placement::count_and_defaults(request, definition)?;
    let balancers: Result<Vec<_>, Rejection> = request
        .load_balancers
        .iter()
        .map(balancer::from_proto)
        .collect();
    if let Some(given) = &request.deployment_configuration {
        let (minimum, maximum) = percents(given)?;
        configuration.circuit_breaker = circuit_breaker(Some(given))?;
        configuration.minimum_healthy_percent =
            minimum.unwrap_or(configuration.minimum_healthy_percent);
        configuration.maximum_percent = maximum.unwrap_or(configuration.maximum_percent);
    }
    let grace = unsigned(
        request.health_check_grace_period_seconds,
        "healthCheckGracePeriodSeconds",
    )?;
    Ok(ServiceSpec {
        task_definition: definition.id.clone(),
        desired_count,
        load_balancers: balancers?,
        deployment_configuration: configuration,
        rollout: rollout(request.deployment_configuration.as_ref())?,
        placement_strategy: strategies(&request.placement_strategy)?,
        health_check_grace_period_seconds: grace.unwrap_or(0),
        settings: settings::from_request(request)?,
    })
}

/// Parses an `UpdateService` request whose task definition, if any, is already resolved.
pub(crate) fn update_from_request(
    request: &ecs::UpdateServiceRequest,
    task_definition: Option<TaskDefinitionId>,
) -> Result<ServiceUpdate, Rejection> {
    let configuration = request
        .deployment_configuration
        .as_ref()
        .map(percents)
        .transpose()?;
    let (minimum_healthy_percent, maximum_percent) = configuration.unwrap_or_default();
    let given = request.deployment_configuration.as_ref();
    Ok(ServiceUpdate {
        task_definition,
        desired_count: unsigned(request.desired_count, "desiredCount")?,
        minimum_healthy_percent,
        maximum_percent,
        health_check_grace_period_seconds: unsigned(
            request.health_check_grace_period_seconds,
            "healthCheckGracePeriodSeconds",
        )?,
        force_new_deployment: request.force_new_deployment.unwrap_or(false),
        rolls_back: request.rollback(),
        keeps_tasks: request.rollback() && !request.force_new_deployment(),
        images: Vec::new(),
        progress_timeout: request
            .progress_timeout_ms
            .map(|milliseconds| u64::try_from(milliseconds).map(std::time::Duration::from_millis))
            .transpose()
            .map_err(|_| Rejection::invalid("progressTimeoutMs cannot be negative."))?,
        ignores_errors: request.ignore_errors(),
        unset: request
            .unset
            .iter()
            .map(|name| optional_setting(name))
            .collect::<Result<_, _>>()?,
        request_id: None,
        circuit_breaker: circuit_breaker(given)?,
        rollout: rollout(given)?,
        network_configuration: settings::network(request.network_configuration.as_ref())?,
        platform_version: request.platform_version.clone(),
        from: request
            .from_task_definition
            .as_deref()
            .map(revision)
            .transpose()?,
        placement_strategy: match request.placement_strategy.as_slice() {
            [] => None,
            given => Some(match all(given) {
                [] => Vec::new(),
                given => strategies(given)?,
            }),
        },
        load_balancers: match request.load_balancers.as_slice() {
            [] => None,
            given => {
                let balancers = all(given).iter().map(balancer::from_proto);
                Some(balancers.collect::<Result<_, _>>()?)
            }
        },
        settings: settings::update_from_request(request)?,
    })
}

/// Returns the items of a list in an update. A single empty message means an empty list.
pub(super) fn all<T: Default + PartialEq>(given: &[T]) -> &[T] {
    match given {
        [only] if *only == T::default() => &[],
        given => given,
    }
}

fn optional_setting(name: &str) -> Result<OptionalSetting, Rejection> {
    OptionalSetting::from_name(name)
        .ok_or_else(|| Rejection::invalid(format!("The setting '{name:.100}' cannot be unset.")))
}

fn revision(text: &str) -> Result<TaskDefinitionId, Rejection> {
    match name::task_definition(Some(text))? {
        (family, Some(revision)) => Ok(TaskDefinitionId { family, revision }),
        (_, None) => Err(Rejection::invalid(
            "fromTaskDefinition must name a revision: FAMILY:REVISION or its ARN.",
        )),
    }
}

fn percents(
    configuration: &ecs::DeploymentConfiguration,
) -> Result<(Option<u32>, Option<u32>), Rejection> {
    let minimum = unsigned(
        configuration.minimum_healthy_percent,
        "minimumHealthyPercent",
    )?;
    Ok((
        minimum,
        unsigned(configuration.maximum_percent, "maximumPercent")?,
    ))
}

//! Converts `deploymentConfiguration` between wire and core types. Responses omit settings that the user did not set.

use roadstead_core::Rejection;
use roadstead_core::state::service::{
    ALL_TRAFFIC, CircuitBreaker, DeploymentAlarms, DeploymentStrategy, EarlySuccess, Hook,
    RolloutConfiguration, ServiceSpec, Stage, ThresholdType, TrafficAnalysis, TrafficStep,
};
use roadstead_proto::ecs;

use super::request::all;
use crate::convert::number::unsigned;
use crate::convert::{count, named};
use crate::{sealed_url, webhook};

const STRATEGIES: [(&str, DeploymentStrategy); 4] = [
    ("ROLLING", DeploymentStrategy::Rolling),
    ("BLUE_GREEN", DeploymentStrategy::BlueGreen),
    ("CANARY", DeploymentStrategy::Canary),
    ("LINEAR", DeploymentStrategy::Linear),
];
const THRESHOLDS: [(&str, ThresholdType); 3] = [
    ("COUNT", ThresholdType::Count),
    ("BOUNDED_PERCENT", ThresholdType::BoundedPercent),
    ("UNBOUNDED_PERCENT", ThresholdType::UnboundedPercent),
];
/// The flag is whether cleanup is deferred.
const CLEANUPS: [(&str, bool); 2] = [("BLOCKING", false), ("DEFERRED", true)];
/// The flag is whether the deployment continues.
pub(crate) const ACTIONS: [(&str, bool); 2] = [("CONTINUE", true), ("ROLLBACK", false)];
/// The flag is whether the hook calls a URL.
pub(super) const TARGET_TYPES: [(&str, bool); 2] = [("AWS_LAMBDA", true), ("PAUSE", false)];
const DEFAULT_HOOK_MINUTES: u32 = 1440;

/// Reads one of ECS's enumerations, in any letter case.
pub(crate) fn choice<T, const KNOWN: usize>(
    field: &str,
    known: [(&str, T); KNOWN],
    given: Option<&str>,
) -> Result<Option<T>, Rejection> {
    let found = given.map(|name| named(field, known, &name.to_ascii_uppercase()));
    found
        .transpose()
        .map_err(|refusal| Rejection::invalid(format!("{}.", refusal.message)))
}

pub(super) fn name_of<T: PartialEq + Copy>(known: &[(&str, T)], value: T) -> Option<String> {
    let found = known.iter().find(|(_, candidate)| *candidate == value);
    found.map(|(name, _)| (*name).to_owned())
}

pub(super) fn circuit_breaker(
    given: Option<&ecs::DeploymentConfiguration>,
) -> Result<Option<CircuitBreaker>, Rejection> {
    let Some(given) =
        given.and_then(|configuration| configuration.deployment_circuit_breaker.as_ref())
    else {
        return Ok(None);
    };
    let threshold = given.threshold_configuration.as_ref().map(|threshold| {
        let kind = choice(
            "thresholdConfiguration.type",
            THRESHOLDS,
            threshold.r#type.as_deref(),
        )?;
        let both = kind.zip(unsigned(threshold.value, "thresholdConfiguration.value")?);
        both.ok_or_else(|| Rejection::invalid("thresholdConfiguration needs a type and a value."))
    });
    Ok(Some(CircuitBreaker {
        enable: given.enable(),
        rollback: given.rollback(),
        reset_on_healthy_task: given.reset_on_healthy_task,
        threshold: threshold.transpose()?,
        retry_first_deployment: given.retry_first_deployment(),
    }))
}

pub(super) fn rollout(
    given: Option<&ecs::DeploymentConfiguration>,
) -> Result<RolloutConfiguration, Rejection> {
    let Some(given) = given else {
        return Ok(RolloutConfiguration::default());
    };
    let canary = given.canary_configuration.map(|canary| {
        let bake = bake_seconds(
            canary.canary_bake_time_in_minutes,
            canary.canary_bake_time_in_seconds,
        )?;
        step(
            TrafficStep::CANARY,
            "canaryPercent",
            canary.canary_percent,
            bake,
        )
    });
    let linear = given.linear_configuration.map(|linear| {
        let bake = bake_seconds(
            linear.step_bake_time_in_minutes,
            linear.step_bake_time_in_seconds,
        )?;
        step(
            TrafficStep::LINEAR,
            "stepPercent",
            linear.step_percent,
            bake,
        )
    });
    let hooks = (!given.lifecycle_hooks.is_empty())
        .then(|| all(&given.lifecycle_hooks).iter().map(hook).collect());
    let analysis = given.traffic_analysis.unwrap_or_default();
    Ok(RolloutConfiguration {
        strategy: choice("strategy", STRATEGIES, given.strategy.as_deref())?,
        bake_seconds: bake_seconds(given.bake_time_in_minutes, given.bake_time_in_seconds)?,
        canary: canary.transpose()?,
        linear: linear.transpose()?,
        hooks: hooks.transpose()?,
        alarms: given.alarms.as_ref().map(|alarms| DeploymentAlarms {
            names: alarms.alarm_names.clone(),
            enable: alarms.enable(),
            rollback: alarms.rollback(),
        }),
        early_success: given
            .early_success_criteria
            .as_ref()
            .map(early_success)
            .transpose()?,
        min_ready_seconds: unsigned(given.min_ready_seconds, "minReadySeconds")?,
        analysis: TrafficAnalysis {
            rollback: analysis.rollback,
            error_permille: permille("errorPercent", analysis.error_percent)?,
            latency_percent: unsigned(analysis.latency_percent, "latencyPercent")?,
        },
    })
}

fn step(
    default: TrafficStep,
    field: &str,
    percent: Option<f64>,
    bake_seconds: Option<u32>,
) -> Result<TrafficStep, Rejection> {
    Ok(TrafficStep {
        permille: permille(field, percent)?.unwrap_or(default.permille),
        bake_seconds: bake_seconds.unwrap_or(default.bake_seconds),
    })
}

fn permille(field: &str, given: Option<f64>) -> Result<Option<u32>, Rejection> {
    let exact =
        |given: f64| (0..=ALL_TRAFFIC).find(|permille| (percent(*permille) - given).abs() < 1e-4);
    let unfit = || Rejection::invalid(format!("{field} must be a multiple of 0.1, up to 100."));
    given
        .map(|given| exact(given).ok_or_else(unfit))
        .transpose()
}

pub(super) fn percent(permille: u32) -> f64 {
    f64::from(permille) / 10.0
}

fn bake_seconds(minutes: Option<i32>, seconds: Option<i32>) -> Result<Option<u32>, Rejection> {
    unsigned(
        seconds.or(minutes.map(|minutes| minutes.saturating_mul(60))),
        "A bake time",
    )
}

fn early_success(given: &ecs::DeploymentEarlySuccessCriteria) -> Result<EarlySuccess, Rejection> {
    let healthy_percent = unsigned(given.healthy_percent, "healthyPercent")?;
    let defers = choice(
        "sourceServiceRevisionCleanup",
        CLEANUPS,
        given.source_service_revision_cleanup.as_deref(),
    )?;
    if given.enable() && (healthy_percent.is_none() || defers.is_none()) {
        return Err(Rejection::invalid(
            "earlySuccessCriteria needs healthyPercent and sourceServiceRevisionCleanup.",
        ));
    }
    Ok(EarlySuccess {
        enable: given.enable(),
        healthy_percent: healthy_percent.unwrap_or(100),
        defers_cleanup: defers.unwrap_or(false),
    })
}

fn hook(given: &ecs::DeploymentLifecycleHook) -> Result<Hook, Rejection> {
    let calls = choice("targetType", TARGET_TYPES, given.target_type.as_deref())?.unwrap_or(true);
    let url = calls.then(|| given.hook_target_arn().to_owned());
    if let Some(Err(why)) = url.as_deref().map(webhook::check) {
        let rejection = Rejection::invalid(format!(
            "hookTargetArn must be a URL, which is called in place of a Lambda function: {why}. A hook with targetType PAUSE needs none."
        ));
        if given.hook_target_arn().starts_with("arn:") {
            return Err(rejection.unsupported());
        }
        return Err(rejection);
    }
    if let Some(Err(error)) = given
        .hook_details
        .as_deref()
        .map(serde_json::from_str::<serde_json::Value>)
    {
        return Err(Rejection::invalid(format!(
            "hookDetails must be JSON: {error}."
        )));
    }
    let known = Stage::WITH_HOOKS.map(|stage| (stage.name(), stage));
    let stages = given
        .lifecycle_stages
        .iter()
        .filter_map(|name| choice("lifecycleStages", known, Some(name)).transpose());
    let timeout = given.timeout_configuration.clone().unwrap_or_default();
    Ok(Hook {
        url,
        stages: stages.collect::<Result<_, _>>()?,
        details: given.hook_details.clone(),
        role_arn: given.role_arn.clone(),
        timeout_minutes: unsigned(timeout.timeout_in_minutes, "timeoutInMinutes")?
            .unwrap_or(DEFAULT_HOOK_MINUTES),
        continues_at_timeout: choice(
            "timeoutConfiguration.action",
            ACTIONS,
            timeout.action.as_deref(),
        )?
        .unwrap_or(false),
    })
}

pub(super) fn to_proto(spec: &ServiceSpec) -> ecs::DeploymentConfiguration {
    let (limits, rollout) = (spec.deployment_configuration, &spec.rollout);
    let minutes = |seconds: u32| Some(count(seconds.div_ceil(60)));
    let odd_seconds = |seconds: u32| (!seconds.is_multiple_of(60)).then(|| count(seconds));
    let analysis = rollout.analysis;
    ecs::DeploymentConfiguration {
        maximum_percent: Some(count(limits.maximum_percent)),
        minimum_healthy_percent: Some(count(limits.minimum_healthy_percent)),
        deployment_circuit_breaker: limits.circuit_breaker.map(|breaker| {
            ecs::DeploymentCircuitBreaker {
                enable: Some(breaker.enable),
                rollback: Some(breaker.rollback),
                reset_on_healthy_task: breaker.reset_on_healthy_task,
                retry_first_deployment: breaker.retry_first_deployment.then_some(true),
                threshold_configuration: breaker.threshold.map(|(kind, value)| {
                    ecs::ThresholdConfiguration {
                        r#type: name_of(&THRESHOLDS, kind),
                        value: Some(count(value)),
                    }
                }),
            }
        }),
        alarms: rollout.alarms.as_ref().map(|alarms| ecs::DeploymentAlarms {
            alarm_names: alarms.names.clone(),
            rollback: Some(alarms.rollback),
            enable: Some(alarms.enable),
        }),
        strategy: rollout
            .strategy
            .and_then(|strategy| name_of(&STRATEGIES, strategy)),
        bake_time_in_minutes: rollout.bake_seconds.and_then(minutes),
        bake_time_in_seconds: rollout.bake_seconds.and_then(odd_seconds),
        lifecycle_hooks: rollout.hooks.iter().flatten().map(hook_to_proto).collect(),
        linear_configuration: rollout.linear.map(|linear| ecs::LinearConfiguration {
            step_percent: Some(percent(linear.permille)),
            step_bake_time_in_minutes: minutes(linear.bake_seconds),
            step_bake_time_in_seconds: odd_seconds(linear.bake_seconds),
        }),
        canary_configuration: rollout.canary.map(|canary| ecs::CanaryConfiguration {
            canary_percent: Some(percent(canary.permille)),
            canary_bake_time_in_minutes: minutes(canary.bake_seconds),
            canary_bake_time_in_seconds: odd_seconds(canary.bake_seconds),
        }),
        early_success_criteria: rollout.early_success.map(|criteria| {
            ecs::DeploymentEarlySuccessCriteria {
                enable: Some(criteria.enable),
                healthy_percent: Some(count(criteria.healthy_percent)),
                source_service_revision_cleanup: name_of(&CLEANUPS, criteria.defers_cleanup),
            }
        }),
        min_ready_seconds: rollout.min_ready_seconds.map(count),
        traffic_analysis: (analysis != TrafficAnalysis::default()).then(|| ecs::TrafficAnalysis {
            rollback: analysis.rollback,
            error_percent: analysis.error_permille.map(percent),
            latency_percent: analysis.latency_percent.map(count),
        }),
    }
}

fn hook_to_proto(hook: &Hook) -> ecs::DeploymentLifecycleHook {
    ecs::DeploymentLifecycleHook {
        target_type: name_of(&TARGET_TYPES, hook.url.is_some()),
        hook_target_arn: hook.url.as_deref().map(sealed_url::redact),
        role_arn: hook.role_arn.clone(),
        lifecycle_stages: hook
            .stages
            .iter()
            .map(|stage| stage.name().to_owned())
            .collect(),
        hook_details: hook.details.clone(),
        timeout_configuration: Some(ecs::DeploymentLifecycleHookTimeoutConfiguration {
            timeout_in_minutes: Some(count(hook.timeout_minutes)),
            action: name_of(&ACTIONS, hook.continues_at_timeout),
        }),
    }
}

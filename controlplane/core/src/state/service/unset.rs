//! The settings of a service that ECS's `UpdateService` can change, but never remove. A rollback of a release needs to.

use serde::{Deserialize, Serialize};

use super::ServiceSpec;

/// The stored names are those of the API's fields.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OptionalSetting {
    HealthCheckGracePeriodSeconds,
    NetworkConfiguration,
    PlatformVersion,
    ServiceConnectConfiguration,
    DeploymentCircuitBreaker,
    Alarms,
    Strategy,
    BakeTimeInSeconds,
    LifecycleHooks,
    LinearConfiguration,
    CanaryConfiguration,
    EarlySuccessCriteria,
    TrafficAnalysis,
    MinReadySeconds,
}

impl OptionalSetting {
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        serde_json::from_value(name.into()).ok()
    }

    pub(crate) fn remove_from(self, spec: &mut ServiceSpec) {
        let (settings, rollout) = (&mut spec.settings, &mut spec.rollout);
        match self {
            Self::HealthCheckGracePeriodSeconds => {
                spec.health_check_grace_period_seconds = 0;
                settings.names_zero_grace = false;
            }
            Self::NetworkConfiguration => settings.network_configuration = None,
            Self::PlatformVersion => settings.platform_version = None,
            Self::ServiceConnectConfiguration => settings.service_connect = None,
            Self::DeploymentCircuitBreaker => spec.deployment_configuration.circuit_breaker = None,
            Self::Alarms => rollout.alarms = None,
            Self::Strategy => rollout.strategy = None,
            Self::BakeTimeInSeconds => rollout.bake_seconds = None,
            Self::LifecycleHooks => rollout.hooks = None,
            Self::LinearConfiguration => rollout.linear = None,
            Self::CanaryConfiguration => rollout.canary = None,
            Self::EarlySuccessCriteria => rollout.early_success = None,
            Self::TrafficAnalysis => rollout.analysis = super::TrafficAnalysis::default(),
            Self::MinReadySeconds => rollout.min_ready_seconds = None,
        }
    }
}

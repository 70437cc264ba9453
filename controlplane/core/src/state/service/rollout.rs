//! Rollout settings beyond the task count bounds: strategy, hooks, alarms and traffic analysis.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::Rejection;

/// 100% of traffic in permille. ECS accepts shares in tenths of a percent.
pub const ALL_TRAFFIC: u32 = 1000;

const MAX_BAKE_SECONDS: u32 = 24 * 60 * 60;
const MAX_MIN_READY_SECONDS: u32 = 300;
const MAX_HOOK_MINUTES: u32 = 14 * 24 * 60;
const MAX_HOOKS: usize = 10;
const MAX_ALARMS: usize = 100;
const MAX_NAME_LENGTH: usize = 255;
const MAX_HOOK_TEXT_LENGTH: usize = 4096;

/// How traffic moves from the old revision to the new one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub enum DeploymentStrategy {
    /// Task by task, within the minimum and maximum percentages.
    #[default]
    Rolling,
    /// All at once, when all new tasks are healthy.
    BlueGreen,
    /// A small share first, then the rest.
    Canary,
    /// In equal steps.
    Linear,
}

/// A share of the traffic and its bake time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficStep {
    pub permille: u32,
    pub bake_seconds: u32,
}

impl TrafficStep {
    /// ECS's default of a canary deployment.
    pub const CANARY: Self = Self {
        permille: 50,
        bake_seconds: 600,
    };
    /// ECS's default of a linear deployment.
    pub const LINEAR: Self = Self {
        permille: 100,
        bake_seconds: 360,
    };
}

/// ECS's stages of a deployment, in their order.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum Stage {
    ReconcileService,
    PreScaleUp,
    ScaleUp,
    PostScaleUp,
    TestTrafficShift,
    PostTestTrafficShift,
    PreProductionTrafficShift,
    ProductionTrafficShift,
    PostProductionTrafficShift,
    BakeTime,
    CleanUp,
}

impl Stage {
    /// The stages that can have hooks.
    pub const WITH_HOOKS: [Self; 8] = [
        Self::ReconcileService,
        Self::PreScaleUp,
        Self::PostScaleUp,
        Self::TestTrafficShift,
        Self::PostTestTrafficShift,
        Self::PreProductionTrafficShift,
        Self::ProductionTrafficShift,
        Self::PostProductionTrafficShift,
    ];

    /// Returns ECS's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Pauses a deployment at the given stages until a user or webhook approves it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hook {
    /// A [`SealedUrl`](crate::sealed_url::SealedUrl), or a clear URL. Without one, the hook waits for `ContinueServiceDeployment`.
    pub url: Option<String>,
    pub stages: Vec<Stage>,
    /// JSON sent with each webhook call.
    pub details: Option<String>,
    /// Stored only for describe calls.
    pub role_arn: Option<String>,
    pub timeout_minutes: u32,
    /// If false, a timeout rolls the deployment back.
    pub continues_at_timeout: bool,
}

/// Alarms that fail a deployment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeploymentAlarms {
    pub names: Vec<String>,
    pub enable: bool,
    pub rollback: bool,
}

/// Lets a rolling deployment complete before all of its tasks are healthy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlySuccess {
    pub enable: bool,
    pub healthy_percent: u32,
    /// Whether old tasks may outlive the deployment.
    pub defers_cleanup: bool,
}

/// Thresholds for detecting a regression in a new revision's responses, and whether to roll back. `None` selects the
/// default.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct TrafficAnalysis {
    pub rollback: Option<bool>,
    /// The error rate increase, in permille, that counts as a regression.
    pub error_permille: Option<u32>,
    /// The p95 latency, as a percentage of the old revision's, that counts as a regression.
    pub latency_percent: Option<u32>,
}

/// Rollout settings. `None` means unspecified, and in an update keeps the current value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct RolloutConfiguration {
    pub strategy: Option<DeploymentStrategy>,
    pub bake_seconds: Option<u32>,
    pub canary: Option<TrafficStep>,
    pub linear: Option<TrafficStep>,
    pub hooks: Option<Vec<Hook>>,
    pub alarms: Option<DeploymentAlarms>,
    pub early_success: Option<EarlySuccess>,
    pub analysis: TrafficAnalysis,
    /// How long a new task must stay healthy before it can replace an old one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_ready_seconds: Option<u32>,
}

impl RolloutConfiguration {
    /// Returns whether old and new tasks run side by side, while weights move the requests.
    #[must_use]
    pub fn shifts_traffic(&self) -> bool {
        self.strategy.unwrap_or_default() != DeploymentStrategy::Rolling
    }

    /// Returns whether a regression triggers a rollback rather than just a report.
    #[must_use]
    pub fn rolls_back_on_regression(&self) -> bool {
        let is_gradual = matches!(
            self.strategy,
            Some(DeploymentStrategy::Canary | DeploymentStrategy::Linear)
        );
        self.analysis.rollback.unwrap_or(is_gradual)
    }

    #[must_use]
    pub fn enabled_alarms(&self) -> Option<&DeploymentAlarms> {
        self.alarms.as_ref().filter(|alarms| alarms.enable)
    }

    #[must_use]
    pub fn enabled_early_success(&self) -> Option<EarlySuccess> {
        self.early_success.filter(|criteria| criteria.enable)
    }

    /// Returns the bake time after all traffic has shifted. The defaults give alarms and traffic analysis time to
    /// trigger.
    pub(super) fn final_bake_seconds(&self) -> u32 {
        let for_alarms = self.enabled_alarms().map(|_| 300);
        let for_analysis = self.rolls_back_on_regression().then_some(60);
        // Describe calls return 0 for rolling services, and tools echo it back.
        let explicit_seconds = self
            .bake_seconds
            .filter(|seconds| *seconds > 0 || self.shifts_traffic());
        explicit_seconds
            .or(for_alarms)
            .or(for_analysis)
            .unwrap_or(0)
    }

    pub(crate) fn updated(self, update: Self) -> Self {
        let (old, new) = (self.analysis, update.analysis);
        Self {
            strategy: update.strategy.or(self.strategy),
            bake_seconds: update.bake_seconds.or(self.bake_seconds),
            canary: update.canary.or(self.canary),
            linear: update.linear.or(self.linear),
            hooks: update.hooks.or(self.hooks),
            alarms: update.alarms.or(self.alarms),
            early_success: update.early_success.or(self.early_success),
            min_ready_seconds: update.min_ready_seconds.or(self.min_ready_seconds),
            analysis: TrafficAnalysis {
                rollback: new.rollback.or(old.rollback),
                error_permille: new.error_permille.or(old.error_permille),
                latency_percent: new.latency_percent.or(old.latency_percent),
            },
        }
    }

    pub(crate) fn check(&self, minimum_healthy_percent: u32) -> Result<(), Rejection> {
        let steps = [self.canary, self.linear].into_iter().flatten();
        let mut bakes = steps.map(|step| step.bake_seconds).chain(self.bake_seconds);
        require(
            bakes.all(|seconds| seconds <= MAX_BAKE_SECONDS),
            "A bake time must be 0 to 1440 minutes.",
        )?;
        require(
            self.min_ready_seconds <= Some(MAX_MIN_READY_SECONDS),
            "minReadySeconds must be 0 to 300.",
        )?;
        let from = |min| move |step: TrafficStep| (min..=ALL_TRAFFIC).contains(&step.permille);
        require(
            self.canary.is_none_or(from(1)),
            "canaryPercent must be 0.1 to 100.",
        )?;
        require(
            self.linear.is_none_or(from(30)),
            "stepPercent must be 3 to 100.",
        )?;
        let TrafficAnalysis {
            error_permille,
            latency_percent,
            ..
        } = self.analysis;
        require(
            error_permille != Some(0),
            "errorPercent must be 0.1 to 100.",
        )?;
        require(
            latency_percent.is_none_or(|percent| percent > 100),
            "latencyPercent must be above 100; 200 is twice as slow.",
        )?;
        if let Some(criteria) = self.enabled_early_success() {
            require(
                !self.shifts_traffic(),
                "earlySuccessCriteria needs the strategy ROLLING.",
            )?;
            require(
                (minimum_healthy_percent..=100).contains(&criteria.healthy_percent),
                "healthyPercent must be between minimumHealthyPercent and 100.",
            )?;
        }
        if let Some(DeploymentAlarms { names, enable, .. }) = &self.alarms {
            let fit =
                names.len() <= MAX_ALARMS && names.iter().all(|name| name.len() <= MAX_NAME_LENGTH);
            require(
                fit && !(*enable && names.is_empty()),
                "alarmNames must have 1 to 100 names of at most 255 characters.",
            )?;
        }
        let hooks = self.hooks.as_deref().unwrap_or_default();
        require(
            hooks.len() <= MAX_HOOKS,
            "lifecycleHooks may have at most 10 entries.",
        )?;
        hooks.iter().try_for_each(Hook::check)
    }
}

impl Hook {
    fn check(&self) -> Result<(), Rejection> {
        require(
            (1..=Stage::WITH_HOOKS.len()).contains(&self.stages.len()),
            "A lifecycle hook must name 1 to 8 lifecycleStages.",
        )?;
        require(
            (1..=MAX_HOOK_MINUTES).contains(&self.timeout_minutes),
            "timeoutInMinutes must be 1 to 20160.",
        )?;
        let mut texts = [&self.url, &self.details, &self.role_arn]
            .into_iter()
            .flatten();
        require(
            texts.all(|text| text.len() <= MAX_HOOK_TEXT_LENGTH),
            "hookTargetArn, hookDetails and roleArn may have at most 4096 bytes each.",
        )
    }
}

pub(crate) fn require(holds: bool, message: &str) -> Result<(), Rejection> {
    if holds {
        Ok(())
    } else {
        Err(Rejection::invalid(message))
    }
}

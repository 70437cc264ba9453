//! Deployment steps and progress.
//!
//! ```text
//! scale up ─► test requests ─► (shift ─► bake)… ─► all requests ─► bake ─► clean up      with hooks in between
//! ```
//!
//! The steps are fixed when the deployment begins. A rolling deployment without hooks or bake time has none.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::ServiceSpec;
use super::rollout::{
    ALL_TRAFFIC, DeploymentStrategy, Hook, RolloutConfiguration, Stage, TrafficStep,
};
use crate::Timestamp;

/// How long a shift waits for load balancers that do not confirm the new weights.
const MAX_SHIFT_DURATION: Duration = Duration::from_secs(10);

/// The action of a deployment step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Activity {
    /// Waits for the hook with this index.
    Hook(usize),
    /// Waits until its tasks are healthy.
    ScaleUp,
    /// Shifts the test rule's traffic to the new tasks.
    ShiftTest,
    /// Shifts this share of production traffic to the new tasks.
    Shift {
        permille: u32,
    },
    Bake {
        seconds: u32,
    },
}

/// How a hook ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HookStatus {
    Succeeded,
    Failed,
    TimedOut,
}

/// A deployment's position in its steps. Cleanup follows the last step.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Progress {
    pub steps: Arc<[(Stage, Activity)]>,
    pub hooks: Arc<[Hook]>,
    /// The index of the current step.
    pub step: usize,
    /// When the current step began.
    pub since: Timestamp,
    /// The first routing table version that includes this step's weights.
    pub routing_version: u64,
    /// Hook results with their step indexes.
    pub ended_hooks: Vec<(usize, HookStatus)>,
    pub paused: bool,
    /// Whether all old tasks keep running alongside the new ones until the last step ends.
    pub side_by_side: bool,
}

impl Progress {
    /// Plans a deployment. One that replaces nothing has nothing to shift or to compare: only its hooks are left.
    pub(super) fn plan(spec: &ServiceSpec, replaces: bool, at: Timestamp) -> Self {
        let configuration = &spec.rollout;
        let mut advanced = spec
            .load_balancers
            .iter()
            .flat_map(|balancer| &balancer.advanced);
        let has_test_rule = advanced.any(|config| config.test_rule.is_some());
        let hooks = configuration.hooks.as_deref().unwrap_or_default();
        let side_by_side = replaces && configuration.shifts_traffic();
        let bake_seconds = if replaces {
            configuration.final_bake_seconds()
        } else {
            0
        };
        if hooks.is_empty() && !side_by_side && bake_seconds == 0 {
            return Self::default();
        }
        let hooks_at = |stage| {
            let found = hooks
                .iter()
                .enumerate()
                .filter(move |(_, hook)| hook.stages.contains(&stage));
            found.map(move |(index, _)| (stage, Activity::Hook(index)))
        };
        let bake = |stage, seconds| (seconds > 0).then_some((stage, Activity::Bake { seconds }));
        let shift = |stage, activity| side_by_side.then_some((stage, activity));

        let mut steps: Vec<_> = hooks_at(Stage::ReconcileService).collect();
        steps.extend(hooks_at(Stage::PreScaleUp));
        steps.push((Stage::ScaleUp, Activity::ScaleUp));
        steps.extend(hooks_at(Stage::PostScaleUp));
        steps.extend(shift(Stage::TestTrafficShift, Activity::ShiftTest).filter(|_| has_test_rule));
        steps.extend(hooks_at(Stage::TestTrafficShift));
        steps.extend(hooks_at(Stage::PostTestTrafficShift));
        let partial = partial_shifts(configuration)
            .into_iter()
            .filter(|_| side_by_side);
        let last = TrafficStep {
            permille: ALL_TRAFFIC,
            bake_seconds: 0,
        };
        for TrafficStep {
            permille,
            bake_seconds,
        } in partial.chain([last])
        {
            let stage = Stage::ProductionTrafficShift;
            steps.extend(hooks_at(Stage::PreProductionTrafficShift));
            steps.extend(shift(stage, Activity::Shift { permille }));
            steps.extend(hooks_at(stage));
            steps.extend(bake(stage, bake_seconds));
        }
        steps.extend(hooks_at(Stage::PostProductionTrafficShift));
        steps.extend(bake(Stage::BakeTime, bake_seconds));
        Self {
            steps: steps.into(),
            hooks: hooks.into(),
            since: at,
            side_by_side,
            ..Self::default()
        }
    }

    /// Returns the current activity, or `None` after the last step.
    #[must_use]
    pub fn activity(&self) -> Option<Activity> {
        self.steps.get(self.step).map(|(_, activity)| *activity)
    }

    /// Returns the stage of the current step.
    #[must_use]
    pub fn stage(&self) -> Stage {
        self.steps
            .get(self.step)
            .map_or(Stage::CleanUp, |(stage, _)| *stage)
    }

    /// Returns a step's hook, if it is a hook step.
    #[must_use]
    pub fn hook_of(&self, step: usize) -> Option<&Hook> {
        let Some((_, Activity::Hook(index))) = self.steps.get(step) else {
            return None;
        };
        self.hooks.get(*index)
    }

    /// Returns how the hook of a step has ended.
    #[must_use]
    pub fn hook_status(&self, step: usize) -> Option<HookStatus> {
        let ended = self.ended_hooks.iter().find(|(of, _)| *of == step);
        ended.map(|(_, status)| *status)
    }

    /// Returns the hook that the deployment waits for.
    #[must_use]
    pub fn awaited_hook(&self) -> Option<&Hook> {
        self.hook_of(self.step)
            .filter(|_| self.hook_status(self.step).is_none())
    }

    /// Returns the current step's deadline, if any.
    #[must_use]
    pub fn deadline(&self) -> Option<Timestamp> {
        let duration = match self.activity()? {
            Activity::Hook(_) => Duration::from_mins(self.awaited_hook()?.timeout_minutes.into()),
            Activity::ScaleUp => return None,
            Activity::ShiftTest | Activity::Shift { .. } => MAX_SHIFT_DURATION,
            Activity::Bake { seconds } => Duration::from_secs(seconds.into()),
        };
        Some(self.since.after(duration))
    }

    /// Returns whether all old tasks are being kept, so that traffic can shift back immediately.
    #[must_use]
    pub fn keeps_old_tasks(&self) -> bool {
        self.side_by_side && self.activity().is_some()
    }

    /// Describes the current step as a verb phrase.
    #[must_use]
    pub fn describe(&self) -> String {
        self.describe_step(self.step)
    }

    /// Describes a step as a verb phrase.
    #[must_use]
    pub fn describe_step(&self, step: usize) -> String {
        let Some((stage, activity)) = self.steps.get(step) else {
            return "cleans up".to_owned();
        };
        let stage = stage.name();
        match *activity {
            Activity::Hook(_) => match self
                .hook_of(step)
                .filter(|_| self.hook_status(step) != Some(HookStatus::Succeeded))
            {
                Some(Hook { url: Some(_), .. }) => {
                    format!("waits for the answer of its hook at {stage}")
                }
                Some(_) => format!("waits at {stage} until it is continued"),
                None => format!("has passed its hook at {stage}"),
            },
            Activity::ScaleUp => "waits until its tasks are healthy".to_owned(),
            Activity::ShiftTest => "takes the test requests".to_owned(),
            Activity::Shift { permille } => {
                format!("takes {} % of the requests", f64::from(permille) / 10.0)
            }
            Activity::Bake { seconds } => format!("bakes for {seconds} s"),
        }
    }
}

/// Returns the traffic steps that precede the shift to 100%.
fn partial_shifts(configuration: &RolloutConfiguration) -> Vec<TrafficStep> {
    let (step, count) = match configuration.strategy.unwrap_or_default() {
        DeploymentStrategy::Rolling | DeploymentStrategy::BlueGreen => return Vec::new(),
        DeploymentStrategy::Canary => (configuration.canary.unwrap_or(TrafficStep::CANARY), 1),
        DeploymentStrategy::Linear => (
            configuration.linear.unwrap_or(TrafficStep::LINEAR),
            ALL_TRAFFIC,
        ),
    };
    let shares = (1..=count).map(|number| number * step.permille);
    let partial = shares.take_while(|permille| *permille < ALL_TRAFFIC);
    partial
        .map(|permille| TrafficStep { permille, ..step })
        .collect()
}

//! Converts a stored policy into a scaling rule, and derives the two alarms of a target tracking policy.

use std::time::Duration;

use super::policy::is_request_count;
use crate::alarm::{Action, Metric, Statistic, builtin};
use crate::arn::name_id;
use crate::scaling::{Adjustment, Policy, Step, Steps, Tracking};
use crate::state::document;
use crate::state::document::scaling_policy::{
    CustomizedMetricSpecification, PredefinedMetricSpecification, ScalingPolicy,
    StepScalingPolicyConfiguration, TargetTrackingScalingPolicyConfiguration, arn,
};
use crate::state::service::scaling::service_of;
use crate::{ClusterState, Rejection, Timestamp};

pub const TRACKING_PREFIX: &str = "TargetTracking-";
const DEFAULT_COOLDOWN: i32 = 300;
const MAX_STEPS: usize = 20;

/// An alarm of a target tracking policy. It is derived on demand, so it cannot drift from the policy.
#[derive(Debug)]
pub struct TrackingAlarm {
    pub name: String,
    pub policy_arn: String,
    pub metric: Metric,
    pub comparison: &'static str,
    pub threshold: f64,
    pub period_seconds: u16,
    pub periods: i32,
    pub created_at: Timestamp,
}

impl TrackingAlarm {
    /// Shortens the period to one sample. A burst no longer than that touches two samples, so it cannot breach three periods.
    fn watch_each_sample(&mut self, seconds: u16) {
        self.period_seconds = seconds;
        if is_request_count(&self.metric) {
            // Alarms print their threshold, so keep three decimals.
            self.threshold = (self.threshold * f64::from(seconds) / 60.0 * 1e3).round() / 1e3;
        } else if self.metric.name == "CPUUtilization" {
            self.metric.namespace = builtin::SERVICE.to_owned();
            self.metric.name = builtin::WARM_CPU.to_owned();
        }
    }
}

pub fn tracking_alarms(state: &ClusterState) -> Result<Vec<TrackingAlarm>, Rejection> {
    let mut alarms = Vec::new();
    for policy in document::readable::<ScalingPolicy>(state) {
        let Some(tracking) = &policy.tracking else {
            continue;
        };
        // The scaling loop reports a policy that cannot work.
        let (Ok(metric), Some(target)) = (tracking.metric(&policy.resource), tracking.target_value)
        else {
            continue;
        };
        let alarm = |side, comparison, threshold, periods| TrackingAlarm {
            name: format!(
                "{TRACKING_PREFIX}{}-Alarm{side}-{}",
                policy.resource,
                name_id(&policy.name)
            ),
            policy_arn: arn(state, &policy),
            metric: metric.clone(),
            comparison,
            threshold,
            period_seconds: 60,
            periods,
            created_at: policy.created_at,
        };
        let mut high = alarm("High", "GreaterThanThreshold", target, 3);
        // Other metrics may be published only once a minute.
        if tracking.predefined_metric_specification.is_some() {
            high.watch_each_sample(builtin::sample_seconds(state));
        }
        alarms.push(high);
        if tracking.disable_scale_in != Some(true) {
            alarms.push(alarm("Low", "LessThanThreshold", target * 9.0 / 10.0, 15));
        }
    }
    Ok(alarms)
}

/// Parses a policy ARN into an alarm action.
pub fn policy_of(arn: &str) -> Option<Action> {
    let (_, rest) = arn
        .strip_prefix("arn:aws:autoscaling:")?
        .split_once(":resource/ecs/")?;
    let (resource, policy) = rest.split_once(":policyName/")?;
    Some(Action::Scale {
        service: service_of(resource)?,
        policy: policy.to_owned(),
    })
}

impl ScalingPolicy {
    pub fn rule(&self) -> Result<Policy, String> {
        let Some(tracking) = &self.tracking else {
            return self
                .steps
                .clone()
                .unwrap_or_default()
                .rule()
                .map(Policy::Steps);
        };
        tracking.metric(&self.resource)?;
        let target = tracking
            .target_value
            .filter(|value| value.is_finite() && *value > 0.0);
        // A predefined metric is never late, so the warm-up of the added tasks is enough of a cooldown.
        let default_out = tracking
            .predefined_metric_specification
            .is_some()
            .then_some(0);
        Ok(Policy::Tracking(Tracking {
            target_value: target.ok_or("TargetValue must be a number above 0")?,
            scale_out_cooldown: cooldown(tracking.scale_out_cooldown.or(default_out))?,
            scale_in_cooldown: cooldown(tracking.scale_in_cooldown)?,
        }))
    }
}

fn cooldown(seconds: Option<i32>) -> Result<Duration, &'static str> {
    let seconds = u64::try_from(seconds.unwrap_or(DEFAULT_COOLDOWN));
    seconds
        .map(Duration::from_secs)
        .map_err(|_| "A cooldown must be 0 seconds or more")
}

impl TargetTrackingScalingPolicyConfiguration {
    fn metric(&self, resource: &str) -> Result<Metric, String> {
        match (&self.predefined_metric_specification, &self.customized_metric_specification) {
            (Some(predefined), None) => predefined.metric(resource),
            (None, Some(customized)) => customized.metric(),
            _ => Err("Target tracking needs either PredefinedMetricSpecification or CustomizedMetricSpecification".to_owned()),
        }
    }
}

impl PredefinedMetricSpecification {
    fn metric(&self, resource: &str) -> Result<Metric, String> {
        let metric =
            |namespace: &str, name: &str, statistic: &str, dimensions: [(&str, &str); 2]| Metric {
                namespace: namespace.to_owned(),
                name: name.to_owned(),
                dimensions: dimensions
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .into(),
                statistic: statistic.to_owned(),
            };
        let id = service_of(resource).ok_or("ResourceId must be service/CLUSTER/SERVICE")?;
        let service = [
            ("ClusterName", id.cluster.as_str()),
            ("ServiceName", id.service.as_str()),
        ];
        let kind = self.predefined_metric_type.as_deref().unwrap_or_default();
        match kind.trim_end_matches("HighResolution") {
            "ECSServiceAverageCPUUtilization" => {
                Ok(metric("AWS/ECS", "CPUUtilization", "Average", service))
            }
            "ECSServiceAverageMemoryUtilization" => {
                Ok(metric("AWS/ECS", "MemoryUtilization", "Average", service))
            }
            "ALBRequestCountPerTarget" => {
                let label = self.resource_label.as_deref().unwrap_or_default();
                let at = label.find("/targetgroup/");
                let at = at.ok_or("ALBRequestCountPerTarget needs the ResourceLabel app/NAME/ID/targetgroup/NAME/ID")?;
                let group = [
                    ("LoadBalancer", &label[..at]),
                    ("TargetGroup", &label[at + 1..]),
                ];
                Ok(metric(
                    "AWS/ApplicationELB",
                    "RequestCountPerTarget",
                    "Sum",
                    group,
                ))
            }
            _ => Err(format!(
                "PredefinedMetricType must be ECSServiceAverageCPUUtilization, ECSServiceAverageMemoryUtilization or ALBRequestCountPerTarget, not '{kind}'"
            )),
        }
    }
}

impl CustomizedMetricSpecification {
    fn metric(&self) -> Result<Metric, String> {
        let Self {
            namespace: Some(namespace),
            metric_name: Some(name),
            statistic: Some(statistic),
            dimensions,
            ..
        } = self.clone()
        else {
            return Err(
                "CustomizedMetricSpecification needs Namespace, MetricName and Statistic"
                    .to_owned(),
            );
        };
        statistic.parse::<Statistic>()?;
        let dimensions: Option<_> = dimensions
            .into_iter()
            .flatten()
            .map(|dimension| dimension.name.zip(dimension.value))
            .collect();
        let dimensions = dimensions.ok_or("A dimension needs Name and Value")?;
        Ok(Metric {
            namespace,
            name,
            dimensions,
            statistic,
        })
    }
}

impl StepScalingPolicyConfiguration {
    fn rule(self) -> Result<Steps, String> {
        let least = u32::try_from(self.min_adjustment_magnitude.unwrap_or(0));
        let least = least.map_err(|_| "MinAdjustmentMagnitude must be 0 or more")?;
        let adjustment = match self.adjustment_type.as_deref() {
            Some("ChangeInCapacity") | None => Adjustment::Change,
            Some("ExactCapacity") => Adjustment::Exact,
            Some("PercentChangeInCapacity") => Adjustment::Percent { least },
            Some(other) => {
                return Err(format!(
                    "AdjustmentType must be ChangeInCapacity, ExactCapacity or PercentChangeInCapacity, not '{other}'"
                ));
            }
        };
        let mut steps = Vec::new();
        for step in self.step_adjustments.into_iter().flatten() {
            let amount = step
                .scaling_adjustment
                .filter(|amount| *amount >= 0 || adjustment != Adjustment::Exact);
            steps.push(Step {
                lower: step
                    .metric_interval_lower_bound
                    .unwrap_or(f64::NEG_INFINITY),
                upper: step.metric_interval_upper_bound.unwrap_or(f64::INFINITY),
                amount: amount.ok_or(
                    "A step needs a ScalingAdjustment, which for ExactCapacity is 0 or more",
                )?,
            });
        }
        if !(1..=MAX_STEPS).contains(&steps.len()) {
            return Err(format!("StepAdjustments must have 1 to {MAX_STEPS} steps"));
        }
        steps.sort_by(|one, other| one.lower.total_cmp(&other.lower));
        let adjoin = steps.windows(2).all(|pair| pair[0].upper == pair[1].lower);
        if !adjoin || !steps.iter().all(|step| step.lower < step.upper) {
            return Err(
                "The intervals of StepAdjustments must not be empty, overlap or leave a gap"
                    .to_owned(),
            );
        }
        Ok(Steps {
            adjustment,
            steps,
            cooldown: cooldown(self.cooldown)?,
        })
    }
}

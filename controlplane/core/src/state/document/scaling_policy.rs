//! Scaling policies, as clients write them.

use serde::{Deserialize, Serialize};

use super::scalable_target::NAMESPACE;
use crate::arn::name_id;
use crate::{ClusterState, Timestamp};

/// Declares a struct whose fields are all optional, and omitted when absent.
macro_rules! members {
    ($(#[doc = $doc:literal])* $name:ident { $($member:ident: $kind:ty),+ $(,)? }) => {
        $(#[doc = $doc])*
        #[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
        #[serde(rename_all = "PascalCase", default)]
        pub struct $name {
            $(#[serde(skip_serializing_if = "Option::is_none")]
            pub $member: Option<$kind>,)+
        }
    };
}

members! {
    PredefinedMetricSpecification {
        predefined_metric_type: String,
        resource_label: String,
    }
}
members! {
    MetricDimension { name: String, value: String }
}
members! {
    CustomizedMetricSpecification {
        metric_name: String,
        namespace: String,
        dimensions: Vec<MetricDimension>,
        statistic: String,
        unit: String,
    }
}
members! {
    TargetTrackingScalingPolicyConfiguration {
        target_value: f64,
        predefined_metric_specification: PredefinedMetricSpecification,
        customized_metric_specification: CustomizedMetricSpecification,
        scale_out_cooldown: i32,
        scale_in_cooldown: i32,
        disable_scale_in: bool,
    }
}
members! {
    StepAdjustment {
        metric_interval_lower_bound: f64,
        metric_interval_upper_bound: f64,
        scaling_adjustment: i32,
    }
}
members! {
    StepScalingPolicyConfiguration {
        adjustment_type: String,
        step_adjustments: Vec<StepAdjustment>,
        min_adjustment_magnitude: i32,
        cooldown: i32,
        metric_aggregation_type: String,
    }
}

/// A stored scaling policy.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScalingPolicy {
    pub name: String,
    pub resource: String,
    pub kind: String,
    pub tracking: Option<TargetTrackingScalingPolicyConfiguration>,
    pub steps: Option<StepScalingPolicyConfiguration>,
    pub created_at: Timestamp,
}

/// Returns a policy's storage key, scoped to its target. Resource IDs never contain spaces.
pub fn key(resource: &str, name: &str) -> String {
    format!("{resource} {name}")
}

pub fn arn(state: &ClusterState, policy: &ScalingPolicy) -> String {
    let (resource, name) = (&policy.resource, &policy.name);
    let id = name_id(&key(resource, name));
    let id = format!("scalingPolicy:{id}:resource/{NAMESPACE}/{resource}:policyName/{name}");
    state.arns().of("autoscaling", &id)
}

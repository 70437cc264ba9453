//! EC2 Auto Scaling. Groups and launch configurations are stored, and launch no instances.

mod group;
mod launch_configuration;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::compute::Settings;
use serde_json::Value;

use super::ec2::launch_template::check_field_names;
use crate::api::operations;
use crate::error::ApiError;

operations! {
    [aws(AutoScaling)] {
        CreateAutoScalingGroup: group::create, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeAutoScalingGroups: group::describe, read(Global(Viewer));
        UpdateAutoScalingGroup: group::update, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeScalingActivities: group::activities, read(Global(Viewer));
        EnableMetricsCollection: group::enable_metrics, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DisableMetricsCollection: group::disable_metrics, write(Global(Operator)).on(&[on::auto_scaling_group]);
        CreateOrUpdateTags: group::add_tags, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DeleteTags: group::remove_tags, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DeleteAutoScalingGroup: group::delete, write(Global(Operator)).on(&[on::auto_scaling_group]);
        CreateLaunchConfiguration: launch_configuration::create, write(Global(Operator)).on(&[on::launch_configuration]);
        // User data often contains credentials.
        DescribeLaunchConfigurations: launch_configuration::describe, read(Global(Operator));
        DeleteLaunchConfiguration: launch_configuration::delete, write(Global(Operator)).on(&[on::launch_configuration]);
    }
}

pub(in crate::api) fn arn(state: &ClusterState, kind: &str, name: &str) -> String {
    state.arns().of(
        "autoscaling",
        &format!("{kind}:{}:{kind}Name/{name}", name_id(name)),
    )
}

/// Returns the fields that a request has set.
fn settings(request: &Value) -> Result<Settings, ApiError> {
    check_field_names(request)?;
    let fields = request
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(_, value)| !value.is_null());
    Ok(fields
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect())
}

/// Adds stored settings to a description, in place of its defaults.
fn with_settings(mut description: Value, settings: Settings) -> Value {
    for (name, value) in settings {
        description[name] = value;
    }
    description
}

//! Launch configurations, which older projects use instead of launch templates.

use roadstead_core::Rejection;
use roadstead_core::state::document::compute::LaunchConfiguration;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{arn, settings, with_settings};
use crate::api::Api;
use crate::clock;
use crate::convert::date;
use crate::convert::dns::require;
use crate::error::{ApiError, fault};
use crate::store::document;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ConfigurationRequest {
    launch_configuration_name: String,
    image_id: Option<String>,
    instance_type: Option<String>,
    key_name: Option<String>,
    security_groups: Vec<String>,
    user_data: Option<String>,
    iam_instance_profile: Option<String>,
    spot_price: Option<String>,
    ebs_optimized: bool,
    associate_public_ip_address: Option<bool>,
    block_device_mappings: Vec<Value>,
    instance_monitoring: Option<Value>,
    metadata_options: Option<Value>,
}

pub(super) async fn create(api: &Api, request: ConfigurationRequest) -> Result<Value, ApiError> {
    let name = &request.launch_configuration_name;
    require(
        (1..=255).contains(&name.len()),
        "LaunchConfigurationName must have 1 to 255 characters.",
    )?;
    document::change(api, name, |_, stored| match stored {
        Some(_) => Err(fault(
            "AlreadyExists",
            format!("The launch configuration {name} already exists"),
        )),
        None => Ok(Some(LaunchConfiguration {
            name: name.clone(),
            settings: settings(&json!(request))?,
            created_at: clock::now(),
        })),
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeLaunchConfigurationsRequest {
    launch_configuration_names: Vec<String>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLaunchConfigurationsRequest,
) -> Result<Value, ApiError> {
    let (state, names) = (api.read().await?, request.launch_configuration_names);
    let all = document::readable::<LaunchConfiguration>(&state).into_iter();
    let descriptions = all
        .filter(|stored| names.is_empty() || names.contains(&stored.name))
        .map(|stored| {
            let arn = arn(&state, "launchConfiguration", &stored.name);
            with_settings(
                json!({"LaunchConfigurationARN": arn, "CreatedTime": date(stored.created_at)}),
                stored.settings,
            )
        });
    Ok(json!({"LaunchConfigurations": Vec::from_iter(descriptions)}))
}

pub(super) async fn delete(api: &Api, request: ConfigurationRequest) -> Result<Value, ApiError> {
    let name = &request.launch_configuration_name;
    document::change::<LaunchConfiguration>(api, name, |_, stored| {
        stored.ok_or_else(|| {
            Rejection::validation(format!("Launch configuration {name} not found"))
        })?;
        Ok(None)
    })
    .await?;
    Ok(json!({}))
}

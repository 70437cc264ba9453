//! Launch configurations, which older projects use instead of launch templates.

use roadstead_core::state::document::compute::LaunchConfiguration;
use serde_json::{Value, json};

use super::arn;
use crate::api::Api;
use crate::api::aws::ec2::stored::{self, stored_requests, with_settings};
use crate::clock;
use crate::convert::date;
use crate::convert::dns::require;
use crate::error::ApiError;
use crate::store::document;

stored_requests! {
    ConfigurationRequest {
        Text: LaunchConfigurationName ImageId InstanceType KeyName UserData IamInstanceProfile SpotPrice KernelId RamdiskId
            PlacementTenancy ClassicLinkVPCId;
        Texts: SecurityGroups ClassicLinkVPCSecurityGroups;
        Flag: EbsOptimized AssociatePublicIpAddress;
        Object: InstanceMonitoring MetadataOptions;
        Objects: BlockDeviceMappings;
    }
    DescribeLaunchConfigurationsRequest { Texts: LaunchConfigurationNames; Number: MaxRecords; }
}

pub(super) async fn create(api: &Api, request: ConfigurationRequest) -> Result<Value, ApiError> {
    let name = request.0.text("LaunchConfigurationName");
    require(
        (1..=255).contains(&name.len()),
        "LaunchConfigurationName must have 1 to 255 characters.",
    )?;
    let configuration = LaunchConfiguration {
        name: name.to_owned(),
        settings: request.0.0.clone(),
        created_at: clock::now(),
    };
    let text = format!("The launch configuration {name} already exists");
    document::create(api, name, &configuration, "AlreadyExists", &text).await?;
    Ok(json!({}))
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLaunchConfigurationsRequest,
) -> Result<Value, ApiError> {
    let (state, names) = (
        api.read().await?,
        request.0.list("LaunchConfigurationNames"),
    );
    let all = document::readable::<LaunchConfiguration>(&state).into_iter();
    let descriptions = all
        .filter(|stored| names.is_empty() || names.contains(&json!(stored.name)))
        .map(|stored| {
            let arn = arn(&state, "launchConfiguration", &stored.name);
            with_settings(
                json!({"LaunchConfigurationARN": arn, "CreatedTime": date(stored.created_at), "EbsOptimized": false, "SecurityGroups": [], "BlockDeviceMappings": []}),
                stored.settings.into(),
            )
        });
    Ok(json!({"LaunchConfigurations": Vec::from_iter(descriptions)}))
}

pub(super) async fn delete(api: &Api, request: ConfigurationRequest) -> Result<Value, ApiError> {
    let name = request.0.text("LaunchConfigurationName");
    let text = format!("Launch configuration {name} not found");
    document::delete::<LaunchConfiguration>(api, name, "ValidationError", &text).await?;
    Ok(json!({}))
}

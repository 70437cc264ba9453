//! CodeDeploy's applications and deployment groups, for ECS.

use serde_json::json;

use super::tags::{Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress};

const TAGS: Tags = style(
    "codedeploy:TagResource",
    "codedeploy:UntagResource",
    |change| json!({"ResourceArn": change.attribute("Arn")}),
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::CodeDeploy::Application",
        properties: properties! { Replacing: ApplicationName, ComputePlatform; },
        tags: Some(TAGS),
        put: |change| {
            change.name("ApplicationName", 100);
            let resource = format!("application:{}", change.id);
            change.set("Arn", change.arn("codedeploy", &resource));
            if change.is_new() {
                change.send("codedeploy:CreateApplication", change.new.except(&["Tags"]))?;
            }
            Ok(())
        },
        delete: |change| change.send_id("codedeploy:DeleteApplication", "applicationName"),
        ..BASE
    },
    ResourceType {
        name: "AWS::CodeDeploy::DeploymentGroup",
        properties: properties! {
            Replacing: ApplicationName, DeploymentGroupName;
            Updatable: ServiceRoleArn, ECSServices, LoadBalancerInfo, BlueGreenDeploymentConfiguration,
                DeploymentStyle = {"DeploymentType": "BLUE_GREEN", "DeploymentOption": "WITH_TRAFFIC_CONTROL"},
                DeploymentConfigName = "CodeDeployDefault.ECSAllAtOnce", AlarmConfiguration = {}, AutoRollbackConfiguration = {},
                TriggerConfigurations = [];
        },
        scope: &["ApplicationName"],
        tags: Some(TAGS),
        put: put_group,
        delete: |change| {
            let request = json!({"applicationName": change["ApplicationName"], "deploymentGroupName": change.id});
            change.send("codedeploy:DeleteDeploymentGroup", request)
        },
        ..BASE
    },
];

fn put_group(change: &mut Change<'_>) -> Progress {
    change.name("DeploymentGroupName", 100);
    let resource = format!(
        "deploymentgroup:{}/{}",
        change.text("ApplicationName"),
        change.id
    );
    change.set("Arn", change.arn("codedeploy", &resource));

    let request = change
        .defaults
        .clone()
        .merged(&change.new)
        .except(&["Tags"]);
    if change.is_new() {
        return change.send("codedeploy:CreateDeploymentGroup", request);
    }
    let request = request.renamed("DeploymentGroupName", "currentDeploymentGroupName");
    change.send("codedeploy:UpdateDeploymentGroup", request)
}

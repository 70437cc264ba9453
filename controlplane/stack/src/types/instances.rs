//! Auto Scaling groups and their launch settings, which are only stored.

use serde_json::json;

use super::tags::{EC2, Tags};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, without};
use crate::value::{at, items, text};

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::AutoScaling::AutoScalingGroup",
        properties: properties! {
            Replacing: AutoScalingGroupName;
            Updatable: MinSize, MaxSize, DesiredCapacity, Cooldown = 300, LaunchConfigurationName, LaunchTemplate, MixedInstancesPolicy,
                VPCZoneIdentifier, AvailabilityZones, HealthCheckType = "EC2", HealthCheckGracePeriod = 0,
                NewInstancesProtectedFromScaleIn = false, CapacityRebalance = false, MaxInstanceLifetime = 0,
                TerminationPolicies = ["Default"], MetricsCollection, NotificationConfigurations, Tags;
        },
        attributes: &["AutoScalingGroupARN"],
        put: put_group,
        delete: |change| {
            let request = json!({"AutoScalingGroupName": change.id, "ForceDelete": true});
            change.send("autoscaling:DeleteAutoScalingGroup", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::LaunchConfiguration",
        properties: properties! {
            Replacing: LaunchConfigurationName, ImageId, InstanceType, IamInstanceProfile, KeyName, SecurityGroups, UserData,
                AssociatePublicIpAddress, BlockDeviceMappings, EbsOptimized = false, InstanceMonitoring = true, MetadataOptions, SpotPrice;
        },
        put: |change| {
            change.name("LaunchConfigurationName", 255);
            let mut request = change.new.clone();
            request["InstanceMonitoring"] = json!({"Enabled": change.new["InstanceMonitoring"]});
            change.send("autoscaling:CreateLaunchConfiguration", request)
        },
        delete: |change| {
            change.send_id(
                "autoscaling:DeleteLaunchConfiguration",
                "LaunchConfigurationName",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::LifecycleHook",
        properties: properties! {
            Replacing: AutoScalingGroupName, LifecycleHookName;
            Updatable: LifecycleTransition, DefaultResult = "ABANDON", HeartbeatTimeout = 3600, NotificationMetadata, NotificationTargetARN,
                RoleARN;
        },
        put: |change| {
            change.name("LifecycleHookName", 255);
            change.set("Name", change.text("LifecycleHookName"));
            change.join_id(&["AutoScalingGroupName", "LifecycleHookName"]);
            change.send("autoscaling:PutLifecycleHook", change.new.clone())
        },
        delete: |change| {
            let request = json!({"AutoScalingGroupName": change["AutoScalingGroupName"], "LifecycleHookName": change.attribute("Name")});
            change.send("autoscaling:DeleteLifecycleHook", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::ScalingPolicy",
        properties: properties! {
            Replacing: AutoScalingGroupName;
            Updatable: PolicyType = "SimpleScaling", AdjustmentType, ScalingAdjustment, Cooldown, EstimatedInstanceWarmup,
                MetricAggregationType, MinAdjustmentMagnitude, StepAdjustments, TargetTrackingConfiguration;
        },
        attributes: &["PolicyName"],
        id_attribute: Some("Arn"),
        put: |change| {
            change.name("PolicyName", 255);
            change.set("PolicyName", change.text("PolicyName"));
            let policy = change.call("autoscaling:PutScalingPolicy", change.new.clone())?;
            change.take_id(&policy, "PolicyARN")
        },
        delete: |change| {
            let request = json!({"AutoScalingGroupName": change["AutoScalingGroupName"], "PolicyName": change.attribute("PolicyName")});
            change.send("autoscaling:DeletePolicy", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::LaunchTemplate",
        properties: properties! {
            Replacing: LaunchTemplateName;
            Updatable: LaunchTemplateData, VersionDescription, TagSpecifications;
        },
        attributes: &["LatestVersionNumber", "DefaultVersionNumber"],
        id_attribute: Some("LaunchTemplateId"),
        put: put_template,
        delete: |change| change.send_id("ec2:DeleteLaunchTemplate", "LaunchTemplateId"),
        ..BASE
    },
];

fn put_group(change: &mut Change<'_>) -> Progress {
    const DESCRIBE: &str = "autoscaling:DescribeAutoScalingGroups";
    change.name("AutoScalingGroupName", 255);
    let names = json!({"AutoScalingGroupNames": [change.id]});

    // A group has no instances, so it has no metrics or notifications about them.
    let unsent = ["Tags", "MetricsCollection", "NotificationConfigurations"];
    let subnets = Vec::from_iter(items(&change["VPCZoneIdentifier"]).iter().filter_map(text));
    let mut request = change
        .defaults
        .clone()
        .merged(&change.new.except(&unsent))
        .renamed("Cooldown", "DefaultCooldown")
        .with_default("AvailabilityZones", "")
        .with("VPCZoneIdentifier", subnets.join(","));

    if change.is_new() {
        change.send("autoscaling:CreateAutoScalingGroup", request)?;
        let response = change.call(DESCRIBE, names)?;
        let arn = at(&response, "AutoScalingGroups.0.AutoScalingGroupARN");
        change.set("AutoScalingGroupARN", arn);
    } else {
        let response = change.call(DESCRIBE, names)?;
        let live = at(&response, "AutoScalingGroups.0.DesiredCapacity");
        request["DesiredCapacity"] = change.overwrite("DesiredCapacity", live);
        change.send("autoscaling:UpdateAutoScalingGroup", request)?;
    }

    let [old, new] = [&change.old, &change.new].map(|group| {
        let tags = items(&group["Tags"]).iter().cloned();
        Vec::from_iter(tags.map(|tag| tag.with("ResourceId", &change.id)))
    });
    let (removed, added) = (without(&old, &new), without(&new, &old));
    change.send_list("autoscaling:DeleteTags", &json!({}), "Tags", &removed)?;
    change.send_list("autoscaling:CreateOrUpdateTags", &json!({}), "Tags", &added)
}

fn put_template(change: &mut Change<'_>) -> Progress {
    const VERSION: &[&str] = &["LaunchTemplateData", "VersionDescription"];
    change.name("LaunchTemplateName", 128);

    if change.is_new() {
        let request = change.new.except(&["TagSpecifications"]);
        let id = "launchTemplate.launchTemplateId";
        change.create("ec2:CreateLaunchTemplate", request, id)?;
        change.set("LatestVersionNumber", "1");
        change.set("DefaultVersionNumber", "1");
    }
    if change.updated(VERSION) {
        let request = change.values(VERSION).with("LaunchTemplateId", &change.id);
        let created = change.call("ec2:CreateLaunchTemplateVersion", request)?;
        let number = at(&created, "launchTemplateVersion.versionNumber");
        change.set("LatestVersionNumber", text(number));
    }

    // The only resource type that a specification can name is the template itself.
    let tags = Tags {
        property: "TagSpecifications.0.Tags",
        ..EC2
    };
    tags.sync(change)
}

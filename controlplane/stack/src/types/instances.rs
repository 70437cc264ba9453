//! Auto Scaling groups and their launch settings, which are only stored.

use serde_json::{Value, json};

use super::{BASE, ResourceType};
use crate::change::{Change, Progress, without};
use crate::value::{at, items, text};

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::AutoScaling::AutoScalingGroup",
        fixed: "AutoScalingGroupName",
        mutable: "MinSize MaxSize DesiredCapacity Cooldown LaunchConfigurationName LaunchTemplate MixedInstancesPolicy VPCZoneIdentifier \
            AvailabilityZones HealthCheckType HealthCheckGracePeriod NewInstancesProtectedFromScaleIn CapacityRebalance \
            MaxInstanceLifetime TerminationPolicies Tags",
        attributes: "AutoScalingGroupARN",
        put: put_group,
        delete: |change| {
            change.send(
                "autoscaling:DeleteAutoScalingGroup",
                "AutoScalingGroupName=$ ForceDelete='true",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::LaunchConfiguration",
        fixed: "LaunchConfigurationName ImageId InstanceType IamInstanceProfile KeyName SecurityGroups UserData AssociatePublicIpAddress \
            BlockDeviceMappings EbsOptimized InstanceMonitoring MetadataOptions SpotPrice",
        put: |change| {
            change.name("LaunchConfigurationName", 255);
            change.send(
                "autoscaling:CreateLaunchConfiguration",
                "* -InstanceMonitoring InstanceMonitoring.Enabled=InstanceMonitoring",
            )
        },
        delete: |change| {
            change.send(
                "autoscaling:DeleteLaunchConfiguration",
                "LaunchConfigurationName=$",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::LifecycleHook",
        fixed: "AutoScalingGroupName LifecycleHookName",
        mutable: "LifecycleTransition DefaultResult HeartbeatTimeout NotificationMetadata NotificationTargetARN RoleARN",
        put: |change| {
            change.name("LifecycleHookName", 255);
            change.set("Name", change.text("LifecycleHookName"));
            change.id = super::vpc::join(change, "AutoScalingGroupName LifecycleHookName");
            change.send("autoscaling:PutLifecycleHook", "*")
        },
        delete: |change| {
            change.send(
                "autoscaling:DeleteLifecycleHook",
                "AutoScalingGroupName LifecycleHookName=$Name",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::AutoScaling::ScalingPolicy",
        fixed: "AutoScalingGroupName",
        mutable: "PolicyType AdjustmentType ScalingAdjustment Cooldown EstimatedInstanceWarmup MetricAggregationType StepAdjustments \
            TargetTrackingConfiguration",
        attributes: "Arn=$ PolicyName",
        put: |change| {
            change.name("PolicyName", 255);
            change.set("PolicyName", change.text("PolicyName"));
            let policy = change.call("autoscaling:PutScalingPolicy", "*")?;
            change.take_id(&policy, "PolicyARN")
        },
        delete: |change| {
            change.send(
                "autoscaling:DeletePolicy",
                "AutoScalingGroupName PolicyName=$PolicyName",
            )
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::EC2::LaunchTemplate",
        fixed: "LaunchTemplateName TagSpecifications",
        mutable: "LaunchTemplateData VersionDescription",
        attributes: "LaunchTemplateId=$ LatestVersionNumber DefaultVersionNumber",
        put: put_template,
        delete: |change| change.send("ec2:DeleteLaunchTemplate", "LaunchTemplateId=$"),
        ..BASE
    },
];

fn put_group(change: &mut Change<'_>) -> Progress {
    change.name("AutoScalingGroupName", 255);
    let subnets = Vec::from_iter(
        items(&change.new["VPCZoneIdentifier"])
            .iter()
            .filter_map(text),
    )
    .join(",");
    let defaults = "DefaultCooldown=Cooldown|300 HealthCheckType|EC2 HealthCheckGracePeriod|0 NewInstancesProtectedFromScaleIn|false \
        AvailabilityZones| CapacityRebalance|false MaxInstanceLifetime|0 TerminationPolicies[]='Default TerminationPolicies";
    let action = if change.is_new() {
        "autoscaling:CreateAutoScalingGroup"
    } else {
        "autoscaling:UpdateAutoScalingGroup"
    };
    change.call_with(
        action,
        &format!("* -Tags -Cooldown {defaults}"),
        json!({"VPCZoneIdentifier": subnets}),
    )?;

    let groups = change.call(
        "autoscaling:DescribeAutoScalingGroups",
        "AutoScalingGroupNames[]=$",
    )?;
    change.keep(
        &groups,
        "AutoScalingGroupARN=AutoScalingGroups.0.AutoScalingGroupARN",
    );

    let tags = |group: &Value| {
        Vec::from_iter(
            items(&group["Tags"])
                .iter()
                .map(|tag| change.request("* ResourceId=$", tag)),
        )
    };
    let (old, new) = (tags(&change.old), tags(&change.new));
    for (action, tags) in [
        ("autoscaling:DeleteTags", without(&old, &new)),
        ("autoscaling:CreateOrUpdateTags", without(&new, &old)),
    ] {
        if !tags.is_empty() {
            change.call_with(action, "", json!({"Tags": tags}))?;
        }
    }
    Ok(())
}

fn put_template(change: &mut Change<'_>) -> Progress {
    change.name("LaunchTemplateName", 128);
    let version = if change.is_new() {
        let specifications = items(&change.new["TagSpecifications"]).iter();
        let specifications = Vec::from_iter(
            specifications.map(|entry| change.request("ResourceType Tag=Tags", entry)),
        );
        let template = change.call_with(
            "ec2:CreateLaunchTemplate",
            "* -TagSpecifications",
            json!({"TagSpecification": specifications}),
        )?;
        change.take_id(&template, "launchTemplate.launchTemplateId")?;
        Value::from(1)
    } else {
        let created = change.call(
            "ec2:CreateLaunchTemplateVersion",
            "LaunchTemplateId=$ LaunchTemplateData VersionDescription",
        )?;
        at(&created, "launchTemplateVersion.versionNumber").clone()
    };

    change.set("LatestVersionNumber", version.to_string());
    change.set("DefaultVersionNumber", "1");
    Ok(())
}

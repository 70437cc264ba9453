//! ECS's clusters, capacity providers and task definitions.

use serde_json::json;

use super::tags::{Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress};
use crate::value::at;

const TAG: &str = "ecs:TagResource";
const UNTAG: &str = "ecs:UntagResource";
const TAGS_BY_ARN: Tags = style(
    TAG,
    UNTAG,
    |change| json!({"resourceArn": change.attribute("Arn")}),
);
pub(super) const TAGS_BY_ID: Tags = style(TAG, UNTAG, |change| json!({"resourceArn": change.id}));

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ECS::Cluster",
        properties: properties! {
            Replacing: ClusterName;
            Updatable: ClusterSettings = [{"Name": "containerInsights", "Value": "disabled"}], Configuration = {},
                ServiceConnectDefaults = {}, CapacityProviders, DefaultCapacityProviderStrategy;
        },
        attributes: &["Arn"],
        tags: Some(TAGS_BY_ARN),
        put: put_cluster,
        delete: |change| change.send_id("ecs:DeleteCluster", "cluster"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::ClusterCapacityProviderAssociations",
        properties: properties! {
            Replacing: Cluster;
            Updatable: CapacityProviders, DefaultCapacityProviderStrategy;
        },
        put: |change| {
            change.id = change.text("Cluster");
            change.send("ecs:PutClusterCapacityProviders", change.new.clone())
        },
        delete: |change| change.send_id("ecs:PutClusterCapacityProviders", "cluster"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::CapacityProvider",
        properties: properties! {
            Replacing: Name, AutoScalingGroupProvider.AutoScalingGroupArn;
            Updatable: AutoScalingGroupProvider;
        },
        tags: Some(TAGS_BY_ARN),
        put: put_capacity_provider,
        delete: |change| change.send_id("ecs:DeleteCapacityProvider", "capacityProvider"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::TaskDefinition",
        properties: properties! {
            Replacing: Family, ContainerDefinitions, Cpu, Memory, NetworkMode = "bridge", RequiresCompatibilities, ExecutionRoleArn,
                TaskRoleArn, Volumes, PlacementConstraints, RuntimePlatform, EphemeralStorage, IpcMode, PidMode;
        },
        id_attribute: Some("TaskDefinitionArn"),
        tags: Some(TAGS_BY_ID),
        put: put_task_definition,
        delete: |change| change.send_id("ecs:DeregisterTaskDefinition", "taskDefinition"),
        ..BASE
    },
];

fn put_cluster(change: &mut Change<'_>) -> Progress {
    const SETTINGS: &[&str] = &["ClusterSettings", "Configuration", "ServiceConnectDefaults"];
    const PROVIDERS: &[&str] = &["CapacityProviders", "DefaultCapacityProviderStrategy"];

    change.name("ClusterName", 255);
    let clusters = json!({"clusters": [change.id]});
    change.require_absent("ecs:DescribeClusters", clusters, "clusters.0.status")?;
    let request = change
        .new
        .except(&["Tags"])
        .renamed("ClusterSettings", "settings");
    let created = change.create("ecs:CreateCluster", request, "cluster.clusterName")?;
    change.set("Arn", at(&created, "cluster.clusterArn"));

    if change.updated(SETTINGS) {
        let request = change
            .values(SETTINGS)
            .renamed("ClusterSettings", "settings");
        change.send("ecs:UpdateCluster", request.with("cluster", &change.id))?;
    }
    if change.updated(PROVIDERS) {
        let request = change.values(PROVIDERS).with("cluster", &change.id);
        change.send("ecs:PutClusterCapacityProviders", request)?;
    }
    Ok(())
}

fn put_capacity_provider(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    let request = change.new.except(&["Tags"]);
    let created = change.create(
        "ecs:CreateCapacityProvider",
        request,
        "capacityProvider.name",
    )?;
    change.set("Arn", at(&created, "capacityProvider.capacityProviderArn"));

    if change.updated(&["AutoScalingGroupProvider"]) {
        let settings = change["AutoScalingGroupProvider"]
            .except(&["AutoScalingGroupArn"])
            .with_default("ManagedScaling", json!({"Status": "DISABLED"}))
            .with_default("ManagedTerminationProtection", "DISABLED")
            .with_default("ManagedDraining", "ENABLED");
        let request = json!({"Name": change.id, "AutoScalingGroupProvider": settings});
        change.send("ecs:UpdateCapacityProvider", request)?;
    }
    Ok(())
}

fn put_task_definition(change: &mut Change<'_>) -> Progress {
    // A replacement stays in the family.
    let (stack, name) = (&change.context.place.stack_name, change.context.logical_id);
    let family = format!("{stack:.100}-{name:.150}");

    let request = change.new.except(&["Tags"]).with_default("Family", family);
    let id = "taskDefinition.taskDefinitionArn";
    change.create("ecs:RegisterTaskDefinition", request, id)?;
    Ok(())
}

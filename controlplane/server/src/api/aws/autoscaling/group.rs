//! Auto Scaling groups.

use std::collections::BTreeSet;

use roadstead_core::state::document::compute::{AutoScalingGroup, GroupTag};
use roadstead_core::{ClusterState, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{arn, settings, with_settings};
use crate::api::Api;
use crate::api::aws::ec2::launch_template;
use crate::clock;
use crate::convert::date;
use crate::convert::dns::require;
use crate::error::{ApiError, fault};
use crate::store::document;

/// A group has exactly one of these.
const LAUNCH_SOURCES: [&str; 3] = [
    "LaunchConfigurationName",
    "LaunchTemplate",
    "MixedInstancesPolicy",
];

/// The fields that are serialised become the group's uninterpreted settings.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GroupRequest {
    auto_scaling_group_name: String,
    #[serde(skip_serializing)]
    min_size: Option<u32>,
    #[serde(skip_serializing)]
    max_size: Option<u32>,
    #[serde(skip_serializing)]
    desired_capacity: Option<u32>,
    #[serde(skip_serializing)]
    tags: Vec<Tag>,
    launch_configuration_name: Option<String>,
    launch_template: Option<TemplateReference>,
    mixed_instances_policy: Option<Value>,
    #[serde(rename = "VPCZoneIdentifier")]
    subnets: Option<String>,
    availability_zones: Option<Vec<String>>,
    #[serde(rename = "TargetGroupARNs")]
    target_groups: Option<Vec<String>>,
    default_cooldown: Option<u32>,
    default_instance_warmup: Option<u32>,
    health_check_type: Option<String>,
    health_check_grace_period: Option<u32>,
    termination_policies: Option<Vec<String>>,
    new_instances_protected_from_scale_in: Option<bool>,
    capacity_rebalance: Option<bool>,
    max_instance_lifetime: Option<u32>,
    instance_maintenance_policy: Option<Value>,
    #[serde(rename = "ServiceLinkedRoleARN")]
    role: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TemplateReference {
    launch_template_id: Option<String>,
    launch_template_name: Option<String>,
    version: Option<String>,
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Tag {
    key: String,
    value: String,
    propagate_at_launch: bool,
    resource_id: String,
    resource_type: String,
}

impl GroupRequest {
    fn apply(mut self, state: &ClusterState, group: &mut AutoScalingGroup) -> Result<(), ApiError> {
        if let Some(TemplateReference {
            launch_template_id: id,
            launch_template_name: name,
            ..
        }) = &mut self.launch_template
        {
            let template = launch_template::find(state, id.as_deref(), name.as_deref())?;
            (*id, *name) = (Some(template.id), Some(template.name));
        }
        let (min, max) = (
            self.min_size.unwrap_or(group.min_size),
            self.max_size.unwrap_or(group.max_size),
        );
        let desired = self
            .desired_capacity
            .unwrap_or(group.desired_capacity.max(min).min(max));
        require(
            (min..=max).contains(&desired),
            "DesiredCapacity must be between MinSize and MaxSize.",
        )?;
        (group.min_size, group.max_size, group.desired_capacity) = (min, max, desired);
        let changed = settings(&json!(self))?;
        if LAUNCH_SOURCES
            .iter()
            .any(|source| changed.contains_key(*source))
        {
            group
                .settings
                .retain(|name, _| !LAUNCH_SOURCES.contains(&name.as_str()));
        }
        group.settings.extend(changed);
        self.tags.iter().for_each(|tag| put_tag(group, tag));
        Ok(())
    }
}

fn put_tag(group: &mut AutoScalingGroup, tag: &Tag) {
    group.tags.retain(|old| old.key != tag.key);
    group.tags.push(GroupTag {
        key: tag.key.clone(),
        value: tag.value.clone(),
        propagate: tag.propagate_at_launch,
    });
}

pub(super) async fn create(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    let name = &request.auto_scaling_group_name;
    require(
        (1..=255).contains(&name.len()),
        "AutoScalingGroupName must have 1 to 255 characters.",
    )?;
    document::change(api, name, |state, stored| {
        if stored.is_some() {
            return Err(fault(
                "AlreadyExists",
                format!("The Auto Scaling group {name} already exists"),
            ));
        }
        let mut group = AutoScalingGroup {
            name: name.clone(),
            created_at: clock::now(),
            ..AutoScalingGroup::default()
        };
        request.clone().apply(state, &mut group)?;
        Ok(Some(group))
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn update(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    change(api, &request.auto_scaling_group_name, |state, group| {
        request.clone().apply(state, group)
    })
    .await
}

fn find(state: &ClusterState, name: &str) -> Result<AutoScalingGroup, Rejection> {
    document::find(state, name)?
        .ok_or_else(|| Rejection::validation(format!("Auto Scaling group {name} not found")))
}

async fn change(
    api: &Api,
    name: &str,
    change: impl Fn(&ClusterState, &mut AutoScalingGroup) -> Result<(), ApiError> + Sync,
) -> Result<Value, ApiError> {
    document::change(api, name, |state, _| {
        let mut group = find(state, name)?;
        change(state, &mut group)?;
        Ok(Some(group))
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAutoScalingGroupsRequest {
    auto_scaling_group_names: Vec<String>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeAutoScalingGroupsRequest,
) -> Result<Value, ApiError> {
    let (state, names) = (api.read().await?, request.auto_scaling_group_names);
    let groups = document::readable::<AutoScalingGroup>(&state).into_iter();
    let groups = groups.filter(|group| names.is_empty() || names.contains(&group.name));
    Ok(json!({"AutoScalingGroups": Vec::from_iter(groups.map(|group| description(&state, group)))}))
}

fn description(state: &ClusterState, group: AutoScalingGroup) -> Value {
    // Terraform waits until a group has its capacity. The existing hosts run the group's tasks, so one entry stands for them.
    let has_capacity = group.desired_capacity > 0
        && state
            .container_instances
            .values()
            .any(|host| host.takes_tasks());
    let hosts = has_capacity.then(|| {
        json!({
            "InstanceId": "roadstead-hosts",
            "WeightedCapacity": group.desired_capacity.to_string(),
            "LifecycleState": "InService",
            "HealthStatus": "Healthy",
            "ProtectedFromScaleIn": false,
        })
    });
    let tags = group.tags.into_iter().map(|tag| Tag {
        key: tag.key,
        value: tag.value,
        propagate_at_launch: tag.propagate,
        resource_id: group.name.clone(),
        resource_type: "auto-scaling-group".to_owned(),
    });
    let description = json!({
        "AutoScalingGroupARN": arn(state, "autoScalingGroup", &group.name),
        "MinSize": group.min_size,
        "MaxSize": group.max_size,
        "DesiredCapacity": group.desired_capacity,
        "CreatedTime": date(group.created_at),
        "Instances": Vec::from_iter(hosts),
        "Tags": Vec::from_iter(tags),
        "DefaultCooldown": 300,
        "HealthCheckType": "EC2",
        "TerminationPolicies": ["Default"],
    });
    with_settings(description, group.settings)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct NamedGroupRequest {
    auto_scaling_group_name: String,
    /// A group has no instances that could block its deletion.
    #[serde(rename = "ForceDelete")]
    _force_delete: bool,
}

/// A group never scales. Terraform looks for failed activities while it waits for capacity.
pub(super) async fn activities(_: &Api, _: NamedGroupRequest) -> Result<Value, ApiError> {
    Ok(json!({"Activities": []}))
}

pub(super) async fn delete(api: &Api, request: NamedGroupRequest) -> Result<Value, ApiError> {
    let name = &request.auto_scaling_group_name;
    document::change::<AutoScalingGroup>(
        api,
        name,
        |state, _| Ok(find(state, name).map(|_| None)?),
    )
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct MetricsRequest {
    auto_scaling_group_name: String,
    metrics: BTreeSet<String>,
    granularity: Option<String>,
}

impl MetricsRequest {
    /// Returns the group's metrics that the request does not name. A request without names means all of them.
    fn other_metrics(&self, group: &AutoScalingGroup) -> Vec<Value> {
        let enabled = group
            .settings
            .get("EnabledMetrics")
            .and_then(Value::as_array)
            .into_iter()
            .flatten();
        enabled
            .filter(|entry| {
                !self.metrics.is_empty() && self.metrics.iter().all(|name| entry["Metric"] != *name)
            })
            .cloned()
            .collect()
    }
}

pub(super) async fn enable_metrics(api: &Api, request: MetricsRequest) -> Result<Value, ApiError> {
    require(!request.metrics.is_empty(), "List the metrics to enable.")?;
    change(api, &request.auto_scaling_group_name, |_, group| {
        let added = request
            .metrics
            .iter()
            .map(|name| json!({"Metric": name, "Granularity": request.granularity}));
        group.settings.insert(
            "EnabledMetrics".to_owned(),
            added.chain(request.other_metrics(group)).collect(),
        );
        Ok(())
    })
    .await
}

pub(super) async fn disable_metrics(api: &Api, request: MetricsRequest) -> Result<Value, ApiError> {
    change(api, &request.auto_scaling_group_name, |_, group| {
        group.settings.insert(
            "EnabledMetrics".to_owned(),
            request.other_metrics(group).into(),
        );
        Ok(())
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagsRequest {
    tags: Vec<Tag>,
}

pub(super) async fn add_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    change_tags(api, &request.tags, put_tag).await
}

pub(super) async fn remove_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    change_tags(api, &request.tags, |group, tag| {
        group.tags.retain(|old| old.key != tag.key);
    })
    .await
}

async fn change_tags(
    api: &Api,
    tags: &[Tag],
    apply: fn(&mut AutoScalingGroup, &Tag),
) -> Result<Value, ApiError> {
    let name = tags.first().map_or("", |tag| &tag.resource_id);
    require(
        tags.iter().all(|tag| tag.resource_id == name),
        "All tags of a request must be for one group.",
    )?;
    change(api, name, |_, group| {
        tags.iter().for_each(|tag| apply(group, tag));
        Ok(())
    })
    .await
}

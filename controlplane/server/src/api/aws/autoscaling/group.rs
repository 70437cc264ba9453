//! Auto Scaling groups.

use roadstead_core::state::document::compute::{AutoScalingGroup, GroupTag};
use roadstead_core::{ClusterState, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::arn;
use super::part::{ACTIONS, HOOKS, POLICIES};
use crate::api::Api;
use crate::api::aws::ec2::filter::{self, Filter, FilterPaths};
use crate::api::aws::ec2::launch_template;
use crate::api::aws::ec2::stored::{self, Fields, stored_requests, with_settings};
use crate::clock;
use crate::convert::date;
use crate::convert::dns::require;
use crate::convert::tag::{TagChange, TagPairs};
use crate::error::{ApiError, already_exists, not_found};
use crate::store::document;

/// A group has exactly one of these.
pub(super) const LAUNCH_SOURCES: [&str; 3] = [
    "LaunchConfigurationName",
    "LaunchTemplate",
    "MixedInstancesPolicy",
];

pub(super) const NAME: &str = "AutoScalingGroupName";

stored_requests! {
    GroupRequest {
        Text: AutoScalingGroupName LaunchConfigurationName VPCZoneIdentifier HealthCheckType ServiceLinkedRoleARN PlacementGroup
            Context DesiredCapacityType DeletionProtection;
        Texts: AvailabilityZones AvailabilityZoneIds TargetGroupARNs TerminationPolicies;
        Number: MinSize MaxSize DesiredCapacity DefaultCooldown DefaultInstanceWarmup HealthCheckGracePeriod MaxInstanceLifetime;
        Flag: NewInstancesProtectedFromScaleIn CapacityRebalance SkipZonalShiftValidation;
        Object: LaunchTemplate MixedInstancesPolicy InstanceMaintenancePolicy AvailabilityZoneDistribution
            AvailabilityZoneImpairmentPolicy CapacityReservationSpecification InstanceLifecyclePolicy;
        Objects: Tags TrafficSources LifecycleHookSpecificationList;
    }
    NamedGroupRequest { Text: AutoScalingGroupName; Flag: ForceDelete; Number: MaxRecords; }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Tag {
    key: String,
    value: String,
    propagate_at_launch: bool,
    resource_id: String,
    _resource_type: String,
}

pub(super) fn apply(
    request: &Fields,
    state: &ClusterState,
    group: &mut AutoScalingGroup,
) -> Result<(), ApiError> {
    let mut changes = Value::from(request.0.clone());
    if let Some(reference) = changes.get_mut("LaunchTemplate") {
        let (id, name) = ("LaunchTemplateId", "LaunchTemplateName");
        let template =
            launch_template::find(state, reference[id].as_str(), reference[name].as_str())?;
        (reference[id], reference[name]) = (template.id.into(), template.name.into());
    }
    let mut size = |name: &str, old: u32| {
        u32::try_from(changes[name].take().as_i64().unwrap_or(old.into()))
            .map_err(|_| Rejection::validation(format!("{name} must not be negative.")))
    };
    let min = size("MinSize", group.min_size)?;
    let max = size("MaxSize", group.max_size)?;
    let desired = size("DesiredCapacity", group.desired_capacity.max(min).min(max))?;
    require(
        (min..=max).contains(&desired),
        "DesiredCapacity must be between MinSize and MaxSize.",
    )?;
    (group.min_size, group.max_size, group.desired_capacity) = (min, max, desired);
    if LAUNCH_SOURCES.iter().any(|name| !changes[name].is_null()) {
        group
            .settings
            .retain(|name, _| !LAUNCH_SOURCES.contains(&name.as_str()));
    }
    let mut added = Vec::new();
    for tag in changes["Tags"].take().as_array().into_iter().flatten() {
        let text = |name: &str| tag[name].as_str().unwrap_or_default();
        let propagate = tag["PropagateAtLaunch"] == true || text("PropagateAtLaunch") == "true";
        added.push(GroupTag {
            key: text("Key").to_owned(),
            value: text("Value").to_owned(),
            propagate,
        });
    }
    put_tags(group, &added)?;
    changes[HOOKS.list] = changes["LifecycleHookSpecificationList"].take();
    changes["SkipZonalShiftValidation"].take();
    stored::update(&mut group.settings, changes);
    // -1 clears the warm-up time and the maintenance policy.
    group.settings.retain(|_, value| {
        *value != -1
            && value
                .get("MinHealthyPercentage")
                .is_none_or(|min| min != "-1")
    });
    Ok(())
}

fn pairs(tags: &[GroupTag]) -> TagPairs {
    let pair = |tag: &GroupTag| (tag.key.clone(), tag.value.clone());
    tags.iter().map(pair).collect()
}

fn put_tags(group: &mut AutoScalingGroup, added: &[GroupTag]) -> Result<(), ApiError> {
    // A group stores a flag with each tag, so the change of the pairs only checks the limits.
    TagChange::add(pairs(added)).apply(&mut pairs(&group.tags))?;
    group
        .tags
        .retain(|old| added.iter().all(|new| new.key != old.key));
    group.tags.extend_from_slice(added);
    Ok(())
}

pub(super) async fn create(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    let name = request.0.text(NAME);
    require(
        (1..=255).contains(&name.len()),
        "AutoScalingGroupName must have 1 to 255 characters.",
    )?;
    document::change(api, name, |state, stored| {
        if stored.is_some() {
            return Err(already_exists(
                "AlreadyExists",
                format!("The Auto Scaling group {name} already exists"),
            ));
        }
        let mut group = AutoScalingGroup {
            name: name.to_owned(),
            created_at: clock::now(),
            ..AutoScalingGroup::default()
        };
        apply(&request.0, state, &mut group)?;
        Ok(Some(group))
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn update(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    change(api, request.0.text(NAME), &|state, group| {
        apply(&request.0, state, group)
    })
    .await
}

pub(super) fn find(state: &ClusterState, name: &str) -> Result<AutoScalingGroup, ApiError> {
    document::find(state, name)?.ok_or_else(|| {
        not_found(
            "ValidationError",
            format!("Auto Scaling group {name} not found"),
        )
    })
}

pub(super) async fn change(
    api: &Api,
    name: &str,
    change: &(dyn Fn(&ClusterState, &mut AutoScalingGroup) -> Result<(), ApiError> + Sync),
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
    filters: Vec<Filter>,
    /// The response is always complete.
    _max_records: Option<i32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeAutoScalingGroupsRequest,
) -> Result<Value, ApiError> {
    let (state, names) = (api.read().await?, request.auto_scaling_group_names);
    let groups = document::readable::<AutoScalingGroup>(&state).into_iter();
    let mut descriptions = Vec::new();
    for group in groups.filter(|group| names.is_empty() || names.contains(&group.name)) {
        let tags = pairs(&group.tags);
        if filter::fits(&request.filters, |name| filter::of_tags(&tags, name))? {
            descriptions.push(description(&state, group));
        }
    }
    Ok(json!({"AutoScalingGroups": descriptions}))
}

pub(super) async fn describe_tags(
    api: &Api,
    request: DescribeAutoScalingGroupsRequest,
) -> Result<Value, ApiError> {
    const FILTERS: FilterPaths = &[
        ("auto-scaling-group", "ResourceId"),
        ("key", "Key"),
        ("value", "Value"),
        ("propagate-at-launch", "PropagateAtLaunch"),
    ];
    let groups = document::readable::<AutoScalingGroup>(&*api.read().await?);
    let all = groups.iter().flat_map(tags).collect();
    Ok(json!({"Tags": filter::select(all, &request.filters, FILTERS)?}))
}

fn tags(group: &AutoScalingGroup) -> Vec<Value> {
    Vec::from_iter(group.tags.iter().map(|tag| {
        json!({"Key": tag.key, "Value": tag.value, "PropagateAtLaunch": tag.propagate, "ResourceId": group.name, "ResourceType": "auto-scaling-group"})
    }))
}

fn description(state: &ClusterState, mut group: AutoScalingGroup) -> Value {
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
    for part in [POLICIES, ACTIONS, HOOKS] {
        group.settings.remove(part.list);
    }
    let description = json!({
        "AutoScalingGroupARN": arn(state, "autoScalingGroup", &group.name),
        "MinSize": group.min_size,
        "MaxSize": group.max_size,
        "DesiredCapacity": group.desired_capacity,
        "CreatedTime": date(group.created_at),
        "Instances": Vec::from_iter(hosts),
        "Tags": tags(&group),
        "DefaultCooldown": 300,
        "CapacityReservationSpecification": {"CapacityReservationPreference": "default"},
        "HealthCheckType": "EC2",
        "TerminationPolicies": ["Default"],
    });
    with_settings(description, group.settings.into())
}

/// A group never scales. Terraform looks for failed activities while it waits for capacity.
pub(super) async fn activities(_: &Api, _: NamedGroupRequest) -> Result<Value, ApiError> {
    Ok(json!({"Activities": []}))
}

pub(super) async fn delete(api: &Api, request: NamedGroupRequest) -> Result<Value, ApiError> {
    let name = request.0.text(NAME);
    document::change::<AutoScalingGroup>(api, name, |state, _| {
        let is_allowed = match Fields(find(state, name)?.settings).text("DeletionProtection") {
            "" | "none" => true,
            "prevent-force-deletion" => *request.0.get("ForceDelete") != true,
            _ => false,
        };
        require(
            is_allowed,
            "The group is protected. Set its DeletionProtection to none first.",
        )?;
        Ok(None)
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TagsRequest {
    tags: Vec<Tag>,
}

impl TagsRequest {
    fn group_name(&self) -> Result<&str, ApiError> {
        let name = self.tags.first().map_or("", |tag| &tag.resource_id);
        require(
            self.tags.iter().all(|tag| tag.resource_id == name),
            "All tags of a request must be for one group.",
        )?;
        Ok(name)
    }
}

pub(super) async fn add_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    let added = Vec::from_iter(request.tags.iter().map(|tag| GroupTag {
        key: tag.key.clone(),
        value: tag.value.clone(),
        propagate: tag.propagate_at_launch,
    }));
    change(api, request.group_name()?, &|_, group| {
        put_tags(group, &added)
    })
    .await
}

pub(super) async fn remove_tags(api: &Api, request: TagsRequest) -> Result<Value, ApiError> {
    change(api, request.group_name()?, &|_, group| {
        group
            .tags
            .retain(|old| request.tags.iter().all(|tag| tag.key != old.key));
        Ok(())
    })
    .await
}

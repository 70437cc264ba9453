//! Schedule groups. The group `default` always exists.

use roadstead_core::state::document::event_rule::{EventSchedule, ScheduleGroup};
use roadstead_core::{ClusterState, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{DEFAULT_GROUP, check_name, page, removal, timed_task};
use crate::api::Api;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::clock;
use crate::convert::seconds;
use crate::convert::tag::Tags;
use crate::error::{ApiError, already_exists, not_found};
use crate::store::document;

tag_handlers!(tagged);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let group = find(state, arn)?;
    Ok(Tagged::document(group.name.clone(), group, |group| {
        &mut group.tags
    }))
}

pub(super) fn find(state: &ClusterState, reference: &str) -> Result<ScheduleGroup, ApiError> {
    let name = reference
        .split_once(":schedule-group/")
        .filter(|_| reference.starts_with("arn:"))
        .map_or(reference, |(_, name)| name);
    let default = (name == DEFAULT_GROUP).then(|| ScheduleGroup {
        name: name.to_owned(),
        ..ScheduleGroup::default()
    });
    document::find(state, name)?.or(default).ok_or_else(|| {
        not_found(
            "ResourceNotFoundException",
            format!("Schedule group {name:.64} does not exist."),
        )
    })
}

fn describe(state: &ClusterState, group: &ScheduleGroup) -> Value {
    json!({
        "Arn": state.arns().of("scheduler", &format!("schedule-group/{}", group.name)),
        "Name": group.name,
        "State": "ACTIVE",
        "CreationDate": seconds(group.created_at),
        "LastModificationDate": seconds(group.created_at),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct GroupRequest {
    name: String,
    tags: Tags,
    _client_token: String,
}

pub(super) async fn create(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    check_name(&request.name, "Name")?;
    let group = ScheduleGroup {
        name: request.name,
        tags: request.tags.checked()?,
        created_at: clock::now(),
    };
    let state = document::change(api, &group.name, |state, _| {
        match find(state, &group.name) {
            Ok(_) => Err(already_exists(
                "ConflictException",
                format!("Schedule group {} already exists.", group.name),
            )),
            Err(_) => Ok(Some(group.clone())),
        }
    })
    .await?;
    Ok(json!({"ScheduleGroupArn": describe(&state, &group)["Arn"]}))
}

pub(super) async fn get(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(describe(&state, &find(&state, &request.name)?))
}

/// Also deletes the group's schedules.
pub(super) async fn delete(api: &Api, request: GroupRequest) -> Result<Value, ApiError> {
    timed_task::write(api, &|state| {
        let name = find(state, &request.name)?.name;
        if name == DEFAULT_GROUP {
            return Err(
                Rejection::validation("The default schedule group cannot be deleted.").into(),
            );
        }
        let mut commands = vec![document::removal::<ScheduleGroup>(state, &name)];
        for schedule in document::readable::<EventSchedule>(state)
            .iter()
            .filter(|schedule| schedule.definition.group_name.as_ref() == Some(&name))
        {
            commands.extend(removal(state, &schedule.definition)?);
        }
        Ok(commands)
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ListScheduleGroupsRequest {
    name_prefix: String,
    next_token: String,
    max_results: Option<i32>,
}

pub(super) async fn list(api: &Api, request: ListScheduleGroupsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let groups = document::readable(&state)
        .into_iter()
        .chain([find(&state, DEFAULT_GROUP)?])
        .filter(|group| group.name.starts_with(&request.name_prefix));
    page(
        "ScheduleGroups",
        groups
            .map(|group| (group.name.clone(), describe(&state, &group)))
            .collect(),
        &request.next_token,
        request.max_results,
    )
}

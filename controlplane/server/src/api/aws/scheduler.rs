//! EventBridge Scheduler, for schedules that run ECS tasks.

mod group;

use std::time::Duration;

use roadstead_core::state::document::event_rule::{EventSchedule, ScheduleDefinition};
use roadstead_core::{ClusterState, Command, Rejection, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

use super::events::timed_task::{self, TimedTask};
use super::events::{check_name, is_enabled, page};
use super::without_nulls;
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::seconds;
use crate::error::{ApiError, already_exists, not_found};
use crate::store::document;

operations! {
    [aws(Scheduler)] {
        CreateSchedule: create, write(Global(Operator)).on(&[on::schedule]);
        UpdateSchedule: update, write(Global(Operator)).on(&[on::schedule]);
        GetSchedule: get, read(Global(Viewer)).on(&[on::schedule]);
        DeleteSchedule: delete, write(Global(Operator)).on(&[on::schedule]);
        ListSchedules: list, read(Global(Viewer));
        CreateScheduleGroup: group::create, write(Global(Operator)).on(&[on::schedule_group]);
        GetScheduleGroup: group::get, read(Global(Viewer)).on(&[on::schedule_group]);
        DeleteScheduleGroup: group::delete, write(Global(Operator)).on(&[on::schedule_group]);
        ListScheduleGroups: group::list, read(Global(Viewer));
        ListTagsForResource: group::list_tags, read(Global(Viewer)).on(&[on::schedule_group]);
        TagResource: group::add_tags, write(Global(Operator)).on(&[on::schedule_group]);
        UntagResource: group::remove_tags, write(Global(Operator)).on(&[on::schedule_group]);
    }
}

const DEFAULT_GROUP: &str = "default";

fn key(group: Option<&String>, name: &str) -> String {
    format!("{}/{name}", group.map_or(DEFAULT_GROUP, String::as_str))
}

fn key_of(schedule: &ScheduleDefinition) -> String {
    key(schedule.group_name.as_ref(), &schedule.name)
}

fn find(state: &ClusterState, key: &str) -> Result<EventSchedule, ApiError> {
    document::find(state, key)?.ok_or_else(|| {
        not_found(
            "ResourceNotFoundException",
            format!("Schedule {key:.130} does not exist."),
        )
    })
}

fn timed(schedule: &ScheduleDefinition) -> Result<TimedTask<'_>, Rejection> {
    let time = |seconds: Option<f64>| {
        let since = seconds
            .map(Duration::try_from_secs_f64)
            .transpose()
            .map_err(|_| Rejection::validation("StartDate and EndDate must be after 1970."))?;
        Ok::<_, Rejection>(since.map(|since| Timestamp(0).after(since)))
    };
    Ok(TimedTask {
        name: &schedule.name,
        scope: key_of(schedule),
        target: &schedule.target,
        author: None,
        expression: &schedule.schedule_expression,
        timezone: schedule.schedule_expression_timezone.clone(),
        is_enabled: is_enabled(schedule.state.as_deref())?,
        start: time(schedule.start_date)?,
        end: time(schedule.end_date)?,
    })
}

async fn create(api: &Api, request: ScheduleDefinition) -> Result<Value, ApiError> {
    let known = find(&*api.read().await?, &key_of(&request));
    if known.is_ok_and(|known| {
        request.client_token.is_none() || known.definition.client_token != request.client_token
    }) {
        return Err(already_exists(
            "ConflictException",
            format!("Schedule {} already exists.", request.name),
        ));
    }
    save(api, request).await
}

async fn update(api: &Api, request: ScheduleDefinition) -> Result<Value, ApiError> {
    find(&*api.read().await?, &key_of(&request))?;
    save(api, request).await
}

async fn save(api: &Api, mut definition: ScheduleDefinition) -> Result<Value, ApiError> {
    definition.state.get_or_insert("ENABLED".to_owned());
    definition
        .schedule_expression_timezone
        .get_or_insert("UTC".to_owned());
    if definition
        .action_after_completion
        .get_or_insert("NONE".to_owned())
        != "NONE"
    {
        return Err(Rejection::validation("ActionAfterCompletion must be NONE. A schedule stays, so that its failure can be reported.").into());
    }
    let group = definition
        .group_name
        .get_or_insert(DEFAULT_GROUP.to_owned())
        .clone();
    check_name(&definition.name, "Name").and(check_name(&group, "GroupName"))?;
    let (key, now) = (key_of(&definition), clock::now());
    timed_task::write(api, &|state| {
        group::find(state, &group)?;
        let known = document::find::<EventSchedule>(state, &key)?;
        let old = known
            .as_ref()
            .map(|known| timed(&known.definition))
            .transpose()?;
        let commands = timed_task::commands(state, old.as_slice(), &[timed(&definition)?])?;
        timed_task::authorize(api, &definition.name, &definition.target)?;
        let schedule = EventSchedule {
            definition: definition.clone(),
            created_at: known.as_ref().map_or(now, |known| known.created_at),
            changed_at: now,
        };
        Ok([
            vec![document::replacement(state, &key, &schedule)?],
            commands,
        ]
        .concat())
    })
    .await?;
    Ok(json!({"ScheduleArn": api.newest().arns().of("scheduler", &format!("schedule/{key}"))}))
}

fn describe(state: &ClusterState, schedule: &EventSchedule) -> Value {
    let mut description = json!(schedule.definition);
    description["Arn"] = state
        .arns()
        .of(
            "scheduler",
            &format!("schedule/{}", key_of(&schedule.definition)),
        )
        .into();
    description["CreationDate"] = seconds(schedule.created_at).into();
    description["LastModificationDate"] = seconds(schedule.changed_at).into();
    description["ClientToken"] = Value::Null;
    without_nulls(description)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ScheduleRequest {
    name: String,
    group_name: Option<String>,
    _client_token: String,
}

async fn get(api: &Api, request: ScheduleRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(describe(
        &state,
        &find(&state, &key(request.group_name.as_ref(), &request.name))?,
    ))
}

fn removal(state: &ClusterState, schedule: &ScheduleDefinition) -> Result<Vec<Command>, ApiError> {
    Ok([
        vec![document::removal::<EventSchedule>(state, &key_of(schedule))],
        timed_task::commands(state, &[timed(schedule)?], &[])?,
    ]
    .concat())
}

async fn delete(api: &Api, request: ScheduleRequest) -> Result<Value, ApiError> {
    timed_task::write(api, &|state| {
        removal(
            state,
            &find(state, &key(request.group_name.as_ref(), &request.name))?.definition,
        )
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct ListSchedulesRequest {
    group_name: Option<String>,
    name_prefix: String,
    state: Option<String>,
    next_token: String,
    max_results: Option<i32>,
}

async fn list(api: &Api, request: ListSchedulesRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let schedules = document::readable::<EventSchedule>(&state)
        .into_iter()
        .filter(|EventSchedule { definition, .. }| {
            let wanted = [
                (&request.group_name, &definition.group_name),
                (&request.state, &definition.state),
            ];
            definition.name.starts_with(&request.name_prefix)
                && wanted
                    .iter()
                    .all(|(wanted, own)| wanted.is_none() || wanted == own)
        });
    let summaries = schedules.map(|schedule| {
        let mut summary = describe(&state, &schedule);
        summary["Target"] = json!({"Arn": schedule.definition.target.arn});
        (key_of(&schedule.definition), summary)
    });
    page(
        "Schedules",
        summaries.collect(),
        &request.next_token,
        request.max_results,
    )
}

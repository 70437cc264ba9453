//! Scheduled actions, which change a service's scaling bounds at set times.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::scheduled_action::{ScalableTargetAction, ScheduledAction};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::resource_id::{ResourceId, as_written, selects};
use super::{DIMENSION, NAMESPACE, Nothing, ScalableTarget, check, invalid, missing};
use crate::api::Api;
use crate::clock;
use crate::convert::seconds;
use crate::error::ApiError;
use crate::store::document;

/// Action names are scoped to their target. The separator is safe because resource IDs contain no spaces.
fn key(resource: &str, name: &str) -> String {
    format!("{resource} {name}")
}

fn arn(state: &ClusterState, action: &ScheduledAction) -> String {
    let (resource, name) = (&action.resource, &action.name);
    let id = name_id(&key(resource, name));
    let id =
        format!("scheduledAction:{id}:resource/{NAMESPACE}/{resource}:scheduledActionName/{name}");
    state.arns().of("autoscaling", &id)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct PutScheduledActionRequest {
    scheduled_action_name: String,
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
    schedule: Option<String>,
    timezone: Option<String>,
    start_time: Option<f64>,
    end_time: Option<f64>,
    scalable_target_action: Option<ScalableTargetAction>,
}

/// Omitted fields keep their current values, except for the start and end times, as in AWS.
pub(super) async fn put(
    api: &Api,
    request: PutScheduledActionRequest,
) -> Result<Nothing, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let (name, resource) = (&request.scheduled_action_name, &request.resource_id.key);
    if name.is_empty() || name.len() > 256 {
        return Err(invalid("ScheduledActionName must have 1 to 256 characters"));
    }
    let key = key(resource, name);
    let put = document::change(api, &key, |state, known: Option<ScheduledAction>| {
        if document::find::<ScalableTarget>(state, resource)?.is_none() {
            return Err(missing(resource));
        }
        let schedule = request.schedule.clone();
        let schedule = schedule.or_else(|| Some(known.as_ref()?.schedule.clone()));
        let known = known.as_ref();
        let action = ScheduledAction {
            name: name.clone(),
            resource: resource.clone(),
            schedule: schedule.ok_or_else(|| invalid("Schedule is required"))?,
            timezone: request.timezone.clone().or_else(|| known?.timezone.clone()),
            start: request.start_time,
            end: request.end_time,
            action: request
                .scalable_target_action
                .clone()
                .or_else(|| Some(known?.action.clone()))
                .unwrap_or_default(),
            created_at: known.map_or_else(clock::now, |known| known.created_at),
            changed_at: Some(clock::now()),
        };
        action.rule().map_err(invalid)?;
        Ok(Some(action))
    });
    put.await.map(|_| Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeScheduledActionsRequest {
    scheduled_action_names: Vec<String>,
    service_namespace: Option<String>,
    resource_id: Option<ResourceId>,
    scalable_dimension: Option<String>,
    /// Ignored: all actions are returned in one page.
    _max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ScheduledActionDescription {
    scheduled_action_name: String,
    #[serde(rename = "ScheduledActionARN")]
    arn: String,
    service_namespace: &'static str,
    schedule: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    timezone: Option<String>,
    resource_id: String,
    scalable_dimension: &'static str,
    #[serde(skip_serializing_if = "Option::is_none")]
    start_time: Option<f64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_time: Option<f64>,
    scalable_target_action: ScalableTargetAction,
    creation_time: f64,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeScheduledActionsRequest,
) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let state = api.read().await?;
    let (names, resource) = (
        &request.scheduled_action_names,
        request.resource_id.as_slice(),
    );
    let actions = document::readable::<ScheduledAction>(&state).into_iter();
    let actions = actions.filter(|action| {
        selects(resource, &action.resource) && (names.is_empty() || names.contains(&action.name))
    });
    let actions = actions.map(|action| ScheduledActionDescription {
        arn: arn(&state, &action),
        scheduled_action_name: action.name,
        service_namespace: NAMESPACE,
        schedule: action.schedule,
        timezone: action.timezone,
        resource_id: as_written(resource, action.resource),
        scalable_dimension: DIMENSION,
        start_time: action.start,
        end_time: action.end,
        scalable_target_action: action.action,
        creation_time: seconds(action.created_at),
    });
    Ok(json!({"ScheduledActions": actions.collect::<Vec<_>>()}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteScheduledActionRequest {
    scheduled_action_name: String,
    service_namespace: Option<String>,
    resource_id: ResourceId,
    scalable_dimension: Option<String>,
}

pub(super) async fn delete(
    api: &Api,
    request: DeleteScheduledActionRequest,
) -> Result<Nothing, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let name = &request.scheduled_action_name;
    let key = key(&request.resource_id.key, name);
    let text = format!("No scheduled action found for {name}");
    document::delete::<ScheduledAction>(api, &key, "ObjectNotFoundException", &text).await?;
    Ok(Nothing {})
}

/// Deletes all actions of a target.
pub(super) async fn delete_all(api: &Api, resource: &str) -> Result<(), ApiError> {
    for action in document::readable::<ScheduledAction>(&*api.read().await?) {
        if action.resource == resource {
            let key = key(resource, &action.name);
            document::change::<ScheduledAction>(api, &key, |_, _| Ok(None)).await?;
        }
    }
    Ok(())
}

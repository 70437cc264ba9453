//! Alarm state operations: setting the state manually, listing history, and enabling or disabling actions.

use roadstead_core::Rejection;
use roadstead_core::state::alarm::{AlarmState, HistoryKind, Transition};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{Alarm, AlarmNamesRequest, MAX_NAMES, Nothing, check_owner, find};
use crate::api::Api;
use crate::api::aws::without_nulls;
use crate::clock;
use crate::convert::{named, passes, seconds, within};
use crate::error::ApiError;
use crate::store::document;

const MAX_REASON_LENGTH: usize = 1023;
const MAX_PAGE: i32 = 100;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct SetAlarmStateRequest {
    alarm_name: String,
    state_value: String,
    state_reason: String,
    state_reason_data: Option<String>,
}

/// The part of `StateReasonData` that scaling policies use.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ReasonData {
    recent_datapoints: Vec<f64>,
}

pub(super) async fn set(api: &Api, request: SetAlarmStateRequest) -> Result<Nothing, ApiError> {
    let states = [
        AlarmState::Ok,
        AlarmState::Alarm,
        AlarmState::InsufficientData,
    ];
    let to = named(
        "StateValue",
        states.map(|state| (state.name(), state)),
        &request.state_value,
    )?;
    if request.state_reason.chars().count() > MAX_REASON_LENGTH {
        return Err(Rejection::validation(format!(
            "StateReason may have at most {MAX_REASON_LENGTH} characters"
        ))
        .into());
    }
    let data = serde_json::from_str(request.state_reason_data.as_deref().unwrap_or("{}"));
    let data: ReasonData = data.map_err(|error| {
        Rejection::validation(format!(
            r#"StateReasonData must be JSON such as {{"recentDatapoints": [80]}}: {error}"#
        ))
    })?;
    let alarm = find(&*api.read().await?, &request.alarm_name)?
        .definition
        .rule();
    let set = api.change(|state| {
        Ok(alarm.command(Transition {
            from: state.alarm_state(&alarm.name),
            to,
            reason: request.state_reason.clone(),
            value: data.recent_datapoints.last().copied(),
            by_hand: true,
            at: clock::now(),
        }))
    });
    set.await.map(|_| Nothing {})
}

pub(super) async fn set_actions_enabled<const ENABLED: bool>(
    api: &Api,
    request: AlarmNamesRequest,
) -> Result<Nothing, ApiError> {
    within(request.alarm_names.len(), MAX_NAMES, "AlarmNames")?;
    for name in &request.alarm_names {
        let switched = document::change(api, name, |state, mut known: Option<Alarm>| {
            check_owner(state, name)?;
            // AWS ignores unknown alarm names.
            if let Some(alarm) = &mut known {
                alarm.definition.actions_enabled = Some(ENABLED);
            }
            Ok(known)
        });
        switched.await?;
    }
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeAlarmHistoryRequest {
    alarm_name: Option<String>,
    history_item_type: Option<String>,
    max_records: Option<i32>,
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct AlarmHistoryItem {
    alarm_name: String,
    alarm_type: &'static str,
    timestamp: f64,
    history_item_type: &'static str,
    history_summary: String,
}

/// Lists the newest first.
pub(super) async fn history(
    api: &Api,
    request: DescribeAlarmHistoryRequest,
) -> Result<Value, ApiError> {
    let size = request.max_records.unwrap_or(MAX_PAGE);
    if !(1..=MAX_PAGE).contains(&size) {
        return Err(Rejection::validation(format!("MaxRecords must be 1 to {MAX_PAGE}")).into());
    }
    // The token is an offset from the oldest item, so new items do not shift it.
    let left = request
        .next_token
        .map_or(Ok(usize::MAX), |token| token.parse());
    let left = left.map_err(|_| {
        Rejection::validation("NextToken is not valid; list again from the beginning")
    })?;
    let state = api.read().await?;
    let alarms = state
        .alarms
        .iter()
        .filter(|(name, _)| passes(request.alarm_name.as_ref(), name));
    let mut items: Vec<_> = alarms
        .flat_map(|(name, status)| status.history.iter().rev().map(move |item| (name, item)))
        .filter(|(_, item)| passes(request.history_item_type.as_ref(), kind(item.kind)))
        .collect();
    items.sort_by_key(|(_, item)| item.at);
    items.truncate(left);
    let left = items.len().saturating_sub(size.unsigned_abs() as usize);
    let page = items[left..]
        .iter()
        .rev()
        .map(|&(name, item)| AlarmHistoryItem {
            alarm_name: name.clone(),
            alarm_type: "MetricAlarm",
            timestamp: seconds(item.at),
            history_item_type: kind(item.kind),
            history_summary: item.summary.clone(),
        });
    Ok(without_nulls(json!({
        "AlarmHistoryItems": page.collect::<Vec<_>>(),
        "NextToken": (left > 0).then(|| left.to_string()),
    })))
}

fn kind(kind: HistoryKind) -> &'static str {
    match kind {
        HistoryKind::StateUpdate => "StateUpdate",
        HistoryKind::Action => "Action",
    }
}

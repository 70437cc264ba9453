//! Amazon CloudWatch alarm operations.

mod call_url;
mod state;
mod validation;

use roadstead_core::scaling::alarm_rule::all;
use roadstead_core::scaling::policy_rule::{TRACKING_PREFIX, tracking_alarms};
use roadstead_core::state::document::alarm::{Alarm, PutMetricAlarmRequest, arn};
use roadstead_core::{ClusterState, Rejection};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::aws::{Nothing, dashboard, without_nulls};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::Tags;
use crate::convert::{passes, seconds, within};
use crate::error::{ApiError, fault, not_found};
use crate::store::document;

/// Per-request limit.
const MAX_NAMES: usize = 100;
const MAX_RECORDS: i32 = 100;
/// The name of the previous page's last alarm follows.
const TOKEN_PREFIX: &str = "after:";

operations! {
    [aws(CloudWatch)] {
        PutMetricAlarm: put, write(Global(Operator)).on(&[on::alarm]);
        DescribeAlarms: describe, read(InAnyCluster(Viewer)).on(&[on::alarm]);
        DeleteAlarms: delete, write(Global(Operator)).on(&[on::alarm]);
        SetAlarmState: state::set, write(Global(Operator)).on(&[on::alarm]);
        DescribeAlarmHistory: state::history, read(InAnyCluster(Viewer)).on(&[on::alarm]);
        EnableAlarmActions: state::set_actions_enabled::<true>, write(Global(Operator)).on(&[on::alarm]);
        DisableAlarmActions: state::set_actions_enabled::<false>, write(Global(Operator)).on(&[on::alarm]);
        ListTagsForResource: list_tags, read(InAnyCluster(Viewer)).on(&[on::alarm]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::alarm]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::alarm]);
    }
}

tag_handlers!(tagged);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    if let Some(name) = dashboard::name_in(arn) {
        let dashboard = dashboard::find(state, name)?;
        return Ok(Tagged::document(name.to_owned(), dashboard, |dashboard| {
            &mut dashboard.tags
        }));
    }
    let name = arn.split_once(":alarm:").map_or(arn, |(_, name)| name);
    Ok(Tagged::document(
        name.to_owned(),
        find(state, name)?,
        |alarm| &mut alarm.tags,
    ))
}

fn find(state: &ClusterState, name: &str) -> Result<Alarm, ApiError> {
    if let Some(alarm) = document::find(state, name)? {
        return Ok(alarm);
    }
    let found = tracking_alarms(state)?
        .into_iter()
        .find(|alarm| alarm.name == name);
    found.map(Alarm::from).ok_or_else(|| unknown(name))
}

/// Rejects changes to an alarm owned by a scaling policy.
fn check_owner(state: &ClusterState, name: &str) -> Result<(), Rejection> {
    if name.starts_with(TRACKING_PREFIX)
        && tracking_alarms(state)?
            .iter()
            .any(|alarm| alarm.name == name)
    {
        return Err(Rejection::validation(format!(
            "Alarm {name} belongs to a scaling policy; change or delete that policy"
        )));
    }
    Ok(())
}

async fn put(api: &Api, mut request: PutMetricAlarmRequest) -> Result<Nothing, ApiError> {
    let name = request.alarm_name.clone();
    let refuse = |text: &str| Err(fault("ValidationError", text));
    if name.is_empty() || name.len() > 255 {
        return refuse("AlarmName must have 1 to 255 characters");
    }
    let watches = request.metric_name.is_some() || !request.metrics.is_empty();
    if !watches || request.comparison_operator.is_none() {
        return refuse("An alarm needs MetricName or Metrics, and ComparisonOperator");
    }
    validation::check(&request)?;
    let current = document::find::<Alarm>(&*api.read().await?, &name)?;
    let current = current.map(|alarm| alarm.definition).unwrap_or_default();
    Box::pin(call_url::seal(api, &mut request, current)).await?;
    let given = Tags::from(std::mem::take(&mut request.tags)).checked()?;
    let put = document::change(api, &name, |state, known: Option<Alarm>| {
        check_owner(state, &name)?;
        // An existing alarm keeps its tags. TagResource changes them.
        let tags = known.map_or_else(|| given.clone(), |known| known.tags);
        Ok(Some(Alarm {
            definition: request.clone(),
            changed_at: clock::now(),
            tags,
        }))
    });
    put.await.map(|_| Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct DescribeAlarmsRequest {
    alarm_names: Vec<String>,
    alarm_name_prefix: Option<String>,
    alarm_types: Vec<String>,
    state_value: Option<String>,
    max_records: Option<i32>,
    next_token: Option<String>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct MetricAlarm {
    #[serde(flatten)]
    definition: PutMetricAlarmRequest,
    alarm_arn: String,
    alarm_configuration_updated_timestamp: f64,
    state_value: &'static str,
    state_reason: String,
    state_updated_timestamp: f64,
    state_transitioned_timestamp: f64,
}

async fn describe(api: &Api, request: DescribeAlarmsRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let types = &request.alarm_types;
    let wanted = types.is_empty() || types.iter().any(|alarm_type| alarm_type == "MetricAlarm");
    let (names, prefix) = (&request.alarm_names, &request.alarm_name_prefix);
    let alarms = all(&state)?.into_iter();
    let alarms = alarms.filter(|alarm| {
        let name = &alarm.definition.alarm_name;
        let begins = prefix
            .as_ref()
            .is_none_or(|prefix| name.starts_with(prefix));
        let has_state = passes(request.state_value.as_ref(), state.alarm_state(name).name());
        wanted && has_state && begins && (names.is_empty() || names.contains(name))
    });
    let alarms = alarms.map(|alarm| {
        let at = seconds(alarm.changed_at);
        let actions_enabled = Some(alarm.definition.actions_enabled.unwrap_or(true));
        let status = state.alarms.get(&alarm.definition.alarm_name);
        MetricAlarm {
            state_value: state.alarm_state(&alarm.definition.alarm_name).name(),
            alarm_arn: arn(&state, &alarm.definition.alarm_name),
            definition: PutMetricAlarmRequest {
                actions_enabled,
                ..alarm.definition
            },
            alarm_configuration_updated_timestamp: at,
            state_reason: status
                .map_or("Unchecked: Initial alarm creation", |status| {
                    &status.last.reason
                })
                .to_owned(),
            state_transitioned_timestamp: status.map_or(at, |status| seconds(status.since)),
            state_updated_timestamp: status.map_or(at, |status| seconds(status.since)),
        }
    });
    let mut metric_alarms: Vec<_> = alarms.collect();
    let next_token = keep_page(&mut metric_alarms, &request)?;
    for alarm in &mut metric_alarms {
        call_url::describe(api, &mut alarm.definition).await;
    }
    Ok(without_nulls(json!({
        "MetricAlarms": metric_alarms,
        "CompositeAlarms": [],
        "NextToken": next_token,
    })))
}

/// Keeps the requested page, and returns the token of the next one. Pages are sorted by name. Without `MaxRecords` a page has no
/// limit, because `ctl` reads only one.
fn keep_page(
    alarms: &mut Vec<MetricAlarm>,
    request: &DescribeAlarmsRequest,
) -> Result<Option<String>, Rejection> {
    if request.max_records.is_none() && request.next_token.is_none() {
        return Ok(None);
    }
    alarms.sort_by(|left, right| left.definition.alarm_name.cmp(&right.definition.alarm_name));
    if let Some(token) = &request.next_token {
        let last = token.strip_prefix(TOKEN_PREFIX).ok_or_else(|| {
            Rejection::validation("NextToken is not valid; list again from the beginning")
        })?;
        alarms.retain(|alarm| alarm.definition.alarm_name.as_str() > last);
    }
    let Some(size) = request.max_records else {
        return Ok(None);
    };
    if !(1..=MAX_RECORDS).contains(&size) {
        return Err(Rejection::validation(format!(
            "MaxRecords must be 1 to {MAX_RECORDS}"
        )));
    }
    let size = size.unsigned_abs() as usize;
    let has_more = alarms.len() > size;
    alarms.truncate(size);
    let last = alarms.last().filter(|_| has_more);
    Ok(last.map(|alarm| format!("{TOKEN_PREFIX}{}", alarm.definition.alarm_name)))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct AlarmNamesRequest {
    alarm_names: Vec<String>,
}

async fn delete(api: &Api, request: AlarmNamesRequest) -> Result<Nothing, ApiError> {
    within(request.alarm_names.len(), MAX_NAMES, "AlarmNames")?;
    for name in &request.alarm_names {
        // AWS ignores unknown alarm names.
        let deleted = document::change(api, name, |state, _: Option<Alarm>| {
            check_owner(state, name)?;
            Ok(None)
        });
        deleted.await?;
    }
    Ok(Nothing {})
}

fn unknown(name: &str) -> ApiError {
    let text = format!("There is no alarm {name}");
    not_found("ResourceNotFound", text)
}

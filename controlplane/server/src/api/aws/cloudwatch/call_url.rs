//! The URLs among an alarm's actions. Only callers who may change the alarm get the full URLs.

use roadstead_core::alarm::Action;
use roadstead_core::scaling::alarm_rule::action;
use roadstead_core::state::document::alarm::PutMetricAlarmRequest;
use serde_json::json;

use crate::api::{Api, webhook_url};
use crate::error::ApiError;
use crate::sealed_url;

/// Returns each action that calls a URL, with that URL. The URL is the end of the action.
fn calls(alarm: &mut PutMetricAlarmRequest) -> Vec<(&mut String, String)> {
    let actions = alarm.actions_mut();
    Vec::from_iter(actions.filter_map(|text| match action(text) {
        Action::Call(url) if !url.starts_with("arn:") => Some((text, url)),
        Action::Call(_) | Action::RollBack(_) | Action::Scale { .. } => None,
    }))
}

fn replace_url(text: &mut String, old: &str, new: &str) {
    text.truncate(text.len() - old.len());
    text.push_str(new);
}

/// Seals the URLs of a request. `current` is the alarm that the request replaces.
pub(super) async fn seal(
    api: &Api,
    request: &mut PutMetricAlarmRequest,
    mut current: PutMetricAlarmRequest,
) -> Result<(), ApiError> {
    let stored = Vec::from_iter(calls(&mut current).into_iter().map(|(_, url)| url));
    let requested = calls(request);
    let mut urls = Vec::from_iter(requested.iter().map(|(_, url)| url.clone()));
    let targets = Vec::from_iter(&mut urls);
    webhook_url::seal(api, targets, &stored).await?;
    for ((text, url), sealed) in requested.into_iter().zip(urls) {
        replace_url(text, &url, &sealed);
    }
    Ok(())
}

/// Replaces the stored URLs with the full or the redacted ones.
pub(super) async fn describe(api: &Api, alarm: &mut PutMetricAlarmRequest) {
    let input = json!({"AlarmName": alarm.alarm_name});
    for (text, stored) in calls(alarm) {
        let may_change = api.require("cloudwatch:PutMetricAlarm", &input).is_ok();
        let url = if may_change {
            webhook_url::reveal(api, &stored).await
        } else {
            sealed_url::redact(&stored)
        };
        replace_url(text, &stored, &url);
    }
}

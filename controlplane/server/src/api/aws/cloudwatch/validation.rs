//! Rejects the alarms that CloudWatch rejects, and actions that cannot run.

use roadstead_core::Rejection;
use roadstead_core::alarm::{Action, Statistic};
use roadstead_core::scaling::alarm_rule::{ROADSTEAD_ACTION_PREFIX, action};
use roadstead_core::state::alarm::AlarmState;
use roadstead_core::state::document::alarm::PutMetricAlarmRequest;

use crate::convert::within;
use crate::webhook;

const MAX_ACTIONS: usize = 5;
const MAX_ACTION_LENGTH: usize = 1024;
const MAX_QUERIES: usize = 20;

pub(super) fn check(alarm: &PutMetricAlarmRequest) -> Result<(), Rejection> {
    within(alarm.metrics.len(), MAX_QUERIES, "Metrics")?;
    for (state, texts) in alarm.actions() {
        within(texts.len(), MAX_ACTIONS, "A list of actions")?;
        for text in texts {
            check_action(state, text).map_err(Rejection::validation)?;
        }
    }
    if let Some(statistic) = &alarm.statistic {
        statistic
            .parse::<Statistic>()
            .map_err(Rejection::validation)?;
    }
    alarm
        .watched()
        .map_or(Ok(()), |watched| alarm.condition(watched).map(drop))
}

fn check_action(state: AlarmState, text: &str) -> Result<(), String> {
    if text.len() > MAX_ACTION_LENGTH {
        return Err(format!(
            "An action may have at most {MAX_ACTION_LENGTH} characters"
        ));
    }
    match action(text) {
        Action::RollBack(_) if state != AlarmState::Alarm => {
            Err("Only AlarmActions can roll back".to_owned())
        }
        Action::Call(url) if url.starts_with(ROADSTEAD_ACTION_PREFIX) => Err(format!(
            "Action '{url}' must be {ROADSTEAD_ACTION_PREFIX}rollback/service/CLUSTER/SERVICE or {ROADSTEAD_ACTION_PREFIX}call/URL"
        )),
        Action::Call(url) if !url.starts_with("arn:") => webhook::check(&url)
            .map(drop)
            .map_err(|why| format!("An action must be an ARN or a URL: {why}")),
        Action::RollBack(_) | Action::Call(_) | Action::Scale { .. } => Ok(()),
    }
}

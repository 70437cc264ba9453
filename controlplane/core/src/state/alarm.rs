//! Alarm states, history and pending calls. Alarm definitions are stored as documents.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::ClusterState;
use crate::Timestamp;
use crate::id::ServiceId;

const MAX_HISTORY: usize = 30;
const MAX_CALLS: usize = 20;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum AlarmState {
    Ok,
    Alarm,
    #[default]
    InsufficientData,
}

impl AlarmState {
    /// Returns the state's name in CloudWatch.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// An alarm's state transition.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Transition {
    pub from: AlarmState,
    pub to: AlarmState,
    pub reason: String,
    /// The newest datapoint.
    pub value: Option<f64>,
    /// Whether a user set the state manually.
    pub by_hand: bool,
    pub at: Timestamp,
}

/// A transition, with the actions of its new state.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AlarmChange {
    pub transition: Transition,
    pub rolls_back: Vec<ServiceId>,
    /// Called only if the state actually changes.
    pub urls: Vec<String>,
}

/// A pending call. It is stored so that the next leader can make it if this one fails.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct AlarmCall {
    pub id: String,
    pub url: String,
    pub transition: Transition,
}

/// The type of an alarm history entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum HistoryKind {
    StateUpdate,
    Action,
}

/// An alarm history entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HistoryItem {
    pub kind: HistoryKind,
    pub summary: String,
    pub at: Timestamp,
}

/// An alarm's current state, pending calls and history.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct AlarmStatus {
    pub last: Transition,
    /// When the alarm entered its state. `last` can be newer if only the reason changed.
    pub since: Timestamp,
    pub rolls_back: Vec<ServiceId>,
    /// Oldest first.
    pub calls: VecDeque<AlarmCall>,
    /// Newest first.
    pub history: VecDeque<HistoryItem>,
}

impl AlarmStatus {
    pub(crate) fn note(&mut self, kind: HistoryKind, summary: String, at: Timestamp) {
        self.history.push_front(HistoryItem { kind, summary, at });
        self.history.truncate(MAX_HISTORY);
    }

    pub(crate) fn owe(&mut self, call: AlarmCall) {
        if self.calls.len() == MAX_CALLS {
            self.calls.pop_front();
            let summary = format!("Dropped the oldest of {MAX_CALLS} calls that were waiting");
            self.note(HistoryKind::Action, summary, call.transition.at);
        }
        self.calls.push_back(call);
    }
}

impl ClusterState {
    /// Returns the state of an alarm; one that was never evaluated has insufficient data.
    #[must_use]
    pub fn alarm_state(&self, name: &str) -> AlarmState {
        self.alarms
            .get(name)
            .map(|status| status.last.to)
            .unwrap_or_default()
    }

    /// Returns when an alarm entered ALARM, or `None` if it is in another state.
    #[must_use]
    pub fn in_alarm_since(&self, name: &str) -> Option<Timestamp> {
        let status = self.alarms.get(name)?;
        (status.last.to == AlarmState::Alarm).then_some(status.since)
    }

    /// Returns the firing alarms whose action rolls back this service's deployment in progress.
    pub fn alarms_that_roll_back(&self, service: &ServiceId) -> impl Iterator<Item = &str> {
        self.alarms
            .iter()
            .filter(move |(_, status)| {
                status.last.to == AlarmState::Alarm && status.rolls_back.contains(service)
            })
            .map(|(name, _)| name.as_str())
    }
}

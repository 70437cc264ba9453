//! Records the state changes of alarms, and the results of their actions.

use std::sync::Arc;

use crate::state::ClusterState;
use crate::state::alarm::{AlarmCall, AlarmChange, AlarmStatus, HistoryKind, Transition};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn set_alarm_state(
        &mut self,
        name: String,
        change: AlarmChange,
    ) -> Result<Vec<Event>, Rejection> {
        let Transition { from, to, at, .. } = change.transition;
        if self.alarm_state(&name) != from {
            return Err(Rejection::stale(format!(
                "alarm {name} has changed its state meanwhile"
            )));
        }
        let new = || {
            Arc::new(AlarmStatus {
                since: at,
                ..AlarmStatus::default()
            })
        };
        let status = Arc::make_mut(self.alarms.entry(name.clone()).or_insert_with(new));
        if from != to {
            status.since = at;
            let reason = &change.transition.reason;
            let summary = format!(
                "Alarm updated from {} to {}: {reason}",
                from.name(),
                to.name()
            );
            status.note(HistoryKind::StateUpdate, summary, at);
            for (index, url) in change.urls.into_iter().enumerate() {
                let id = format!("{}-{index}", self.version);
                let transition = change.transition.clone();
                status.owe(AlarmCall {
                    id,
                    url,
                    transition,
                });
            }
        }
        status.last = change.transition;
        status.rolls_back = change.rolls_back;
        Ok(vec![Event::AlarmChanged(name)])
    }

    pub(super) fn finish_alarm_call(
        &mut self,
        name: String,
        call: &str,
        outcome: String,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let status = self.alarms.get_mut(&name);
        let status = status.filter(|status| status.calls.iter().any(|pending| pending.id == call));
        let Some(status) = status.map(Arc::make_mut) else {
            return Err(Rejection::stale(format!(
                "alarm {name} has no pending call {call}"
            )));
        };
        status.calls.retain(|pending| pending.id != call);
        status.note(HistoryKind::Action, outcome, at);
        Ok(vec![Event::AlarmChanged(name)])
    }

    pub(super) fn forget_alarm(&mut self, name: String) -> Vec<Event> {
        Vec::from_iter(self.alarms.remove(&name).map(|_| Event::AlarmChanged(name)))
    }
}

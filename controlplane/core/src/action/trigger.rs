//! Action log entries for alarm and schedule activity that is not visible on any task or service.

use super::task::because;
use super::{Action, Kind};
use crate::{ClusterState, Event};

pub(super) fn changed(
    origin: &Action,
    before: &ClusterState,
    after: &ClusterState,
    event: &Event,
) -> Option<Action> {
    if let Event::AlarmChanged(name) = event {
        let (from, last) = (before.alarm_state(name), &after.alarms.get(name)?.last);
        let why = because(Some(&last.reason));
        let message = format!(
            "Alarm {name} went from {} to {}{why}",
            from.name(),
            last.to.name()
        );
        return (from != last.to).then(|| origin.saying(Kind::Other, message));
    }
    let Event::ScheduleChanged(id) = event else {
        return None;
    };
    let run = after.schedules.get(id)?.runs.front()?;
    let why = because(Some(run.tasks.as_ref().err()?));
    let is_new = before.schedules.get(id)?.runs.front() != Some(run);
    let about = Action {
        cluster: Some(id.cluster.clone()),
        ..origin.clone()
    };
    is_new.then(|| {
        about.saying(
            Kind::Other,
            format!("Schedule {} started no task{why}", id.name),
        )
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::id::ClusterName;
    use crate::state::alarm::{AlarmState, AlarmStatus};
    use crate::state::schedule::{Run, Schedule, ScheduleId};
    use crate::{Timestamp, action};

    #[test]
    fn an_alarm_state_change_and_a_failed_run_are_logged_once() {
        let id = ScheduleId {
            cluster: ClusterName::new("default"),
            name: "nightly".to_owned(),
        };
        let (mut before, mut after) = (ClusterState::default(), ClusterState::default());
        before.schedules.insert(id.clone(), Arc::default());
        let (mut schedule, mut alarm) = (Schedule::default(), AlarmStatus::default());
        schedule.runs.push_front(Run {
            failed: None,
            due: Timestamp(1),
            tasks: Err("no room".to_owned()),
            ends: [].into(),
        });
        (alarm.last.to, alarm.last.reason) = (AlarmState::Alarm, "90 > 70".to_owned());
        after.schedules.insert(id.clone(), Arc::new(schedule));
        after.alarms.insert("busy".to_owned(), Arc::new(alarm));
        let events = [
            Event::AlarmChanged("busy".to_owned()),
            Event::ScheduleChanged(id),
        ];
        let actions = action::of(&Action::default(), &before, &after, &events);
        assert_eq!(
            actions[0].message,
            "Alarm busy went from INSUFFICIENT_DATA to ALARM: 90 > 70."
        );
        assert_eq!(
            actions[1].message,
            "Schedule nightly started no task: no room."
        );
        assert_eq!(action::of(&Action::default(), &after, &after, &events), []);
    }
}

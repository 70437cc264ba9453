//! Scheduled scaling: new bounds for a service at certain times.

use std::time::Duration;

use super::Bounds;
use crate::Timestamp;
use crate::calendar::{Calendar, MAX_SCHEDULE_DELAY};
use crate::state::document::scalable_target::check_bounds;
use crate::state::document::scheduled_action;

/// Sets the minimum, the maximum or both on a schedule.
#[derive(Debug, Clone)]
pub struct ScheduledAction {
    pub name: String,
    pub calendar: Calendar,
    /// Occurrences up to this time have already run, or precede the start time.
    pub after: Timestamp,
    pub end: Timestamp,
    pub least: Option<u32>,
    pub most: Option<u32>,
}

impl ScheduledAction {
    /// Returns the first occurrence that has not run and is not too late to run.
    #[must_use]
    pub fn next(&self, now: Timestamp) -> Option<Timestamp> {
        let oldest = Timestamp(now.0 - Timestamp(0).after(MAX_SCHEDULE_DELAY).0);
        self.calendar
            .next_after(self.after.max(oldest))
            .filter(|next| *next <= self.end)
    }
}

impl Bounds {
    /// Applies all due actions in chronological order, and returns the new bounds and the last action's name. If an
    /// action sets only one bound, the other is adjusted as needed.
    #[must_use]
    pub fn after_actions(
        mut self,
        actions: &[ScheduledAction],
        now: Timestamp,
    ) -> Option<(Self, &str)> {
        let is_due = |action: &&ScheduledAction| action.next(now).is_some_and(|next| next <= now);
        let mut due: Vec<_> = actions.iter().filter(is_due).collect();
        due.sort_by_cached_key(|action| action.calendar.last_until(now.min(action.end)));
        for action in &due {
            let most = action.most.unwrap_or(self.most);
            self.least = action.least.unwrap_or(self.least.min(most));
            self.most = most.max(self.least);
        }
        Some((self, &due.last()?.name))
    }
}

impl scheduled_action::ScheduledAction {
    pub fn rule(&self) -> Result<ScheduledAction, String> {
        let (least, most) = (self.action.min_capacity, self.action.max_capacity);
        least
            .or(most)
            .ok_or("ScalableTargetAction needs MinCapacity, MaxCapacity or both")?;
        check_bounds(least.unwrap_or(0), most.unwrap_or(i32::MAX))?;
        let changed_at = self.changed_at.unwrap_or(self.created_at);
        let start = self.start.map_or(Ok(changed_at), time)?;
        Ok(ScheduledAction {
            name: self.name.clone(),
            calendar: Calendar::parse(&self.schedule, self.timezone.as_deref(), start)?,
            after: changed_at.max(Timestamp(start.0 - 1)),
            end: self.end.map_or(Ok(Timestamp(i64::MAX)), time)?,
            least: least.map(i32::unsigned_abs),
            most: most.map(i32::unsigned_abs),
        })
    }
}

fn time(seconds: f64) -> Result<Timestamp, &'static str> {
    let since = Duration::try_from_secs_f64(seconds);
    Ok(Timestamp(0).after(since.map_err(|_| "StartTime and EndTime must not be before 1970")?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missed_actions_are_made_up_for_in_their_order_within_an_hour() {
        let minute = |minute: i64| Timestamp(minute * 60_000);
        let action = |name: &str, at, least, most| ScheduledAction {
            name: name.to_owned(),
            calendar: Calendar::At(minute(at)),
            after: minute(5),
            end: minute(25),
            least,
            most,
        };
        let actions = [
            action("down", 20, None, Some(3)),
            action("up", 10, Some(8), None),
            action("done", 5, Some(0), None),
            action("ended", 30, Some(0), None),
        ];
        let bounds = |least, most| Bounds { least, most };
        let at = |now| bounds(1, 5).after_actions(&actions, minute(now));
        assert_eq!(at(9), None);
        assert_eq!(at(10), Some((bounds(8, 8), "up")));
        assert_eq!(at(40), Some((bounds(3, 3), "down")));
        assert_eq!(at(81), None);
    }
}

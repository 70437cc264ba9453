//! Selects the tasks that a pass stops: unhealthy, lost, outdated and surplus ones.

use std::collections::BTreeMap;

use super::{Member, Pass};
use crate::fitness::Fitness;
use crate::id::TaskId;
use crate::scheduler::surplus;
use crate::state::service::Failure;
use crate::state::task::Task;

impl<'a> Pass<'a> {
    /// Returns the tasks to stop now, grouped by stop reason, apart from the [outgoing](Self::outgoing) ones.
    pub(in crate::deployment) fn may_stop(&self, unplaced: usize) -> BTreeMap<String, Vec<TaskId>> {
        let mut stop: BTreeMap<String, Vec<TaskId>> = BTreeMap::new();
        let mut add =
            |reason: String, task: &Task| stop.entry(reason).or_default().push(task.id.clone());
        let scaling = self.scaling_reason();

        // Tasks that are already stopping will free capacity.
        let unplaced = if self.leaving > 0 { 0 } else { unplaced };
        // Only healthy tasks count towards the floor. Even so, the primary deployment's unhealthy tasks may be the only
        // ones still serving. Stop them only once they are replaced, or if the replacement needs their slot.
        let healthy = self.healthy();
        let mut replaced = self.replaced_unhealthy().max(unplaced);
        let mut given_up = self.may_give_up();
        let awaited = self.awaited_older();
        let mut unhealthy_older = match healthy {
            // They may be the only tasks still serving, so stop them one at a time, and only to make room.
            0 if self.floor > 0 => {
                let full = self.members.len() >= self.ceiling;
                let awaits = self.awaits_newest() || !awaited.is_empty();
                let unhealthy =
                    |member: &Member<'_>| matches!(member.fitness, Fitness::Unhealthy(_));
                let has_to_leave = self
                    .members
                    .iter()
                    .any(|member| member.drains && unhealthy(member));
                let makes_room = full && !awaits && (replaced == 0 || has_to_leave);
                if makes_room {
                    // This stop takes the place of one `at_home` task's stop.
                    replaced = replaced.saturating_sub(1);
                }
                unplaced.max(usize::from(makes_room))
            }
            _ => usize::MAX,
        };
        let stranded = self.is_stranded();
        for member in &self.members {
            match &member.fitness {
                Fitness::Healthy => {}
                _ if stranded && self.is_on_silent_host(member) => {}
                Fitness::Pending if member.at_home || member.protected => {}
                // Running but not yet checked, so it may be serving traffic.
                Fitness::Pending if member.runs() && healthy < self.floor => {}
                Fitness::Pending if awaited.contains(&member.task.id) => {}
                Fitness::Pending => add(scaling.clone(), member.task),
                Fitness::Unhealthy(_) if !member.at_home && unhealthy_older == 0 => {}
                Fitness::Unhealthy(reason) if !member.at_home => {
                    unhealthy_older -= 1;
                    add(reason.clone(), member.task);
                }
                Fitness::Unhealthy(reason) if replaced > 0 => {
                    replaced -= 1;
                    add(reason.clone(), member.task);
                }
                Fitness::Unhealthy(_) => {}
                Fitness::Lost(reason) if given_up > 0 => {
                    given_up -= 1;
                    add(reason.clone(), member.task);
                }
                Fitness::Lost(_) => {}
            }
        }
        for task in self.surplus() {
            add(scaling.clone(), task);
        }
        stop
    }

    /// Returns the healthy tasks that need replacing: those on draining instances first, then the oldest. With each comes the number of
    /// tasks that the floor can spare if that one is among them.
    pub(in crate::deployment) fn outgoing(&self) -> Vec<(&Member<'a>, usize)> {
        let full = self.members.len() >= self.ceiling;
        let held = self.is_held();
        // A new task that has only just become healthy may still crash, so it replaces no old one yet. Neither does one
        // that passes its checks and fails its requests, or one whose deployment is paused.
        let is_in_doubt = self.on_trial
            || held
            || matches!(self.service.primary().failure, Some(Failure::Worse(_)));
        let unproven = |member: &&Member<'_>| is_in_doubt && member.newest && member.healthy();
        let proven = self.healthy() - self.members.iter().filter(unproven).count();
        let spare = |member: &Member<'_>| {
            // While the deployment is failed or held, old tasks carry the traffic. Stop one early only to free the slot
            // for its replacement.
            let goes_first = member.drains && (full || self.incumbent.is_none());
            let needed = if (self.failed() || held) && !goes_first {
                self.desired
            } else {
                self.floor
            };
            proven.saturating_sub(needed)
        };
        let mut outgoing: Vec<_> = self
            .members
            .iter()
            .filter(|member| member.healthy() && !member.at_home)
            .filter(|member| !member.protected)
            .filter(|member| !self.defers_stops || !member.stands_in())
            .collect();
        outgoing.sort_by_key(|member| (!member.drains, member.task.created_at, &member.task.id));
        Vec::from_iter(outgoing.into_iter().map(|member| (member, spare(member))))
    }

    /// Returns how many lost tasks may be stopped.
    ///
    /// They may still be running, and stopping them frees no usable capacity. So they stop only once the desired count
    /// is healthy without them, or if the ceiling blocks their replacements.
    fn may_give_up(&self) -> usize {
        let lost = self
            .members
            .iter()
            .filter(|member| member.is_lost())
            .count();
        let healthy_home = self.healthy_home();
        if healthy_home >= self.desired {
            lost
        } else if self.members.len() >= self.ceiling {
            lost.min(self.desired - healthy_home)
        } else {
            0
        }
    }

    fn awaits_newest(&self) -> bool {
        let mut newest = self.members.iter().filter(|member| member.newest);
        newest.any(|member| member.fitness == Fitness::Pending)
    }

    /// Returns how many of the primary deployment's unhealthy tasks may stop: those with a healthy replacement, or all
    /// that need one if the ceiling prevents starting it first.
    fn replaced_unhealthy(&self) -> usize {
        let unhealthy = self
            .members
            .iter()
            .filter(|member| member.at_home && !member.stays() && !member.is_lost())
            .count();
        if self.failed() {
            // A failed deployment starts no replacements, and these tasks may be the only ones still serving.
            return if self.healthy() >= self.floor && self.healthy() > 0 {
                unhealthy
            } else {
                0
            };
        }
        let healthy_home = self.healthy_home();
        if self.members.len() >= self.ceiling {
            let missing = self.desired.saturating_sub(self.staying());
            return unhealthy.min(missing.max(self.members.len().saturating_sub(self.ceiling)));
        }
        unhealthy.min((healthy_home + unhealthy).saturating_sub(self.desired))
    }

    /// Returns the tasks in excess of the desired count.
    fn surplus(&self) -> Vec<&'a Task> {
        let staying: Vec<&Member<'a>> = self
            .members
            .iter()
            .filter(|member| member.stays())
            .collect();
        let too_many = staying.len().saturating_sub(self.desired);
        if too_many == 0 {
            return Vec::new();
        }
        let free = staying.into_iter().filter(|member| !member.protected);
        let candidates = free.map(|member| (member.task.as_ref(), member.healthy()));
        surplus::choose(self.state, self.service, candidates, too_many)
    }
}

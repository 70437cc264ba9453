//! Chooses the incumbent: the older deployment that keeps a service running until the newest one takes over.
//!
//! Old tasks that die during a rollout are replaced from the old revision, so a new revision that never starts cannot
//! take the service below its floor. Only a proven deployment qualifies. The last completed one is preferred, then one
//! whose revision completed before, then one that is running or was running when the rollout began. A failed deployment
//! never qualifies, and neither does the older image of a database whose upgrade has failed.

use std::collections::BTreeSet;

use super::pass::{Member, Pass};
use crate::fitness::Fitness;
use crate::id::TaskId;
use crate::state::ClusterState;
use crate::state::service::{Deployment, RolloutState, Service, ServiceStatus};
use crate::volumes::downgrade;

/// A number of tasks to start for one deployment.
#[derive(Debug, Clone, Copy)]
pub(super) struct Start<'a> {
    pub(super) deployment: &'a Deployment,
    pub(super) count: usize,
}

/// Returns the older deployment whose revision replaces old tasks that die.
pub(crate) fn incumbent<'a>(state: &ClusterState, service: &'a Service) -> Option<&'a Deployment> {
    let has_failed = service.primary().rollout_state == RolloutState::Failed;
    most_proved(state, service, service.deployments.iter().skip(1)).filter(|older| {
        !(has_failed && downgrade::is_unsafe(state, service, &older.task_definition))
    })
}

/// Returns the incumbent of a deployment that would begin now.
pub(crate) fn incumbent_of_next<'a>(
    state: &ClusterState,
    service: &'a Service,
) -> Option<&'a Deployment> {
    most_proved(state, service, service.deployments.iter())
}

fn most_proved<'a>(
    state: &ClusterState,
    service: &Service,
    older: impl Iterator<Item = &'a Deployment> + Clone,
) -> Option<&'a Deployment> {
    if service.status != ServiceStatus::Active {
        return None;
    }
    let serving =
        older.filter(|deployment| deployment.alternate == service.serves_from_alternate());
    let mut older = serving.filter(|deployment| deployment.rollout_state != RolloutState::Failed);
    // A deployment that has taken all traffic and finished baking counts as completed: only cleanup remains.
    let completed = |deployment: &&Deployment| {
        deployment.rollout_state == RolloutState::Completed
            || (deployment.progress.side_by_side && !deployment.progress.keeps_old_tasks())
    };
    let proved = |deployment: &&Deployment| service.completed.contains(&deployment.task_definition);
    let runs = |deployment: &&Deployment| {
        state
            .live_tasks_of(&service.id)
            .any(|task| task.deployment() == Some(deployment.id) && task.is_running())
    };
    let found = older.clone().find(completed);
    let found = found.or_else(|| older.clone().find(proved));
    let found = found.or_else(|| older.clone().find(runs));
    let source = service
        .primary()
        .source
        .filter(|_| state.settings.restarts_sources);
    found.or_else(|| older.find(|deployment| Some(deployment.id) == source))
}

impl<'a> Pass<'a> {
    /// Returns the tasks that may start now, in priority order.
    pub(super) fn may_start(&self) -> Vec<Start<'a>> {
        let newest = self.service.primary();
        let room = self.room();
        let missing = self.missing().min(room);
        let Some((incumbent, replaced)) = self.may_replace() else {
            return started(&[(newest, missing)]);
        };
        // If capacity is scarce, the newest revision gets one task. After that, the floor takes priority over the
        // rollout.
        let chance = usize::from(self.staying() == 0).min(missing);
        let replaced = replaced.min(room - chance);
        let rest = missing.min(room - replaced) - chance;
        started(&[(newest, chance), (incumbent, replaced), (newest, rest)])
    }

    /// Returns the incumbent and the number of replacement tasks it needs.
    fn may_replace(&self) -> Option<(&'a Deployment, usize)> {
        let incumbent = self.incumbent?;
        if self.service.older_starts.pause(self.now) {
            return None;
        }
        let kept = self.healthy_older() + self.awaited_older().len();
        let lacking = self.needed_older().saturating_sub(kept);
        (lacking > 0).then_some((incumbent, lacking))
    }

    /// Returns how many older tasks must run to reach the floor, given the newest deployment's healthy tasks.
    fn needed_older(&self) -> usize {
        let primary = self.service.primary();
        let failed = primary.rollout_state == RolloutState::Failed;
        // The incumbent also replaces a failed deployment's tasks that must leave their instance.
        let newest = self.members.iter().filter(|member| match failed {
            true => member.at_home,
            false => member.newest,
        });
        let healthy = newest.filter(|member| member.healthy()).count();
        let level = match primary.rollout_state {
            // The primary has taken over, and starts any remaining tasks itself.
            RolloutState::InProgress
                if healthy > 0 && self.members.iter().all(|member| member.newest) =>
            {
                0
            }
            // A hold can last a long time, and the service needs its full capacity meanwhile.
            RolloutState::InProgress if self.is_held() => self.desired,
            // Auto scaling needs tasks that serve, and the new revision has shown none.
            RolloutState::InProgress if healthy == 0 && self.has_been_scaled() => self.floor,
            // Otherwise, if the service scales up during the rollout, the extra tasks use the new revision.
            RolloutState::InProgress => match primary.replaces {
                Some(before) => self.floor.min(before as usize),
                None => self.floor,
            },
            RolloutState::Completed => 0,
            // The rollout failed, so the incumbent restores the full desired count.
            RolloutState::Failed => self.desired,
        };
        level.saturating_sub(healthy)
    }

    /// Returns whether auto scaling has changed the count since the newest deployment began.
    fn has_been_scaled(&self) -> bool {
        let last = self.state.last_scaling(&self.service.id);
        last.is_some_and(|activity| activity.change.at > self.service.primary().created_at)
    }

    fn healthy_older(&self) -> usize {
        let older = self.members.iter().filter(|member| member.stands_in());
        older.filter(|member| member.healthy()).count()
    }

    /// Returns the incumbent's pending replacement tasks that are still needed, preferring those already running.
    pub(super) fn awaited_older(&self) -> BTreeSet<&'a TaskId> {
        let Some(incumbent) = self.incumbent else {
            return BTreeSet::new();
        };
        let awaited = |member: &&Member<'a>| {
            member.stands_in()
                && member.fitness == Fitness::Pending
                && member.task.deployment() == Some(incumbent.id)
        };
        let mut tasks: Vec<_> = self.members.iter().filter(awaited).collect();
        tasks.sort_by_key(|member| (!member.runs(), member.task.created_at, &member.task.id));
        let needed = self.needed_older().saturating_sub(self.healthy_older());
        tasks
            .iter()
            .take(needed)
            .map(|member| &member.task.id)
            .collect()
    }
}

fn started<'a>(starts: &[(&'a Deployment, usize)]) -> Vec<Start<'a>> {
    let some = starts.iter().filter(|(_, count)| *count > 0);
    some.map(|&(deployment, count)| Start { deployment, count })
        .collect()
}

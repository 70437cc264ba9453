//! Combines a service's policies into one desired count: scales out if any policy asks to, and in only if none objects.
//!
//! Two rules prevent oscillation under steady load, even without cooldowns. A datapoint counts only if its period began
//! after the last change. A service never scales in so far that the same load would scale it out again.

use std::collections::BTreeMap;

use super::policy::{Policy, Signal};
use super::warm_up::is_warming_up;
use crate::id::ServiceId;
use crate::state::document::scalable_target::ScalableTarget;
use crate::state::service::RolloutState;
use crate::state::service::scaling::{MAX_TASKS, ScalingActivity, ScalingChange};
use crate::{ClusterState, Command, Timestamp};

/// The minimum and the maximum of a desired count.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Bounds {
    pub least: u32,
    pub most: u32,
}

impl Bounds {
    fn nearest(self, count: u32) -> u32 {
        count.max(self.least).min(self.most).min(MAX_TASKS)
    }

    /// Returns a command that brings a service's desired count within the bounds, if needed. `who` names the source of
    /// the bounds.
    #[must_use]
    pub fn enforce(
        self,
        state: &ClusterState,
        id: &ServiceId,
        who: &str,
        at: Timestamp,
    ) -> Option<Command> {
        let from = state
            .services
            .get(id)
            .filter(|service| service.is_scalable())?
            .spec
            .desired_count;
        let to = self.nearest(from);
        let bound = if to > from { "minimum" } else { "maximum" };
        let cause = format!("{bound} capacity was set to {to} by {who}");
        let change = ScalingChange {
            from,
            to,
            base: None,
            cause,
            at,
        };
        (from != to).then(|| Command::ScaleService {
            service: id.clone(),
            change,
        })
    }
}

/// A service's scaling configuration.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Target {
    pub bounds: Bounds,
    pub scale_out_suspended: bool,
    pub scale_in_suspended: bool,
    pub policies: BTreeMap<String, Policy>,
}

impl Target {
    pub(super) fn decide(
        &self,
        state: &ClusterState,
        id: &ServiceId,
        signals: &[Signal<'_>],
        now: Timestamp,
    ) -> Option<ScalingChange> {
        let service = state
            .services
            .get(id)
            .filter(|service| service.is_scalable())?;
        let from = service.spec.desired_count;
        let situation = Situation {
            state,
            service: id,
            desired: from,
            started: state
                .live_tasks_of(id)
                .filter_map(|task| task.running_since)
                .collect(),
            last: state.last_scaling(id),
            deployed_at: service.primary().updated_at,
            signals: signals
                .iter()
                .filter_map(|signal| Some((self.policies.get(signal.policy)?, signal)))
                .collect(),
            now,
        };
        let deploys = service.primary().rollout_state == RolloutState::InProgress;
        // A count that was manually set outside the bounds only moves towards them.
        let (wish, to) = if let Some(wish) = situation.out().filter(|_| !self.scale_out_suspended) {
            (wish, self.bounds.nearest(wish.count).max(from))
        } else {
            let wish = situation
                .inward()
                .filter(|_| !self.scale_in_suspended && !deploys)?;
            (wish, self.bounds.nearest(wish.count).min(from))
        };
        let Signal {
            alarm,
            policy,
            evaluation,
            ..
        } = wish.signal;
        let (name, reason) = (evaluation.state.name(), &evaluation.reason);
        (from != to).then(|| ScalingChange {
            from,
            to,
            base: Some(wish.base),
            cause: format!(
                "monitor alarm {alarm} in state {name} triggered policy {policy} ({reason})"
            ),
            at: now,
        })
    }
}

/// The count that one policy asks for.
#[derive(Clone, Copy)]
struct ScalingProposal<'a> {
    count: u32,
    base: u32,
    signal: &'a Signal<'a>,
}

struct Situation<'a> {
    state: &'a ClusterState,
    service: &'a ServiceId,
    desired: u32,
    /// Start times of the tasks that have not stopped.
    started: Vec<Timestamp>,
    last: Option<&'a ScalingActivity>,
    /// Before this time, tasks of two revisions may have shared the load.
    deployed_at: Timestamp,
    signals: Vec<(&'a Policy, &'a Signal<'a>)>,
    now: Timestamp,
}

impl<'a> Situation<'a> {
    /// Returns the largest scale-out request. Tasks that are starting, or were added during the cooldown, count towards
    /// it. For target tracking, the cooldown lasts at least until the added tasks are warm.
    fn out(&self) -> Option<ScalingProposal<'a>> {
        let last = self.last.map(|activity| &activity.change);
        let wishes = self.signals.iter().filter_map(|&(policy, signal)| {
            let since = signal.evaluation.since;
            if !signal.fires()
                || is_lower_alarm(policy, signal)
                || last.is_some_and(|last| since <= last.at)
            {
                return None;
            }
            let is_warming = matches!(policy, Policy::Tracking(_))
                && self
                    .last
                    .is_some_and(|activity| is_warming_up(activity, since));
            let cooling = last.filter(|last| {
                last.from < last.to
                    && last.to == self.desired
                    && (is_warming || self.now.distance(last.at) < policy.scale_out_cooldown())
            });
            // A deployment runs more tasks than are desired, and not all of them have load.
            let base = self
                .loaded_since(since)
                .min(cooling.and_then(|last| last.base).unwrap_or(self.desired));
            Some(ScalingProposal {
                count: policy.wanted(base, signal)?,
                base,
                signal,
            })
        });
        wishes
            .filter(|wish| wish.count > self.desired)
            .max_by_key(|wish| wish.count)
    }

    /// Returns the most conservative scale-in request.
    fn inward(&self) -> Option<ScalingProposal<'a>> {
        let running = self.running_at(Timestamp(i64::MAX));
        let mut lower_alarms = self
            .signals
            .iter()
            .filter(|(policy, signal)| is_lower_alarm(policy, signal));
        let trackers_agree = lower_alarms.all(|(_, signal)| signal.fires());
        let mut wishes = Vec::new();
        for &(policy, signal) in self.signals.iter().filter(|(_, signal)| signal.fires()) {
            let base = match policy {
                Policy::Tracking(_) if signal.is_upward() => return None,
                Policy::Tracking(_) if !trackers_agree => continue,
                Policy::Tracking(_) => running,
                Policy::Steps(_) => self.desired,
            };
            if !self.has_settled(policy, signal) {
                return None;
            }
            wishes.extend(policy.wanted(base, signal).map(|count| ScalingProposal {
                count,
                base,
                signal,
            }));
        }
        let wish = wishes.into_iter().max_by_key(|wish| wish.count)?;
        let quiet = self
            .signals
            .iter()
            .filter_map(|(_, signal)| signal.quiet_with(running));
        let count = quiet.fold(wish.count, u32::max);
        (count < self.desired).then_some(ScalingProposal { count, ..wish })
    }

    /// Returns whether the cooldown of the last change is over, and the datapoint is from after that change and the last deployment.
    fn has_settled(&self, policy: &Policy, signal: &Signal<'_>) -> bool {
        self.deployed_at < signal.evaluation.since
            && self.last.is_none_or(|last| {
                let settled = last.end.map_or(last.change.at, |(_, at)| at);
                settled < signal.evaluation.since
                    && self.now.distance(last.change.at) >= policy.scale_in_cooldown()
            })
    }

    /// Returns how many tasks have shared the load since `since`. Replaced tasks count too, because overload kills
    /// tasks just when the service needs to grow.
    fn loaded_since(&self, since: Timestamp) -> u32 {
        let (lasting, running) = (self.running_at(since), self.running_at(Timestamp(i64::MAX)));
        // Fast path: stopped tasks are not indexed, so finding them requires a full scan.
        if lasting == running {
            return running;
        }
        let ended = self.state.tasks.values().map(|task| {
            let ran_then = task.stopped()
                && task.running_since.is_some_and(|at| at <= since)
                && task.stopping_at > Some(since);
            u32::from(ran_then && task.service_id().as_ref() == Some(self.service))
        });
        running.min(lasting + ended.sum::<u32>())
    }

    fn running_at(&self, time: Timestamp) -> u32 {
        self.started.iter().map(|at| u32::from(*at <= time)).sum()
    }
}

fn is_lower_alarm(policy: &Policy, signal: &Signal<'_>) -> bool {
    matches!(policy, Policy::Tracking(_)) && !signal.is_upward()
}

impl ScalableTarget {
    pub fn bounds(&self) -> Bounds {
        Bounds {
            least: self.least.unsigned_abs(),
            most: self.most.unsigned_abs(),
        }
    }
}

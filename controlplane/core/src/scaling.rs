//! The auto scaling pass, which updates alarm states and services' desired counts.
//!
//! ```text
//! metrics ──► alarm::Evaluation ──► SetAlarmState
//!                    └──► policy::Signal ──► target::Target ──► ScaleService
//! ```
//!
//! Only the latest evaluations are kept in memory. A new leader recomputes them, and reads everything else from the
//! state.

pub mod alarm_rule;
pub mod idle;
mod policy;
pub mod policy_rule;
mod scheduled;
mod target;
mod twins;
pub mod warm_up;

use std::collections::BTreeMap;
use std::time::Duration;

use crate::alarm::{Action, Alarm, Evaluation, Read};
use crate::id::ServiceId;
use crate::state::alarm::{AlarmState, Transition};
use crate::state::service::scaling::ActivityEnd;
use crate::{ClusterState, Command, Timestamp};
use policy::Signal;
pub use policy::{Adjustment, Policy, Step, Steps, Tracking};
pub use scheduled::ScheduledAction;
pub use target::{Bounds, Target};
use twins::Twins;

/// Samples are taken at multiples of this.
const SAMPLE_MILLISECONDS: i64 = 10_000;
/// How long alarms wait for a sample.
const SAMPLE_TIMEOUT: Duration = Duration::from_secs(10);
/// Keeps a pass short. Remaining alarms wait for the next pass.
const MAX_EVALUATIONS: usize = 200;

/// The configured alarms and scalable targets.
#[derive(Debug, Clone, Default)]
pub struct Rules {
    pub alarms: BTreeMap<String, Alarm>,
    pub targets: BTreeMap<ServiceId, Target>,
}

/// Evaluates alarms and scales services, keeping state between passes.
#[derive(Debug, Default)]
pub struct Autoscaler {
    rules: Rules,
    /// Each alarm's next due time and latest evaluation.
    evaluations: BTreeMap<String, (Timestamp, Evaluation)>,
}

impl Autoscaler {
    /// Replaces the rules. Changed alarms are reevaluated.
    pub fn follow(&mut self, rules: Rules) {
        self.evaluations
            .retain(|name, _| self.rules.alarms.get(name) == rules.alarms.get(name));
        self.rules = rules;
    }

    /// Runs one pass and returns the commands to propose. `sampled_at` is the time of the newest sample that `read` sees.
    pub fn pass(
        &mut self,
        state: &ClusterState,
        now: Timestamp,
        sampled_at: Timestamp,
        read: Read<'_>,
    ) -> Vec<Command> {
        let newest = sampled_at.clamp(now.before(SAMPLE_TIMEOUT), now);
        let end = Timestamp(newest.0 - newest.0 % SAMPLE_MILLISECONDS);
        let twins = Twins::default();
        self.evaluate(state, now, end, &|metric, window| {
            twins.read(state, read, metric, window)
        });
        let gone = state
            .alarms
            .keys()
            .filter(|name| !self.rules.alarms.contains_key(*name));
        let mut commands: Vec<_> = gone
            .cloned()
            .map(|name| Command::ForgetAlarm { name })
            .collect();
        for (name, (_, evaluation)) in &self.evaluations {
            commands.extend(update(state, &self.rules.alarms[name], evaluation, now));
        }
        let signals = self.signals();
        for (id, target) in &self.rules.targets {
            if has_activity_ended(state, id, now) {
                commands.push(Command::EndScalingActivity {
                    service: id.clone(),
                    at: now,
                });
            } else if let Some(Some(signals)) = signals.get(id)
                && let Some(change) = target.decide(state, id, signals, now)
            {
                commands.push(Command::ScaleService {
                    service: id.clone(),
                    change,
                });
            }
        }
        commands
    }

    /// Evaluates the most overdue alarms up to `end`. A manually set state replaces one evaluation.
    fn evaluate(&mut self, state: &ClusterState, now: Timestamp, end: Timestamp, read: Read<'_>) {
        let mut due = Vec::new();
        for (name, alarm) in &self.rules.alarms {
            let next = self.evaluations.get(name).map(|(next, _)| *next);
            if let Some(set) = set_by_hand(state, alarm, now) {
                let evaluation = Evaluation {
                    state: set.to,
                    reason: set.reason.clone(),
                    value: set.value,
                    since: set.at,
                };
                self.evaluations.insert(name.clone(), (end, evaluation));
            } else if next <= Some(end) {
                due.push((next, alarm));
            }
        }
        due.sort_by_key(|(next, _)| *next);
        for (_, alarm) in due.into_iter().take(MAX_EVALUATIONS) {
            let evaluation = alarm.evaluate(state.alarm_state(&alarm.name), end, read);
            self.evaluations.insert(
                alarm.name.clone(),
                (end.after(alarm.interval()), evaluation),
            );
        }
    }

    /// Returns each service's alarm signals, or `None` if any of its alarms has not been evaluated yet.
    fn signals(&self) -> BTreeMap<&ServiceId, Option<Vec<Signal<'_>>>> {
        let mut all = BTreeMap::new();
        for (name, alarm) in &self.rules.alarms {
            for (acts_in, action) in &alarm.actions {
                let (Action::Scale { service, policy }, Ok(condition)) = (action, &alarm.condition)
                else {
                    continue;
                };
                match (
                    all.entry(service).or_insert(Some(Vec::new())),
                    self.evaluations.get(name),
                ) {
                    (Some(signals), Some((_, evaluation))) => {
                        signals.push(Signal {
                            alarm: name,
                            policy,
                            acts_in: *acts_in,
                            condition,
                            evaluation,
                        });
                    }
                    (signals, _) => *signals = None,
                }
            }
        }
        all
    }
}

/// An activity succeeds only when its tasks are ready, because their warm-up counts from its end.
fn has_activity_ended(state: &ClusterState, id: &ServiceId, now: Timestamp) -> bool {
    state.scaling_end(id).is_some_and(|end| {
        end == ActivityEnd::Overridden
            || !state
                .live_tasks_of(id)
                .any(|task| warm_up::is_starting(state, task, now))
    })
}

fn set_by_hand<'a>(
    state: &'a ClusterState,
    alarm: &Alarm,
    now: Timestamp,
) -> Option<&'a Transition> {
    let last = &state.alarms.get(&alarm.name)?.last;
    (last.by_hand && now.distance(last.at) < alarm.interval()).then_some(last)
}

/// Returns the command that stores an evaluation, unless the stored one is equivalent.
fn update(
    state: &ClusterState,
    alarm: &Alarm,
    evaluation: &Evaluation,
    now: Timestamp,
) -> Option<Command> {
    let set = set_by_hand(state, alarm, now);
    let change = alarm.change(Transition {
        from: state.alarm_state(&alarm.name),
        to: evaluation.state,
        reason: evaluation.reason.clone(),
        value: evaluation.value,
        by_hand: set.is_some(),
        at: set.map_or(now, |set| set.at),
    });
    let is_stored = state.alarms.get(&alarm.name).is_some_and(|status| {
        // In other states the reason changes with every datapoint, which is not worth a write.
        let has_reason = evaluation.state != AlarmState::InsufficientData
            || status.last.reason == evaluation.reason;
        status.last.to == evaluation.state && has_reason && status.rolls_back == change.rolls_back
    });
    (!is_stored).then(|| Command::SetAlarmState {
        name: alarm.name.clone(),
        change,
    })
}

//! Decides when a problem becomes an incident, when it is resolved, and which message each channel is owed.
//!
//! `alerts` reduces the problem list to its causes, `wording` describes each, and `causes` finds those that arise during an incident.
//! `rate` limits the messages to each recipient.

mod alerts;
mod causes;
pub mod rate;
mod wording;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use imbl::OrdMap;

use crate::health::{BACKUPS, Kind, Row, Server};
use crate::id::ClusterName;
use crate::state::diff;
use crate::state::document::notification::{Alert, Channel, ChannelKind, Incident, Phase, Silence};
use crate::state::document::{self, DocumentId, DocumentKind};
use crate::{ClusterState, Command, Timestamp, arn, wildcard};

/// A restart of an agent or a server is shorter.
pub const OPEN_AFTER: Duration = Duration::from_secs(20);
const RESOLVE_AFTER: Duration = Duration::from_secs(30);
/// Messages are retried for as long.
const HISTORY: Duration = Duration::from_hours(24);
const MAX_HISTORY: usize = 500;
const REMIND_EVERY: Duration = Duration::from_hours(24);
/// The key of a host's alert is this prefix and its address.
const HOST_KEY: &str = "Host/";

/// The leader's memory of how long each problem has lasted. A new leader only waits a little longer.
#[derive(Debug, Default)]
pub struct Tracker {
    last_pass: Option<Timestamp>,
    sightings: BTreeMap<String, Sighting>,
    causes: causes::RecentCauses,
    incidents: ParsedIncidents,
}

/// Keeps the result of [`incidents`] until one of them changes.
#[derive(Debug, Default)]
pub struct ParsedIncidents {
    documents: OrdMap<DocumentId, Arc<str>>,
    incidents: Arc<[Incident]>,
}

impl ParsedIncidents {
    pub fn get(&mut self, state: &ClusterState) -> Arc<[Incident]> {
        let seen = std::mem::replace(&mut self.documents, state.documents.clone());
        let has_changed =
            diff::entries(&seen, &state.documents).any(|(id, _)| id.kind == DocumentKind::Incident);
        if has_changed {
            self.incidents = incidents(state).into();
        }
        Arc::clone(&self.incidents)
    }
}

#[derive(Debug, Clone, Copy, Default)]
struct Sighting {
    /// The total, so that a problem which comes and goes is reported too.
    present: Duration,
    down: Duration,
    absent: Duration,
}

impl Tracker {
    /// Returns the commands that open, escalate, resolve and forget incidents.
    pub fn decide(
        &mut self,
        state: &ClusterState,
        problems: Vec<Row>,
        servers: &[Server],
        now: Timestamp,
    ) -> Vec<Command> {
        let incidents = self.incidents.get(state);
        let silences = document::readable::<Silence>(state);
        let problems = alerts::from_problems(state, problems, servers, &incidents, now);
        let mut alerts = self.causes.alerts(problems, &incidents, now);
        self.observe(&alerts, &incidents, now);
        let is_silenced = |alert: &Alert| silences.iter().any(|silence| silence.covers(alert, now));
        let mut changed = Vec::new();
        for old in incidents
            .iter()
            .filter(|incident| incident.resolved_at.is_none())
        {
            let (mut new, seen) = (old.clone(), self.sightings[&old.alert.key]);
            match alerts.remove(&old.alert.key) {
                None if seen.absent >= delay(&old.alert, RESOLVE_AFTER) => {
                    new.resolved_at = Some(now);
                }
                None => {}
                Some(alert) => {
                    new.is_silenced = is_silenced(&alert);
                    self.causes.update(&mut new.alert, &alert);
                    if new.remind(now) {
                        new.alert.cause.clone_from(&alert.cause);
                    }
                    if alert.severity > old.alert.severity && seen.down >= OPEN_AFTER {
                        new.alert = alert;
                    }
                }
            }
            changed.extend((new != *old).then_some(new));
        }
        for alert in alerts
            .into_values()
            .filter(|alert| self.sightings[&alert.key].present >= delay(alert, OPEN_AFTER))
        {
            let earlier = incidents
                .iter()
                .filter(|incident| incident.alert.key == alert.key)
                .map(|incident| incident.number);
            changed.push(Incident {
                number: earlier.max().unwrap_or(0) + 1,
                is_silenced: is_silenced(&alert),
                ..Incident::new(alert, now)
            });
        }
        self.sightings.retain(|_, seen| seen.absent < RESOLVE_AFTER);
        let resolved = incidents
            .iter()
            .rev()
            .filter_map(|incident| Some((incident, incident.resolved_at?)))
            .enumerate();
        let forgotten =
            resolved.filter(|(newer, (_, at))| *newer >= MAX_HISTORY || now.since(*at) > HISTORY);
        changed
            .iter()
            .flat_map(|incident| document::replacement(state, &incident.name(), incident))
            .chain(
                forgotten.map(|(_, (incident, _))| {
                    document::removal::<Incident>(state, &incident.name())
                }),
            )
            .chain(
                silences
                    .iter()
                    .filter(|silence| silence.until <= now)
                    .map(|silence| document::removal::<Silence>(state, &silence.pattern)),
            )
            .collect()
    }

    fn observe(
        &mut self,
        alerts: &BTreeMap<String, Alert>,
        incidents: &[Incident],
        now: Timestamp,
    ) {
        // A jump of the clock must not count as a long problem.
        let elapsed = self
            .last_pass
            .replace(now)
            .map_or(Duration::ZERO, |last| now.since(last))
            .min(OPEN_AFTER / 2);
        for (key, seen) in &mut self.sightings {
            *seen = match alerts.get(key).map(|alert| alert.severity == Phase::Down) {
                Some(is_down) => Sighting {
                    present: seen.present + elapsed,
                    down: if is_down {
                        seen.down + elapsed
                    } else {
                        Duration::ZERO
                    },
                    absent: Duration::ZERO,
                },
                None => Sighting {
                    absent: seen.absent + elapsed,
                    ..*seen
                },
            };
        }
        let open = incidents
            .iter()
            .filter(|incident| incident.resolved_at.is_none());
        for key in alerts
            .keys()
            .chain(open.map(|incident| &incident.alert.key))
        {
            self.sightings.entry(key.clone()).or_default();
        }
    }
}

/// Alarms have their own periods, and the outcome of a run is final.
fn delay(alert: &Alert, usual: Duration) -> Duration {
    let is_final = [Kind::Alarm, Kind::Schedule, Kind::Backup]
        .iter()
        .any(|kind| kind.name() == alert.kind);
    if is_final { Duration::ZERO } else { usual }
}

/// Returns the stored incidents, oldest first.
#[must_use]
pub fn incidents(state: &ClusterState) -> Vec<Incident> {
    let mut incidents = document::readable::<Incident>(state);
    incidents.sort_by_key(|incident| incident.opened_at);
    incidents
}

impl Silence {
    /// Returns whether the pattern matches anything that exists now. If not, it probably has a typo.
    #[must_use]
    pub fn matches_any(&self, state: &ClusterState, rows: &BTreeMap<String, Row>) -> bool {
        let named = rows
            .values()
            .map(|row| (row.cluster.as_ref(), row.name.as_str()));
        let schedules = state
            .schedules
            .keys()
            .map(|id| (Some(&id.cluster), id.name.as_str()));
        let addresses = state.container_instances.values().map(|host| &host.address);
        let others = addresses
            .chain(state.alarms.keys())
            .map(String::as_str)
            .chain([BACKUPS])
            .map(|name| (None, name));
        named
            .chain(schedules)
            .chain(others)
            .any(|(cluster, name)| self.matches(cluster, name))
    }

    fn matches(&self, cluster: Option<&ClusterName>, name: &str) -> bool {
        wildcard::matches(&self.pattern, name)
            || cluster.is_some_and(|cluster| {
                wildcard::matches(&self.pattern, &format!("{cluster}/{name}"))
            })
    }

    #[must_use]
    pub fn covers(&self, alert: &Alert, now: Timestamp) -> bool {
        let mut names = alert
            .host
            .iter()
            .flat_map(|host| &host.names)
            .chain([&alert.name])
            .map(String::as_str)
            .chain(
                alert
                    .follows
                    .as_ref()
                    .unwrap_or(&alert.key)
                    .strip_prefix(HOST_KEY),
            );
        now < self.until && names.any(|name| self.matches(alert.cluster.as_ref(), name))
    }
}

impl Incident {
    #[must_use]
    pub fn new(alert: Alert, now: Timestamp) -> Self {
        Self {
            alert,
            number: 1,
            opened_at: now,
            resolved_at: None,
            is_silenced: false,
            sent: BTreeMap::new(),
            summarized: BTreeSet::new(),
            reminder: 0,
            to_remind: BTreeSet::new(),
        }
    }

    /// Owes its channels a reminder if the incident has lasted another day. Returns whether it has.
    pub fn remind(&mut self, now: Timestamp) -> bool {
        let days = now.since(self.opened_at).as_secs() / REMIND_EVERY.as_secs();
        let is_due = days > self.reminder && self.resolved_at.is_none();
        if is_due {
            (self.reminder, self.to_remind) = (days, self.sent.keys().cloned().collect());
        }
        is_due
    }

    /// Returns the name of its document.
    #[must_use]
    pub fn name(&self) -> String {
        format!("{}#{}", self.alert.key, self.number)
    }

    /// Returns the ID that all its messages carry.
    #[must_use]
    pub fn id(&self) -> String {
        arn::name_id(&format!("{}@{}", self.name(), self.opened_at.0))
    }

    /// Returns the next message for a channel. A channel hears of a resolution only if it has heard of the problem.
    #[must_use]
    pub fn owed_to(&self, channel: &Channel) -> Option<Phase> {
        if channel.kind == ChannelKind::Heartbeat || self.alert.name == channel.title() {
            return None;
        }
        match (self.sent.get(&channel.name).copied(), self.resolved_at) {
            (Some(Phase::Resolved), _) => None,
            (Some(_), Some(_)) => Some(Phase::Resolved),
            (None, Some(resolved_at)) if resolved_at < channel.created_at => None,
            (sent, _) => Some(self.alert.severity).filter(|severity| {
                !self.is_silenced
                    && (sent < Some(*severity) || self.to_remind.contains(&channel.name))
            }),
        }
    }
}

impl Channel {
    /// Returns its name on the problem list.
    pub(crate) fn title(&self) -> String {
        format!("notification channel {}", self.name)
    }
}

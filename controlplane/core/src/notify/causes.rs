//! Gives a new cause its own incident while its resource already has an open one.
//!
//! A message in the open incident would not do, because PagerDuty pages only once for each.

use std::collections::{BTreeMap, BTreeSet};

use super::RESOLVE_AFTER;
use crate::Timestamp;
use crate::health::Cause;
use crate::state::document::notification::{Alert, Incident, Phase};

/// For one resource within the history of a day. It limits a check whose output keeps changing.
const MAX_FOLLOW_UPS: usize = 10;

/// An alert with the current causes of its resource.
#[derive(Debug)]
pub(super) struct Problem {
    pub(super) alert: Alert,
    pub(super) causes: Vec<(Cause, String)>,
}

/// When each cause was last seen, by the keys of its resource's alert and of the cause.
#[derive(Debug, Default)]
pub(super) struct RecentCauses(BTreeMap<(String, String), Timestamp>);

fn key(cause: &Cause) -> String {
    format!("{cause:?}")
}

impl RecentCauses {
    /// Returns the alerts by their keys: one for each problem, and the follow-ups for its later causes.
    pub(super) fn alerts(
        &mut self,
        problems: Vec<Problem>,
        incidents: &[Incident],
        now: Timestamp,
    ) -> BTreeMap<String, Alert> {
        self.0.retain(|_, seen| now.distance(*seen) < RESOLVE_AFTER);

        let mut alerts = Vec::new();
        for mut problem in problems {
            let keys = BTreeSet::from_iter(problem.causes.iter().map(|(cause, _)| key(cause)));
            self.0.extend(
                keys.iter()
                    .map(|key| ((problem.alert.key.clone(), key.clone()), now)),
            );
            problem.alert.causes = Some(keys);

            alerts.extend(follow_ups(&problem, incidents));
            alerts.push(problem.alert);
        }
        alerts
            .into_iter()
            .map(|alert| (alert.key.clone(), alert))
            .collect()
    }

    /// Drops the causes that have ended from a reported alert, so that their return is news.
    pub(super) fn update(&self, reported: &mut Alert, current: &Alert) {
        let resource = reported.follows.as_ref().unwrap_or(&reported.key);
        match &mut reported.causes {
            Some(causes) => {
                causes.retain(|cause| self.0.contains_key(&(resource.clone(), cause.clone())));
            }
            None => reported.causes.clone_from(&current.causes),
        }
    }
}

/// Returns the open follow-ups that still apply, and one more for all causes that no open incident reports.
fn follow_ups(problem: &Problem, incidents: &[Incident]) -> Vec<Alert> {
    let is_follow_up = |alert: &Alert| alert.follows.as_ref() == Some(&problem.alert.key);
    let open = || {
        let open = incidents
            .iter()
            .filter(|incident| incident.resolved_at.is_none());
        open.map(|incident| &incident.alert)
    };
    let reports = |alert: &Alert, cause: &Cause| {
        alert
            .causes
            .as_ref()
            .is_none_or(|keys| keys.contains(&key(cause)))
    };

    let lasting = open().filter(|alert| {
        is_follow_up(alert)
            && problem
                .causes
                .iter()
                .any(|(cause, _)| reports(alert, cause))
    });
    let mut alerts = Vec::from_iter(lasting.cloned());

    // An escalation reports all causes itself.
    let first = open()
        .find(|alert| alert.key == problem.alert.key && alert.severity >= problem.alert.severity);
    let Some(first) = first else { return alerts };
    let mut news = problem.causes.clone();
    news.retain(|(cause, _)| {
        !alerts
            .iter()
            .chain([first])
            .any(|alert| reports(alert, cause))
    });

    let count = incidents
        .iter()
        .filter(|incident| is_follow_up(&incident.alert))
        .count();
    if !news.is_empty() && count < MAX_FOLLOW_UPS {
        // The tracker times an alert by its key, and an open follow-up may still have the first choice.
        let mut keys = (1..=MAX_FOLLOW_UPS).map(|number| format!("{}+{number}", first.key));
        let unused = keys.find(|key| open().all(|alert| alert.key != *key));
        alerts.extend(unused.map(|key| follow_up(key, &problem.alert, &news)));
    }
    alerts
}

fn follow_up(own_key: String, first: &Alert, causes: &[(Cause, String)]) -> Alert {
    let (mut keys, mut sentences) = (BTreeSet::new(), Vec::new());
    for (cause, text) in causes {
        if keys.insert(key(cause)) && !sentences.contains(&text.as_str()) {
            sentences.push(text.as_str());
        }
    }

    let whole = Alert {
        key: own_key,
        causes: Some(keys),
        follows: Some(first.key.clone()),
        ..first.clone()
    };
    // The first message was only about the host's server, and named none of its services and volumes.
    if causes
        .iter()
        .any(|(cause, _)| *cause == Cause::AgentDisconnected)
    {
        return whole;
    }
    Alert {
        severity: Phase::Degraded,
        title: format!("Another cause: {}", first.title),
        cause: format!("{:.1500}", sentences.join(" ")),
        ..whole
    }
}

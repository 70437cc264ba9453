//! Limits the rate of messages to each recipient. Messages above the limit are combined into summaries, never dropped.

use std::collections::BTreeMap;
use std::time::Duration;

use crate::state::document::notification::{Alert, Channel, Incident, Phase};
use crate::{Timestamp, arn};

const MAX_LISTED: usize = 10;

/// The kinds of rate limit, each with its own scope.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Limit {
    /// New and escalated incidents, for each channel. Their resolutions are not counted.
    Messages,
    /// For each channel.
    Summaries,
    /// For each channel.
    Tests,
    /// SNS messages, for each mail address.
    Mails,
    /// For each mail subscription.
    Digests,
}

impl Limit {
    #[must_use]
    pub fn count(self) -> usize {
        match self {
            Self::Messages | Self::Mails => 30,
            Self::Tests => 10,
            Self::Summaries | Self::Digests => 1,
        }
    }

    #[must_use]
    pub fn minutes(self) -> u64 {
        match self {
            Self::Messages | Self::Mails => 60,
            Self::Tests => 10,
            Self::Summaries | Self::Digests => 5,
        }
    }

    /// A time in the future does not count, so that setting the clock back holds no message.
    fn covers(self, sent_at: Timestamp, now: Timestamp) -> bool {
        sent_at <= now && now.since(sent_at) < Duration::from_mins(self.minutes())
    }
}

/// The times of the recent messages that one server has sent.
#[derive(Debug, Default)]
pub struct Usage(BTreeMap<(Limit, String), Vec<Timestamp>>);

/// The messages that a channel may get now.
#[derive(Debug, Default)]
pub struct Batch {
    pub separate: Vec<(Incident, Phase)>,
    /// These share one [`summary`].
    pub summarized: Vec<(Incident, Phase)>,
}

impl Usage {
    /// Returns how many more messages the recipient may get now.
    #[must_use]
    pub fn remaining(&self, limit: Limit, recipient: &str, now: Timestamp) -> usize {
        let times = self.0.get(&(limit, recipient.to_owned()));
        let recent = times
            .into_iter()
            .flatten()
            .filter(|at| limit.covers(**at, now));
        limit.count().saturating_sub(recent.count())
    }

    pub fn record(&mut self, limit: Limit, recipient: &str, now: Timestamp) {
        self.0.retain(|(limit, _), times| {
            times.retain(|at| limit.covers(*at, now));
            !times.is_empty()
        });
        self.0
            .entry((limit, recipient.to_owned()))
            .or_default()
            .push(now);
    }

    /// Divides the messages that a channel is owed. Those that must wait for the next summary are left out.
    #[must_use]
    pub fn batch(&self, channel: &Channel, incidents: &[Incident], now: Timestamp) -> Batch {
        let mut remaining = self.remaining(Limit::Messages, &channel.name, now);
        let is_summary_due = self.remaining(Limit::Summaries, &channel.name, now) > 0;
        let mut batch = Batch::default();
        for incident in incidents {
            let Some(phase) = incident.owed_to(channel) else {
                continue;
            };
            // PagerDuty and webhooks close an incident by its ID, so a separate message needs a separate resolution.
            let is_separate = if phase == Phase::Resolved {
                !incident.summarized.contains(&channel.name)
            } else {
                let is_allowed = remaining > 0;
                remaining = remaining.saturating_sub(1);
                is_allowed
            };
            if is_separate {
                batch.separate.push((incident.clone(), phase));
            } else if is_summary_due {
                batch.summarized.push((incident.clone(), phase));
            }
        }
        batch
    }
}

impl Incident {
    /// A repeated delivery has the same ID.
    #[must_use]
    pub fn message_id(&self, phase: Phase) -> String {
        match self.reminder {
            0 => format!("{}-{}", self.id(), phase.name()),
            day => format!("{}-{}-{day}", self.id(), phase.name()),
        }
    }

    /// Records that a channel has accepted a separate message.
    pub fn record_message(&mut self, channel: &str, phase: Phase) {
        self.summarized.remove(channel);
        self.to_remind.remove(channel);
        self.sent.insert(channel.to_owned(), phase);
    }

    /// Records that a channel has accepted a summary that was made of `reported`, an earlier copy of this incident.
    pub fn record_summary(&mut self, channel: &str, reported: &Self, phase: Phase) {
        self.to_remind.remove(channel);
        let is_first = !self.sent.contains_key(channel);
        if is_first {
            self.summarized.insert(channel.to_owned());
        }
        let is_over = is_first && reported.resolved_at.is_some();
        self.sent.insert(
            channel.to_owned(),
            if is_over { Phase::Resolved } else { phase },
        );
    }
}

/// Combines messages into one, with the worst open incidents first. Returns `None` if there are none.
#[must_use]
pub fn summary(messages: &[(Incident, Phase)]) -> Option<(Incident, Phase)> {
    let opened_at = messages
        .iter()
        .map(|(incident, _)| incident.opened_at)
        .min()?;
    let problems = messages.iter().map(|(_, phase)| *phase);
    let worst = problems.filter(|phase| *phase != Phase::Resolved).max();
    let mut incidents = Vec::from_iter(messages.iter().map(|(incident, _)| incident));
    incidents.sort_by_key(|incident| {
        (
            incident.resolved_at.is_some(),
            incident.alert.severity != Phase::Down,
        )
    });
    let resolved = incidents
        .iter()
        .filter(|incident| incident.resolved_at.is_some())
        .count();
    let mut cause = format!(
        "This channel reached its limit of {} messages in {} minutes, so further incidents are summarized every {} minutes.",
        Limit::Messages.count(),
        Limit::Messages.minutes(),
        Limit::Summaries.minutes()
    );
    for incident in incidents.iter().take(MAX_LISTED) {
        let status = incident.resolved_at.map_or("", |_| " (resolved)");
        cause.push_str(&format!(" {:.120}{status}.", incident.alert.title));
    }
    if incidents.len() > MAX_LISTED {
        cause.push_str(&format!(" And {} more.", incidents.len() - MAX_LISTED));
    }
    // A repeated summary has the same ID.
    let ids = String::from_iter(
        messages
            .iter()
            .map(|(incident, phase)| incident.message_id(*phase)),
    );
    let alert = Alert {
        key: format!("Summary/{}", arn::name_id(&ids)),
        kind: "summary".to_owned(),
        name: "summary".to_owned(),
        severity: worst.unwrap_or_default(),
        title: format!(
            "Summary of incidents: {} open, {resolved} resolved",
            incidents.len() - resolved
        ),
        cause,
        next_step:
            "Run `ctl status` for the current problems, and `ctl notify list` for all incidents."
                .to_owned(),
        ..Alert::default()
    };
    Some((
        Incident::new(alert, opened_at),
        worst.unwrap_or(Phase::Resolved),
    ))
}

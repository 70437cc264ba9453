//! Guarantee 8, and the servers' own comparison of their states.

use std::collections::BTreeMap;

use super::{Guarantee, Violation};
use crate::history::{Fault, History, Span, seconds};
use crate::schedule::{AGENTS, Kind, SERVERS};

fn has_steady_servers(history: &History, span: &Span) -> bool {
    !history
        .faults_in(span, seconds(5))
        .any(|fault| fault.hosts.iter().any(|host| SERVERS.contains(host)))
}

fn agent_outages(history: &History) -> impl Iterator<Item = &Fault> {
    history
        .faults
        .iter()
        .filter(|fault| fault.kind == Kind::PowerLoss && AGENTS.contains(&fault.hosts[0]))
}

pub(super) fn hosts(history: &History) -> Vec<Violation> {
    let mut found = Vec::new();
    for view in &history.views {
        let span = view.at.saturating_sub(seconds(30))..view.at;
        let is_off = |fault: &Fault| {
            fault.hosts == [view.host]
                && fault.span.start < span.start
                && span.end + seconds(5) < fault.span.end
        };
        let fault = if !view.is_connected && view.healthy_tasks > 0 {
            "is disconnected, but its tasks are shown as healthy"
        } else if view.is_connected
            && agent_outages(history).any(is_off)
            && has_steady_servers(history, &span)
        {
            "has been without power for 30 s, but is shown as connected"
        } else {
            continue;
        };
        found.push(Guarantee::TrueViews.violated(view.at, format!("host {} {fault}", view.host)));
    }
    found
}

pub(super) fn notifications(history: &History) -> Vec<Violation> {
    let (mut found, mut sent) = (Vec::new(), BTreeMap::new());
    for message in &history.notifications {
        // A receiver recognizes a retry by its ID.
        let earlier = sent
            .entry((&message.incident, &message.status))
            .or_insert(message);
        let was_restored = history
            .faults_in(&(earlier.at..message.at), seconds(0))
            .any(|fault| fault.kind == Kind::RestoreBackup);
        if earlier.id != message.id && !was_restored {
            found.push(Guarantee::TrueViews.violated(
                message.at,
                format!("a message came twice, with different IDs: {}", message.text),
            ));
        }
        if message.status != "resolved" && message.next_step.is_empty() {
            found.push(Guarantee::TrueViews.violated(
                message.at,
                format!("a message has no next step: {}", message.text),
            ));
        }
    }
    for outage in agent_outages(history).filter(|outage| {
        outage.span.end - outage.span.start > seconds(50)
            && has_steady_servers(history, &outage.span)
    }) {
        let (host, end) = (outage.hosts[0], outage.span.end + seconds(60));
        let mut messages = history
            .notifications
            .iter()
            .filter(|message| message.at < end && message.status != "resolved");
        // An incident that is still open needs no second message.
        let is_open = |incident: &String| {
            !history.notifications.iter().any(|other| {
                other.incident == *incident
                    && other.status == "resolved"
                    && other.at < outage.span.start
            })
        };
        if !messages.any(|message| {
            (message.kind == "summary" || message.text.contains(&history.host_names[host]))
                && is_open(&message.incident)
        }) {
            found.push(Guarantee::TrueViews.violated(
                outage.span.end,
                format!("no message reported that host {host} had lost power"),
            ));
        }
    }
    found
}

pub(super) fn agreement(history: &History) -> Vec<Violation> {
    let differences = history
        .problems
        .iter()
        .filter(|(_, reason)| reason.contains("different state"));
    let unexplained = differences.filter(|(at, _)| {
        !history
            .faults_in(&(*at..*at), seconds(20))
            .any(|fault| fault.kind == Kind::DamagedFiles)
    });
    unexplained
        .map(|(at, reason)| Guarantee::TrueViews.violated(*at, reason.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::fault;
    use super::*;
    use crate::history::{HostView, Notification};

    fn outage() -> History {
        History {
            host_names: Vec::from_iter((0..8).map(|host| format!("h{host}"))),
            faults: vec![fault(Kind::PowerLoss, 3, 100, 160)],
            ..History::default()
        }
    }

    #[test]
    fn a_lost_host_must_be_shown_as_lost() {
        let violations = |is_connected, healthy_tasks| {
            hosts(&History {
                views: vec![HostView {
                    at: seconds(140),
                    host: 3,
                    is_connected,
                    healthy_tasks,
                }],
                ..outage()
            })
            .len()
        };
        assert_eq!(
            [
                violations(false, 0),
                violations(false, 1),
                violations(true, 0)
            ],
            [0, 1, 1]
        );
    }

    #[test]
    fn a_lost_host_needs_exactly_one_message_with_a_next_step() {
        let message = |id: &str, next_step: &str| Notification {
            at: seconds(130),
            id: id.to_owned(),
            text: "Host h3 is down".to_owned(),
            next_step: next_step.to_owned(),
            ..Notification::default()
        };
        let violations = |messages: &[Notification]| {
            notifications(&History {
                notifications: messages.to_vec(),
                ..outage()
            })
            .len()
        };
        assert_eq!(
            violations(&[message("a", "Look."), message("a", "Look.")]),
            0
        );
        assert_eq!(violations(&[]), 1);
        assert_eq!(
            violations(&[message("a", "Look."), message("b", "Look.")]),
            1
        );
        assert_eq!(violations(&[message("a", "")]), 1);
    }

    #[test]
    fn servers_with_different_states_are_found() {
        let problems = vec![(
            seconds(1),
            "Server 2 has a different state than the other servers".to_owned(),
        )];
        assert_eq!(
            agreement(&History {
                problems,
                ..History::default()
            })
            .len(),
            1
        );
    }
}

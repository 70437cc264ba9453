//! One message about an incident, in the form of each channel. Names and log lines never become markup.

use std::time::Duration;

use roadstead_core::state::document::notification::{Incident, Phase};
use serde_json::{Value, json};

use crate::convert::date;

#[derive(Debug)]
pub(super) struct Message<'a> {
    pub(super) incident: &'a Incident,
    pub(super) phase: Phase,
    /// The region, which tells control planes apart.
    pub(super) source: String,
    pub(super) link: Option<String>,
    pub(super) log_lines: Vec<String>,
}

impl Message<'_> {
    pub(super) fn id(&self) -> String {
        self.incident.message_id(self.phase)
    }

    pub(super) fn subject(&self) -> String {
        format!(
            "[{}] {}",
            self.phase.name().to_uppercase(),
            one_line(&self.incident.alert.title)
        )
    }

    fn details(&self) -> String {
        let Incident {
            alert,
            opened_at,
            resolved_at,
            ..
        } = self.incident;
        if let (Phase::Resolved, Some(at)) = (self.phase, resolved_at) {
            return format!(
                "Resolved after {}.",
                humantime::format_duration(Duration::from_secs(at.since(*opened_at).as_secs()))
            );
        }
        let lines = Vec::from_iter(self.log_lines.iter().map(|line| one_line(line)));
        let log = if lines.is_empty() {
            String::new()
        } else {
            format!("Last log lines:\n  {}\n\n", lines.join("\n  "))
        };
        let reminder = match self.incident.reminder {
            0 => String::new(),
            _ => format!(
                "Reminder: this incident has been open since {}.\n\n",
                date(*opened_at)
            ),
        };
        format!(
            "{reminder}{}\n\n{log}Next step: {}",
            one_line(&alert.cause),
            alert.next_step
        )
    }

    pub(super) fn text(&self) -> String {
        format!(
            "{}\n\nReported at {} in {}.\n{}\n",
            self.details(),
            date(self.incident.opened_at),
            self.source,
            self.link.as_deref().unwrap_or("")
        )
    }

    /// All variable text is in code spans, where Slack, Mattermost and Discord apply no formatting.
    pub(super) fn slack(&self) -> Value {
        let link = self.link.as_ref().map_or_else(String::new, |link| {
            format!("<{}|Open the console>", escape(link))
        });
        let status = self.phase.name().to_uppercase();
        let title = escape(&one_line(&self.incident.alert.title));
        let text = format!(
            "*{status}* `{title}`\n```\n{}\n```\n{link}",
            escape(&self.details())
        );
        json!({"text": text, "unfurl_links": false})
    }

    pub(super) fn pager_duty(&self, routing_key: &str) -> Value {
        let alert = &self.incident.alert;
        json!({
            "routing_key": routing_key,
            "dedup_key": self.incident.id(),
            "event_action": if self.phase == Phase::Resolved { "resolve" } else { "trigger" },
            "client": "Roadstead",
            "links": Vec::from_iter(self.link.iter().map(|link| json!({"href": link, "text": "Open the console"}))),
            "payload": {
                "summary": format!("{:.1000}", alert.title),
                "source": self.source,
                "severity": if alert.severity == Phase::Down { "critical" } else { "error" },
                "timestamp": date(self.incident.opened_at),
                "component": alert.name,
                "class": alert.kind,
                "custom_details": {"cause": alert.cause, "log_lines": self.log_lines, "next_step": alert.next_step},
            },
        })
    }

    pub(super) fn webhook(&self) -> Value {
        let alert = &self.incident.alert;
        json!({
            "incident": self.incident.id(),
            "status": self.phase.name(),
            "daysOpen": self.incident.reminder,
            "kind": alert.kind,
            "name": alert.name,
            "cluster": alert.cluster,
            "region": self.source,
            "title": alert.title,
            "cause": alert.cause,
            "logLines": self.log_lines,
            "nextStep": alert.next_step,
            "link": self.link,
            "openedAt": date(self.incident.opened_at),
            "resolvedAt": self.incident.resolved_at.filter(|_| self.phase == Phase::Resolved).map(date),
        })
    }
}

/// Removes colour codes, and replaces other control characters.
pub(super) fn one_line(text: &str) -> String {
    let mut parts = text.split("\u{1b}[");
    let first = parts.next();
    let rest = parts.map(|part| {
        part.trim_start_matches(|code: char| code.is_ascii_digit() || code == ';')
            .strip_prefix('m')
            .unwrap_or(part)
    });
    String::from_iter(first.into_iter().chain(rest)).replace(char::is_control, " ")
}

fn escape(text: &str) -> String {
    crate::webhook::escape_chat(&text.replace('`', "'"))
}

#[cfg(test)]
mod tests {
    use roadstead_core::Timestamp;
    use roadstead_core::state::document::notification::Alert;

    use super::*;

    #[test]
    fn users_text_cannot_mention_link_or_leave_its_code_span() {
        let hostile = "\u{1b}[31ma`\r\n```<!channel> @here <https://a.example|b>";
        let incident = Incident::new(
            Alert {
                title: hostile.into(),
                cause: hostile.into(),
                ..Alert::default()
            },
            Timestamp(0),
        );
        let message = Message {
            incident: &incident,
            phase: Phase::Down,
            source: String::new(),
            link: None,
            log_lines: vec![hostile.into()],
        };
        let text = message.slack()["text"].as_str().unwrap().to_owned();
        assert!(
            text.matches('`').count() == 8
                && !text.contains(['<', '>', '\u{1b}'])
                && !text.contains("@here"),
            "{text}"
        );
        assert!(message.subject().starts_with("[DOWN] a`  ```"));
    }
}

//! Channels, silences and incidents, for people.

use roadstead_base::output::grid::{Columns, grid, text, time};
use roadstead_client::proto::console::{
    DescribeNotificationsResponse, Incident, NotificationChannel, PutChannelResponse,
};
use roadstead_core::state::document::notification::ChannelKind;

pub(crate) fn added(response: &PutChannelResponse) -> String {
    let name = response
        .channel
        .as_ref()
        .map_or("", NotificationChannel::name);
    let key = response
        .signing_key
        .as_ref()
        .map_or_else(String::new, |key| {
            format!("\nsigning key, shown only once: {key}")
        });
    format!("added channel {name}; check it with `ctl notify test {name}`{key}")
}

/// `healthy` is the status of a channel without a failure.
pub(crate) fn channels(channels: &[NotificationChannel], healthy: &str) -> String {
    let rows = channels.iter().map(|channel| {
        let recipients = if channel.mail_to.is_empty() {
            String::new()
        } else {
            format!(" for {}", channel.mail_to.join(", "))
        };
        let status = channel
            .failure
            .as_ref()
            .map_or_else(|| healthy.to_owned(), |reason| format!("failed: {reason}"));
        [
            channel.name().to_owned(),
            channel.kind().to_owned(),
            channel.target().to_owned() + &recipients,
            status,
        ]
    });
    grid(["CHANNEL", "KIND", "TARGET", "STATUS"], rows)
}

pub(crate) fn overview(response: &DescribeNotificationsResponse) -> String {
    let mut sections = Vec::new();
    if !response.channels.is_empty() {
        sections.push(channels(&response.channels, "no failure"));
    }
    if response
        .channels
        .iter()
        .all(|channel| channel.kind() == ChannelKind::Heartbeat.name())
    {
        sections.push(
            "Nobody is notified of problems. Add a channel with `ctl notify add`.".to_owned(),
        );
    }
    if !response.silences.is_empty() {
        let silences = Columns::new(&response.silences)
            .column("SILENCED", |silence| silence.name().to_owned())
            .column("UNTIL", |silence| time(silence.until))
            .column("REASON", |silence| text(silence.reason.as_ref()));
        sections.push(silences.render());
    }
    if !response.incidents.is_empty() {
        sections.push(grid(
            ["INCIDENT", "OPENED", "RESOLVED", "MESSAGES"],
            response.incidents.iter().map(incident),
        ));
    }
    sections.join("\n\n")
}

fn incident(incident: &Incident) -> [String; 4] {
    let messages = match incident.waiting.as_slice() {
        [] if incident.silenced() => "silenced".to_owned(),
        [] => "none waiting".to_owned(),
        channels => format!("waiting for {}", channels.join(", ")),
    };
    [
        incident.title().to_owned(),
        time(incident.opened_at),
        time(incident.resolved_at),
        messages,
    ]
}

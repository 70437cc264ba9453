//! A server without a quorum reports that by itself, from the channels in its last state. Its incident exists only in memory.

use std::time::Duration;

use futures_util::future::join_all;
use roadstead_client::tick;
use roadstead_core::health::Kind;
use roadstead_core::notify::OPEN_AFTER;
use roadstead_core::state::document::notification::{Alert, Channel, Incident, Phase, Silence};
use tokio::time::{Instant, timeout};
use tracing::warn;

use super::Notifier;
use crate::clock;
use crate::raft::MemberId;
use crate::store::document;

const INTERVAL: Duration = Duration::from_secs(5);

impl Notifier {
    pub(super) async fn watch_quorum(&self) {
        let (mut last_quorum, mut incident) = (Instant::now(), None::<Incident>);
        loop {
            tick::wait(INTERVAL).await;
            let (state, now) = (self.store.newest(), clock::now());
            let channels = document::readable::<Channel>(&state);
            if channels.is_empty()
                || timeout(INTERVAL, self.store.read())
                    .await
                    .is_ok_and(|read| read.is_ok())
            {
                last_quorum = Instant::now();
                incident
                    .iter_mut()
                    .for_each(|incident| incident.resolved_at = incident.resolved_at.or(Some(now)));
            } else if last_quorum.elapsed() >= OPEN_AFTER
                && incident
                    .as_ref()
                    .is_none_or(|incident| incident.resolved_at.is_some())
            {
                let is_silenced = |alert: &Alert| {
                    document::readable::<Silence>(&state)
                        .iter()
                        .any(|silence| silence.covers(alert, now))
                };
                incident = self
                    .quorum_alert()
                    .await
                    .filter(|alert| !is_silenced(alert))
                    .map(|alert| Incident::new(alert, now));
            }
            // If a server was cut off from the channels too, the majority has reported it.
            incident.take_if(|incident| {
                incident.resolved_at.is_some_and(|at| {
                    incident.sent.is_empty() || now.since(at) > Duration::from_hours(1)
                })
            });
            if let Some(incident) = &mut incident {
                incident.remind(now);
                let sent = join_all(
                    channels
                        .iter()
                        .map(|channel| self.send_next(incident, channel)),
                )
                .await;
                for (channel, phase) in sent.into_iter().flatten() {
                    incident.record_message(&channel, phase);
                }
            }
        }
    }

    async fn send_next(&self, incident: &Incident, channel: &Channel) -> Option<(String, Phase)> {
        let phase = incident.owed_to(channel)?;
        let sent = self.send(channel, &self.message(incident, phase)).await;
        sent.inspect_err(|reason| {
            warn!(
                channel = channel.name,
                reason, "cannot report the lost quorum"
            );
        })
        .ok()
        .map(|_| (channel.name.clone(), phase))
    }

    /// Of the servers that still reach each other, only the one with the lowest ID reports.
    async fn quorum_alert(&self) -> Option<Alert> {
        let (own, mut members) = (self.store.node.id(), self.store.node.survey().await);
        members.retain(|(member, _)| member.votes);
        let (reached, lost): (Vec<_>, Vec<_>) =
            members.iter().partition(|(_, progress)| progress.is_ok());
        let lost = Vec::from_iter(
            lost.iter()
                .map(|(member, _)| (member.id, &*member.endpoint)),
        );
        (reached.iter().map(|(member, _)| member.id).min() == Some(own)).then(|| Alert {
            key: format!("Quorum/{own}"),
            kind: Kind::Server.name().to_owned(),
            name: format!("server {own}"),
            severity: Phase::Down,
            title: format!("Server {own} has lost the control plane's quorum"),
            cause: cause(&lost),
            next_step: "Run `ctl status` on each server, and bring a majority of them back."
                .to_owned(),
            ..Alert::default()
        })
    }
}

fn cause(silent_servers: &[(MemberId, &str)]) -> String {
    let silent = |(id, endpoint): &(_, _)| format!("Server {id} ({endpoint}) does not respond. ");
    let cause = match silent_servers {
        [] => "All servers respond, but too slowly. Check this server and the leader for a slow disk, high load or packet loss. ".to_owned(),
        servers => String::from_iter(servers.iter().map(silent)),
    };
    cause
        + "Containers and load balancers keep running. If a majority of the servers still reach each other, they continue to manage the cluster. Otherwise no task is replaced and no other problem is reported."
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_lost_quorum_has_a_cause_even_if_all_servers_respond() {
        assert!(super::cause(&[]).contains("slow disk"));
        assert!(super::cause(&[(2, "b")]).starts_with("Server 2 (b) does not respond. Containers"));
    }
}

//! Sends one message to one channel.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::hmac;
use roadstead_core::notify::rate::Limit;
use roadstead_core::state::document::notification::{Alert, Channel, ChannelKind, Incident, Phase};
use roadstead_core::{ClusterState, Exception, Rejection};

use super::Notifier;
use super::mail::Mail;
pub(crate) use super::mail::{check_address, check_server};
use super::message::Message;
use crate::{clock, id, webhook};

const KEY_PREFIX: &str = "whsec_";

/// Returns the name under which a channel's URL and key are sealed.
pub(crate) fn secret_name(channel: &str) -> String {
    format!("channel/{channel}")
}

pub(crate) fn new_signing_key() -> String {
    format!("{KEY_PREFIX}{}", STANDARD.encode(id::secret()))
}

/// As the Standard Webhooks specification defines it.
fn signature(key: &str, id: &str, timestamp: &str, body: &str) -> Result<String, String> {
    let key = STANDARD
        .decode(key.trim_start_matches(KEY_PREFIX))
        .map_err(|_| "the signing key is damaged")?;
    Ok(format!(
        "v1,{}",
        STANDARD.encode(hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, &key),
            format!("{id}.{timestamp}.{body}").as_bytes()
        ))
    ))
}

impl Notifier {
    pub(super) fn message<'a>(&self, incident: &'a Incident, phase: Phase) -> Message<'a> {
        let state = self.store.newest();
        let link = self
            .console_url(&state)
            .map(|url| format!("{url}/console/#/{}", incident.alert.page));
        Message {
            incident,
            phase,
            source: state.identity.region.clone(),
            link,
            log_lines: Vec::new(),
        }
    }

    /// Without the setting, links point to the server that sends them, which is known to be up.
    fn console_url(&self, state: &ClusterState) -> Option<String> {
        let own = self.listening.get().map(|address| {
            match self
                .config
                .remote
                .as_ref()
                .and_then(|remote| remote.endpoint.host())
            {
                Some(host)
                    if !address.ip().is_loopback()
                        && host.parse::<std::net::Ipv6Addr>().is_ok() =>
                {
                    format!("https://[{host}]:{}", address.port())
                }
                Some(host) if !address.ip().is_loopback() => {
                    format!("https://{host}:{}", address.port())
                }
                Some(_) | None => format!("http://127.0.0.1:{}", address.port()),
            }
        });
        state.settings.console_url.clone().or(own)
    }

    /// Returns a channel's URL and key.
    pub(super) async fn open(&self, channel: &Channel) -> Result<(String, String), String> {
        let secret = self
            .sealing
            .open(&secret_name(&channel.name), &channel.secret)
            .await
            .map_err(|error| error.to_string())?;
        serde_json::from_slice(&secret).map_err(|_| "its secret is damaged".to_owned())
    }

    /// Returns a warning if some recipients of a mail were given up on. An error contains no secret.
    pub(super) async fn send(
        &self,
        channel: &Channel,
        message: &Message<'_>,
    ) -> Result<Option<String>, String> {
        let shorten = |reason: String| format!("{reason:.300}");
        let sent = Box::pin(self.transmit(channel, message)).await;
        sent.map(|warning| warning.map(shorten)).map_err(shorten)
    }

    async fn transmit(
        &self,
        channel: &Channel,
        message: &Message<'_>,
    ) -> Result<Option<String>, String> {
        if self.config.is_rehearsal {
            return Err("this server is a rehearsal, which notifies no one".to_owned());
        }

        let ((url, key), http) = (self.open(channel).await?, &self.outbox.http);
        let post = |body: serde_json::Value| {
            webhook::send(http, &url, &[webhook::JSON], Some(body.to_string()))
        };
        let sent = match channel.kind {
            ChannelKind::Mail => {
                let mail = Mail {
                    id: message.id(),
                    to: &channel.mail_to,
                    subject: message.subject(),
                    body: message.text(),
                };
                return mail.send(channel, &url, &self.outbox.mail).await;
            }
            ChannelKind::Heartbeat => webhook::send(http, &url, &[], None).await,
            ChannelKind::Slack => post(message.slack()).await,
            ChannelKind::PagerDuty => post(message.pager_duty(&key)).await,
            ChannelKind::Webhook => {
                let id = message.id();
                let timestamp = (clock::now().0 / 1000).to_string();
                let body = message.webhook().to_string();
                let signature = signature(&key, &id, &timestamp, &body)?;
                webhook::send(
                    http,
                    &url,
                    &[
                        webhook::JSON,
                        ("webhook-id", &id),
                        ("webhook-timestamp", &timestamp),
                        ("webhook-signature", &signature),
                    ],
                    Some(body),
                )
                .await
            }
        };
        sent.map(|()| None)
    }

    /// Counts a test of each channel, or of none if one has reached its limit.
    pub(crate) fn admit_tests(&self, channels: &[Channel]) -> Result<(), Rejection> {
        let (mut usage, limit) = (self.outbox.usage.lock(), Limit::Tests);
        let now = clock::now();
        let mut names = channels.iter().map(|channel| &channel.name);
        if let Some(name) = names.find(|name| usage.remaining(limit, name, now) == 0) {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!(
                    "Channel {name} has reached its limit of {} tests in {} minutes. Try again later.",
                    limit.count(),
                    limit.minutes()
                ),
            ));
        }
        for channel in channels {
            usage.record(limit, &channel.name, now);
        }
        Ok(())
    }

    /// Sends a sample. In PagerDuty it is resolved at once.
    pub(crate) async fn test(&self, channel: &Channel) -> Result<(), String> {
        let alert = Alert {
            kind: "test".to_owned(),
            name: channel.name.clone(),
            title: "Test message from Roadstead".to_owned(),
            cause: "Someone ran `ctl notify test`.".to_owned(),
            next_step: "None. This channel works.".to_owned(),
            ..Alert::default()
        };
        let incident = Incident::new(alert, clock::now());
        let message = self.message(&incident, Phase::Degraded);
        if let Some(warning) = self.send(channel, &message).await? {
            return Err(warning);
        }
        if channel.kind == ChannelKind::PagerDuty {
            self.send(channel, &self.message(&incident, Phase::Resolved))
                .await?;
        }
        Ok(())
    }
}

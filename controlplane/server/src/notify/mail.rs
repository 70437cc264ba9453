//! Sends mail over SMTP. A password never crosses the network unencrypted.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;

use lettre::address::Envelope;
use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::transport::smtp::extension::ClientId;
use lettre::{Address, AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor};
use parking_lot::Mutex;
use reqwest::Url;
use roadstead_core::state::document::notification::Channel;
use tokio::time::{Instant, timeout};

use super::message::one_line;
use crate::webhook;

const TIMEOUT: Duration = Duration::from_secs(10);
/// A recipient with a temporary error is retried for this long after another one has received the mail. That outlasts greylisting.
const STRAGGLERS_RETRIED_FOR: Duration = Duration::from_mins(15);

/// The mails that are still being retried for some of their recipients, by channel and message ID.
#[derive(Debug, Default)]
pub(super) struct Progress(Mutex<BTreeMap<(String, String), DeliveredRecipients>>);

/// The time of a mail's first delivery, and the recipients reached so far.
type DeliveredRecipients = (Instant, BTreeSet<Address>);

pub(super) struct Mail<'a> {
    pub(super) id: String,
    pub(super) to: &'a [String],
    pub(super) subject: String,
    pub(super) body: String,
}

pub(crate) fn check_address(address: &str) -> Result<Mailbox, String> {
    let mailbox = address
        .parse()
        .ok()
        .filter(|_| !address.contains(char::is_control));
    mailbox.ok_or_else(|| format!("'{:.100}' is not a mail address", one_line(address)))
}

/// Returns the URL in lettre's form, in which `smtp://` alone would mean no encryption.
pub(crate) fn check_server(url: &str) -> Result<Url, String> {
    const FORM: &str = "the URL must be smtp://USER:PASSWORD@HOST:PORT for STARTTLS or smtps://... for TLS, with special characters percent-encoded";
    let mut url = Url::parse(url)
        .ok()
        .filter(|url| url.has_host() && url.path().len() <= 1 && url.fragment().is_none())
        .ok_or(FORM)?;
    webhook::check(&format!("http://{}", url.authority()))?;
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    let is_local = host == "localhost"
        || host
            .parse()
            .is_ok_and(|address: IpAddr| address.is_loopback());
    let query = match (url.scheme(), url.query()) {
        _ if url.username().is_empty() != url.password().is_none() => return Err(FORM.to_owned()),
        ("smtps", None) => None,
        ("smtp", None) => Some("tls=required"),
        ("smtp", Some("tls=none")) if is_local || url.password().is_none() => None,
        ("smtp", Some("tls=none")) => {
            return Err("tls=none would send the password unencrypted".to_owned());
        }
        _ => return Err(format!("{FORM}. The only option is ?tls=none")),
    };
    url.set_query(query);
    Ok(url)
}

impl Mail<'_> {
    /// Sends the mail to each recipient separately. Returns a warning if some have it, and the others will not be retried.
    pub(super) async fn send(
        self,
        channel: &Channel,
        url: &str,
        progress: &Progress,
    ) -> Result<Option<String>, String> {
        let key = (channel.name.clone(), self.id.clone());
        let prepared = in_time(Box::pin(self.prepare(channel, url))).await?;
        let (transport, message) = prepared.map_err(|error| one_line(&error.to_string()))?;
        let earlier = progress.0.lock().remove(&key);
        let (since, mut served) = earlier.unwrap_or_else(|| (Instant::now(), BTreeSet::new()));
        let (mut failure, mut is_temporary) = (None, false);
        for recipient in message.envelope().to() {
            if served.contains(recipient) {
                continue;
            }
            match Box::pin(transmit(&transport, &message, recipient)).await {
                Ok(()) => drop(served.insert(recipient.clone())),
                Err(Failure::Refused {
                    reason,
                    is_permanent,
                }) => {
                    is_temporary |= !is_permanent;
                    failure = Some(format!("the mail to {recipient} was refused: {reason}"));
                }
                Err(Failure::Unreachable(reason)) => {
                    (failure, is_temporary) = (Some(reason), true);
                    break;
                }
            }
        }
        match failure {
            Some(reason) if served.is_empty() => Err(reason),
            Some(reason) if is_temporary && since.elapsed() < STRAGGLERS_RETRIED_FOR => {
                let mut progress = progress.0.lock();
                progress.retain(|_, (since, _)| since.elapsed() < STRAGGLERS_RETRIED_FOR * 2);
                progress.insert(key, (since, served));
                Err(reason)
            }
            warning => Ok(warning),
        }
    }

    async fn prepare(
        self,
        channel: &Channel,
        url: &str,
    ) -> Result<(Transport, Message), Box<dyn Error + Send + Sync>> {
        let url = check_server(url)?;
        let from = check_address(channel.mail_from.as_deref().unwrap_or_default())?;
        webhook::resolve(&url).await?;
        let host = nix::unistd::gethostname().unwrap_or_default();
        let transport = Transport::from_url(url.as_str())?
            .hello_name(hello_name(&host.to_string_lossy(), from.email.domain()))
            .build();
        let mut message = Message::builder()
            .message_id(Some(format!("<{}@{}>", self.id, from.email.domain())))
            .from(from);
        for recipient in self.to {
            message = message.to(check_address(recipient)?);
        }
        // Mail readers would decode text that looks like an encoded word.
        let message = message
            .subject(one_line(&self.subject).replace("=?", "= ?"))
            .header(ContentType::TEXT_PLAIN)
            .body(self.body)?;
        Ok((transport, message))
    }
}

type Transport = AsyncSmtpTransport<Tokio1Executor>;

enum Failure {
    Refused { reason: String, is_permanent: bool },
    Unreachable(String),
}

async fn transmit(
    transport: &Transport,
    message: &Message,
    recipient: &Address,
) -> Result<(), Failure> {
    let envelope = Envelope::new(message.envelope().from().cloned(), vec![recipient.clone()])
        .expect("the envelope has a recipient");
    let sent = in_time(transport.send_raw(&envelope, &message.formatted())).await;
    sent.map_err(Failure::Unreachable)?
        .map(drop)
        .map_err(|error| {
            let reason = one_line(&error.to_string());
            if error.status().is_some() || error.is_client() {
                let is_permanent = !error.is_transient();
                Failure::Refused {
                    reason,
                    is_permanent,
                }
            } else {
                Failure::Unreachable(reason)
            }
        })
}

async fn in_time<T>(step: impl Future<Output = T>) -> Result<T, String> {
    let outcome = timeout(TIMEOUT, step).await;
    outcome.map_err(|_| format!("no response within {} s", TIMEOUT.as_secs()))
}

/// Relays reject a greeting that is not a fully qualified name, so the sender's domain stands in for a short host name.
fn hello_name(host: &str, sender_domain: &str) -> ClientId {
    let is_qualified = |name: &&str| {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b".-".contains(&byte);
        name.contains('.') && !name.starts_with("localhost") && name.bytes().all(is_allowed)
    };
    let name = [host, sender_domain].into_iter().find(is_qualified);
    name.map_or_else(ClientId::default, |name| ClientId::Domain(name.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_greeting_has_a_qualified_name() {
        for (host, expected) in [
            ("s1.shop.example", "s1.shop.example"),
            ("s1", "shop.example"),
            ("localhost.localdomain", "shop.example"),
        ] {
            assert_eq!(hello_name(host, "shop.example").to_string(), expected);
        }
    }
}

//! Sends mail over SMTP. A password never crosses the network unencrypted.

use std::error::Error;
use std::net::IpAddr;
use std::time::Duration;

use lettre::message::Mailbox;
use lettre::message::header::ContentType;
use lettre::{AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor};
use reqwest::Url;
use roadstead_core::document::notification::Channel;
use tokio::time::timeout;

use super::message::one_line;
use crate::webhook;

const TIMEOUT: Duration = Duration::from_secs(10);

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
    pub(super) async fn send(self, channel: &Channel, url: &str) -> Result<(), String> {
        let sent = timeout(TIMEOUT, Box::pin(self.transmit(channel, url)))
            .await
            .map_err(|_| format!("no response within {} s", TIMEOUT.as_secs()))?;
        sent.map_err(|error| one_line(&error.to_string()))
    }

    async fn transmit(
        self,
        channel: &Channel,
        url: &str,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let (url, from) = (
            check_server(url)?,
            check_address(channel.mail_from.as_deref().unwrap_or_default())?,
        );
        webhook::resolve(&url).await?;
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
        AsyncSmtpTransport::<Tokio1Executor>::from_url(url.as_str())?
            .build::<Tokio1Executor>()
            .send(message)
            .await?;
        Ok(())
    }
}

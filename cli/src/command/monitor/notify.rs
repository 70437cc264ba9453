//! `ctl notify`

use std::time::Duration;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::input::secret_argument;
use roadstead_base::output::grid::time;
use roadstead_client::proto::console::{
    ChannelRequest, PutChannelRequest, PutSilenceRequest, notifications_rpc,
};
use roadstead_core::state::document::notification::ChannelKind;

use crate::views::notify as output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Add a channel that is told about every problem, and when it is resolved.
    ///
    /// A heartbeat channel gets no messages. Its URL is requested every 30 seconds while the control plane works.
    #[command(after_help = "\
Examples:
  ctl notify add slack https://hooks.slack.com/services/T0/B0/secret
  ctl notify add mail smtp://user:password@mail.example.com --from roadstead@example.com --to ops@example.com
  ctl notify add pagerduty - < integration-key.txt
  ctl notify add webhook https://ops.example.com/hook --name tickets
  ctl notify add heartbeat https://monitor.example.com/ping/secret")]
    Add(Add),
    /// List the channels, the silences, and the incidents of the last day.
    List,
    /// Send a sample message, and report whether it was accepted.
    #[command(after_help = "Examples:\n  ctl notify test\n  ctl notify test slack")]
    Test {
        /// Name of the channel [default: all].
        name: Option<String>,
    },
    /// Delete a channel.
    #[command(after_help = "Examples:\n  ctl notify delete slack")]
    Delete {
        /// Name of the channel.
        name: String,
    },
    /// Hold back messages during maintenance.
    ///
    /// A problem that outlasts the silence is reported when the silence ends.
    #[command(after_help = "\
Examples:
  ctl notify silence host2 --for 30m --reason 'kernel update'
  ctl notify silence 'staging/*' --for 7d
  ctl notify silence '*'")]
    Silence {
        /// Name of a host, service, schedule or alarm, optionally as `CLUSTER/NAME`. `*` matches any text.
        name: String,
        /// Duration of the silence.
        #[arg(long = "for", value_name = "DURATION", default_value = "1h", value_parser = humantime::parse_duration)]
        duration: Duration,
        /// Note for `ctl notify list`.
        #[arg(long)]
        reason: Option<String>,
    },
    /// End a silence early.
    #[command(after_help = "Examples:\n  ctl notify unsilence host2")]
    Unsilence {
        /// Name or pattern, as `ctl notify list` shows it.
        name: String,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Add {
    /// Kind of channel.
    #[arg(value_parser = ChannelKind::ALL.map(ChannelKind::name), ignore_case = true)]
    kind: String,
    /// URL, or PagerDuty's integration key. Use `-` to read it from standard input.
    #[arg(value_name = "URL|KEY")]
    destination: String,
    /// Name of the channel [default: its kind].
    #[arg(long)]
    name: Option<String>,
    /// Sender of mail.
    #[arg(long, value_name = "ADDRESS")]
    from: Option<String>,
    /// Recipient of mail. You can repeat this flag.
    #[arg(long, value_name = "ADDRESS", value_delimiter = ',')]
    to: Vec<String>,
    /// Events API of another PagerDuty region, or of a compatible service.
    #[arg(long, value_name = "URL")]
    events_url: Option<String>,
    /// Replace an existing channel with this name. A webhook gets a new signing key.
    #[arg(long)]
    replace: bool,
}

impl Add {
    fn request(self) -> Result<PutChannelRequest, Error> {
        let kind = self.kind.to_lowercase();
        let destination = secret_argument("the URL or key", self.destination)?;
        let (url, routing_key) = match self.events_url {
            url if kind == ChannelKind::PagerDuty.name() => (url, Some(destination)),
            None => (Some(destination), None),
            Some(_) => {
                return Err(Error::InvalidInput(
                    "--events-url applies only to pagerduty".to_owned(),
                ));
            }
        };
        Ok(PutChannelRequest {
            name: self.name,
            kind: Some(kind),
            url,
            routing_key,
            mail_from: self.from,
            mail_to: self.to,
            replace: Some(self.replace),
        })
    }
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Add(add) => {
            let request = add.request()?;
            let response = connection
                .call(notifications_rpc::PutChannel, &request)
                .await?;
            connection.show(&response, output::added)
        }
        Command::List => {
            let response = connection
                .get(notifications_rpc::DescribeNotifications)
                .await?;
            connection.show(&response, output::overview)
        }
        Command::Test { name } => {
            let request = ChannelRequest { name };
            let response = connection
                .call(notifications_rpc::TestChannels, &request)
                .await?;
            connection.show(&response, |response| {
                output::channels(&response.channels, "sent")
            })?;
            let failed = response
                .channels
                .iter()
                .find(|channel| channel.failure.is_some());
            failed.map_or(Ok(()), |channel| {
                Err(Error::InvalidInput(format!(
                    "channel {} did not accept the message",
                    channel.name()
                )))
            })
        }
        Command::Delete { name } => {
            let request = ChannelRequest { name: Some(name) };
            let channel = connection
                .call(notifications_rpc::DeleteChannel, &request)
                .await?;
            connection.show(&channel, |channel| {
                format!("deleted channel {}", channel.name())
            })
        }
        Command::Silence {
            name,
            duration,
            reason,
        } => silence(connection, name, Some(duration.as_secs()), reason).await,
        Command::Unsilence { name } => silence(connection, name, None, None).await,
    }
}

async fn silence(
    connection: &Connection,
    name: String,
    seconds: Option<u64>,
    reason: Option<String>,
) -> Result<(), Error> {
    let request = PutSilenceRequest {
        name: Some(name),
        seconds,
        reason,
    };
    let silence = connection
        .call(notifications_rpc::PutSilence, &request)
        .await?;
    if seconds.is_some() && silence.unmatched() {
        eprintln!(
            "warning: no host, service, schedule or alarm matches {}. Check the spelling.",
            silence.name()
        );
    }
    connection.show(&silence, |silence| match seconds {
        Some(_) => format!(
            "{} is silenced until {}",
            silence.name(),
            time(silence.until)
        ),
        None => format!("{} is no longer silenced", silence.name()),
    })
}

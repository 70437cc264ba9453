//! Channels, silences and incidents, for `ctl notify`. No operation returns a channel's URL or password.

use std::time::Duration;

use futures_util::future::join_all;
use roadstead_core::state::document::notification::{Channel, ChannelKind, Silence};
use roadstead_core::{ClusterState, Exception, Rejection, health, notify};
use roadstead_proto::console as wire;
use serde_json::json;

use crate::api::{Api, operations};
use crate::blocking::blocking;
use crate::convert::{named, seconds, simple_name, within};
use crate::error::ApiError;
use crate::notify::channel;
use crate::store::document;
use crate::{clock, webhook};

operations! {
    [grpc(console::notifications_rpc), console] {
        PutChannel: put, write(Global(Admin));
        DeleteChannel: delete, write(Global(Admin));
        TestChannels: test, write(Global(Operator)).direct(OtherEffects);
        DescribeNotifications: describe, read(Global(Viewer));
        PutSilence: put_silence, write(Global(Operator));
    }
}

const PAGER_DUTY: &str = "https://events.pagerduty.com/v2/enqueue";
const MAX_CHANNELS: usize = 20;
const MAX_RECIPIENTS: usize = 50;
const MAX_SILENCE_DAYS: u64 = 90;
const MAX_TEXT: usize = 512;

async fn put(
    api: &Api,
    request: wire::PutChannelRequest,
) -> Result<wire::PutChannelResponse, ApiError> {
    let kind = named(
        "kind",
        ChannelKind::ALL.map(|kind| (kind.name(), kind)),
        request.kind(),
    )?;
    let name = simple_name(
        request.name.as_deref().unwrap_or(kind.name()),
        64,
        "The name",
    )?;
    let url = request
        .url
        .as_deref()
        .unwrap_or(if kind == ChannelKind::PagerDuty {
            PAGER_DUTY
        } else {
            ""
        });
    within(request.mail_to.len(), MAX_RECIPIENTS, "--to")?;
    check(kind, url, &request).map_err(|reason| {
        Rejection::invalid(format!("Invalid {} channel: {reason}.", kind.name()))
    })?;
    let signing_key = (kind == ChannelKind::Webhook).then(channel::new_signing_key);
    let secret = json!([url, signing_key.as_deref().unwrap_or(request.routing_key())]).to_string();
    let new = Channel {
        name: name.to_owned(),
        kind,
        target: webhook::public_part(url),
        secret: api
            .services
            .sealing
            .seal(&channel::secret_name(name), secret.as_bytes())
            .await?,
        mail_from: request.mail_from.clone(),
        mail_to: request.mail_to.clone(),
        created_at: clock::now(),
        failure: None,
    };
    document::change(api, name, |state, known: Option<Channel>| {
        if known.is_some() && !request.replace() {
            return Err(Rejection::new(
                Exception::ResourceExistsException,
                format!(
                    "The channel {name} already exists. Use --name to add another, or --replace."
                ),
            )
            .into());
        }
        within(
            document::readable::<Channel>(state).len() + usize::from(known.is_none()),
            MAX_CHANNELS,
            "The list of channels",
        )?;
        // A corrected channel gets the messages that it has missed.
        Ok(Some(Channel {
            created_at: known.map_or(new.created_at, |known| known.created_at),
            ..new.clone()
        }))
    })
    .await?;
    Ok(wire::PutChannelResponse {
        channel: Some(to_proto(new)),
        signing_key,
    })
}

fn check(kind: ChannelKind, url: &str, request: &wire::PutChannelRequest) -> Result<(), String> {
    let is_mail = kind == ChannelKind::Mail;
    if request.mail_from.is_some() != is_mail || request.mail_to.is_empty() == is_mail {
        return Err("mail needs --from and --to, and other channels have neither".to_owned());
    }
    let is_key =
        |key: &String| key.len() == 32 && key.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if request.routing_key.as_ref().map(is_key) != (kind == ChannelKind::PagerDuty).then_some(true)
    {
        return Err(
            "PagerDuty needs the 32-character integration key of an Events API v2 integration"
                .to_owned(),
        );
    }
    request
        .mail_to
        .iter()
        .chain(&request.mail_from)
        .try_for_each(|address| channel::check_address(address).map(drop))?;
    if is_mail {
        channel::check_server(url)
    } else {
        webhook::check(url)
    }
    .map(drop)
}

fn not_found(message: String) -> Rejection {
    Rejection::new(Exception::ResourceNotFoundException, message)
}

fn find(state: &ClusterState, name: &str) -> Result<Channel, Rejection> {
    document::find(state, name)?.ok_or_else(|| {
        not_found(format!(
            "There is no channel {name:.64}. `ctl notify list` shows the channels."
        ))
    })
}

async fn delete(
    api: &Api,
    request: wire::ChannelRequest,
) -> Result<wire::NotificationChannel, ApiError> {
    let channel = find(&*api.read().await?, request.name())?;
    document::change::<Channel>(api, request.name(), |_, _| Ok(None)).await?;
    Ok(to_proto(channel))
}

async fn test(
    api: &Api,
    request: wire::ChannelRequest,
) -> Result<wire::TestChannelsResponse, ApiError> {
    let (state, notifier) = (api.read().await?, &api.notifier());
    let channels = match request.name {
        Some(name) => vec![find(&state, &name)?],
        None => document::readable(&state),
    };
    if channels.is_empty() {
        return Err(
            not_found("There are no channels. Add one with `ctl notify add`.".to_owned()).into(),
        );
    }
    notifier.admit_tests(&channels)?;
    let tests = channels.into_iter().map(|channel| async move {
        let failure = notifier.test(&channel).await.err();
        notifier.record_outcome(&channel, failure.as_ref()).await;
        to_proto(Channel { failure, ..channel })
    });
    Ok(wire::TestChannelsResponse {
        channels: join_all(tests).await,
    })
}

async fn describe(
    api: &Api,
    _request: wire::DescribeNotificationsRequest,
) -> Result<wire::DescribeNotificationsResponse, ApiError> {
    let state = api.read().await?;
    let channels = document::readable::<Channel>(&state);
    let incidents = notify::incidents(&state)
        .into_iter()
        .map(|incident| wire::Incident {
            id: Some(incident.id()),
            waiting: channels
                .iter()
                .filter(|channel| incident.owed_to(channel).is_some())
                .map(|channel| channel.name.clone())
                .collect(),
            title: Some(incident.alert.title),
            cause: Some(incident.alert.cause),
            opened_at: Some(seconds(incident.opened_at)),
            resolved_at: incident.resolved_at.map(seconds),
            silenced: Some(incident.is_silenced),
        });
    Ok(wire::DescribeNotificationsResponse {
        incidents: incidents.collect(),
        silences: document::readable::<Silence>(&state)
            .into_iter()
            .filter(|silence| clock::now() < silence.until)
            .map(silence_to_proto)
            .collect(),
        channels: channels.into_iter().map(to_proto).collect(),
    })
}

async fn put_silence(
    api: &Api,
    request: wire::PutSilenceRequest,
) -> Result<wire::Silence, ApiError> {
    if !(1..=MAX_TEXT).contains(&request.name().len())
        || request.reason().len() > MAX_TEXT
        || request.seconds() > MAX_SILENCE_DAYS * 86_400
    {
        return Err(Rejection::invalid(format!("A silence can last {MAX_SILENCE_DAYS} days, and its name and reason can have {MAX_TEXT} bytes each.")).into());
    }
    let silence = Silence {
        pattern: request.name().to_owned(),
        until: clock::now().after(Duration::from_secs(request.seconds())),
        reason: request.reason.clone(),
    };
    document::change(api, request.name(), |_, known| {
        match (request.seconds, known) {
            (None, None) => Err(not_found(format!(
                "There is no silence for {}. `ctl notify list` shows the silences.",
                request.name()
            ))
            .into()),
            (seconds, _) => Ok(seconds.map(|_| silence.clone())),
        }
    })
    .await?;
    let (observed, state) = (super::problems::observe(api).await, api.newest());
    Ok(blocking(move || {
        let is_matched =
            silence.matches_any(&state, &health::rows(&state, &observed, clock::now()));
        wire::Silence {
            unmatched: Some(!is_matched),
            ..silence_to_proto(silence)
        }
    })
    .await)
}

fn silence_to_proto(silence: Silence) -> wire::Silence {
    wire::Silence {
        name: Some(silence.pattern),
        until: Some(seconds(silence.until)),
        reason: silence.reason,
        unmatched: None,
    }
}

fn to_proto(channel: Channel) -> wire::NotificationChannel {
    wire::NotificationChannel {
        name: Some(channel.name),
        kind: Some(channel.kind.name().to_owned()),
        target: Some(channel.target),
        mail_to: channel.mail_to,
        failure: channel.failure,
    }
}

//! The sizes of log groups, the archive, and the destinations to which hosts forward logs.

use std::time::Duration;

use reqwest::Url;
use roadstead_core::state::document::logs::{ArchiveBucket, LogArchive, LogDestination};
use roadstead_core::{Exception, Rejection, Timestamp, bucket_url};
use roadstead_proto::console as wire;
use serde_json::json;

use super::log_search;
use crate::api::{Api, operations};
use crate::blocking::blocking;
use crate::container_logs::destination_secret;
use crate::convert::{seconds, simple_name, within};
use crate::error::ApiError;
use crate::store::document;
use crate::{clock, webhook};

operations! {
    [grpc(console::logs_rpc), servers] {
        SearchLogs: log_search::stream, same_as("roadstead:TaskLogs").on_leader();
    }
    [grpc(console::logs_rpc)] {
        PutLogArchive: put_archive, write(Global(Admin));
        PutLogDestination: put_destination, write(Global(Admin));
        DeleteLogDestination: delete_destination, write(Global(Admin));
        ListLogDestinations: list_destinations, read(Global(Viewer));
    }
}

const MAX_DESTINATIONS: usize = 10;
const MAX_GROUPS: usize = 100;
const MAX_SECRET_BYTES: usize = 8192;

pub(super) async fn list_groups(
    api: &Api,
    _request: wire::ListLogGroupsRequest,
) -> Result<wire::ListLogGroupsResponse, ApiError> {
    let state = api.read().await?;
    let summary = api.services.logs.refresh_summary().await?;
    let archive = document::find(&state, LogArchive::NAME)?.map(describe_archive);
    let mut groups = blocking(move || state.visible_log_groups()).await;
    for name in summary.groups.keys() {
        groups.entry(name.clone()).or_insert(None);
    }
    let groups = groups.into_iter().map(|(name, group)| {
        let usage = summary.groups.get(&name).copied().unwrap_or_default();
        wire::LogGroup {
            log_group_name: Some(name),
            retention_in_days: group.and_then(|group| group.retention_in_days?.try_into().ok()),
            stored_bytes: Some(usage.local_bytes),
            archived_bytes: Some(usage.archived_bytes),
            oldest_line_at: usage.oldest.map(|at| seconds(Timestamp(at))),
            dropped_lines: Some(usage.losses.dropped_lines),
            evicted_lines: Some(usage.losses.evicted_lines),
        }
    });
    Ok(wire::ListLogGroupsResponse {
        log_groups: groups.collect(),
        archive,
    })
}

fn describe_archive(LogArchive { bucket, after }: LogArchive) -> wire::LogArchive {
    wire::LogArchive {
        url: Some(bucket_url::public(&bucket.url)),
        bucket_region: Some(bucket.region),
        bucket_secret: Some(bucket.secret).filter(|name| !name.is_empty()),
        after_seconds: Some(after.as_secs()),
    }
}

async fn put_archive(api: &Api, request: wire::LogArchive) -> Result<wire::LogArchive, ApiError> {
    let archive = request.url.clone().map(|url| LogArchive {
        bucket: ArchiveBucket {
            url,
            region: request
                .bucket_region
                .as_deref()
                .unwrap_or("us-east-1")
                .to_owned(),
            secret: request.bucket_secret().to_owned(),
        },
        after: Duration::from_secs(request.after_seconds()),
    });
    if let Some(LogArchive { bucket, .. }) = &archive {
        api.services
            .registry
            .check_bucket_credentials(&bucket.url, &bucket.secret)
            .await?;
        let checked = Box::pin(api.services.logs.check_archive(bucket)).await;
        checked.map_err(|status| {
            Rejection::client(format!(
                "Bucket {:.200} cannot be used: {}",
                bucket.url,
                status.message()
            ))
        })?;
    }
    document::change(api, LogArchive::NAME, |_, _| Ok(archive.clone())).await?;
    Ok(archive.map(describe_archive).unwrap_or_default())
}

async fn put_destination(
    api: &Api,
    request: wire::PutLogDestinationRequest,
) -> Result<wire::LogDestination, ApiError> {
    let name = simple_name(request.name(), 64, "The name")?;
    let url = destination_url(&request)
        .map_err(|reason| Rejection::invalid(format!("Invalid destination: {reason}.")))?;
    within(request.groups.len(), MAX_GROUPS, "groups")?;
    let secret = json!([url.as_str(), request.headers]).to_string();
    within(
        secret.len(),
        MAX_SECRET_BYTES,
        "The bytes of the URL and the headers",
    )?;
    let destination = LogDestination {
        name: name.to_owned(),
        target: webhook::public_part(url.as_str()),
        secret: api
            .services
            .sealing
            .seal(&destination_secret(name), secret.as_bytes())
            .await?,
        groups: request.groups.clone(),
        created_at: clock::now(),
    };
    document::change(api, name, |state, known: Option<LogDestination>| {
        within(
            document::readable::<LogDestination>(state).len() + usize::from(known.is_none()),
            MAX_DESTINATIONS,
            "The list of destinations",
        )?;
        // After a correction of the URL, the lines that are waiting are still delivered.
        Ok(Some(LogDestination {
            created_at: known.map_or(destination.created_at, |known| known.created_at),
            ..destination.clone()
        }))
    })
    .await?;
    Ok(describe(destination, Vec::new()))
}

fn destination_url(request: &wire::PutLogDestinationRequest) -> Result<Url, String> {
    const SCHEMES: &str =
        "the URL must start with http:// or https:// for OTLP, or with syslog:// or syslog+tls://";
    if let Some((name, _)) = request.headers.iter().find(|(name, value)| {
        http::HeaderName::try_from(*name).is_err()
            || http::HeaderValue::from_bytes(value.as_bytes()).is_err()
    }) {
        return Err(format!(
            "the header {:?} has an invalid name or value",
            format!("{name:.40}")
        ));
    }
    if let Some(group) = request
        .groups
        .iter()
        .find(|group| group.trim_end_matches('*').contains('*'))
    {
        return Err(format!("in the group {group:.100}, * can only come last"));
    }
    let mut url = Url::parse(request.url())
        .ok()
        .filter(Url::has_host)
        .ok_or(SCHEMES)?;
    match url.scheme() {
        "http" | "https" if url.path() == "/" => url.set_path("/v1/logs"),
        "http" | "https" => {}
        "syslog" | "syslog+tls" if request.headers.is_empty() && !url.authority().contains('@') => {
        }
        "syslog" | "syslog+tls" => return Err("syslog has no headers or passwords".to_owned()),
        _ => {
            return Err(format!(
                "{SCHEMES}. UDP is not supported, because it loses lines silently"
            ));
        }
    }
    webhook::check(&format!("http://{}", url.authority()))?;
    Ok(url)
}

async fn delete_destination(
    api: &Api,
    request: wire::DeleteLogDestinationRequest,
) -> Result<wire::LogDestination, ApiError> {
    let missing = || {
        Rejection::new(
            Exception::ResourceNotFoundException,
            format!("There is no log destination {:.64}.", request.name()),
        )
    };
    let destination = document::find(&*api.read().await?, request.name())?.ok_or_else(missing)?;
    document::change::<LogDestination>(api, request.name(), |_, _| Ok(None)).await?;
    Ok(describe(destination, Vec::new()))
}

async fn list_destinations(
    api: &Api,
    _request: wire::ListLogDestinationsRequest,
) -> Result<wire::ListLogDestinationsResponse, ApiError> {
    let state = api.read().await?;
    let summary = api.services.logs.refresh_summary().await?;
    let destinations = document::readable::<LogDestination>(&state)
        .into_iter()
        .map(|destination| {
            let problems = summary.forwarding.get(&destination.name).cloned();
            describe(destination, problems.unwrap_or_default())
        });
    Ok(wire::ListLogDestinationsResponse {
        destinations: destinations.collect(),
    })
}

fn describe(destination: LogDestination, problems: Vec<String>) -> wire::LogDestination {
    wire::LogDestination {
        name: Some(destination.name),
        target: Some(destination.target),
        groups: destination.groups,
        problems,
    }
}

//! Lists the streams of a log group.

use std::collections::BTreeMap;

use roadstead_core::state::document::monitoring::LogStream;
use roadstead_core::{ClusterState, Rejection};
use roadstead_logs::store::{Selector, Span};
use serde::Deserialize;
use serde_json::{Value, json};

use super::{DEFAULT_PAGE, group, limit};
use crate::api::Api;
use crate::api::aws::{keyed_page, without_nulls};
use crate::api::page::PaginationParams;
use crate::container_logs::stream::{named, visible_since};
use crate::error::ApiError;

/// Returns the streams whose names have a prefix, each with the extent of its stored events.
pub(super) async fn all(
    api: &Api,
    state: &ClusterState,
    group: &str,
    prefix: &str,
) -> Result<BTreeMap<String, Option<Span>>, ApiError> {
    let of_tasks = state
        .clusters
        .keys()
        .flat_map(|cluster| named(state, cluster, group))
        .filter(|log| log.group == group);
    let names = of_tasks
        .map(|log| log.name)
        .chain(LogStream::names(state, group).map(str::to_owned));
    let mut streams = BTreeMap::from_iter(
        names
            .filter(|name| name.starts_with(prefix))
            .map(|name| (name, None)),
    );
    for listing in api
        .services
        .logs
        .extents(Selector::Groups {
            groups: vec![group.to_owned()],
            stream_prefix: prefix.to_owned(),
        })
        .await?
    {
        if visible_since(state, &listing.stream)
            .is_some_and(|since| listing.spans.iter().any(|span| span.newest >= since))
        {
            let extent = streams.entry(listing.stream.name).or_default();
            *extent = listing.spans.into_iter().chain(*extent).reduce(Span::join);
        }
    }
    Ok(streams)
}

pub(super) fn not_found() -> ApiError {
    crate::error::not_found(
        "ResourceNotFoundException",
        "The specified log stream does not exist.",
    )
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeLogStreamsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_name_prefix: String,
    order_by: Option<String>,
    descending: bool,
    next_token: Option<String>,
    limit: Option<i32>,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeLogStreamsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    limit(request.limit, DEFAULT_PAGE)?;
    let is_by_time = match request.order_by.as_deref() {
        None | Some("LogStreamName") => false,
        Some("LastEventTime") => true,
        Some(other) => {
            return Err(Rejection::invalid(format!(
                "orderBy must be LogStreamName or LastEventTime, not {other}."
            ))
            .into());
        }
    };
    let streams = all(api, &state, &group, &request.log_stream_name_prefix).await?;
    let items = streams.iter().map(|(name, extent)| {
        let time = extent.filter(|_| is_by_time).map_or(0, |span| span.newest);
        (format!("{time:020}/{name}"), name)
    });
    let wanted = PaginationParams {
        token: request.next_token.as_deref(),
        most: request.limit,
        default: DEFAULT_PAGE,
        descending: request.descending,
    };
    let (names, next_token) = keyed_page(items, &wanted)?;
    let describe = |name: &String| {
        without_nulls(json!({
            "logStreamName": name,
            "arn": format!("{}:log-stream:{name}", state.arns().log_group(&group)),
            "firstEventTimestamp": streams[name].map(|extent| extent.oldest),
            "lastEventTimestamp": streams[name].map(|extent| extent.newest),
            "lastIngestionTime": streams[name].map(|extent| extent.written_at),
        }))
    };
    Ok(without_nulls(
        json!({"logStreams": Vec::from_iter(names.into_iter().map(describe)), "nextToken": next_token}),
    ))
}

//! Log streams that clients create, and the events that they put into them.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use roadstead_core::document::monitoring::LogStream;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::container_log::Line;
use roadstead_store::LogStream as StoredStream;
use roadstead_store::blobs::sha256;
use serde::Deserialize;
use serde_json::{Value, json};
use tonic::Status;

use super::{Nothing, event};
use crate::api::Api;
use crate::clock;
use crate::error::{Refusal, fault};
use crate::store::document;

const MAX_EVENTS: usize = 10_000;
const MAX_BATCH_BYTES: usize = 1 << 20;
/// The log store reads this much at a time.
const MAX_LINE_BYTES: usize = 256 << 10;
const HOUR_MS: i64 = 3_600_000;
const MAX_ATTEMPTS: usize = 5;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct LogStreamRequest {
    log_group_name: Option<String>,
    log_stream_name: String,
}

pub(super) async fn create(api: &Api, request: LogStreamRequest) -> Result<Nothing, Refusal> {
    let name = &request.log_stream_name;
    if !(1..=512).contains(&name.len()) || name.contains([':', '*']) {
        return Err(Rejection::invalid(
            "logStreamName must have 1 to 512 characters, without : or *.",
        )
        .into());
    }
    let group = event::group(&*api.read().await?, request.log_group_name, None)?;
    document::change(
        api,
        &LogStream::key(&group, name),
        |_, stored| match stored {
            Some(_) => Err(fault(
                "ResourceAlreadyExistsException",
                "The specified log stream already exists",
            )),
            None => Ok(Some(LogStream {
                created_at: clock::now(),
                next_offset: 0,
            })),
        },
    )
    .await?;
    Ok(Nothing {})
}

pub(super) async fn delete(api: &Api, request: LogStreamRequest) -> Result<Nothing, Refusal> {
    let (state, name) = (api.read().await?, &request.log_stream_name);
    let group = event::group(&state, request.log_group_name, None)?;
    if belongs_to_container(api, &state, &group, name).await? {
        return Err(Rejection::invalid("A container's log stream cannot be deleted by itself. Delete its log group, or set a retention period.").into());
    }
    document::change::<LogStream>(
        api,
        &LogStream::key(&group, name),
        |_, stored| match stored {
            Some(_) => Ok(None),
            None => Err(not_found()),
        },
    )
    .await?;
    Ok(Nothing {})
}

fn not_found() -> Refusal {
    fault(
        "ResourceNotFoundException",
        "The specified log stream does not exist.",
    )
}

async fn belongs_to_container(
    api: &Api,
    state: &ClusterState,
    group: &str,
    name: &str,
) -> Result<bool, Refusal> {
    let streams = event::streams(api, state, group, |stream| stream == name).await?;
    Ok(streams.iter().any(|stream| !stream.cluster.is_empty()))
}

/// Returns where a declared stream's events are stored, if it has any. A stream that is created again gets a new place.
pub(super) fn with_events(
    state: &ClusterState,
    group: &str,
    name: &str,
) -> Result<Option<StoredStream>, Rejection> {
    let key = LogStream::key(group, name);
    let declared =
        document::find::<LogStream>(state, &key)?.filter(|stream| stream.next_offset > 0);
    Ok(declared.map(|stream| StoredStream {
        cluster: String::new(),
        group: group.to_owned(),
        name: name.to_owned(),
        service: None,
        family: String::new(),
        task: sha256(key.as_bytes()),
        container: stream.created_at.0.to_string(),
    }))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutLogEventsRequest {
    log_group_name: Option<String>,
    log_stream_name: String,
    log_events: Vec<InputEvent>,
    /// AWS ignores it too.
    #[serde(rename = "sequenceToken")]
    _sequence_token: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct InputEvent {
    timestamp: i64,
    message: String,
}

pub(super) async fn put_events(api: &Api, request: PutLogEventsRequest) -> Result<Value, Refusal> {
    let lines = encode(request.log_events, clock::now().0)?;
    let (state, name) = (api.read().await?, &request.log_stream_name);
    let group = event::group(&state, request.log_group_name, None)?;
    if with_events(&state, &group, name)?.is_none()
        && belongs_to_container(api, &state, &group, name).await?
    {
        return Err(
            Rejection::invalid("A container writes to this log stream. Use another name.").into(),
        );
    }
    for _ in 0..MAX_ATTEMPTS {
        let offset = AtomicU64::new(0);
        let state = document::change(
            api,
            &LogStream::key(&group, name),
            |_, stream: Option<LogStream>| {
                let stream = stream.ok_or_else(not_found)?;
                offset.store(stream.next_offset, Relaxed);
                Ok(Some(LogStream {
                    next_offset: stream.next_offset + lines.len() as u64,
                    ..stream
                }))
            },
        )
        .await?;
        let (stream, offset) = (
            with_events(&state, &group, name)?.ok_or_else(not_found)?,
            offset.into_inner(),
        );
        if api
            .services
            .logs
            .put(&stream, offset, lines.clone())
            .await?
        {
            return Ok(json!({"nextSequenceToken": offset.to_string()}));
        }
    }
    Err(Status::unavailable("The events were not stored. Too many clients write to this stream at once, or log_storage is too small.").into())
}

fn encode(events: Vec<InputEvent>, now: i64) -> Result<Vec<u8>, Rejection> {
    if !(1..=MAX_EVENTS).contains(&events.len())
        || events
            .iter()
            .map(|event| event.message.len())
            .sum::<usize>()
            > MAX_BATCH_BYTES
    {
        return Err(Rejection::invalid(format!(
            "logEvents must have 1 to {MAX_EVENTS} events, and up to {MAX_BATCH_BYTES} bytes."
        )));
    }
    if !events.is_sorted_by_key(|event| event.timestamp) {
        return Err(Rejection::invalid(
            "Log events in a single PutLogEvents request must be in chronological order.",
        ));
    }
    let mut lines = Vec::new();
    for InputEvent { timestamp, message } in events {
        if !(now - 14 * 24 * HOUR_MS..=now + 2 * HOUR_MS).contains(&timestamp) {
            return Err(Rejection::invalid(format!(
                "The timestamp {timestamp} must be in milliseconds, at most 14 days old and at most 2 hours ahead."
            )));
        }
        let line = Line::encode_event(timestamp, message);
        if line.len() > MAX_LINE_BYTES {
            return Err(Rejection::invalid(format!(
                "A log event can have up to {MAX_LINE_BYTES} bytes when it is written as JSON."
            )));
        }
        lines.extend_from_slice(line.as_bytes());
    }
    Ok(lines)
}

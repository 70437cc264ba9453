//! Log streams that clients create, and the events that they put into them.

use roadstead_core::Rejection;
use roadstead_core::state::document::monitoring::LogStream;
use roadstead_logs::multiline::MAX_EVENT_BYTES;
use serde::Deserialize;
use serde_json::{Value, json};

use super::stream::{self, not_found};
use super::{Nothing, group};
use crate::api::Api;
use crate::clock;
use crate::container_logs::stream::declared;
use crate::error::ApiError;
use crate::store::document;

const MAX_EVENTS: usize = 10_000;
const MAX_BATCH_BYTES: usize = 1 << 20;
const HOUR_MS: i64 = 3_600_000;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct LogStreamRequest {
    log_group_name: Option<String>,
    log_stream_name: String,
}

pub(super) async fn create(api: &Api, request: LogStreamRequest) -> Result<Nothing, ApiError> {
    let name = &request.log_stream_name;
    if !(1..=512).contains(&name.len()) || name.contains([':', '*']) {
        return Err(Rejection::invalid(
            "logStreamName must have 1 to 512 characters, without : or *.",
        )
        .into());
    }
    let group = group(&*api.read().await?, request.log_group_name, None)?;
    let key = LogStream::key(&group, name);
    let stream = LogStream {
        created_at: clock::now(),
    };
    let text = "The specified log stream already exists";
    document::create(api, &key, &stream, "ResourceAlreadyExistsException", text).await?;
    Ok(Nothing {})
}

pub(super) async fn delete(api: &Api, request: LogStreamRequest) -> Result<Nothing, ApiError> {
    let (state, name) = (api.read().await?, &request.log_stream_name);
    let group = group(&state, request.log_group_name, None)?;
    if declared(&state, &group, name).is_none()
        && stream::all(api, &state, &group, name)
            .await?
            .contains_key(name)
    {
        return Err(Rejection::invalid("A container's log stream cannot be deleted by itself. Delete its log group, or set a retention period.").into());
    }
    let key = LogStream::key(&group, name);
    document::change::<LogStream>(api, &key, |_, stored| {
        stored.map(|_| None).ok_or_else(not_found)
    })
    .await?;
    Ok(Nothing {})
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct PutLogEventsRequest {
    log_group_name: Option<String>,
    log_stream_name: String,
    log_events: Vec<InputEvent>,
    /// AWS ignores it too.
    _sequence_token: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct InputEvent {
    timestamp: i64,
    message: String,
}

pub(super) async fn put_events(api: &Api, request: PutLogEventsRequest) -> Result<Value, ApiError> {
    let (events, now) = (request.log_events, clock::now().0);
    check_batch(&events)?;
    let (state, name) = (api.read().await?, &request.log_stream_name);
    let group = group(&state, request.log_group_name, None)?;
    let stream = declared(&state, &group, name).ok_or_else(not_found)?;
    let before = |time: i64| events.partition_point(|event| event.timestamp < time);
    let older_than = |days: u32| before(now - i64::from(days) * 24 * HOUR_MS);
    let stored = state.log_groups.get(&group);
    let retention = stored.and_then(|group| group.retention_in_days);
    let (too_old, expired) = (older_than(14), retention.map_or(0, older_than));
    let too_new = before(now + 2 * HOUR_MS + 1);
    let mut lines = Vec::new();
    for event in &events[too_old.max(expired)..too_new] {
        roadstead_logs::encode_event(event.timestamp, &event.message, &mut lines);
    }
    if !lines.is_empty() {
        api.services.logs.put(stream, lines).await?;
    }
    // Older clients expect a token, and send it back.
    let mut response = json!({"nextSequenceToken": now.to_string()});
    for (field, index, if_none) in [
        ("tooOldLogEventEndIndex", too_old, 0),
        ("expiredLogEventEndIndex", expired, 0),
        ("tooNewLogEventStartIndex", too_new, events.len()),
    ] {
        if index != if_none {
            response["rejectedLogEventsInfo"][field] = index.into();
        }
    }
    Ok(response)
}

fn check_batch(events: &[InputEvent]) -> Result<(), Rejection> {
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
    if events
        .iter()
        .any(|event| event.message.len() > MAX_EVENT_BYTES)
    {
        return Err(Rejection::invalid(format!(
            "A log event can have up to {MAX_EVENT_BYTES} bytes."
        )));
    }
    Ok(())
}

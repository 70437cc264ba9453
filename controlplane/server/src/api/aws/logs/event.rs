//! Log events of CloudWatch Logs: the lines that containers have written, by time.

pub(super) mod stream;

use std::collections::BTreeMap;

use roadstead_core::id::TaskId;
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_store::LogStream as Stored;
use serde::{Deserialize, Serialize};
use tonic::Status;

use crate::api::Api;
use crate::api::aws::logs::{of_arn, unknown};
use crate::container_logs::Wanted;
use crate::error::Refusal;

/// As many as CloudWatch gives at once, in events and in bytes.
const MOST_EVENTS: usize = 10_000;
const MOST_BYTES: usize = 1 << 20;
/// The newest; each is read from its host or a server.
const MOST_STREAMS: usize = 100;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct FilterLogEventsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_names: Vec<String>,
    log_stream_name_prefix: Option<String>,
    /// Milliseconds since 1970.
    start_time: Option<i64>,
    end_time: Option<i64>,
    filter_pattern: Option<String>,
    limit: Option<i32>,
    next_token: Option<String>,
    /// Events of all streams always come by time.
    #[serde(rename = "interleaved")]
    _interleaved: Option<bool>,
}

#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
struct Event {
    log_stream_name: String,
    timestamp: i64,
    message: String,
    ingestion_time: i64,
    event_id: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FilterLogEventsResponse {
    events: Vec<Event>,
    /// It is being phased out, and clients still look for it.
    searched_log_streams: [(); 0],
    /// Absent on the last page: who sees one asks again at once.
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

pub(super) async fn filter(
    api: &Api,
    request: FilterLogEventsRequest,
) -> Result<FilterLogEventsResponse, Refusal> {
    let state = api.read().await?;
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    let terms = terms(request.filter_pattern.as_deref().unwrap_or_default())?;
    let most = request.limit.map_or(Ok(MOST_EVENTS), usize::try_from);
    let most = most.ok().filter(|most| (1..=MOST_EVENTS).contains(most));
    let most = most.ok_or_else(|| Rejection::invalid("limit must be 1 to 10000."))?;
    let (since, passed_over) = match request.next_token.as_deref() {
        None => (request.start_time.unwrap_or(0), 0),
        Some(token) => {
            begin(token).ok_or_else(|| Rejection::invalid("The nextToken is no token."))?
        }
    };
    // What was written before the group was deleted may still be on its way out.
    let deleted = state.log_groups.get(&group).and_then(|one| one.deleted_at);
    let since = deleted.map_or(since, |at| since.max(at.0));
    let until = request.end_time.unwrap_or(i64::MAX);
    let mut page = Page {
        events: Vec::new(),
        most: most + passed_over,
        is_full: false,
    };
    let named = &request.log_stream_names;
    let prefix = request.log_stream_name_prefix.unwrap_or_default();
    let is_wanted = |name: &str| {
        name.starts_with(&prefix) && (named.is_empty() || named.iter().any(|one| one == name))
    };
    for stream in streams(api, &state, &group, is_wanted).await? {
        read(api, &stream, (since, until), &terms, &mut page).await?;
    }
    let next_token = page.is_full.then(|| page.token()).flatten();
    let events = page.events.into_iter().skip(passed_over);
    Ok(FilterLogEventsResponse {
        events: events.collect(),
        searched_log_streams: [],
        next_token,
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct DescribeLogStreamsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_name_prefix: Option<String>,
    /// They always come with the newest first.
    #[serde(rename = "orderBy")]
    _order_by: Option<String>,
    #[serde(rename = "descending")]
    _descending: Option<bool>,
    limit: Option<i32>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct LogStream {
    log_stream_name: String,
    arn: String,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct DescribeLogStreamsResponse {
    log_streams: Vec<LogStream>,
}

pub(super) async fn describe_streams(
    api: &Api,
    request: DescribeLogStreamsRequest,
) -> Result<DescribeLogStreamsResponse, Refusal> {
    let state = api.read().await?;
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    let prefix = request.log_stream_name_prefix.unwrap_or_default();
    let most = usize::try_from(request.limit.unwrap_or(50)).unwrap_or(1);
    let is_wanted = |name: &str| name.starts_with(&prefix);
    let streams = streams(api, &state, &group, is_wanted).await?.into_iter();
    let arn = state.arns().log_group(&group);
    let streams = streams.take(most).map(|stream| LogStream {
        arn: format!("{arn}:log-stream:{}", stream.name),
        log_stream_name: stream.name,
    });
    Ok(DescribeLogStreamsResponse {
        log_streams: streams.collect(),
    })
}

fn group(
    state: &ClusterState,
    name: Option<String>,
    identifier: Option<String>,
) -> Result<String, Rejection> {
    let given = name.or(identifier).unwrap_or_default();
    let group = if given.starts_with("arn:") {
        of_arn(Some(&given))?
    } else {
        given
    };
    match state.named_log_groups().contains_key(&group) {
        true => Ok(group),
        false => Err(unknown()),
    }
}

/// Returns the newest streams of a group whose names are wanted, in every cluster: groups are not in one.
async fn streams(
    api: &Api,
    state: &ClusterState,
    group: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Stored>, Refusal> {
    let mut clusters = Vec::new();
    for cluster in state.clusters.keys() {
        let listed = api.services.logs.list(state, cluster, group).await;
        let mut listed = listed.map_err(|status| unavailable(&status))?;
        // Services and families have names too.
        listed.retain(|stream| stream.group == group && is_wanted(&stream.name));
        clusters.push(listed.into_iter());
    }
    let mut streams = Vec::new();
    loop {
        let newest: Vec<Stored> = clusters.iter_mut().filter_map(Iterator::next).collect();
        if newest.is_empty() || streams.len() >= MOST_STREAMS {
            return Ok(streams);
        }
        streams.extend(newest);
    }
}

/// Adds the events of one stream to those that are there.
async fn read(
    api: &Api,
    stream: &Stored,
    (since, until): (i64, i64),
    terms: &[String],
    page: &mut Page,
) -> Result<(), Refusal> {
    let wanted = Wanted {
        task: TaskId::new(stream.task.clone()),
        container: stream.container.clone(),
        tail: 0,
        since,
        goes_on: None,
    };
    let Some(mut lines) = api
        .services
        .logs
        .open(wanted)
        .await
        .map_err(|status| unavailable(&status))?
    else {
        return Ok(());
    };
    let mut at_once: BTreeMap<i64, usize> = BTreeMap::new();
    let mut found = Vec::new();
    while let Some(line) = lines.recv().await {
        let line = line.map_err(|status| unavailable(&status))?;
        let timestamp = milliseconds(line.timestamp.unwrap_or_default());
        if timestamp >= until || page.is_beyond(timestamp) || found.len() >= page.most {
            break;
        }
        // The same each time, so that clients can tell what they have seen.
        let number = at_once.entry(timestamp).or_default();
        *number += 1;
        let message = line.message.unwrap_or_default();
        if terms.iter().all(|term| message.contains(term)) {
            found.push(Event {
                event_id: format!("{}/{}/{timestamp}/{number}", stream.task, stream.container),
                log_stream_name: stream.name.clone(),
                timestamp,
                message,
                ingestion_time: timestamp,
            });
        }
        at_once = at_once.split_off(&timestamp);
    }
    page.add(found);
    Ok(())
}

/// The first events so far, of all streams.
struct Page {
    events: Vec<Event>,
    most: usize,
    /// There are more than these.
    is_full: bool,
}

impl Page {
    fn is_beyond(&self, timestamp: i64) -> bool {
        let last = self.events.last();
        self.is_full && last.is_some_and(|last| timestamp > last.timestamp)
    }

    fn add(&mut self, found: Vec<Event>) {
        self.events.extend(found);
        self.events.sort_by(|one, other| {
            (one.timestamp, &one.event_id).cmp(&(other.timestamp, &other.event_id))
        });
        let mut bytes = 0;
        let fits = |event: &&Event| {
            bytes += event.message.len();
            bytes <= MOST_BYTES
        };
        let fitting = self.events.iter().take_while(fits).count();
        let fitting = fitting.clamp(1, self.most);
        self.is_full |= self.events.len() > fitting;
        self.events.truncate(fitting);
    }

    /// Returns where the next page begins: a time, and how many events of it were told.
    fn token(&self) -> Option<String> {
        let last = self.events.last()?.timestamp;
        let told = self.events.iter().rev();
        let told = told.take_while(|event| event.timestamp == last).count();
        Some(format!("{last}/{told}"))
    }
}

fn begin(token: &str) -> Option<(i64, usize)> {
    let (since, told) = token.split_once('/')?;
    let told = told.parse().ok().filter(|told| *told <= MOST_EVENTS)?;
    Some((since.parse().ok()?, told))
}

/// Reads a pattern of words, which all have to be in an event.
fn terms(pattern: &str) -> Result<Vec<String>, Rejection> {
    if pattern.trim_start().starts_with(['{', '[', '%', '?', '-']) {
        return Err(Rejection::invalid(
            "filterPattern may have words and texts in \"\", which must all be there; others are not supported yet.",
        ));
    }
    let mut terms = Vec::new();
    for (at, part) in pattern.split('"').enumerate() {
        if at % 2 == 1 {
            terms.push(part.to_owned());
        } else {
            terms.extend(part.split_whitespace().map(str::to_owned));
        }
    }
    terms.retain(|term| !term.is_empty());
    Ok(terms)
}

#[expect(
    clippy::cast_possible_truncation,
    reason = "a conversion that saturates, far from any time that a log holds"
)]
fn milliseconds(seconds: f64) -> i64 {
    (seconds * 1000.0).round() as i64
}

fn unavailable(status: &Status) -> Rejection {
    Rejection::new(Exception::Stale, status.message())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(timestamp: i64, id: &str) -> Event {
        Event {
            log_stream_name: "a".into(),
            timestamp,
            message: "text".into(),
            ingestion_time: timestamp,
            event_id: id.into(),
        }
    }

    #[test]
    fn a_page_has_the_first_events_and_says_where_the_next_begins() {
        let mut page = Page {
            events: Vec::new(),
            most: 3,
            is_full: false,
        };
        page.add(vec![event(1, "a1"), event(5, "a5"), event(5, "a5b")]);
        assert!(!page.is_full);
        page.add(vec![event(2, "b2"), event(5, "b5")]);
        let ids: Vec<&str> = page
            .events
            .iter()
            .map(|one| one.event_id.as_str())
            .collect();
        assert_eq!(ids, ["a1", "b2", "a5"]);
        assert_eq!(page.token().as_deref(), Some("5/1"));
        assert_eq!(begin("5/1"), Some((5, 1)));
        assert!(page.is_beyond(6) && !page.is_beyond(5));
    }

    #[test]
    fn a_pattern_is_words_and_quoted_texts() {
        assert_eq!(
            terms("ERROR \"not found\"").unwrap(),
            ["ERROR", "not found"]
        );
        assert!(terms("").unwrap().is_empty());
        assert!(terms("{ $.level = \"error\" }").is_err());
    }
}

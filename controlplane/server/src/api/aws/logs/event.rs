//! Log events of CloudWatch Logs: the lines that containers have written, by time.

mod pattern;
pub(super) mod stream;

use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

use futures_util::future::join_all;
use roadstead_core::document::monitoring;
use roadstead_core::id::TaskId;
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_store::LogStream as Stored;
use serde::{Deserialize, Serialize};
use tonic::Status;

use self::pattern::Pattern;
use crate::api::Api;
use crate::api::aws::logs::{DEFAULT_PAGE, of_arn, unknown};
use crate::api::page;
use crate::container_logs::Wanted;
use crate::error::Refusal;

/// As many as CloudWatch gives at once, in events and in bytes.
const MOST_EVENTS: usize = 10_000;
const MOST_BYTES: usize = 1 << 20;
/// The number of streams that one request reads at a time.
const PARALLEL_READS: usize = 8;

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
    /// Counts the stream's events with this timestamp, from 1.
    #[serde(skip)]
    number: usize,
}

/// The sort key of an event: its timestamp, its stream's name and its number.
type Position<'a> = (i64, &'a str, usize);

impl Event {
    fn position(&self) -> Position<'_> {
        (self.timestamp, self.log_stream_name.as_str(), self.number)
    }

    /// Returns the token of the page that starts after this event.
    fn token(&self) -> String {
        let (timestamp, stream, number) = self.position();
        format!("{timestamp}/{number}/{stream}")
    }
}

fn parse_token(token: &str) -> Result<Position<'_>, Rejection> {
    let invalid = || Rejection::invalid("The specified nextToken is invalid.");
    let (timestamp, rest) = token.split_once('/').ok_or_else(invalid)?;
    let (number, stream) = rest.split_once('/').ok_or_else(invalid)?;
    let timestamp: i64 = timestamp.parse().map_err(|_| invalid())?;
    let number: usize = number.parse().map_err(|_| invalid())?;
    Ok((timestamp, stream, number))
}

/// The events that a request selects. Both times are inclusive.
struct Search<'a> {
    since: i64,
    until: i64,
    /// The last event of the previous page.
    after: Option<Position<'a>>,
    pattern: Pattern,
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
    let pattern = Pattern::parse(request.filter_pattern.as_deref().unwrap_or_default())?;
    let most = request.limit.map_or(Ok(MOST_EVENTS), usize::try_from);
    let most = most.ok().filter(|most| (1..=MOST_EVENTS).contains(most));
    let most = most.ok_or_else(|| Rejection::invalid("limit must be 1 to 10000."))?;
    let after = request.next_token.as_deref().map(parse_token).transpose()?;
    let since = request.start_time.unwrap_or(0);
    let since = after.map_or(since, |(timestamp, ..)| since.max(timestamp));
    // What was written before the group was deleted may still be on its way out.
    let deleted = state.log_groups.get(&group).and_then(|one| one.deleted_at);
    let search = Search {
        since: deleted.map_or(since, |at| since.max(at.0)),
        until: request.end_time.unwrap_or(i64::MAX),
        after,
        pattern,
    };
    let mut page = Page::new(most);
    let named = &request.log_stream_names;
    let prefix = request.log_stream_name_prefix.unwrap_or_default();
    let is_wanted = |name: &str| {
        name.starts_with(&prefix) && (named.is_empty() || named.iter().any(|one| one == name))
    };
    let selected = streams(api, &state, &group, is_wanted).await?;
    for batch in selected.chunks(PARALLEL_READS) {
        let mut reads = Vec::new();
        for stream in batch {
            reads.push(read(api, stream, &search, &page));
        }
        let results = join_all(reads).await;
        for found in results {
            page.add(found?);
        }
    }
    let next_token = page.token();
    Ok(FilterLogEventsResponse {
        events: page.events,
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
    order_by: Option<String>,
    descending: Option<bool>,
    next_token: Option<String>,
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
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

pub(super) async fn describe_streams(
    api: &Api,
    request: DescribeLogStreamsRequest,
) -> Result<DescribeLogStreamsResponse, Refusal> {
    let state = api.read().await?;
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    let prefix = request.log_stream_name_prefix.unwrap_or_default();
    if request
        .limit
        .is_some_and(|limit| !(1..=50).contains(&limit))
    {
        return Err(Rejection::invalid("limit must be 1 to 50.").into());
    }
    let write_times = match request.order_by.as_deref() {
        None | Some("LogStreamName") => BTreeMap::new(),
        Some("LastEventTime") => write_times(api, &state, &group).await?,
        Some(other) => {
            let text = format!("orderBy must be LogStreamName or LastEventTime, not {other}.");
            return Err(Rejection::invalid(text).into());
        }
    };
    let is_wanted = |name: &str| name.starts_with(&prefix);
    let streams = streams(api, &state, &group, is_wanted).await?;
    let declared = monitoring::LogStream::names(&state, &group)
        .filter(|name| is_wanted(name))
        .map(str::to_owned);
    let names: std::collections::BTreeSet<_> = streams
        .into_iter()
        .map(|stream| stream.name)
        .chain(declared)
        .collect();
    let items = names.into_iter().map(|name| {
        let time = write_times.get(&name).copied().unwrap_or(0);
        page::Item {
            key: format!("{time:020}/{name}"),
            text: name,
        }
    });
    let wanted = page::Wanted {
        token: request.next_token.as_deref(),
        most: request.limit,
        default: DEFAULT_PAGE,
        descending: request.descending.unwrap_or(false),
    };
    let (names, next_token) = page::page(items, &wanted)?;
    let arn = state.arns().log_group(&group);
    let streams = names.into_iter().map(|name| LogStream {
        arn: format!("{arn}:log-stream:{name}"),
        log_stream_name: name,
    });
    Ok(DescribeLogStreamsResponse {
        log_streams: streams.collect(),
        next_token,
    })
}

/// Returns when the servers last received lines of each stream, in milliseconds since the epoch.
async fn write_times(
    api: &Api,
    state: &ClusterState,
    group: &str,
) -> Result<BTreeMap<String, u128>, Refusal> {
    let mut times = BTreeMap::new();
    for cluster in state.clusters.keys() {
        let stored = api.services.logs.list_stored(cluster, group).await;
        for (time, stream) in stored.map_err(|status| unavailable(&status))? {
            let time = time.duration_since(UNIX_EPOCH).unwrap_or_default();
            // The newest copy comes first.
            times.entry(stream.name).or_insert(time.as_millis());
        }
    }
    Ok(times)
}

pub(super) fn group(
    state: &ClusterState,
    name: Option<String>,
    identifier: Option<String>,
) -> Result<String, Rejection> {
    if name.is_some() && identifier.is_some() {
        return Err(Rejection::invalid(
            "Specify either logGroupName or logGroupIdentifier, but not both.",
        ));
    }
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

/// Returns the streams of a group whose names are wanted, in every cluster: groups are not in one.
pub(super) async fn streams(
    api: &Api,
    state: &ClusterState,
    group: &str,
    is_wanted: impl Fn(&str) -> bool,
) -> Result<Vec<Stored>, Refusal> {
    let mut streams = Vec::new();
    for cluster in state.clusters.keys() {
        let listed = api.services.logs.list(state, cluster, group).await;
        let mut listed = listed.map_err(|status| unavailable(&status))?;
        // Services and families have names too.
        listed.retain(|stream| stream.group == group && is_wanted(&stream.name));
        streams.extend(listed);
    }
    for name in monitoring::LogStream::names(state, group).filter(|name| is_wanted(name)) {
        streams.extend(super::declared_stream::with_events(state, group, name)?);
    }
    Ok(streams)
}

/// Returns a stream's first matching events: one more than fits a page, which shows that another page follows.
async fn read(
    api: &Api,
    stream: &Stored,
    search: &Search<'_>,
    page: &Page,
) -> Result<Vec<Event>, Refusal> {
    let wanted = Wanted {
        task: TaskId::new(stream.task.clone()),
        container: stream.container.clone(),
        tail: 0,
        since: search.since,
        goes_on: None,
    };
    let opened = api.services.logs.open(wanted).await;
    let Some(mut lines) = opened.map_err(|status| unavailable(&status))? else {
        return Ok(Vec::new());
    };
    let (mut found, mut bytes) = (Vec::new(), 0_usize);
    let (mut timestamp, mut number) = (i64::MIN, 0_usize);
    while let Some(line) = lines.recv().await {
        let line = line.map_err(|status| unavailable(&status))?;
        // If the host's clock was set back, lines share the previous timestamp and stay in order.
        let written = milliseconds(line.timestamp.unwrap_or_default());
        if written > timestamp {
            (timestamp, number) = (written, 0);
        }
        number += 1;
        let position = (timestamp, stream.name.as_str(), number);
        if timestamp > search.until || page.is_beyond(position) {
            break;
        }
        let message = line.message.unwrap_or_default();
        if Some(position) <= search.after || !search.pattern.matches(&message) {
            continue;
        }
        bytes += message.len();
        found.push(Event {
            // The same each time, so that clients can tell what they have seen.
            event_id: format!("{}/{}/{timestamp}/{number}", stream.task, stream.container),
            log_stream_name: stream.name.clone(),
            timestamp,
            message,
            ingestion_time: timestamp,
            number,
        });
        if found.len() > page.limit || bytes > MOST_BYTES {
            break;
        }
    }
    Ok(found)
}

/// The first events so far, of all streams.
struct Page {
    events: Vec<Event>,
    limit: usize,
    /// The first event that did not fit. No later event may join the page, or the next page would skip this one.
    overflow: Option<Event>,
}

impl Page {
    fn new(limit: usize) -> Self {
        Self {
            events: Vec::new(),
            limit,
            overflow: None,
        }
    }

    fn is_beyond(&self, position: Position<'_>) -> bool {
        let overflow = self.overflow.as_ref();
        overflow.is_some_and(|overflow| position >= overflow.position())
    }

    fn add(&mut self, mut found: Vec<Event>) {
        found.retain(|event| !self.is_beyond(event.position()));
        self.events.extend(found);
        self.events
            .sort_by(|left, right| left.position().cmp(&right.position()));
        let mut bytes = 0;
        let fits = |event: &&Event| {
            bytes += event.message.len();
            bytes <= MOST_BYTES
        };
        let fitting = self.events.iter().take_while(fits).count();
        let fitting = fitting.clamp(1, self.limit);
        if let Some(overflow) = self.events.get(fitting) {
            self.overflow = Some(overflow.clone());
            self.events.truncate(fitting);
        }
    }

    /// Returns the token of the next page, if there is one.
    fn token(&self) -> Option<String> {
        let last = self.events.last().filter(|_| self.overflow.is_some());
        last.map(Event::token)
    }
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

    fn event(timestamp: i64, stream: &str, bytes: usize) -> Event {
        Event {
            log_stream_name: stream.into(),
            timestamp,
            message: "x".repeat(bytes),
            ingestion_time: timestamp,
            event_id: String::new(),
            number: 1,
        }
    }

    #[test]
    fn a_small_event_does_not_overtake_one_that_did_not_fit() {
        let mut page = Page::new(10);
        page.add(vec![event(1, "web/a", MOST_BYTES / 2)]);
        assert_eq!(page.token(), None);
        page.add(vec![event(5, "web/b", MOST_BYTES)]);
        page.add(vec![event(2, "web/c", 1), event(6, "web/c", 1)]);
        let times: Vec<i64> = page.events.iter().map(|event| event.timestamp).collect();
        assert_eq!(times, [1, 2]);
        let token = page.token().unwrap();
        assert_eq!(parse_token(&token).unwrap(), (2, "web/c", 1));
    }
}

//! `FilterLogEvents` and `GetLogEvents`. Each page is a search of its own, so any server can continue from a token.

use std::ops::RangeInclusive;
use std::time::Duration;

use roadstead_core::Rejection;
use roadstead_core::id::TaskId;
use roadstead_core::state::task::Task;
use roadstead_logs::Matcher;
use roadstead_logs::search::{Direction, Match, Page, PageRequest, Position};
use roadstead_logs::store::Selector;
use serde::{Deserialize, Serialize};

use super::{group, limit, pattern, stream};
use crate::api::Api;
use crate::clock;
use crate::convert::within;
use crate::error::ApiError;

/// CloudWatch's limits.
const MAX_EVENTS: usize = 10_000;
const MAX_BYTES: usize = 1 << 20;
const MAX_STREAM_NAMES: usize = 100;
/// As in CloudWatch, a page can be empty and still have a token.
const PAGE_TIME: Duration = Duration::from_secs(5);
/// Twice the interval at which hosts send new lines.
const DELIVERY_TIME: Duration = Duration::from_secs(2);

struct Scope {
    group: String,
    prefix: String,
    names: Vec<String>,
    times: RangeInclusive<i64>,
    matcher: Matcher,
}

impl Scope {
    async fn page(
        self,
        api: &Api,
        direction: Direction,
        from: Option<Position>,
        max: Option<i32>,
    ) -> Result<Page, ApiError> {
        let (start, end) = self.times.into_inner();
        let times = match (&from, direction) {
            (None, _) => start..=end,
            (Some(from), Direction::OldestFirst) => start.max(from.timestamp)..=end,
            (Some(from), Direction::NewestFirst) => start..=end.min(from.timestamp),
        };
        let request = PageRequest {
            direction,
            from,
            max_matches: limit(max, MAX_EVENTS)?,
            max_bytes: MAX_BYTES,
            context: 0,
            time: PAGE_TIME,
        };
        let selector = Selector::Groups {
            groups: vec![self.group],
            stream_prefix: self.prefix,
        };
        let search = api
            .services
            .logs
            .search(selector, times, self.matcher, &mut |log| {
                self.names.is_empty() || self.names.contains(&log.name)
            })
            .await?;
        let page = search.run(move |search| search.page(&request)).await?;
        search.check_complete()?;
        Ok(page)
    }
}

fn invalid_token() -> Rejection {
    Rejection::invalid("The specified nextToken is invalid.")
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Event {
    #[serde(skip_serializing_if = "Option::is_none")]
    log_stream_name: Option<String>,
    timestamp: i64,
    message: String,
    ingestion_time: i64,
    /// Stable across requests, so that clients can deduplicate events.
    #[serde(skip_serializing_if = "Option::is_none")]
    event_id: Option<String>,
}

impl From<Match> for Event {
    fn from(Match { line, .. }: Match) -> Self {
        Self {
            log_stream_name: None,
            timestamp: line.timestamp,
            message: line.message,
            ingestion_time: line.timestamp,
            event_id: None,
        }
    }
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct FilterLogEventsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_names: Vec<String>,
    log_stream_name_prefix: String,
    /// Milliseconds since 1970.
    start_time: i64,
    end_time: Option<i64>,
    filter_pattern: String,
    limit: Option<i32>,
    next_token: Option<String>,
    /// Events of all streams are always sorted by time.
    _interleaved: Option<bool>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct FilterLogEventsResponse {
    events: Vec<Event>,
    /// Deprecated, but clients still expect it.
    searched_log_streams: [(); 0],
    #[serde(skip_serializing_if = "Option::is_none")]
    next_token: Option<String>,
}

pub(super) async fn filter(
    api: &Api,
    request: FilterLogEventsRequest,
) -> Result<FilterLogEventsResponse, ApiError> {
    within(
        request.log_stream_names.len(),
        MAX_STREAM_NAMES,
        "logStreamNames",
    )?;
    let scope = Scope {
        group: group(
            &*api.read().await?,
            request.log_group_name,
            request.log_group_identifier,
        )?,
        prefix: request.log_stream_name_prefix,
        names: request.log_stream_names,
        times: request.start_time..=request.end_time.unwrap_or(i64::MAX),
        matcher: pattern(&request.filter_pattern)?.matcher,
    };
    let from = request
        .next_token
        .map(|token| Position::parse(&token).ok_or_else(invalid_token))
        .transpose()?;
    let page = scope
        .page(api, Direction::OldestFirst, from, request.limit)
        .await?;
    let events = page.matches.into_iter().map(|found| Event {
        log_stream_name: Some(found.stream.name.clone()),
        event_id: Some(found.id()),
        ..found.into()
    });
    Ok(FilterLogEventsResponse {
        events: events.collect(),
        searched_log_streams: [],
        next_token: page.next.map(|next| next.to_string()),
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct GetLogEventsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_name: String,
    start_time: i64,
    /// Exclusive, unlike that of `FilterLogEvents`.
    end_time: Option<i64>,
    next_token: Option<String>,
    limit: Option<i32>,
    start_from_head: bool,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct GetLogEventsResponse {
    events: Vec<Event>,
    /// Clients stop when they get the token that they sent.
    next_forward_token: String,
    next_backward_token: String,
}

/// Clients such as Airflow read the end of a log once, as soon as the task has stopped. Only the leader can ask the host for it.
async fn wait_for_last_lines(api: &Api, task: &Task) {
    let Some(stopped) = task.times.stopped else {
        return;
    };
    if let Ok(leader_term) = api.services.leader_terms.current() {
        let hosts = [task.container_instance.clone()].into();
        api.services.logs.flush(&leader_term, hosts).await;
    } else {
        tokio::time::sleep(DELIVERY_TIME.saturating_sub(clock::now().distance(stopped))).await;
    }
}

pub(super) async fn get(
    api: &Api,
    request: GetLogEventsRequest,
) -> Result<GetLogEventsResponse, ApiError> {
    let position = |text| Position::parse(text).map(Some).ok_or_else(invalid_token);
    let (direction, from) = match request
        .next_token
        .as_deref()
        .map(|token| token.split_once('/'))
    {
        None if request.start_from_head => (Direction::OldestFirst, None),
        None => (Direction::NewestFirst, None),
        Some(Some(("f", text))) => (Direction::OldestFirst, position(text)?),
        Some(Some(("b", text))) => (Direction::NewestFirst, position(text)?),
        Some(_) => return Err(invalid_token().into()),
    };
    let (state, name) = (api.read().await?, request.log_stream_name);
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    if let Some((_, id)) = name.rsplit_once('/')
        && let Some(task) = state.tasks.get(&TaskId::new(id))
    {
        wait_for_last_lines(api, task).await;
    }
    let times = request.start_time..=request.end_time.unwrap_or(i64::MAX).saturating_sub(1);
    let scope = Scope {
        group: group.clone(),
        prefix: name.clone(),
        names: vec![name.clone()],
        times,
        matcher: Matcher::default(),
    };
    let Page { matches, next } = scope
        .page(api, direction, from.clone(), request.limit)
        .await?;
    if matches.is_empty()
        && !stream::all(api, &state, &group, &name)
            .await?
            .contains_key(&name)
    {
        return Err(stream::not_found());
    }
    let place = next.or(from).unwrap_or(Position::at(request.start_time));
    Ok(GetLogEventsResponse {
        next_backward_token: format!(
            "b/{}",
            matches.first().map_or(&place, |first| &first.position)
        ),
        next_forward_token: format!(
            "f/{}",
            matches.last().map_or(place, |last| last.position.after())
        ),
        events: matches.into_iter().map(Event::from).collect(),
    })
}

//! The events of one stream, page by page in both directions.

use std::collections::VecDeque;

use roadstead_core::document::monitoring::LogStream;
use roadstead_core::id::TaskId;
use roadstead_core::{Exception, Rejection};
use serde::{Deserialize, Serialize};

use super::{MOST_BYTES, MOST_EVENTS, group, milliseconds, streams, unavailable};
use crate::api::Api;
use crate::container_logs::Wanted;
use crate::error::Refusal;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(in crate::api) struct GetLogEventsRequest {
    log_group_name: Option<String>,
    log_group_identifier: Option<String>,
    log_stream_name: Option<String>,
    /// Milliseconds since 1970.
    start_time: Option<i64>,
    end_time: Option<i64>,
    next_token: Option<String>,
    limit: Option<i32>,
    start_from_head: Option<bool>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Event {
    timestamp: i64,
    message: String,
    #[serde(rename = "ingestionTime")]
    ingestion_time: i64,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub(in crate::api) struct GetLogEventsResponse {
    events: Vec<Event>,
    /// The same as before when there is nothing more: clients end there.
    next_forward_token: String,
    next_backward_token: String,
}

/// A position between two events: a time, and how many events of that time are before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Position(i64, usize);

/// Where a page lies, and which events it takes when there are too many.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Section {
    from: Position,
    to: Position,
    first: bool,
}

impl Section {
    fn read(request: &GetLogEventsRequest) -> Option<Self> {
        let whole = Self {
            from: Position(request.start_time.unwrap_or(0), 0),
            to: Position(request.end_time.unwrap_or(i64::MAX), 0),
            first: request.start_from_head.unwrap_or(false),
        };
        let Some(token) = &request.next_token else {
            return Some(whole);
        };
        let (direction, position) = token.split_once('/')?;
        let (time, before) = position.split_once('/')?;
        let position = Position(time.parse().ok()?, before.parse().ok()?);
        match direction {
            "f" => Some(Self {
                from: position,
                first: true,
                ..whole
            }),
            "b" => Some(Self {
                to: position,
                first: false,
                ..whole
            }),
            _ => None,
        }
    }
}

/// The events of a section so far.
struct Page {
    section: Section,
    most: usize,
    events: VecDeque<(Position, Event)>,
    bytes: usize,
    /// The newest event's position.
    last: Position,
}

impl Page {
    fn new(section: Section, most: usize) -> Self {
        Self {
            section,
            most,
            events: VecDeque::new(),
            bytes: 0,
            last: Position(i64::MIN, 0),
        }
    }

    /// Takes the next event of the stream; returns whether another one may follow.
    fn add(&mut self, timestamp: i64, message: String) -> bool {
        // A clock that was set back does not take events back.
        let timestamp = timestamp.max(self.last.0);
        let before = if timestamp == self.last.0 {
            self.last.1 + 1
        } else {
            0
        };
        let position = Position(timestamp, before);
        self.last = position;
        if position < self.section.from {
            return true;
        }
        let is_full = |page: &Self, more: usize| {
            page.events.len() >= page.most || page.bytes + more > MOST_BYTES
        };
        if position >= self.section.to || (self.section.first && is_full(self, message.len())) {
            return false;
        }
        while is_full(self, message.len())
            && let Some((_, oldest)) = self.events.pop_front()
        {
            self.bytes -= oldest.message.len();
        }
        self.bytes += message.len();
        let event = Event {
            timestamp,
            message,
            ingestion_time: timestamp,
        };
        self.events.push_back((position, event));
        true
    }

    fn answer(self) -> GetLogEventsResponse {
        let Section { from, to, first } = self.section;
        // Without any, the page goes on where it was asked to begin.
        let empty = if first { from } else { to };
        let end = self
            .events
            .back()
            .map(|(last, _)| Position(last.0, last.1 + 1));
        let end = end.unwrap_or(empty);
        let begin = self.events.front().map_or(empty, |(first, _)| *first);
        GetLogEventsResponse {
            events: self.events.into_iter().map(|(_, event)| event).collect(),
            next_forward_token: format!("f/{}/{}", end.0, end.1),
            next_backward_token: format!("b/{}/{}", begin.0, begin.1),
        }
    }
}

pub(in crate::api) async fn get(
    api: &Api,
    request: GetLogEventsRequest,
) -> Result<GetLogEventsResponse, Refusal> {
    let section = Section::read(&request)
        .ok_or_else(|| Rejection::invalid("The specified nextToken is invalid."))?;
    let most = request.limit.map_or(Ok(MOST_EVENTS), usize::try_from);
    let most = most.ok().filter(|most| (1..=MOST_EVENTS).contains(most));
    let most = most.ok_or_else(|| Rejection::invalid("limit must be 1 to 10000."))?;
    let state = api.read().await?;
    let group = group(&state, request.log_group_name, request.log_group_identifier)?;
    let name = request.log_stream_name.unwrap_or_default();
    let all = streams(api, &state, &group, |one| one == name).await?;
    if all.is_empty() && LogStream::names(&state, &group).any(|declared| declared == name) {
        return Ok(Page::new(section, most).answer());
    }
    let stream = all.into_iter().next().ok_or_else(|| {
        let text = "The specified log stream does not exist.";
        Rejection::new(Exception::ResourceNotFoundException, text)
    })?;
    let deleted = state.log_groups.get(&group).and_then(|one| one.deleted_at);
    let wanted = Wanted {
        task: TaskId::new(stream.task),
        container: stream.container,
        tail: 0,
        since: deleted.map_or(section.from.0, |at| section.from.0.max(at.0)),
        goes_on: None,
    };
    let mut page = Page::new(section, most);
    let lines = api.services.logs.open(wanted).await;
    if let Some(mut lines) = lines.map_err(|status| unavailable(&status))? {
        while let Some(line) = lines.recv().await {
            let line = line.map_err(|status| unavailable(&status))?;
            let timestamp = milliseconds(line.timestamp.unwrap_or_default());
            if !page.add(timestamp, line.message.unwrap_or_default()) {
                break;
            }
        }
    }
    Ok(page.answer())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn page(request: &GetLogEventsRequest) -> (Vec<String>, String, String) {
        let section = Section::read(request).unwrap();
        let mut page = Page::new(section, 2);
        for (timestamp, message) in [(1, "a"), (5, "b"), (5, "c"), (5, "d"), (9, "e")] {
            if timestamp >= section.from.0 && !page.add(timestamp, message.to_owned()) {
                break;
            }
        }
        let answer = page.answer();
        let events = answer.events.into_iter();
        let messages = events.map(|event| event.message).collect();
        (
            messages,
            answer.next_forward_token,
            answer.next_backward_token,
        )
    }

    fn after(token: &str) -> GetLogEventsRequest {
        GetLogEventsRequest {
            next_token: Some(token.to_owned()),
            ..GetLogEventsRequest::default()
        }
    }

    #[test]
    fn a_stream_is_read_to_its_end_and_back_again() {
        let head = GetLogEventsRequest {
            start_from_head: Some(true),
            ..GetLogEventsRequest::default()
        };
        let (messages, forward, _) = page(&head);
        assert_eq!(messages, ["a", "b"]);
        let (messages, forward, _) = page(&after(&forward));
        assert_eq!(messages, ["c", "d"]);
        let (messages, forward, backward) = page(&after(&forward));
        assert_eq!(messages, ["e"]);
        let (none, again, _) = page(&after(&forward));
        assert_eq!((none.len(), again), (0, forward));
        let (messages, _, backward) = page(&after(&backward));
        assert_eq!(messages, ["c", "d"]);
        assert_eq!(page(&after(&backward)).0, ["a", "b"]);
        assert_eq!(page(&GetLogEventsRequest::default()).0, ["d", "e"]);
        assert!(Section::read(&after("x/1/1")).is_none());
    }
}

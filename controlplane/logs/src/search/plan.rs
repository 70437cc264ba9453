//! Chooses one server for each part of each log, so that a line with two copies is read once.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use super::SearchError;
use crate::LogStream;
use crate::store::{Listing, MAX_LISTED_BLOCKS, Span};

#[derive(Debug)]
pub struct Plan {
    /// Every selected log, including those without a block to read.
    pub streams: Vec<Arc<LogStream>>,
    pub(super) units: Vec<Unit>,
    pub(super) servers: usize,
}

/// A block, or the part of it that no earlier server has.
#[derive(Debug)]
pub(super) struct Unit {
    pub(super) stream: Arc<LogStream>,
    pub(super) span: Span,
    pub(super) server: usize,
    /// Earlier lines are hidden.
    pub(super) since: i64,
    /// Known after the first scan.
    pub(super) has_match: OnceLock<bool>,
}

impl Unit {
    pub(super) fn may_match(&self) -> bool {
        self.has_match.get() != Some(&false)
    }
}

impl Plan {
    /// Prefers earlier servers. `visible_since` returns the time of a stream's first visible line, or `None` to leave the stream out.
    ///
    /// # Errors
    /// Fails if a server has listed too many blocks.
    pub fn new(
        servers: Vec<Vec<Listing>>,
        mut visible_since: impl FnMut(&LogStream) -> Option<i64>,
    ) -> Result<Self, SearchError> {
        let mut plan = Self {
            streams: Vec::new(),
            units: Vec::new(),
            servers: servers.len(),
        };
        let mut logs = BTreeMap::new();
        for (server, listings) in servers.into_iter().enumerate() {
            if listings
                .iter()
                .map(|listing| listing.spans.len())
                .sum::<usize>()
                > MAX_LISTED_BLOCKS
            {
                return Err(SearchError::TooLarge);
            }
            for Listing { stream, spans } in listings {
                let Some(since) = visible_since(&stream) else {
                    continue;
                };
                let (stream, covered) = logs
                    .entry(stream.key())
                    .or_insert_with(|| (Arc::new(stream), BTreeMap::new()));
                let spans = spans
                    .into_iter()
                    .filter(|span| span.newest >= since)
                    .flat_map(|span| cover(covered, span));
                plan.units.extend(spans.map(|span| Unit {
                    stream: Arc::clone(stream),
                    span,
                    server,
                    since,
                    has_match: OnceLock::new(),
                }));
            }
        }
        plan.streams = logs.into_values().map(|(stream, _)| stream).collect();
        Ok(plan)
    }

    /// A span that is only part of a block counts 0 lines.
    pub fn spans(&self) -> impl Iterator<Item = Span> {
        self.units.iter().map(|unit| unit.span)
    }
}

/// Returns the parts of a span that are not covered yet, and covers them. `covered` maps the end of each range to its start.
fn cover(covered: &mut BTreeMap<u64, u64>, span: Span) -> Vec<Span> {
    let (mut parts, mut begin) = (Vec::new(), span.begin);
    let overlapping = covered
        .range(span.begin + 1..)
        .take_while(|(_, start)| **start < span.end);
    for (next, end) in overlapping.chain([(&span.end, &span.end)]) {
        if begin < *end {
            let is_whole = end - begin == span.bytes();
            parts.push(Span {
                begin,
                end: *end,
                lines: if is_whole { span.lines } else { 0 },
                ..span
            });
        }
        begin = *next;
    }
    covered.extend(parts.iter().map(|part| (part.end, part.begin)));
    parts
}

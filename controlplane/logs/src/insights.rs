//! CloudWatch Logs Insights queries, with the commands `fields`, `display`, `filter`, `parse`, `stats`, `sort` and `limit`.
//!
//! `sort` and `limit` apply to the final rows, wherever they stand in the query.

mod expression;
mod function;
mod parser;
mod row;
mod stats;

use std::cmp::Ordering;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use parking_lot::Mutex;
use regex::bytes::Regex;

use self::expression::Expression;
use self::row::{Row, Value};
use self::stats::{Groups, Stats};
use crate::Matcher;
use crate::search::{Batch, Direction, Position, Search, SearchError};

/// CloudWatch's limit.
pub const MAX_ROWS: usize = 10_000;
const MAX_RESULT_MIB: usize = 8;

#[derive(Debug)]
pub struct Query {
    /// The steps for each event.
    steps: Vec<Step>,
    /// With the steps for each group.
    stats: Option<(Stats, Vec<Step>)>,
    /// Each key with whether it is descending.
    sort: Vec<(Expression, bool)>,
    columns: Vec<Arc<str>>,
    pub limit: usize,
}

#[derive(Debug)]
enum Step {
    Set(Arc<str>, Expression),
    Filter(Expression),
    /// Each capture group's number with the name of its field.
    Parse(Expression, Regex, Vec<(usize, Arc<str>)>),
}

#[derive(Debug, Default, serde::Serialize, serde::Deserialize)]
pub struct Table {
    pub columns: Vec<String>,
    pub rows: Vec<Vec<Option<String>>>,
    /// The events that passed the filters, among those that had to be read.
    pub matched: u64,
    /// The approximate size in memory.
    pub bytes: usize,
}

struct SortKey(Vec<Value>, Option<Position>);

/// The first rows so far.
#[derive(Default)]
struct Ranking {
    rows: Vec<(SortKey, Vec<Option<String>>)>,
    bytes: usize,
    /// The first row that was cut off.
    cutoff: Option<SortKey>,
}

impl Query {
    /// Returns a cheap test that every event of the result passes.
    #[must_use]
    pub fn matcher(&self) -> Matcher {
        let (mut computed, mut required) = (Vec::new(), Vec::new());
        for step in &self.steps {
            match step {
                Step::Set(name, _) => computed.push(&**name),
                Step::Parse(_, _, fields) => {
                    computed.extend(fields.iter().map(|(_, name)| &**name));
                }
                Step::Filter(condition) => required.push(condition.required_text(&computed)),
            }
        }
        Matcher::all(required)
    }

    /// # Errors
    /// Fails if the query exceeds its time or memory, or is cancelled.
    pub fn run(&self, search: &Search) -> Result<Table, SearchError> {
        let ranking = Mutex::new(Ranking::default());
        let groups = Mutex::new(Groups::default());
        let matched = AtomicU64::new(0);
        let visit = |batch: &Batch<'_>| {
            let log = batch.stream.key().into();
            for event in batch.matches() {
                let Some(row) = apply(
                    &self.steps,
                    Row::event(batch.stream, event.timestamp, batch.block.message(event)),
                ) else {
                    continue;
                };
                matched.fetch_add(1, Relaxed);
                match &self.stats {
                    Some((stats, _)) => stats.add(&row, event.timestamp, &groups)?,
                    None => self.rank(&row, Some(Position::new(&log, event)), &ranking)?,
                }
            }
            Ok(())
        };
        let order = self.time_order();
        let goes_on = |time| match (order, &ranking.lock().cutoff) {
            (Some(direction), Some(SortKey(_, Some(cutoff)))) => {
                !direction.precedes(&cutoff.timestamp, &time)
            }
            _ => true,
        };
        search.scan(
            order.unwrap_or(Direction::OldestFirst),
            None,
            &goes_on,
            &visit,
        )?;
        if let Some((stats, steps)) = &self.stats {
            for row in stats
                .rows(groups.into_inner())
                .filter_map(|row| apply(steps, row))
            {
                self.rank(&row, None, &ranking)?;
            }
        }
        let mut ranking = ranking.into_inner();
        self.trim(&mut ranking)?;
        Ok(Table {
            columns: self.columns.iter().map(ToString::to_string).collect(),
            rows: ranking.rows.into_iter().map(|(_, cells)| cells).collect(),
            matched: matched.into_inner(),
            bytes: ranking.bytes,
        })
    }

    /// Returns the direction if the rows are events in time order. The scan can then stop early.
    fn time_order(&self) -> Option<Direction> {
        match self.sort.first() {
            _ if self.stats.is_some() => None,
            None => Some(Direction::NewestFirst),
            Some((Expression::Field(name), is_descending)) if &**name == row::TIMESTAMP => {
                Some(if *is_descending {
                    Direction::NewestFirst
                } else {
                    Direction::OldestFirst
                })
            }
            Some(_) => None,
        }
    }

    fn compare(&self, left: &SortKey, right: &SortKey) -> Ordering {
        let directed = |ordering: Ordering, is_descending| {
            if is_descending {
                ordering.reverse()
            } else {
                ordering
            }
        };
        let mut by_key = left.0.iter().zip(&right.0).zip(&self.sort).map(
            |((left, right), (_, is_descending))| directed(left.sort_order(right), *is_descending),
        );
        by_key.find(|ordering| ordering.is_ne()).unwrap_or_else(|| {
            directed(
                left.1.cmp(&right.1),
                self.time_order() != Some(Direction::OldestFirst),
            )
        })
    }

    fn rank(
        &self,
        row: &Row<'_>,
        position: Option<Position>,
        ranking: &Mutex<Ranking>,
    ) -> Result<(), SearchError> {
        let key = SortKey(
            self.sort.iter().map(|(key, _)| key.evaluate(row)).collect(),
            position,
        );
        if ranking
            .lock()
            .cutoff
            .as_ref()
            .is_some_and(|cutoff| self.compare(&key, cutoff).is_ge())
        {
            return Ok(());
        }
        let ranked = (
            key,
            self.columns
                .iter()
                .map(|name| row.get(name).into_text())
                .collect(),
        );
        let mut ranking = ranking.lock();
        ranking.bytes += row_bytes(&ranked);
        ranking.rows.push(ranked);
        if ranking.rows.len() > 2 * self.limit || ranking.bytes > (2 * MAX_RESULT_MIB) << 20 {
            self.trim(&mut ranking)?;
        }
        Ok(())
    }

    fn trim(&self, ranking: &mut Ranking) -> Result<(), SearchError> {
        ranking
            .rows
            .sort_by(|(left, _), (right, _)| self.compare(left, right));
        if ranking.rows.len() > self.limit {
            ranking.cutoff = ranking.rows.drain(self.limit..).next().map(|(key, _)| key);
        }
        ranking.bytes = ranking.rows.iter().map(row_bytes).sum();
        if ranking.bytes > MAX_RESULT_MIB << 20 {
            Err(SearchError::OutOfMemory(MAX_RESULT_MIB))
        } else {
            Ok(())
        }
    }
}

fn row_bytes((key, cells): &(SortKey, Vec<Option<String>>)) -> usize {
    key.0
        .iter()
        .map(Value::bytes)
        .chain(
            cells
                .iter()
                .map(|cell| size_of_val(cell) + cell.as_ref().map_or(0, String::len)),
        )
        .sum()
}

/// Returns `None` if a filter rejects the row.
fn apply<'a>(steps: &[Step], mut row: Row<'a>) -> Option<Row<'a>> {
    for step in steps {
        match step {
            Step::Set(name, value) => row.set(name, value.evaluate(&row)),
            Step::Filter(condition) => condition.evaluate(&row).is_true().then_some(())?,
            Step::Parse(source, regex, fields) => {
                let text = source.evaluate(&row).into_text();
                let Some(captures) = text
                    .as_ref()
                    .and_then(|text| regex.captures(text.as_bytes()))
                else {
                    continue;
                };
                for (group, name) in fields {
                    row.set(
                        name,
                        captures
                            .get(*group)
                            .map(|found| String::from_utf8_lossy(found.as_bytes()).into_owned())
                            .into(),
                    );
                }
            }
        }
    }
    Some(row)
}

#[cfg(test)]
mod tests;

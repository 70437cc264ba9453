//! Space-delimited patterns, such as `[ip, ..., status = 5*, bytes]`.

use super::condition::Condition;
use crate::Matcher;
use crate::scanner::{Parsed, Scanner, invalid};

#[derive(Debug, Clone)]
struct Column {
    name: String,
    condition: Option<Condition<String>>,
}

/// `None` is an ellipsis, which stands for any number of columns.
#[derive(Debug, Clone)]
pub(crate) struct Columns(Vec<Option<Column>>);

impl Columns {
    pub(super) fn parse(scanner: &mut Scanner<'_>) -> Parsed<Self> {
        scanner
            .separated(",", |scanner| {
                (!scanner.eat("..."))
                    .then(|| Column::parse(scanner))
                    .transpose()
            })
            .map(Self)
    }

    pub(super) fn has(&self, name: &str) -> bool {
        self.0.iter().flatten().any(|column| column.name == name)
    }

    pub(super) fn required_text(&self) -> Matcher {
        Matcher::all(
            self.0
                .iter()
                .flatten()
                .filter_map(|column| Some(column.condition.as_ref()?.required_text())),
        )
    }

    /// Returns the name and value of each column, if the message matches.
    pub(super) fn extract<'a>(&'a self, message: &'a str) -> Option<Vec<(&'a str, &'a str)>> {
        let runs = Vec::from_iter(self.0.split(Option::is_none));
        let values = split(
            message,
            if runs.len() == 1 {
                self.0.len()
            } else {
                usize::MAX
            },
        );
        let (mut extracted, mut next) = (Vec::new(), 0);
        for (index, run) in runs.iter().enumerate() {
            let latest = values.len().checked_sub(run.len())?;
            let pairs = |start: usize| run.iter().flatten().zip(&values[start..]);
            let is_in_place =
                |start| (index > 0 || start == 0) && (index + 1 < runs.len() || start == latest);
            let start = (next..=latest).find(|start| {
                is_in_place(*start) && pairs(*start).all(|(column, value)| column.accepts(value))
            })?;
            extracted.extend(pairs(start).map(|(column, value)| (column.name.as_str(), *value)));
            next = start + run.len();
        }
        Some(extracted)
    }
}

impl Column {
    fn parse(scanner: &mut Scanner<'_>) -> Parsed<Self> {
        let read_name = |scanner: &mut Scanner<'_>| {
            Ok(scanner
                .take_while(|character| character.is_alphanumeric() || "_-".contains(character))
                .to_owned())
        };
        let start = scanner.rest;
        let name = read_name(scanner)?;
        if matches!(scanner.peek(), Some(',' | ']')) {
            return Ok(Self {
                name,
                condition: None,
            });
        }
        scanner.rest = start;
        let condition = Condition::parse(scanner, read_name)?;
        let mut names = condition.selectors();
        names.dedup();
        match names[..] {
            [name] => Ok(Self {
                name: name.clone(),
                condition: Some(condition),
            }),
            _ => invalid("the conditions of a column must all name that column"),
        }
    }

    fn accepts(&self, value: &str) -> bool {
        self.condition
            .as_ref()
            .is_none_or(|condition| condition.holds(&|_, test| test.accepts(value)))
    }
}

/// Text in quotes or square brackets is one value. The last of `max` values is the rest of the message.
fn split(message: &str, max: usize) -> Vec<&str> {
    let (mut values, mut rest) = (Vec::new(), message.trim());
    while !rest.is_empty() {
        let enclosed = |open, close| {
            let inner = rest.strip_prefix(open)?;
            let end = inner
                .match_indices(close)
                .find(|(at, _)| !inner[..*at].ends_with('\\'));
            Some(end.map_or((inner, ""), |(at, _)| (&inner[..at], &inner[at + 1..])))
        };
        let (value, after) = enclosed('"', '"')
            .or_else(|| enclosed('[', ']'))
            .or_else(|| rest.split_once(char::is_whitespace))
            .unwrap_or((rest, ""));
        if values.len() + 1 == max && !after.is_empty() {
            values.push(rest);
            break;
        }
        values.push(value);
        rest = after.trim_start();
    }
    values
}

//! Decides which lines form one event, by the options `awslogs-multiline-pattern` and `awslogs-datetime-format`.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use regex::bytes::Regex;

use crate::line::{Kind, Line};
use crate::{SyntaxError, dialect};

/// CloudWatch's classic limit. A longer event is split.
pub const MAX_EVENT_BYTES: usize = 256 << 10;
/// Docker's driver flushes an event after this time.
pub(crate) const MAX_EVENT_MS: i64 = 5000;
const MAX_CACHED: usize = 64;

const DIRECTIVES: [(&str, &str); 20] = [
    ("%F", "%Y-%m-%d"),
    ("%T", "%H:%M:%S"),
    ("%a", "(?:Mon|Tue|Wed|Thu|Fri|Sat|Sun)"),
    ("%A", "(?:Mon|Tues|Wednes|Thurs|Fri|Satur|Sun)day"),
    ("%w", "[0-6]"),
    ("%d", "[0-3][0-9]"),
    ("%b", "(?:Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec)"),
    (
        "%B",
        "(?:January|February|March|April|May|June|July|August|September|October|November|December)",
    ),
    ("%m", "[01][0-9]"),
    ("%Y", "[0-9]{4}"),
    ("%y", "[0-9]{2}"),
    ("%H", "[0-2][0-9]"),
    ("%I", "[01][0-9]"),
    ("%p", "[AP]M"),
    ("%M", "[0-5][0-9]"),
    ("%S", "[0-5][0-9]"),
    ("%f", "[0-9]{6}"),
    ("%z", "[+-][0-9]{4}"),
    ("%Z", "[A-Z]{1,5}"),
    ("%j", "[0-3][0-9]{2}"),
];

/// Returns the regular expression that marks the first line of an event. As in Docker, the date format takes precedence.
#[must_use]
pub fn expression(options: &BTreeMap<String, String>) -> Option<String> {
    let option = |name: &str| options.get(name).filter(|value| !value.is_empty());
    let Some(format) = option("awslogs-datetime-format") else {
        return option("awslogs-multiline-pattern").cloned();
    };
    // Docker's %L includes the dot, but many formats have their own separator before it.
    let format = escape_brackets(format).replace("%L", r"\.?[0-9]{3}");
    Some(
        DIRECTIVES
            .iter()
            .fold(format, |format, (directive, expression)| {
                format.replace(directive, expression)
            }),
    )
}

/// A format is a regular expression, but brackets around a date are meant as text.
fn escape_brackets(format: &str) -> String {
    match format.split_once("[%") {
        Some((before, date)) if !before.ends_with('\\') => format!(r"{before}\[%{date}"),
        Some(_) | None => format.to_owned(),
    }
}

/// # Errors
/// Fails if the expression is not valid.
pub fn check(expression: &str) -> Result<(), SyntaxError> {
    compile(expression).map(drop)
}

fn compile(expression: &str) -> Result<Regex, SyntaxError> {
    crate::expression::compile(&dialect::translate(expression))
}

#[derive(Debug)]
pub(crate) struct Grouping(Option<Regex>);

impl Grouping {
    /// An invalid expression, which earlier versions accepted, groups nothing.
    pub(crate) fn new(expression: Option<&str>) -> Self {
        static CACHE: Mutex<BTreeMap<String, Option<Regex>>> = Mutex::new(BTreeMap::new());
        Self(expression.and_then(|expression| {
            let mut cache = CACHE.lock();
            if cache.len() > MAX_CACHED {
                cache.clear();
            }
            cache
                .entry(expression.to_owned())
                .or_insert_with(|| compile(expression).ok())
                .clone()
        }))
    }

    pub(crate) fn continues(&self, line: &Line<'_>) -> bool {
        match line.kind {
            Kind::More => true,
            Kind::Dropped => false,
            Kind::Stdout | Kind::Stderr => self
                .0
                .as_ref()
                .is_some_and(|start| !start.is_match(&line.text[..line.text.len() - 1])),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn brackets_around_a_date_need_no_backslashes() {
        for format in ["[%F %T]", r"\[%Y-%m-%d[T ]%H:%M:%S\]"] {
            let start = compile(
                &expression(&[("awslogs-datetime-format".to_owned(), format.to_owned())].into())
                    .unwrap(),
            )
            .unwrap();
            assert!(
                start.is_match(b"[2026-03-02 08:00:01] failed")
                    && !start.is_match(b"  at Foo.bar(Foo.java:12)"),
                "{format}"
            );
        }
    }
}

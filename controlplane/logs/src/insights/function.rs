//! The functions of one row.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use super::row::Value;
use crate::multiline::MAX_EVENT_BYTES;
use crate::scanner::{Parsed, invalid, number};

const MAX_ARGUMENTS: usize = 20;

#[derive(Debug)]
pub(super) struct Function(
    &'static str,
    RangeInclusive<usize>,
    fn(&[Value]) -> Option<Value>,
);

#[rustfmt::skip]
static FUNCTIONS: &[Function] = &[
    Function("abs", 1..=1, |args| Some(args[0].number()?.abs().into())),
    Function("bin", 2..=2, floor_time),
    Function("ceil", 1..=1, |args| Some(args[0].number()?.ceil().into())),
    Function("coalesce", 1..=MAX_ARGUMENTS, |args| args.iter().find(|value| **value != Value::Missing).cloned()),
    Function("concat", 1..=MAX_ARGUMENTS, |args| Some(args.iter().filter_map(text).collect::<String>().into())),
    Function("datefloor", 2..=2, floor_time),
    Function("floor", 1..=1, |args| Some(args[0].number()?.floor().into())),
    Function("frommillis", 1..=1, |args| integer(&args[0]).map(Value::Time)),
    Function("greatest", 1..=MAX_ARGUMENTS, |args| Some(args.iter().filter_map(Value::number).reduce(f64::max).into())),
    Function("isblank", 1..=1, |args| Some(text(&args[0]).is_none_or(|text| text.trim().is_empty()).into())),
    Function("isempty", 1..=1, |args| Some(text(&args[0]).is_none_or(|text| text.is_empty()).into())),
    Function("ispresent", 1..=1, |args| Some((args[0] != Value::Missing).into())),
    Function("least", 1..=MAX_ARGUMENTS, |args| Some(args.iter().filter_map(Value::number).reduce(f64::min).into())),
    Function("log", 1..=1, |args| Some(args[0].number()?.ln().into())),
    Function("ltrim", 1..=2, |args| Some(text(&args[0])?.trim_start_matches(trimmed(args)).to_owned().into())),
    Function("replace", 3..=3, replace),
    Function("rtrim", 1..=2, |args| Some(text(&args[0])?.trim_end_matches(trimmed(args)).to_owned().into())),
    Function("sqrt", 1..=1, |args| Some(args[0].number()?.sqrt().into())),
    Function("strcontains", 2..=2, |args| Some(text(&args[0])?.contains(&text(&args[1])?).into())),
    Function("strlen", 1..=1, |args| Some((text(&args[0])?.chars().count() as f64).into())),
    Function("substr", 2..=3, substring),
    Function("tolower", 1..=1, |args| Some(text(&args[0])?.to_lowercase().into())),
    Function("tomillis", 1..=1, |args| Some(args[0].number().into())),
    Function("toupper", 1..=1, |args| Some(text(&args[0])?.to_uppercase().into())),
    Function("trim", 1..=2, |args| Some(text(&args[0])?.trim_matches(trimmed(args)).to_owned().into())),
];

impl Function {
    /// Text is cut to the size of an event, so that a query cannot double it again and again.
    pub(super) fn call(&self, arguments: &[Value]) -> Value {
        match (self.2)(arguments) {
            Some(Value::Text(text)) if text.len() > MAX_EVENT_BYTES => text
                [..text.floor_char_boundary(MAX_EVENT_BYTES)]
                .to_owned()
                .into(),
            value => value.into(),
        }
    }
}

pub(super) fn find(name: &str, arguments: usize) -> Parsed<&'static Function> {
    match FUNCTIONS.iter().find(|function| function.0 == name) {
        Some(function) if function.1.contains(&arguments) => Ok(function),
        Some(_) => invalid(format!(
            "the function {name} cannot have {arguments} arguments"
        )),
        None => invalid(format!("the function {name} is not supported")),
    }
}

/// Reads a period such as `5m`.
pub(super) fn milliseconds(period: &str) -> Option<f64> {
    let (count, unit) = period.split_at(period.find(char::is_alphabetic)?);
    let unit = match unit {
        "ms" | "msec" => 1,
        "s" | "sec" | "second" | "seconds" => 1000,
        "m" | "min" | "minute" | "minutes" => 60_000,
        "h" | "hr" | "hour" | "hours" => 3_600_000,
        "d" | "day" | "days" => 86_400_000,
        "w" | "week" | "weeks" => 604_800_000,
        _ => return None,
    };
    Some(number(count)? * f64::from(unit))
}

fn text(value: &Value) -> Option<String> {
    value.clone().into_text()
}

#[expect(clippy::cast_possible_truncation, reason = "the conversion saturates")]
fn integer(value: &Value) -> Option<i64> {
    Some(value.number()? as i64)
}

/// Matches the characters of the second argument, or white space if there is none.
fn trimmed(arguments: &[Value]) -> impl Fn(char) -> bool {
    let listed = arguments.get(1).and_then(text);
    let listed: Option<BTreeSet<char>> = listed.map(|text| text.chars().collect());
    move |character| match &listed {
        Some(listed) => listed.contains(&character),
        None => character.is_whitespace(),
    }
}

fn floor_time(arguments: &[Value]) -> Option<Value> {
    let time = integer(&arguments[0])?;
    Some(Value::Time(
        time - time.checked_rem(integer(&arguments[1])?)?,
    ))
}

fn replace(arguments: &[Value]) -> Option<Value> {
    let replacement = text(&arguments[2])?;
    Some(
        text(&arguments[0])?
            .replacen(
                &text(&arguments[1])?,
                &replacement,
                MAX_EVENT_BYTES / replacement.len().max(1) + 1,
            )
            .into(),
    )
}

fn substring(arguments: &[Value]) -> Option<Value> {
    let index = |value| usize::try_from(integer(value)?).ok();
    let start = index(&arguments[1])?;
    let length = arguments.get(2).map_or(Some(usize::MAX), index)?;
    Some(
        text(&arguments[0])?
            .chars()
            .skip(start)
            .take(length)
            .collect::<String>()
            .into(),
    )
}

//! Compose's YAML dialect: several documents, merge tags, and more number formats.

use super::{Dialect, parse_documents};
use crate::json::Value;

// A tagged value is wrapped in a mapping with one of these keys. Text files contain no null characters.
const RESET: &str = "\0reset";
const OVERRIDE: &str = "\0override";

/// How a value treats the one from an earlier file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MergeTag {
    /// `!reset` removes it.
    Reset,
    /// `!override` replaces it.
    Override,
}

/// The value of an unquoted number.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Number {
    Integer(i128),
    Float(f64),
}

/// Parses every document of a file. Pass each value to [`untag`] before using it.
///
/// # Errors
/// Returns the position and cause of the first syntax error.
pub fn parse(text: &str) -> Result<Vec<Value>, String> {
    parse_documents(text, Dialect::Compose)
}

/// Separates a value from its tag.
#[must_use]
pub fn untag(value: &Value) -> (Option<MergeTag>, &Value) {
    let Value::Members(fields) = value else {
        return (None, value);
    };
    match fields.as_slice() {
        [(key, inner)] if key == RESET => (Some(MergeTag::Reset), inner),
        [(key, inner)] if key == OVERRIDE => (Some(MergeTag::Override), inner),
        _ => (None, value),
    }
}

/// Parses a number, including the forms `0440`, `0x1f` and `1_000`.
#[must_use]
pub fn number(text: &str) -> Option<Number> {
    if !text.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) {
        return None;
    }
    let text = text.replace('_', "").to_ascii_lowercase();
    let unsigned = text.strip_prefix(['+', '-']).unwrap_or(&text);
    let (radix, digits) = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8)]
        .into_iter()
        .find_map(|(prefix, radix)| Some((radix, unsigned.strip_prefix(prefix)?)))
        .filter(|(_, digits)| !digits.is_empty())
        .unwrap_or((10, unsigned));
    if !digits.starts_with('+')
        && let Ok(magnitude) = u64::from_str_radix(digits, radix)
    {
        let sign = if text.starts_with('-') { -1 } else { 1 };
        return Some(Number::Integer(sign * i128::from(magnitude)));
    }
    let float = text.parse::<f64>().ok()?;
    float.is_finite().then_some(Number::Float(float))
}

pub(super) fn tag_key(tag: &str) -> Option<&'static str> {
    match tag {
        "!reset" => Some(RESET),
        "!override" => Some(OVERRIDE),
        _ => None,
    }
}

pub(super) fn wrap(tag_key: Option<&str>, value: Value) -> Value {
    match tag_key {
        Some(key) => Value::Members(vec![(key.to_owned(), value)]),
        None => value,
    }
}

pub(super) fn scalar(text: &str, is_plain: bool, tag: Option<&str>) -> Result<Value, String> {
    let key = tag.and_then(tag_key);
    let tag = tag.filter(|_| key.is_none());
    let value = if tag.is_none() && is_plain && number(text).is_some() {
        Value::Number(text.to_owned())
    } else {
        super::scalar(text, is_plain, tag)?
    };
    Ok(wrap(key, value))
}

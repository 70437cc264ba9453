//! Conversions between wire types and core types. Only this module maps between the two.

pub(crate) mod action;
pub(crate) mod attribute;
pub(crate) mod certificate;
mod condition;
pub(crate) mod container_instance;
pub(crate) mod dns;
pub(crate) mod listener;
pub(crate) mod listener_attribute;
pub(crate) mod login;
pub(crate) mod mirror;
pub(crate) mod name;
pub(crate) mod number;
pub(crate) mod parameter;
pub(crate) mod placement;
pub(crate) mod protocol;
pub(crate) mod secret;
pub(crate) mod service;
mod setting;
pub(crate) mod tag;
pub(crate) mod target_group;
pub(crate) mod task;
pub(crate) mod task_definition;
pub(crate) mod transform;
pub(crate) mod volume;
pub(crate) mod web_acl;

pub(crate) use roadstead_core::rejection::named;
use std::ops::RangeInclusive;
use std::time::{Duration, UNIX_EPOCH};

use roadstead_core::{Rejection, Timestamp};

/// Returns fractional seconds since the epoch, AWS's JSON timestamp format.
#[expect(
    clippy::cast_precision_loss,
    reason = "milliseconds since the epoch fit a double exactly"
)]
pub(crate) fn seconds(at: Timestamp) -> f64 {
    at.0 as f64 / 1000.0
}

/// Converts a count to `i32`, saturating at the maximum.
pub(crate) fn count(number: impl TryInto<i32>) -> i32 {
    number.try_into().unwrap_or(i32::MAX)
}

/// Returns a required string field, rejecting it if missing or empty.
pub(crate) fn given<'a>(text: Option<&'a str>, field: &str) -> Result<&'a str, Rejection> {
    text.filter(|text| !text.is_empty())
        .ok_or_else(|| Rejection::invalid(format!("{field} is required.")))
}

/// Checks a name that can also be part of a file name or an ARN.
pub(crate) fn simple_name<'a>(
    name: &'a str,
    max: usize,
    field: &str,
) -> Result<&'a str, Rejection> {
    if is_name(name, 1..=max, "-_") {
        return Ok(name);
    }
    Err(Rejection::invalid(format!(
        "{field} must have 1 to {max} letters, digits, hyphens or underscores."
    )))
}

/// Rejects a list that exceeds its length limit.
pub(crate) fn within(length: usize, most: usize, field: &str) -> Result<(), Rejection> {
    if length <= most {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "{field} may have at most {most} entries."
    )))
}

/// Formats a time as RFC 3339, for XML responses.
pub(crate) fn date(at: Timestamp) -> String {
    let since = Duration::from_millis(at.0.try_into().unwrap_or(0));
    humantime::format_rfc3339_seconds(UNIX_EPOCH + since).to_string()
}

/// Returns whether a name has an allowed length, and only ASCII letters, digits and characters of `punctuation`.
pub(crate) fn is_name(name: &str, length: RangeInclusive<usize>, punctuation: &str) -> bool {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || punctuation.contains(letter);
    length.contains(&name.len()) && name.chars().all(is_allowed)
}

/// Returns whether a value passes a request's optional filter.
pub(crate) fn passes(filter: Option<&String>, value: &str) -> bool {
    filter.is_none_or(|wanted| wanted == value)
}

/// Returns the value that an optional field of ECS names. The error lists the known names.
pub(crate) fn enum_value<T, const KNOWN: usize>(
    field: &str,
    known: [(&str, T); KNOWN],
    name: Option<&str>,
) -> Result<Option<T>, Rejection> {
    let Some(name) = name else {
        return Ok(None);
    };
    let mut names = known.each_ref().map(|(name, _)| *name).join(", ");
    if let Some(last) = names.rfind(", ") {
        names.replace_range(last..=last, " or");
    }

    let unknown = |_| Rejection::invalid(format!("{field} '{name}' is unknown; use {names}."));
    named(field, known, name).map(Some).map_err(unknown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_name_is_rejected_with_the_known_ones() {
        let known = [("a", 1), ("b", 2), ("c", 3)];
        assert_eq!(enum_value("mode", known, None).unwrap(), None);
        assert_eq!(enum_value("mode", known, Some("b")).unwrap(), Some(2));

        let message = enum_value("mode", known, Some("d")).unwrap_err().message;
        assert_eq!(message, "mode 'd' is unknown; use a, b or c.");
        let message = enum_value("mode", [("a", 1)], Some("d"))
            .unwrap_err()
            .message;
        assert_eq!(message, "mode 'd' is unknown; use a.");
    }
}

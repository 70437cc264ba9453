//! Policy conditions, each made of an operator, a context key and the values to compare.

use std::borrow::Cow;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;

use super::{Context, OneOrMany};
use crate::wildcard;

/// Conditions keyed by operator, such as `StringEquals`. All must hold.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Conditions(BTreeMap<String, BTreeMap<String, OneOrMany<Scalar>>>);

/// A condition value. Numbers and booleans may be quoted or unquoted.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(untagged)]
enum Scalar {
    Text(String),
    Flag(bool),
    Number(i64),
}

impl Scalar {
    fn text(&self) -> String {
        match self {
            Self::Text(text) => text.clone(),
            Self::Flag(flag) => flag.to_string(),
            Self::Number(number) => number.to_string(),
        }
    }
}

/// How an operator treats a request that has several values, or none.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Quantity {
    One,
    Any,
    All,
}

/// Compares a request's value with a policy's value.
type Compare = fn(&str, &str) -> bool;

fn like(found: &str, wanted: &str) -> bool {
    wildcard::matches(wanted, found)
}

fn compare(found: &str, wanted: &str, fits: fn(Ordering) -> bool) -> bool {
    match (found.parse::<i64>(), wanted.parse::<i64>()) {
        (Ok(found), Ok(wanted)) => fits(found.cmp(&wanted)),
        (Err(_), _) | (_, Err(_)) => false,
    }
}

/// Returns whether an address matches a CIDR range or a single address.
fn is_within(found: &str, wanted: &str) -> bool {
    let (range, length) = wanted.split_once('/').unwrap_or((wanted, "128"));
    let bits = |text: &str| {
        let address: IpAddr = text.parse().ok()?;
        Some(match address {
            IpAddr::V4(address) => (u128::from(address.to_bits()) << 96, 32),
            IpAddr::V6(address) => (address.to_bits(), 128),
        })
    };
    let (Some((found, own)), Some((range, width)), Ok(length)) =
        (bits(found), bits(range), length.parse::<u32>())
    else {
        return false;
    };
    let length = length.min(width);
    let mask = u128::MAX.checked_shl(128 - length).unwrap_or(0);
    own == width && found & mask == range & mask
}

impl Conditions {
    /// Returns whether all conditions hold, or `None` if that depends on an unsupported operator or key.
    pub(super) fn hold(&self, context: &Context) -> Option<bool> {
        let mut hold = Some(true);
        for (operator, keys) in &self.0 {
            for (key, wanted) in keys {
                match holds(operator, key, wanted, context) {
                    Some(true) => {}
                    Some(false) => return Some(false),
                    None => hold = None,
                }
            }
        }
        hold
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let known = |operator: &&String| read(operator).is_some() || **operator == "Null";
        match self.0.keys().find(|operator| !known(operator)) {
            None => Ok(()),
            Some(operator) => Err(format!("the condition operator {operator} is not known")),
        }
    }
}

/// Parses an operator into its set qualifier, `IfExists` flag, comparison and negation flag.
fn read(operator: &str) -> Option<(Quantity, bool, Compare, bool)> {
    let (quantity, rest) = match operator.split_once(':') {
        Some(("ForAnyValue", rest)) => (Quantity::Any, rest),
        Some(("ForAllValues", rest)) => (Quantity::All, rest),
        Some(_) => return None,
        None => (Quantity::One, operator),
    };
    let name = rest.strip_suffix("IfExists").unwrap_or(rest);
    let test: Compare = match name {
        "StringEquals" | "StringNotEquals" => |found, wanted| found == wanted,
        "StringEqualsIgnoreCase" | "StringNotEqualsIgnoreCase" | "Bool" => {
            str::eq_ignore_ascii_case
        }
        "StringLike" | "StringNotLike" => like,
        "ArnEquals" | "ArnNotEquals" | "ArnLike" | "ArnNotLike" => like,
        "IpAddress" | "NotIpAddress" => is_within,
        "NumericEquals" | "NumericNotEquals" => |one, other| compare(one, other, Ordering::is_eq),
        "NumericLessThan" => |one, other| compare(one, other, Ordering::is_lt),
        "NumericLessThanEquals" => |one, other| compare(one, other, Ordering::is_le),
        "NumericGreaterThan" => |one, other| compare(one, other, Ordering::is_gt),
        "DateLessThan" => |one, other| one < other,
        "DateGreaterThan" => |one, other| one > other,
        _ => return None,
    };
    Some((quantity, name != rest, test, name.contains("Not")))
}

/// Returns whether the context includes this key whenever it applies. For other keys, absence from the context proves
/// nothing.
fn is_supported_key(key: &str) -> bool {
    const SERVICE_KEYS: [&str; 7] = [
        "iam:permissionsboundary",
        "kms:viaservice",
        "ecs:cluster",
        "iam:policyarn",
        "iam:passedtoservice",
        "sts:externalid",
        "sts:rolesessionname",
    ];
    let key = key.to_ascii_lowercase();
    let is_global = key.starts_with("aws:") && !key.starts_with("aws:resource");
    let of_token = [":aud", ":sub", ":amr", ":azp"];
    is_global
        || SERVICE_KEYS.contains(&key.as_str())
        || of_token.iter().any(|end| key.ends_with(end))
}

fn holds(operator: &str, key: &str, wanted: &OneOrMany<Scalar>, context: &Context) -> Option<bool> {
    // Keys are case-insensitive.
    let mut all = context.iter();
    let found = all.find(|(name, _)| name.eq_ignore_ascii_case(key));
    if found.is_none() && !is_supported_key(key) {
        return None;
    }
    let found = found.map_or(&[][..], |(_, values)| values.as_slice());
    if operator == "Null" {
        let is_absent = found.is_empty().to_string();
        return Some(wanted.iter().any(|value| value.text() == is_absent));
    }
    let (quantity, if_exists, compare, contrary) = read(operator)?;
    let wanted: Vec<String> = wanted
        .iter()
        .map(|value| substitute_variables(&value.text(), context))
        .collect();
    let fits = |value: &String| {
        wanted
            .iter()
            .any(|pattern| matches_substituted(pattern, value, compare))
            != contrary
    };
    Some(match quantity {
        _ if found.is_empty() => if_exists || contrary || quantity == Quantity::All,
        Quantity::One | Quantity::Any => found.iter().any(fits),
        Quantity::All => found.iter().all(fits),
    })
}

/// Unicode noncharacters stand for `${*}` and `${?}`, so that they do not act as wildcards.
const LITERAL_STAR: &str = "\u{fdd0}";
const LITERAL_QUESTION_MARK: &str = "\u{fdd1}";

/// Compares a value with a result of [`substitute_variables`].
pub(super) fn matches_substituted(pattern: &str, value: &str, compare: Compare) -> bool {
    let mut value = Cow::from(value);
    for (character, literal) in [('*', LITERAL_STAR), ('?', LITERAL_QUESTION_MARK)] {
        if pattern.contains(literal) {
            value = value.replace(character, literal).into();
        }
    }
    compare(&value, pattern)
}

/// Substitutes context values for policy variables such as `${aws:username}`.
pub(super) fn substitute_variables(text: &str, context: &Context) -> String {
    let (mut filled, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once("${") {
        let Some((name, behind)) = after.split_once('}') else {
            break;
        };
        filled += before;
        match (name, context.get(name).map(Vec::as_slice)) {
            ("*", _) => filled += LITERAL_STAR,
            ("?", _) => filled += LITERAL_QUESTION_MARK,
            ("$", _) => filled += "$",
            // Skip values that contain wildcards, which would match more than themselves.
            (_, Some([value])) if !value.contains(['*', '?']) => filled += value,
            (_, _) => filled += "${}",
        }
        rest = behind;
    }
    filled + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_escaped_wildcard_matches_only_itself() {
        for (operator, pattern, value, expected) in [
            ("StringLike", "a${*}", "ab", false),
            ("StringLike", "a${?}", "ab", false),
            ("StringLike", "a${*}*", "a*b*", true),
            ("StringEquals", "a${*}${?}", "a*?", true),
            ("StringEquals", "a*", "a*", true),
        ] {
            let conditions: Conditions =
                serde_json::from_value(serde_json::json!({operator: {"aws:username": pattern}}))
                    .unwrap();
            let context = Context::from([("aws:username".into(), vec![value.into()])]);
            assert_eq!(conditions.hold(&context), Some(expected), "{pattern}");
        }
    }
}

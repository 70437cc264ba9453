//! Reads the JSON values of a template, in which any scalar can stand for a string.

use roadstead_wire::yaml::boolean;
use serde_json::{Map, Value};

/// A template or a request that cannot be used.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct Invalid(pub String);

impl Invalid {
    pub(crate) fn within(self, place: &str) -> Self {
        Self(format!("{place}: {}", self.0))
    }
}

/// Returns an [`Invalid`] with a formatted message.
macro_rules! invalid {
    ($($message:tt)+) => { $crate::value::Invalid(format!($($message)+)) };
}
pub(crate) use invalid;

/// Stands for a value of a resource that does not exist yet. Templates cannot contain null characters.
pub(crate) const UNKNOWN: &str = "\0unknown";

pub(crate) fn has_unknown(value: &Value) -> bool {
    strings(value).any(|text| text == UNKNOWN)
}

/// Returns every string in a value.
pub(crate) fn strings(value: &Value) -> Box<dyn Iterator<Item = &str> + '_> {
    match value {
        Value::String(text) => Box::new(std::iter::once(text.as_str())),
        Value::Array(items) => Box::new(items.iter().flat_map(strings)),
        Value::Object(fields) => Box::new(fields.values().flat_map(strings)),
        Value::Null | Value::Bool(_) | Value::Number(_) => Box::new(std::iter::empty()),
    }
}

/// Returns a scalar as a string.
pub(crate) fn text(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Bool(_) | Value::Number(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

/// Returns the items of a list. A single value is a list of one.
pub(crate) fn items(value: &Value) -> &[Value] {
    match value {
        Value::Null => &[],
        Value::Array(items) => items,
        single => std::slice::from_ref(single),
    }
}

pub(crate) fn fields(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flat_map(Map::iter)
}

/// Reads a boolean, which a template can also write as `"True"` or `yes`.
pub(crate) fn flag(value: &Value) -> Option<bool> {
    boolean(&text(value)?)
}

pub(crate) fn is_true(value: &Value) -> bool {
    flag(value) == Some(true)
}

/// Returns whether a value has nothing but `false` and empty values.
pub(crate) fn is_off(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::Bool(flag) => !flag,
        Value::Number(_) => false,
        Value::String(text) => text.is_empty() || boolean(text) == Some(false),
        Value::Array(items) => items.iter().all(is_off),
        Value::Object(fields) => fields.values().all(is_off),
    }
}

/// Follows a path such as `Listeners.0.Port`, ignoring case. A missing value is null.
pub(crate) fn at<'a>(value: &'a Value, path: &str) -> &'a Value {
    let child = |value: &'a Value, name: &str| match value {
        Value::Array(items) => items.get(name.parse::<usize>().ok()?),
        _ => fields(value).find_map(|(key, child)| key.eq_ignore_ascii_case(name).then_some(child)),
    };
    path.split('.')
        .try_fold(value, child)
        .unwrap_or(&Value::Null)
}

/// Returns roughly the bytes that a value needs in memory.
pub(crate) fn weight(value: &Value) -> usize {
    let content = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(weight).sum(),
        Value::Object(fields) => fields
            .iter()
            .map(|(name, value)| name.len() + weight(value))
            .sum(),
        Value::Null | Value::Bool(_) | Value::Number(_) => 0,
    };
    size_of::<Value>() + content
}

/// Compares values as CloudFormation does, for which `80` and `"80"` are equal.
pub(crate) fn is_same(left: &Value, right: &Value) -> bool {
    match (left, right) {
        (Value::Array(left), Value::Array(right)) => {
            left.len() == right.len()
                && left
                    .iter()
                    .zip(right)
                    .all(|(left, right)| is_same(left, right))
        }
        (Value::Object(left), Value::Object(right)) => {
            let has = |(name, value)| {
                right
                    .get::<String>(name)
                    .is_some_and(|other| is_same(value, other))
            };
            left.len() == right.len() && left.iter().all(has)
        }
        _ => left == right || text(left).is_some_and(|left| Some(left) == text(right)),
    }
}

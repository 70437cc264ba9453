//! The fields of an event or a group, and their values.

use std::borrow::Cow;
use std::cell::OnceCell;
use std::cmp::Ordering;
use std::sync::Arc;

use serde_json::Value as Json;

use crate::matcher::pattern::json;
use crate::{LogStream, scanner};

pub(super) const TIMESTAMP: &str = "@timestamp";
pub(super) const MESSAGE: &str = "@message";
/// Larger integers are IDs, which a double would round.
const MAX_EXACT: f64 = 9e15;

/// Booleans are the numbers 0 and 1.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) enum Value {
    #[default]
    Missing,
    Number(f64),
    /// Milliseconds since the epoch.
    Time(i64),
    Text(String),
}

impl From<bool> for Value {
    fn from(value: bool) -> Self {
        Self::Number(value.into())
    }
}

impl From<f64> for Value {
    fn from(number: f64) -> Self {
        // Adding 0 turns -0 into 0.
        if number.is_finite() {
            Self::Number(number + 0.0)
        } else {
            Self::Missing
        }
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl<T: Into<Value>> From<Option<T>> for Value {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Missing, Into::into)
    }
}

impl Value {
    pub(super) fn number(&self) -> Option<f64> {
        match self {
            Self::Missing => None,
            Self::Number(number) => Some(*number),
            Self::Time(time) => Some(*time as f64),
            Self::Text(text) => scanner::number(text.trim()),
        }
    }

    pub(super) fn into_text(self) -> Option<String> {
        match self {
            Self::Missing => None,
            Self::Number(number) => Some(number.to_string()),
            Self::Time(time) => Some(
                jiff::Timestamp::from_millisecond(time)
                    .ok()?
                    .strftime("%Y-%m-%d %H:%M:%S%.3f")
                    .to_string(),
            ),
            Self::Text(text) => Some(text),
        }
    }

    pub(super) fn is_true(&self) -> bool {
        self.number().is_some_and(|number| number != 0.0)
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>()
            + if let Self::Text(text) = self {
                text.len()
            } else {
                0
            }
    }

    /// Missing values come first, then numbers, then other text.
    pub(super) fn sort_order(&self, other: &Self) -> Ordering {
        let key = |value: &Self| (*value != Self::Missing, value.number().is_none());
        key(self).cmp(&key(other)).then_with(|| {
            match (self.number().zip(other.number()), self, other) {
                (Some((left, right)), ..) => left.total_cmp(&right),
                (None, Self::Text(left), Self::Text(right)) => left.cmp(right),
                (None, ..) => Ordering::Equal,
            }
        })
    }

    /// Returns `None` if the values cannot be compared. Two texts are equal only if they are the same.
    pub(super) fn compare(&self, other: &Self) -> Option<Ordering> {
        match (self, other) {
            (Self::Text(left), Self::Text(right)) => {
                Some(self.sort_order(other).then_with(|| left.cmp(right)))
            }
            _ => self.number()?.partial_cmp(&other.number()?),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Row<'a> {
    event: Option<(&'a LogStream, i64, Cow<'a, str>)>,
    json: OnceCell<Option<Json>>,
    computed: Vec<(Arc<str>, Value)>,
}

impl<'a> Row<'a> {
    pub(super) fn event(stream: &'a LogStream, timestamp: i64, message: &'a [u8]) -> Self {
        let message = str::from_utf8(message)
            .map_or_else(|_| String::from_utf8_lossy(message), Cow::Borrowed);
        Self {
            event: Some((stream, timestamp, message)),
            ..Self::default()
        }
    }

    pub(super) fn set(&mut self, name: &Arc<str>, value: Value) {
        self.computed.push((Arc::clone(name), value));
    }

    pub(super) fn computed(&self, name: &str) -> Option<Value> {
        self.computed
            .iter()
            .rfind(|(field, _)| **field == *name)
            .map(|(_, value)| value.clone())
    }

    pub(super) fn get(&self, name: &str) -> Value {
        self.computed(name)
            .or_else(|| self.discover(name))
            .unwrap_or_default()
    }

    fn discover(&self, name: &str) -> Option<Value> {
        let (stream, timestamp, message) = self.event.as_ref()?;
        Some(match name {
            TIMESTAMP | "@ingestionTime" => Value::Time(*timestamp),
            MESSAGE => message.to_string().into(),
            "@logStream" => stream.name.clone().into(),
            "@log" => stream.group.clone().into(),
            "@service" => stream.service.clone().into(),
            _ => {
                // As in CloudWatch, a JSON field that starts with @ is written with @@.
                let name = name
                    .strip_prefix('@')
                    .filter(|name| name.starts_with('@'))
                    .unwrap_or(name);
                match lookup(
                    self.json.get_or_init(|| json::parse(message)).as_ref()?,
                    name,
                )? {
                    Json::String(text) => text.clone().into(),
                    Json::Bool(value) => (*value).into(),
                    Json::Number(number) if number.as_f64()?.abs() > MAX_EXACT => {
                        number.to_string().into()
                    }
                    Json::Number(number) => number.as_f64().into(),
                    Json::Null | Json::Array(_) | Json::Object(_) => Value::Missing,
                }
            }
        })
    }
}

/// Finds `a.b.0` whether the dots separate fields or are part of a name.
fn lookup<'a>(value: &'a Json, path: &str) -> Option<&'a Json> {
    let child = |name: &str| {
        value
            .get(name)
            .or_else(|| value.get(name.parse::<usize>().ok()?))
    };
    child(path).or_else(|| {
        path.match_indices('.')
            .find_map(|(dot, _)| lookup(child(&path[..dot])?, &path[dot + 1..]))
    })
}

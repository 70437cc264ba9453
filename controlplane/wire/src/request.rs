//! Deserializes requests from lenient JSON, and reports all invalid values at once.
//!
//! serde tells the deserializer each expected type and its field names, so one implementation handles every request.
//! Empty values are dropped, as in the official deploy action. An invalid value is recorded and replaced with a default
//! so that parsing can continue. A request with errors is never sent.

mod empty;
mod words;

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use serde::Deserializer;
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer, Visitor};

use self::empty::{EMPTY_LIST, clears, is_absent, is_verbatim};
use crate::description::{self, Member};
use crate::json::Value;
use crate::{defaults, unsupported};

/// The error message for an unknown field that resembles no known one.
pub const UNKNOWN: &str = "no such field here";
/// Limits the error list to a readable length.
const MAX_PROBLEMS: usize = 100;
/// Maximum length of input quoted in an error message.
const MAX_QUOTE_LENGTH: usize = 60;

/// An error at a path in the request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Empty for the file as a whole.
    path: String,
    what: String,
    is_unsupported: bool,
}

impl Problem {
    /// Creates an error for the value at `path`. An empty path means the whole file.
    #[must_use]
    pub fn new(path: impl Into<String>, what: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            what: what.into(),
            is_unsupported: false,
        }
    }

    /// Returns whether the request turns on a field that its type does not support, as opposed to having a malformed value.
    #[must_use]
    pub fn is_unsupported(&self) -> bool {
        self.is_unsupported
    }

    /// Prefixes the error's path with `path`.
    #[must_use]
    pub fn within(self, path: &str) -> Self {
        let dot = if self.path.is_empty() || path.is_empty() {
            ""
        } else {
            "."
        };
        Self {
            path: format!("{path}{dot}{}", self.path),
            ..self
        }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.path.as_str() {
            "" => formatter.write_str(&self.what),
            path => write!(formatter, "{path}: {}", self.what),
        }
    }
}

/// Deserializes a request.
///
/// # Errors
/// Returns all invalid values. A message's own errors come before those nested in its fields.
pub fn read<T: DeserializeOwned>(value: &Value) -> Result<T, Vec<Problem>> {
    let problems = RefCell::default();
    let read = T::deserialize(Reader {
        value,
        path: String::new(),
        around: Vec::new(),
        verbatim: false,
        is_environment: false,
        words: "",
        problems: &problems,
    });
    let problems = problems.into_inner();
    match read {
        Ok(request) if problems.is_empty() => Ok(request),
        read => Err(innermost(problems, read.err())),
    }
}

/// Returns the most specific problems. This is separate from [`read`], which is compiled once for each request type.
fn innermost(mut problems: Vec<Problem>, error: Option<Error>) -> Vec<Problem> {
    problems.extend(error.map(|error| Problem::new("", error.to_string())));
    // Prefer an error in a nested field to one in its parent.
    let all = problems.clone();
    problems.retain(|outer| {
        let within = |inner: &Problem| {
            let rest = inner.path.strip_prefix(&outer.path);
            rest.is_some_and(|rest| rest.starts_with(['.', '[']))
        };
        !all.iter().any(within)
    });
    problems
}

/// Returns the reason that a field is unsupported, if one is known.
#[must_use]
pub fn unsupported(message: &str, member: &str) -> Option<&'static str> {
    unsupported::why(message, member)
}

/// Returns a request's fields as [`read`] sees them. Also accepts `describe` output.
#[must_use]
pub fn members<'a>(request: &str, value: &'a Value) -> Vec<(&'a str, &'a Value)> {
    let Value::Members(given) = value else {
        return Vec::new();
    };
    let members = description::members(request, given).into_iter();
    let members = members.map(|(_, name, value)| (name, value));
    members
        .filter(|(name, value)| !is_ignorable_field(request, name, value))
        .collect()
}

/// A deserializer for one value and its path.
struct Reader<'a> {
    value: &'a Value,
    path: String,
    /// The paths and field names of the enclosing messages, outermost first.
    around: Vec<(String, &'static [&'static str])>,
    verbatim: bool,
    /// Whether the value is the list of a container's variables.
    is_environment: bool,
    /// The words that the value, or each of its items, may have in any letter case.
    words: &'static str,
    problems: &'a RefCell<Vec<Problem>>,
}

impl<'a> Reader<'a> {
    fn note(&self, path: &str, what: impl Into<String>) {
        self.push(Problem::new(path, what));
    }

    fn note_unsupported(&self, path: &str, what: impl Into<String>, value: &Value) {
        self.push(Problem {
            is_unsupported: !value.is_off(),
            ..Problem::new(path, what)
        });
    }

    fn push(&self, problem: Problem) {
        let mut problems = self.problems.borrow_mut();
        if problems.len() < MAX_PROBLEMS {
            problems.push(problem);
        }
    }

    fn misfit(&self, expected: &str) {
        let found = match self.value {
            Value::Null => "null".to_owned(),
            Value::Bool(found) => found.to_string(),
            Value::Number(found) => found.clone(),
            Value::Text(found) if found.chars().count() > MAX_QUOTE_LENGTH => {
                let start: String = found.chars().take(MAX_QUOTE_LENGTH).collect();
                format!("\"{start}…\"")
            }
            Value::Text(found) => format!("\"{found}\""),
            Value::List(_) => "a list".to_owned(),
            Value::Members(_) => "fields in {}".to_owned(),
        };
        self.note(&self.path, format!("expected {expected}, found {found}"));
    }

    fn within(&self, path: String, value: &'a Value) -> Self {
        Self {
            value,
            path,
            around: self.around.clone(),
            verbatim: self.verbatim,
            is_environment: false,
            words: self.words,
            problems: self.problems,
        }
    }

    fn flag(&self) -> bool {
        match self.value {
            Value::Bool(flag) => return *flag,
            Value::Text(text) if let Some(flag) = crate::yaml::boolean(text) => return flag,
            _ => self.misfit("true or false"),
        }
        false
    }

    fn number<N: FromStr + Default>(&self) -> N {
        let number = match self.value {
            Value::Number(written) => whole(written),
            Value::Text(written) => whole(written.trim()),
            Value::Null | Value::Bool(_) | Value::List(_) | Value::Members(_) => None,
        };
        number.unwrap_or_else(|| {
            let mebibytes =
                self.path.ends_with(".memory") || self.path.ends_with(".memoryReservation");
            self.misfit(if mebibytes {
                "a whole number of MiB"
            } else {
                "a whole number"
            });
            N::default()
        })
    }

    fn decimal(&self) -> f64 {
        let number = match self.value {
            Value::Number(written) | Value::Text(written) => written.trim().parse().ok(),
            Value::Null | Value::Bool(_) | Value::List(_) | Value::Members(_) => None,
        };
        let number = number.filter(|number: &f64| number.is_finite());
        number.unwrap_or_else(|| {
            self.misfit("a number");
            0.0
        })
    }

    fn text(&self) -> String {
        let text = self
            .value
            .text()
            .map(|text| words::standard(self.words, text).to_owned());
        text.unwrap_or_else(|| {
            self.misfit("a string");
            String::new()
        })
    }

    fn list(&self) -> Vec<Self> {
        let Value::List(values) = self.value else {
            self.misfit("a list in []");
            return Vec::new();
        };
        let values = values.iter().enumerate();
        values
            .filter(|(_, value)| self.verbatim || !value.is_empty())
            .filter(|(_, value)| !(self.is_environment && empty::is_unset_variable(value)))
            .map(|(at, value)| self.within(format!("{}[{at}]", self.path), value))
            .collect()
    }

    /// Returns the entries of a map with user-defined keys.
    fn map(&self) -> Vec<(String, Self)> {
        let Value::Members(members) = self.value else {
            self.misfit("fields in {}");
            return Vec::new();
        };
        let mut map: Vec<(String, Self)> = Vec::new();
        let mut seen = BTreeSet::new();
        for (name, value) in members {
            let path = format!("{}.{name}", self.path);
            if !seen.insert(name) {
                self.note(&path, "appears twice");
            } else if *value != Value::Null && (self.verbatim || !value.is_empty()) {
                map.push((name.clone(), self.within(path, value)));
            }
        }
        map
    }

    /// Returns a message's input fields with their paths. The top level may also be `describe` output.
    fn given(&self, message: &str) -> Vec<Member<'a>> {
        let whole_request = self.around.is_empty();
        match self.value {
            Value::Members(members) if whole_request => description::members(message, members),
            Value::Members(members) => members
                .iter()
                .map(|(name, value)| (format!("{}.{name}", self.path), name.as_str(), value))
                .collect(),
            Value::List(_) if whole_request => {
                self.note("", description::about_a_list(message));
                Vec::new()
            }
            _ => {
                self.misfit("fields in {}");
                Vec::new()
            }
        }
    }

    /// Returns a message's known fields, and records errors for the others.
    fn message(&self, message: &str, fields: &'static [&'static str]) -> Vec<(&'static str, Self)> {
        let mut known: Vec<(&'static str, Self)> = Vec::new();
        for (path, name, value) in self.given(message) {
            let same = |field: &&&str| field.eq_ignore_ascii_case(name);
            let verbatim = is_verbatim(name, value);
            let is_cleared = clears(message, name, value);
            let value = match value {
                Value::List(_) if is_cleared && !verbatim => &EMPTY_LIST,
                value => value,
            };
            if is_absent(value, verbatim) && !is_cleared {
                continue;
            }
            if is_ignorable_field(message, name, value) {
                continue;
            }
            let unsupported = unsupported::why(message, name);
            if let Some(why) = unsupported {
                self.note_unsupported(&path, why, value);
            }
            match fields.iter().find(same) {
                Some(field) if known.iter().any(|(other, _)| other == field) => {
                    self.note(&path, "appears twice");
                }
                Some(field) => {
                    let mut reader = self.within(path, value);
                    reader.around.push((self.path.clone(), fields));
                    reader.verbatim = verbatim || is_cleared;
                    reader.is_environment = empty::is_environment(message, field);
                    reader.words = words::of_field(message, field);
                    known.push((field, reader));
                }
                None if defaults::is_neutral_value(name, value) => {}
                None if self.around.is_empty() && defaults::is_neutral_field(name) => {}
                None if unsupported.is_none() => {
                    self.note_unsupported(&path, self.unknown(name, fields), value);
                }
                None => {}
            }
        }
        known
    }

    /// Builds the error message for an unknown field, with a suggestion if possible.
    fn unknown(&self, name: &str, fields: &[&str]) -> String {
        let letters = |name: &str| {
            let letters = name.chars().filter(char::is_ascii_alphanumeric);
            let letters = letters.collect::<String>().to_ascii_lowercase();
            letters.trim_end_matches('s').to_owned()
        };
        if let Some(meant) = fields.iter().find(|field| letters(field) == letters(name)) {
            return format!("no such field; you may mean {meant}");
        }
        let mut around = self.around.iter().rev();
        let owner =
            around.find(|(_, fields)| fields.iter().any(|field| field.eq_ignore_ascii_case(name)));
        match owner {
            None => UNKNOWN.to_owned(),
            Some((path, _)) if path.is_empty() => {
                "no such field here; it belongs to the top level".to_owned()
            }
            Some((path, _)) => format!("no such field here; it belongs to {path}"),
        }
    }
}

/// Returns whether a field is unsupported but safe to ignore, because it is false or empty.
fn is_ignorable_field(message: &str, member: &str, value: &Value) -> bool {
    unsupported::why(message, member).is_some() && value.is_off()
}

/// Parses an integer such as `256`, or `256.0` as spreadsheets write it. Rejects ambiguous forms: possible octal
/// numbers, and a period that could be a thousands separator.
fn whole<N: FromStr>(written: &str) -> Option<N> {
    let number = written.strip_suffix(".0").unwrap_or(written);
    let digits = number.strip_prefix('-').unwrap_or(number);
    let plain = digits.bytes().all(|digit| digit.is_ascii_digit())
        && (digits == "0" || !digits.starts_with('0'));
    plain.then(|| number.parse().ok()).flatten()
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = Error;

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_some(self)
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(self.flag())
    }

    fn deserialize_i32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i32(self.number())
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_i64(self.number())
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u32(self.number())
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(self.number())
    }

    fn deserialize_f64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_f64(self.decimal())
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_string(self.text())
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(self.list().into_iter()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_map(MapDeserializer::new(self.map().into_iter()))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        let members = self.message(name, fields);
        visitor.visit_map(MapDeserializer::new(members.into_iter()))
    }

    /// Deserializes a free-form document verbatim.
    fn deserialize_any<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value, Error> {
        self.verbatim = true;
        match self.value {
            Value::Null => visitor.visit_unit(),
            Value::Bool(_) => self.deserialize_bool(visitor),
            Value::Number(written) if whole::<i64>(written).is_some() => {
                self.deserialize_i64(visitor)
            }
            Value::Number(_) => self.deserialize_f64(visitor),
            Value::Text(_) => self.deserialize_string(visitor),
            Value::List(_) => self.deserialize_seq(visitor),
            Value::Members(_) => self.deserialize_map(visitor),
        }
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i128 u8 u16 u128 f32 char str bytes byte_buf unit unit_struct newtype_struct tuple
        tuple_struct enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Reader<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests;

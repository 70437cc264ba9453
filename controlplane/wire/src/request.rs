//! Reads a request out of JSON as people have it, and tells at once of everything that does not fit.
//!
//! serde asks for types: a message with the names of its members, a number, a text. So this one reader knows for every
//! request which members exist and what a value is to become. It drops what says nothing, as the official deploy action
//! does. A value that does not fit is noted, and a default goes on in its place, since a request with a note is never
//! sent.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;
use std::sync::LazyLock;

use serde::Deserializer;
use serde::de::value::{Error, MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, IntoDeserializer, Visitor};

use crate::description::{self, Member};
use crate::json::Value;
use crate::unsupported;

/// Members in which an empty text is an argument or a label like any other, or, as in WAF's `{"Allow": {}}`, a choice.
const VERBATIM: [&str; 4] = ["command", "entryPoint", "dockerLabels", "DefaultAction"];
/// The same, where it is a map and no list.
const TAGS: &str = "tags";
/// Members of updates in which nothing is something: it takes away what was there.
const CLEARED: &[(&str, &str)] = &[
    ("DeploymentConfiguration", "lifecycleHooks"),
    ("UpdateServiceRequest", "placementConstraints"),
    ("UpdateServiceRequest", "loadBalancers"),
    ("UpdateServiceRequest", "serviceRegistries"),
    ("UpdateServiceRequest", "placementStrategy"),
    ("UpdateSecretRequest", "Description"),
    ("UpdateSecretRequest", "KmsKeyId"),
    ("PutParameterRequest", "Description"),
    ("DeploymentGroupRequest", "triggerConfigurations"),
];
/// Fields that `{}` switches off, because the Go SDK omits `"enabled": false`.
const CLEARED_MESSAGES: &[(&str, &str)] = &[
    ("UpdateClusterRequest", "configuration"),
    ("DeploymentGroupRequest", "alarmConfiguration"),
    ("DeploymentGroupRequest", "autoRollbackConfiguration"),
];
/// What an empty list becomes there, as messages cannot tell one from none: a list of one message without members.
static EMPTY_LIST: LazyLock<Value> = LazyLock::new(|| Value::List(vec![Value::Members(vec![])]));
/// What is said of a member that has no likeness to any other.
pub const UNKNOWN: &str = "there is no such member here";
/// More are not read by anybody.
const MOST_PROBLEMS: usize = 100;
/// How much of a text a message repeats.
const LONGEST_QUOTE: usize = 60;

/// A value that is not understood, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    /// Empty for the file as a whole.
    path: String,
    what: String,
}

impl Problem {
    /// Says what is wrong with the value at `path`, which is empty for the file as a whole.
    #[must_use]
    pub fn new(path: impl Into<String>, what: impl Into<String>) -> Self {
        Self {
            path: path.into(),
            what: what.into(),
        }
    }

    /// Returns the problem of a value that itself stands at `path`.
    #[must_use]
    pub fn within(self, path: &str) -> Self {
        let dot = if self.path.is_empty() || path.is_empty() {
            ""
        } else {
            "."
        };
        Self::new(format!("{path}{dot}{}", self.path), self.what)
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

/// Reads a request.
///
/// # Errors
/// Returns every value that does not fit, those of a message before those within its members.
pub fn read<T: DeserializeOwned>(value: &Value) -> Result<T, Vec<Problem>> {
    let problems = RefCell::default();
    let read = T::deserialize(Reader {
        value,
        path: String::new(),
        around: Vec::new(),
        verbatim: false,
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
    problems.extend(error.map(|error| Problem {
        path: String::new(),
        what: error.to_string(),
    }));
    // Of a member and one within it, the inner one says more.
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

/// Returns why a member of a message is not taken, if that is known.
#[must_use]
pub fn unsupported(message: &str, member: &str) -> Option<&'static str> {
    unsupported::why(message, member)
}

/// Returns the members of a request as [`read`] takes them: also out of what `describe` prints.
#[must_use]
pub fn members<'a>(request: &str, value: &'a Value) -> Vec<(&'a str, &'a Value)> {
    let Value::Members(given) = value else {
        return Vec::new();
    };
    let members = description::members(request, given).into_iter();
    let members = members.map(|(_, name, value)| (name, value));
    members
        .filter(|(name, value)| !is_passed_over(request, name, value))
        .collect()
}

/// A value, and where it stands.
struct Reader<'a> {
    value: &'a Value,
    path: String,
    /// The messages around it, the outermost first: their paths and members.
    around: Vec<(String, &'static [&'static str])>,
    verbatim: bool,
    problems: &'a RefCell<Vec<Problem>>,
}

impl<'a> Reader<'a> {
    fn note(&self, path: &str, what: impl Into<String>) {
        let mut problems = self.problems.borrow_mut();
        if problems.len() >= MOST_PROBLEMS {
            return;
        }
        problems.push(Problem {
            path: path.to_owned(),
            what: what.into(),
        });
    }

    fn misfit(&self, expected: &str) {
        let found = match self.value {
            Value::Null => "null".to_owned(),
            Value::Bool(found) => found.to_string(),
            Value::Number(found) => found.clone(),
            Value::Text(found) if found.chars().count() > LONGEST_QUOTE => {
                let start: String = found.chars().take(LONGEST_QUOTE).collect();
                format!("\"{start}…\"")
            }
            Value::Text(found) => format!("\"{found}\""),
            Value::List(_) => "a list".to_owned(),
            Value::Members(_) => "members in {}".to_owned(),
        };
        self.note(&self.path, format!("expected {expected}, found {found}"));
    }

    fn within(&self, path: String, value: &'a Value) -> Self {
        Self {
            value,
            path,
            around: self.around.clone(),
            verbatim: self.verbatim,
            problems: self.problems,
        }
    }

    fn flag(&self) -> bool {
        match self.value {
            Value::Bool(flag) => return *flag,
            Value::Text(text) if text.eq_ignore_ascii_case("true") => return true,
            Value::Text(text) if text.eq_ignore_ascii_case("false") => return false,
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
        let text = self.value.text().map(str::to_owned);
        text.unwrap_or_else(|| {
            self.misfit("a text");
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
            .map(|(at, value)| self.within(format!("{}[{at}]", self.path), value))
            .collect()
    }

    /// Returns the members of a map, whose names are the user's own.
    fn map(&self) -> Vec<(String, Self)> {
        let Value::Members(members) = self.value else {
            self.misfit("members in {}");
            return Vec::new();
        };
        let mut map: Vec<(String, Self)> = Vec::new();
        let mut seen = BTreeSet::new();
        for (name, value) in members {
            let path = format!("{}.{name}", self.path);
            if !seen.insert(name) {
                self.note(&path, "stands here twice");
            } else if *value != Value::Null && (self.verbatim || !value.is_empty()) {
                map.push((name.clone(), self.within(path, value)));
            }
        }
        map
    }

    /// Returns what a message is given, with paths; a whole request may also be a description.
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
                self.misfit("members in {}");
                Vec::new()
            }
        }
    }

    /// Returns the members of a message by the names that it knows, and notes the others.
    fn message(&self, message: &str, fields: &'static [&'static str]) -> Vec<(&'static str, Self)> {
        let mut known: Vec<(&'static str, Self)> = Vec::new();
        for (path, name, value) in self.given(message) {
            let same = |field: &&&str| field.eq_ignore_ascii_case(name);
            let is_map = matches!(value, Value::Members(_));
            let verbatim = VERBATIM.iter().any(|field| same(&field))
                || (is_map && name.eq_ignore_ascii_case(TAGS));
            let is_cleared = clears(message, name, value);
            let value = match value {
                Value::List(_) if is_cleared => &EMPTY_LIST,
                value => value,
            };
            if says_nothing(value, verbatim) && !is_cleared {
                continue;
            }
            if is_passed_over(message, name, value) {
                continue;
            }
            let unsupported = unsupported::why(message, name);
            if let Some(why) = unsupported {
                self.note(&path, why);
            }
            match fields.iter().find(same) {
                Some(field) if known.iter().any(|(other, _)| other == field) => {
                    self.note(&path, "stands here twice");
                }
                Some(field) => {
                    let mut reader = self.within(path, value);
                    reader.around.push((self.path.clone(), fields));
                    reader.verbatim = verbatim || is_cleared;
                    known.push((field, reader));
                }
                None if unsupported.is_none() => self.note(&path, self.unknown(name, fields)),
                None => {}
            }
        }
        known
    }

    /// Says what may have been meant by a member that does not exist.
    fn unknown(&self, name: &str, fields: &[&str]) -> String {
        let letters = |name: &str| {
            let letters = name.chars().filter(char::is_ascii_alphanumeric);
            let letters = letters.collect::<String>().to_ascii_lowercase();
            letters.trim_end_matches('s').to_owned()
        };
        if let Some(meant) = fields.iter().find(|field| letters(field) == letters(name)) {
            return format!("there is no such member; {meant} may be meant");
        }
        let mut around = self.around.iter().rev();
        let owner =
            around.find(|(_, fields)| fields.iter().any(|one| one.eq_ignore_ascii_case(name)));
        match owner {
            None => UNKNOWN.to_owned(),
            Some((path, _)) if path.is_empty() => {
                "there is no such member here; it belongs to the top level".to_owned()
            }
            Some((path, _)) => format!("there is no such member here; it belongs to {path}"),
        }
    }
}

/// Returns whether a member is not served, and asks for nothing else than what happens.
fn is_passed_over(message: &str, member: &str, value: &Value) -> bool {
    unsupported::why(message, member).is_some() && value.is_off()
}

fn clears(message: &str, member: &str, value: &Value) -> bool {
    let cleared = match value {
        Value::Text(text) if text.is_empty() => CLEARED,
        Value::List(values) if values.is_empty() => CLEARED,
        Value::Members(_) if value.is_empty() => CLEARED_MESSAGES,
        _ => return false,
    };
    cleared
        .iter()
        .any(|(of, name)| *of == message && name.eq_ignore_ascii_case(member))
}

/// Of labels, only an absent value says nothing.
fn says_nothing(value: &Value, verbatim: bool) -> bool {
    match value {
        Value::Members(labels) if verbatim => labels.iter().all(|(_, one)| *one == Value::Null),
        other => other.is_empty(),
    }
}

/// Reads `256`, and `256.0` as spreadsheets write it. What may be an octal number, or a thousand with a point in it, is
/// none.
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

    /// A document: any value, as it was written.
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

//! One mapping of a Compose file. Reading a key removes it, and the keys that remain at the end are reported.

use std::cell::RefCell;
use std::collections::BTreeMap;

use roadstead_base::input::Problem;
use roadstead_base::spelling;
use serde_json::{Map, Value};

use super::amount;

/// Unsupported keys that restrict a container or protect data. They reject the file.
const RESTRICTIVE: [(&str, &str); 5] = [
    ("credential_spec", "it applies only to Windows containers"),
    (
        "runtime",
        "the agent's `oci_runtime` setting chooses the runtime of all containers on a host",
    ),
    (
        "subpath",
        "mounting a part of a volume is not supported; use a separate volume",
    ),
    ("userns_mode", "user namespaces are not supported"),
    ("recursive", "this bind option is not supported"),
];

/// Why other keys have no effect.
const REASONS: [(&str, &str); 8] = [
    (
        "cpu_shares",
        "set `deploy.resources.reservations.cpus` to give a service a share of the CPU",
    ),
    ("enable_ipv6", "the task network has only IPv4"),
    (
        "ipam",
        "tasks get their addresses from the cluster's task network",
    ),
    ("ipv6_address", "the task network has only IPv4"),
    (
        "delay",
        "Roadstead chooses the pace of restarts and deployments",
    ),
    (
        "parallelism",
        "it applies only to a service with replicas, and not to `mode: global`",
    ),
    (
        "pull_policy",
        "each deployment resolves the tag again; `ctl service update --force-new-deployment` starts one",
    ),
    (
        "use_api_socket",
        "hosts run containerd, which has no Docker API",
    ),
];

#[derive(Debug, Default)]
pub struct Notes {
    pub(super) errors: Vec<Problem>,
    /// Settings that have no effect.
    pub left_out: Vec<Problem>,
    /// Settings whose effect differs from Compose's.
    pub remarks: Vec<Problem>,
}

pub(super) struct Fields<'a> {
    path: String,
    map: Map<String, Value>,
    notes: &'a RefCell<Notes>,
}

impl<'a> Fields<'a> {
    pub(super) fn new(path: &str, value: Value, notes: &'a RefCell<Notes>) -> Self {
        let mut fields = Self {
            path: path.to_owned(),
            map: Map::new(),
            notes,
        };
        match value {
            Value::Object(map) => fields.map = map,
            Value::Null => {}
            _ => fields.reject("", "expected a mapping"),
        }
        fields
    }

    fn path_of(&self, key: &str) -> String {
        let dot = if self.path.is_empty() || key.is_empty() {
            ""
        } else {
            "."
        };
        format!("{}{dot}{key}", self.path)
    }

    fn add(&self, list: &mut Vec<Problem>, key: &str, message: impl Into<String>) {
        let problem = Problem::new(self.path_of(key), message);
        if !list.contains(&problem) {
            list.push(problem);
        }
    }

    pub(super) fn reject(&self, key: &str, message: impl Into<String>) {
        self.add(&mut self.notes.borrow_mut().errors, key, message);
    }

    pub(super) fn leave_out(&self, key: &str, message: impl Into<String>) {
        self.add(&mut self.notes.borrow_mut().left_out, key, message);
    }

    pub(super) fn remark(&self, key: &str, message: impl Into<String>) {
        self.add(&mut self.notes.borrow_mut().remarks, key, message);
    }

    pub(super) fn remaining(&self) -> &Map<String, Value> {
        &self.map
    }

    pub(super) fn keys(&self) -> Vec<String> {
        self.map.keys().cloned().collect()
    }

    pub(super) fn take(&mut self, key: &str) -> Option<Value> {
        self.map.remove(key).filter(|value| !value.is_null())
    }

    /// Removes keys that need no conversion.
    pub(super) fn skip(&mut self, keys: &[&str]) {
        self.map.retain(|key, _| !keys.contains(&key.as_str()));
    }

    /// Removes all keys, after the mapping as a whole has been reported.
    pub(super) fn discard(&mut self) {
        self.map.clear();
    }

    /// Removes a key only if it has one of these values.
    pub(super) fn one_of<'v>(&mut self, key: &str, values: &[&'v str]) -> Option<&'v str> {
        let written = scalar(self.map.get(key)?)?;
        let value = values.iter().find(|value| **value == written)?;
        self.map.remove(key);
        Some(value)
    }

    /// Takes a command, written as a list or as one string.
    pub(super) fn command(&mut self, key: &str) -> Option<Vec<String>> {
        if self.map.get(key)?.is_array() {
            return Some(self.texts(key));
        }
        let words = crate::words::split(&self.text(key)?);
        words.map_err(|reason| self.reject(key, reason)).ok()
    }

    pub(super) fn parsed<T>(
        &mut self,
        key: &str,
        expected: &str,
        parse: impl Fn(&str) -> Option<T>,
    ) -> Option<T> {
        let value = self.take(key)?;
        let parsed = scalar(&value).and_then(|text| parse(&text));
        if parsed.is_none() {
            self.reject(
                key,
                format!("expected {expected}, found {:.100}", value.to_string()),
            );
        }
        parsed
    }

    /// An empty string counts as absent, as it does in Compose.
    pub(super) fn text(&mut self, key: &str) -> Option<String> {
        self.parsed(key, "a string", |text| Some(text.to_owned()))
            .filter(|text| !text.is_empty())
    }

    pub(super) fn flag(&mut self, key: &str) -> Option<bool> {
        self.parsed(key, "true or false", |text| text.parse().ok())
    }

    pub(super) fn count(&mut self, key: &str) -> Option<i32> {
        self.parsed(key, "a whole number", |text| {
            text.parse().ok().filter(|count| *count >= 0)
        })
    }

    pub(super) fn seconds(&mut self, key: &str) -> Option<i32> {
        self.parsed(key, "a duration such as 30s", amount::seconds)
    }

    /// Zero means that there is no limit.
    pub(super) fn mebibytes(&mut self, key: &str) -> Option<i32> {
        self.parsed(key, "a size such as 64m", amount::mebibytes)
            .filter(|size| *size > 0)
    }

    pub(super) fn cpu_units(&mut self, key: &str) -> Option<i32> {
        self.parsed(key, "a number of CPUs such as 0.5", amount::cpu_units)
            .filter(|units| *units > 0)
    }

    pub(super) fn texts(&mut self, key: &str) -> Vec<String> {
        let texts = Option::from_iter(self.list(key).iter().map(scalar));
        texts.unwrap_or_else(|| {
            self.reject(key, "expected a list of strings");
            Vec::new()
        })
    }

    pub(super) fn pairs(&mut self, key: &str) -> BTreeMap<String, String> {
        let mut child = self.child(key);
        child
            .keys()
            .into_iter()
            .map(|name| (name.clone(), child.text(&name).unwrap_or_default()))
            .collect()
    }

    pub(super) fn child(&mut self, key: &str) -> Self {
        Self::new(
            &self.path_of(key),
            self.take(key).unwrap_or_default(),
            self.notes,
        )
    }

    pub(super) fn children(&mut self, key: &str) -> Vec<Self> {
        let items = self.list(key).into_iter().enumerate();
        items
            .map(|(index, item)| {
                Self::new(&self.path_of(&format!("{key}[{index}]")), item, self.notes)
            })
            .collect()
    }

    fn list(&mut self, key: &str) -> Vec<Value> {
        match self.take(key) {
            Some(Value::Array(items)) => items,
            single => Vec::from_iter(single),
        }
    }

    /// Rejects the remaining keys of a mapping that the loader does not validate.
    pub(super) fn reject_rest(mut self, known: &[&str]) {
        for key in std::mem::take(&mut self.map).keys() {
            match spelling::closest(key, known.iter().copied()) {
                Some(meant) => self.reject(key, format!("unknown key; did you mean `{meant}`?")),
                None => self.reject(
                    key,
                    format!("unknown key; expected one of: {}", known.join(", ")),
                ),
            }
        }
    }
}

impl Drop for Fields<'_> {
    fn drop(&mut self) {
        let is_empty = |value: &Value| {
            value.is_null()
                || value == ""
                || value.as_array().is_some_and(Vec::is_empty)
                || value.as_object().is_some_and(Map::is_empty)
        };
        for (key, _) in self.map.iter().filter(|(_, value)| !is_empty(value)) {
            let reason = |table: &[(&str, &'static str)]| {
                table
                    .iter()
                    .find(|(name, _)| name == key)
                    .map(|(_, reason)| *reason)
            };
            match reason(&RESTRICTIVE) {
                Some(reason) => self.reject(key, reason),
                None => self.leave_out(key, reason(&REASONS).unwrap_or("not supported")),
            }
        }
    }
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        Value::Null | Value::Array(_) | Value::Object(_) => None,
    }
}

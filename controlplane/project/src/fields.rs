//! Splits a request into the fields that a file can own, and joins them again.

pub(crate) mod classes;

use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use serde::Serialize;
use serde_json::{Value as Json, json};

/// The fields that are set, by paths such as `deployment_configuration.alarms` or `tags.team`. Releases store these paths.
pub(crate) type Values = BTreeMap<String, Value>;

#[derive(Debug, Clone)]
pub(crate) struct Value {
    pub(crate) json: Json,
    typed: Rc<dyn Any>,
}

impl Value {
    fn new<T: Serialize + 'static>(value: T) -> Self {
        Self {
            json: json!(value),
            typed: Rc::new(value),
        }
    }

    pub(crate) fn get<T: Clone + 'static>(&self) -> T {
        self.typed
            .downcast_ref::<T>()
            .expect("a path has one type")
            .clone()
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.json == other.json
    }
}

/// A request whose fields are classed in `classes`.
pub(crate) trait Fields: Clone + Default + PartialEq + Serialize {
    const IMMUTABLE: &'static [&'static str];

    fn read(&self, prefix: &str, values: &mut Values);

    fn write(&mut self, prefix: &str, values: &Values);

    fn values(&self) -> Values {
        let mut values = Values::new();
        self.read("", &mut values);
        values
    }

    /// Returns a request with exactly these values. It has the external fields of `self`, and its order of entries.
    fn with(&self, values: &Values) -> Self {
        let mut request = self.clone();
        request.write("", values);
        request
    }
}

/// Returns the paths whose values differ.
pub(crate) fn changed(before: &Values, after: &Values) -> BTreeSet<String> {
    let paths = before.keys().chain(after.keys());
    paths
        .filter(|path| before.get(*path) != after.get(*path))
        .cloned()
        .collect()
}

/// Returns the request's own field that contains a path.
pub(crate) fn root(path: &str) -> &str {
    path.split('.').next().unwrap_or(path)
}

fn read_value<T: Clone + Default + PartialEq + Serialize + 'static>(
    field: &T,
    path: String,
    values: &mut Values,
) {
    if *field != T::default() {
        values.insert(path, Value::new(field.clone()));
    }
}

fn read_entries<T: Clone + Serialize + 'static>(
    list: &[T],
    key: fn(&T) -> &str,
    prefix: &str,
    values: &mut Values,
) {
    let mut groups = BTreeMap::<&str, Vec<T>>::new();
    for entry in list {
        groups.entry(key(entry)).or_default().push(entry.clone());
    }
    for (key, group) in groups {
        values.insert(format!("{prefix}{key}"), Value::new(group));
    }
}

fn write_entries<T: Clone + 'static>(
    list: &mut Vec<T>,
    key: fn(&T) -> &str,
    prefix: &str,
    values: &Values,
) {
    let keys = list.iter().map(key).collect();
    *list = in_order(keys, prefix, values)
        .into_iter()
        .flat_map(Value::get::<Vec<T>>)
        .collect();
}

/// Returns the values below a prefix: first those with these keys, then the others.
fn in_order<'a>(keys: Vec<&str>, prefix: &str, values: &'a Values) -> Vec<&'a Value> {
    let mut others = BTreeMap::from_iter(
        values
            .iter()
            .filter_map(|(path, value)| Some((path.strip_prefix(prefix)?, value))),
    );
    let first = Vec::from_iter(keys.into_iter().filter_map(|key| others.remove(key)));
    first.into_iter().chain(others.into_values()).collect()
}

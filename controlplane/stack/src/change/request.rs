//! Builds the request of an API call from a resource's properties.

use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::value::{at, fields};

/// Each method returns a JSON object. A value of another kind counts as an object without fields.
pub(crate) trait Fields {
    /// Copies the named fields.
    fn only(&self, names: &[&str]) -> Value;
    /// Copies all fields but the named ones.
    fn except(&self, names: &[&str]) -> Value;
    /// Sets a field. A call omits the fields that are null.
    fn with(self, name: &str, value: impl Serialize) -> Value;
    /// Sets a field unless it is set already.
    fn with_default(self, name: &str, value: impl Serialize) -> Value;
    /// Sets all fields of `other`.
    fn merged(self, other: &Value) -> Value;
    fn renamed(self, old: &str, new: &str) -> Value;
}

impl Fields for Value {
    fn only(&self, names: &[&str]) -> Value {
        let set = names.iter().filter(|name| !at(self, name).is_null());
        set.map(|name| (*name, at(self, name).clone())).collect()
    }

    fn except(&self, names: &[&str]) -> Value {
        fields(self)
            .filter(|(name, _)| !names.contains(&name.as_str()))
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect()
    }

    fn with(self, name: &str, value: impl Serialize) -> Value {
        let mut object = match self {
            Value::Object(object) => object,
            _ => Map::new(),
        };
        object.insert(name.to_owned(), json!(value));
        object.into()
    }

    fn with_default(self, name: &str, value: impl Serialize) -> Value {
        if at(&self, name).is_null() {
            self.with(name, value)
        } else {
            self
        }
    }

    fn merged(self, other: &Value) -> Value {
        fields(other).fold(self, |object, (name, value)| object.with(name, value))
    }

    fn renamed(self, old: &str, new: &str) -> Value {
        match self.get(old) {
            Some(value) => self.except(&[old]).with(new, value),
            None => self,
        }
    }
}

/// Returns a document, such as a policy, as JSON text. A template can have it as text or as a mapping.
pub(crate) fn json_text(document: &Value) -> Value {
    match document {
        Value::Array(_) | Value::Object(_) => document.to_string().into(),
        scalar => scalar.clone(),
    }
}

/// Returns a request that has only EC2's `Filter` field.
pub(crate) fn filter(name: &str, value: &str) -> Value {
    json!({"Filter": [{"Name": name, "Value": [value]}]})
}

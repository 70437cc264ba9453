//! Requests whose fields are stored and returned under their names in AWS's API, and have no effect.
//!
//! A field that a request type does not list is rejected. Never list one that restricts access or protects data, unless the
//! handler enforces it.

use std::fmt;

use roadstead_core::state::document::compute::Settings;
use serde::de::{Error, MapAccess, Visitor};
use serde_json::Value;

#[derive(Clone, Copy)]
pub(in crate::api) enum Kind {
    Text,
    Texts,
    Number,
    Flag,
    Object,
    Objects,
}

/// Declares request types that wrap [`Fields`], each with its field names by [`Kind`].
macro_rules! stored_requests {
    ($($name:ident { $($kind:ident: $($field:ident)+;)+ })+) => {$(
        pub(super) struct $name(pub(super) stored::Fields);

        impl<'de> serde::Deserialize<'de> for $name {
            fn deserialize<D: serde::Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
                let schema = stored::Schema(&[$($((stringify!($field), stored::Kind::$kind),)+)+]);
                input.deserialize_struct(stringify!($name), &[$($(stringify!($field),)+)+], schema).map(Self)
            }
        }
    )+};
}
pub(in crate::api) use stored_requests;

pub(in crate::api) struct Schema(pub(in crate::api) &'static [(&'static str, Kind)]);

impl<'de> Visitor<'de> for Schema {
    type Value = Fields;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a request")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Fields, A::Error> {
        let mut fields = Settings::new();
        while let Some(name) = map.next_key::<String>()? {
            let field = self.0.iter().find(|(known, _)| *known == name);
            let value: Value = match field.ok_or_else(|| A::Error::unknown_field(&name, &[]))?.1 {
                Kind::Text => map.next_value::<String>()?.into(),
                // The Query protocol writes an empty list as an empty text.
                Kind::Texts => match map.next_value()? {
                    Value::Array(items) if items.iter().all(Value::is_string) => items.into(),
                    empty if empty == "" || empty.is_null() => empty,
                    _ => {
                        return Err(A::Error::custom(format!(
                            "{name} must be a list of strings"
                        )));
                    }
                },
                Kind::Number => map.next_value::<i32>()?.into(),
                Kind::Flag => map.next_value::<bool>()?.into(),
                Kind::Object => map.next_value::<Settings>()?.into(),
                Kind::Objects => map.next_value::<Vec<Settings>>()?.into(),
            };
            check_field_names(&value).map_err(A::Error::custom)?;
            fields.insert(name, value);
        }
        Ok(Fields(fields))
    }
}

/// The fields that a request has set.
pub(in crate::api) struct Fields(pub(in crate::api) Settings);

impl Fields {
    pub(in crate::api) fn get(&self, name: &str) -> &Value {
        self.0.get(name).unwrap_or(&Value::Null)
    }

    /// Empty if the field is not set.
    pub(in crate::api) fn text(&self, name: &str) -> &str {
        self.get(name).as_str().unwrap_or_default()
    }

    pub(in crate::api) fn list(&self, name: &str) -> &[Value] {
        list(&self.0, name)
    }

    /// Returns whether a list in a `Describe` request is empty or contains the value.
    pub(in crate::api) fn selects(&self, name: &str, value: &Value) -> bool {
        self.list(name).is_empty() || self.list(name).contains(value)
    }
}

pub(in crate::api) fn list<'a>(settings: &'a Settings, name: &str) -> &'a [Value] {
    let items = settings.get(name).and_then(Value::as_array);
    items.map_or(&[], Vec::as_slice)
}

/// Stores the fields of an object that are not null. An empty text clears its field.
pub(in crate::api) fn update(settings: &mut Settings, changes: Value) {
    if let Value::Object(changes) = changes {
        settings.extend(changes.into_iter().filter(|(_, value)| !value.is_null()));
    }
    settings.retain(|_, value| *value != "");
}

/// Adds stored settings to a description, in place of its defaults.
pub(in crate::api) fn with_settings(mut description: Value, settings: Value) -> Value {
    if let Value::Object(fields) = &mut description {
        update(fields, settings);
    }
    description
}

/// The names of uninterpreted fields become XML elements in responses.
pub(super) fn check_field_names(value: &Value) -> Result<(), String> {
    match value {
        Value::Array(items) => items.iter().try_for_each(check_field_names),
        Value::Object(fields) => fields.iter().try_for_each(|(name, value)| {
            if !name.starts_with(char::is_alphabetic)
                || !name.bytes().all(|byte| byte.is_ascii_alphanumeric())
            {
                return Err(format!("'{name:.100}' is not a valid field name"));
            }
            check_field_names(value)
        }),
        _ => Ok(()),
    }
}

/// EC2's responses start field names in lower case, and end those of lists with `Set`.
pub(super) fn response_form(parent: &str, value: &Value) -> Value {
    let field = |(name, value): (&String, &Value)| {
        let (first, rest) = name.split_at(1);
        let renamed = match (parent, name.as_str()) {
            ("NetworkInterface", "SecurityGroupId") => "groupSet".to_owned(),
            ("SecondaryInterface", "PrivateIpAddress") => "privateIpAddressesSet".to_owned(),
            (_, "LicenseSpecification") => "licenseSet".to_owned(),
            _ if value.is_array() && !name.ends_with("Set") => {
                format!("{}{rest}Set", first.to_ascii_lowercase())
            }
            _ => first.to_ascii_lowercase() + rest,
        };
        (renamed, response_form(name, value))
    };
    match value {
        Value::Array(items) => items
            .iter()
            .map(|item| response_form(parent, item))
            .collect(),
        Value::Object(fields) => fields.iter().map(field).collect(),
        other => other.clone(),
    }
}

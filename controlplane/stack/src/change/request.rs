//! Builds a request from its list of fields. The parent module describes the notation.

use serde_json::{Map, Value};

use super::Change;
use crate::value::at;

impl Change<'_> {
    /// `properties` are the resource's, or those of an item in one of its lists.
    pub(crate) fn request(&self, fields: &str, properties: &Value) -> Value {
        let mut request = Map::new();
        for field in fields.split_whitespace() {
            if field == "*" {
                request.extend(properties.as_object().cloned().into_iter().flatten());
                continue;
            }
            if let Some(name) = field.strip_prefix('-') {
                request.remove(name);
                continue;
            }

            let (field, default) = field
                .split_once('|')
                .map_or((field, None), |(field, default)| (field, Some(default)));
            let (target, source) = field.split_once('=').unwrap_or((field, field));
            let value = Some(self.source(source, properties)).filter(|value| !value.is_null());
            let default =
                default.map(|text| serde_json::from_str(text).unwrap_or_else(|_| text.into()));
            if let Some(value) = value.or(default) {
                insert(&mut request, target, value);
            }
        }
        request.into()
    }

    fn source(&self, source: &str, properties: &Value) -> Value {
        match source.split_at(1) {
            ("$", "") => self.id.as_str().into(),
            ("$", attribute) => self.attributes.get(attribute).cloned().unwrap_or_default(),
            ("'", constant) => constant.into(),
            ("~", property) => match at(properties, property) {
                document @ (Value::Array(_) | Value::Object(_)) => document.to_string().into(),
                text => text.clone(),
            },
            _ => at(properties, source).clone(),
        }
    }
}

fn insert(request: &mut Map<String, Value>, path: &str, value: Value) {
    let (name, rest) = path
        .split_once('.')
        .map_or((path, None), |(name, rest)| (name, Some(rest)));
    let (name, is_list) = name
        .strip_suffix("[]")
        .map_or((name, false), |name| (name, true));

    let value = match rest {
        Some(rest) => {
            let existing = request.remove(name).unwrap_or_default();
            let existing = if is_list {
                existing[0].clone()
            } else {
                existing
            };
            let mut inner = existing.as_object().cloned().unwrap_or_default();
            insert(&mut inner, rest, value);
            inner.into()
        }
        None => value,
    };
    request.insert(
        name.to_owned(),
        if is_list { vec![value].into() } else { value },
    );
}

//! Reads an AWS description as a Roadstead request. The request's type determines which fields are supported.

use anyhow::{Result, anyhow, ensure};
use roadstead_wire::json::{self, Value};
use roadstead_wire::request;
use roadstead_wire::shape::{self, Shape};
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// Returns the request and the paths of unsupported fields. `skip` lists the prefixes of top-level fields that are read-only or that
/// the caller converts.
pub(super) fn partial<T: DeserializeOwned>(
    source: &Json,
    skip: &[&str],
) -> Result<(T, Vec<String>)> {
    let mut value = json::from_serde(source).map_err(anyhow::Error::msg)?;
    if let Value::Members(fields) = &mut value {
        fields.retain(|(name, _)| !skip.iter().any(|prefix| name.starts_with(*prefix)));
    }
    let mut unsupported = Vec::new();
    let value = supported(&shape::of::<T>(), &value, "", &mut unsupported);
    match request::read(&value) {
        Ok(request) => Ok((request, unsupported)),
        Err(problems) => Err(anyhow!(
            "{}",
            Vec::from_iter(problems.iter().map(ToString::to_string)).join("; ")
        )),
    }
}

/// Like [`partial`], but an unsupported field is an error.
pub(super) fn exact<T: DeserializeOwned>(source: &Json, skip: &[&str]) -> Result<T> {
    let (request, unsupported) = partial(source, skip)?;
    ensure!(
        unsupported.is_empty(),
        "{} is not supported",
        unsupported.join(", ")
    );
    Ok(request)
}

fn supported(shape: &Shape, value: &Value, path: &str, unsupported: &mut Vec<String>) -> Value {
    match (shape, value) {
        (Shape::List(shape), Value::List(values)) => {
            let values = values.iter().enumerate();
            Value::List(
                values
                    .map(|(index, value)| {
                        supported(shape, value, &format!("{path}[{index}]"), unsupported)
                    })
                    .collect(),
            )
        }
        (Shape::Message(message, known), Value::Members(_)) => {
            let mut fields = Vec::new();
            for (name, value) in request::members(message, value) {
                let path = format!("{path}.{name}");
                let path = path.trim_start_matches('.');
                match known
                    .iter()
                    .find(|(field, _)| field.eq_ignore_ascii_case(name))
                {
                    Some((_, shape)) if request::unsupported(message, name).is_none() => {
                        fields.push((name.to_owned(), supported(shape, value, path, unsupported)));
                    }
                    _ if value.is_empty() || value.text() == Some("false") => {}
                    _ => unsupported.push(path.to_owned()),
                }
            }
            Value::Members(fields)
        }
        _ => value.clone(),
    }
}

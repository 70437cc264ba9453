//! Converts between a message and a stored type that have the same JSON form.

use roadstead_core::Rejection;
use serde::Serialize;
use serde::de::DeserializeOwned;

pub(crate) fn to_stored<T: DeserializeOwned>(
    message: &impl Serialize,
    field: &str,
) -> Result<T, Rejection> {
    serde_json::to_value(message)
        .and_then(serde_json::from_value)
        .map_err(|error| Rejection::client(format!("Invalid setting in '{field}': {error}.")))
}

pub(crate) fn to_proto<T: DeserializeOwned>(stored: &impl Serialize) -> T {
    serde_json::to_value(stored)
        .and_then(serde_json::from_value)
        .expect("a stored value came from a message of this type")
}

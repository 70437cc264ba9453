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

pub(crate) fn to_proto<T: DeserializeOwned>(stored: &impl Serialize) -> Result<T, Rejection> {
    serde_json::to_value(stored)
        .and_then(serde_json::from_value)
        .map_err(|error| {
            Rejection::client(format!("A stored record cannot be described: {error}."))
        })
}

#[cfg(test)]
mod tests {
    use roadstead_proto::console::ProjectResource;

    #[test]
    fn a_stored_field_that_the_message_lacks_is_an_error() {
        let stored = serde_json::json!({"addedLater": 1});
        let error = super::to_proto::<ProjectResource>(&stored).unwrap_err();
        assert!(error.message.contains("addedLater"), "{error}");
    }
}

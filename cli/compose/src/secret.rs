//! Converts a secret's value to a request.

use roadstead_client::proto::secretsmanager::CreateSecretRequest;

pub fn create_request(name: String, value: Vec<u8>) -> CreateSecretRequest {
    let (secret_string, secret_binary) = text_or_binary(value);
    CreateSecretRequest {
        name: Some(name),
        secret_string,
        secret_binary,
        ..Default::default()
    }
}

pub fn text_or_binary(value: Vec<u8>) -> (Option<String>, Option<Vec<u8>>) {
    match String::from_utf8(value) {
        Ok(text) => (Some(text), None),
        Err(error) => (None, Some(error.into_bytes())),
    }
}

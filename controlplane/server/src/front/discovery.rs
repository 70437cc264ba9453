//! Serves the two public documents with which AWS verifies the control plane's web identity tokens.

use http::{Method, Request, Response, StatusCode};
use serde_json::json;

use super::response::json_response;
use crate::access::web_identity::{CONFIGURATION_PATH, KEYS_PATH, document};
use crate::api::Api;

pub(super) fn is_wanted<B>(request: &Request<B>) -> bool {
    request.method() == Method::GET
        && [CONFIGURATION_PATH, KEYS_PATH].contains(&request.uri().path())
}

pub(super) fn respond(api: &Api, path: &str) -> Response<Vec<u8>> {
    let state = api.newest();
    match state
        .settings
        .aws
        .issuer
        .as_ref()
        .and_then(|issuer| document(issuer, path))
    {
        Some(document) => json_response(StatusCode::OK, &document),
        None => json_response(
            StatusCode::NOT_FOUND,
            &json!({"message": "aws-issuer is not set; see `ctl setting list`"}),
        ),
    }
}

//! Builds the HTTP responses of the front ends.

use http::header::{CONTENT_TYPE, WWW_AUTHENTICATE};
use http::{HeaderValue, Response, StatusCode};

/// Returns a response with a whole body. The status 401 asks the client for a user name and a password.
pub(super) fn text_response(
    status: StatusCode,
    content_type: &'static str,
    body: String,
) -> Response<Vec<u8>> {
    let mut response = Response::new(body.into_bytes());
    *response.status_mut() = status;

    let headers = response.headers_mut();
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    if status == StatusCode::UNAUTHORIZED {
        let challenge = HeaderValue::from_static("Basic realm=\"roadstead\"");
        headers.insert(WWW_AUTHENTICATE, challenge);
    }
    response
}

pub(super) fn json_response(status: StatusCode, value: &serde_json::Value) -> Response<Vec<u8>> {
    text_response(status, "application/json", value.to_string())
}

//! Builds the responses of redirect and fixed-response rules.

use bytes::Bytes;
use http::Response;
use http::header::{CONTENT_TYPE, HeaderValue, LOCATION, WWW_AUTHENTICATE};

use super::LocalResponse;
use super::refusal::Refusal;
use crate::client::Client;
use crate::routing::{FixedResponse, Redirect, RequestAttributes};

pub(super) fn redirect(
    redirect: &Redirect,
    request: &RequestAttributes<'_>,
    client: &Client,
    priority: u32,
) -> LocalResponse {
    let Some(location) = redirect.location(request, client.scheme, client.listener.port) else {
        return Refusal::BadRequest("its target cannot be redirected").into();
    };
    let mut response = Response::new(Bytes::new());
    *response.status_mut() = redirect.status;
    response.headers_mut().insert(LOCATION, location);
    LocalResponse::Rule(priority, "redirect", Box::new(response))
}

pub(super) fn fixed(fixed: &FixedResponse, priority: u32) -> LocalResponse {
    let mut response = Response::new(fixed.body.clone());
    *response.status_mut() = fixed.status;
    if let Some(content_type) = &fixed.content_type {
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, content_type.clone());
    }
    if fixed.asks_for_password {
        let challenge = HeaderValue::from_static("Basic realm=\"Restricted\", charset=\"UTF-8\"");
        response.headers_mut().insert(WWW_AUTHENTICATE, challenge);
    }
    LocalResponse::Rule(priority, "fixed-response", Box::new(response))
}

//! Builds the responses of redirect and fixed-response rules.

use bytes::Bytes;
use http::Response;
use http::header::{CONTENT_TYPE, LOCATION};

use super::LocalResponse;
use super::refusal::Refusal;
use crate::client::Client;
use crate::routing::{FixedResponse, Redirect, RequestAttributes};

pub(super) fn redirect(
    redirect: &Redirect,
    asked: &RequestAttributes<'_>,
    client: &Client,
    priority: u32,
) -> LocalResponse {
    let Some(location) = redirect.location(asked, client.scheme, client.listener.port) else {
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
    LocalResponse::Rule(priority, "fixed-response", Box::new(response))
}

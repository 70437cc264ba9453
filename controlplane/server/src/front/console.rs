//! The web console: static files, and one WebSocket per tab for everything else.
//!
//! `connection` authenticates a tab and tracks its calls, `operations` dispatches them, and `tab_call` checks permissions
//! and sends responses. `overview`, `views`, `logs` and `shell` serve the streaming calls. `monitor` evaluates cluster
//! health once for all tabs.

mod connection;
mod logs;
mod monitor;
mod operations;
mod overview;
mod redact;
mod shell;
mod tab_call;
mod views;

use std::path::Path;
use std::sync::Arc;

use http::header::{ACCEPT, LOCATION, SEC_WEBSOCKET_KEY};
use http::{HeaderValue, Method, Request, Response, StatusCode};
use hyper::body::Incoming;
use roadstead_console::files;
use tokio_util::sync::CancellationToken;

use super::response::text_response;
use super::websocket::WebSockets;
use crate::access::permission::Origin;
use crate::api::Api;
use crate::front::aws;
use monitor::Monitor;

const PREFIX: &str = "/console/";
const MAX_TABS: usize = 256;
/// Several times the size of a task definition.
const MAX_MESSAGE_SIZE: usize = 512 << 10;

pub(super) struct Console {
    monitor: Arc<Monitor>,
    tabs: WebSockets,
}

/// Returns whether a request is for the console, which includes a browser's request for `/`.
pub(super) fn is_wanted<T>(request: &Request<T>) -> bool {
    let (uri, accept) = (request.uri(), request.headers().get(ACCEPT));
    let is_browser = uri.query().is_none()
        && accept.is_some_and(|types| types.as_bytes().starts_with(b"text/html"));
    [Method::GET, Method::HEAD].contains(request.method())
        && (uri.path().starts_with("/console") || uri.path() == "/" && is_browser)
}

impl Console {
    pub(super) fn new(api: &Api, socket: &Path, stop: &CancellationToken) -> Self {
        Self {
            monitor: Arc::new(Monitor::new(api, socket)),
            tabs: WebSockets::new(MAX_TABS, MAX_MESSAGE_SIZE, stop),
        }
    }

    pub(super) fn respond(&self, from: Origin, request: Request<Incoming>) -> Response<Vec<u8>> {
        if !from.is_private() {
            return plain(
                StatusCode::BAD_REQUEST,
                "Use https:// to reach the console from other hosts.",
            );
        }
        match request.uri().path().strip_prefix(PREFIX) {
            Some("socket") if request.headers().contains_key(SEC_WEBSOCKET_KEY) => {
                let monitor = Arc::clone(&self.monitor);
                let address = aws::address(request.headers(), from);
                self.tabs.accept(request, move |socket| {
                    connection::serve(monitor, from, address, socket)
                })
            }
            Some(path) => files::respond(path, request.headers())
                .unwrap_or_else(|| plain(StatusCode::NOT_FOUND, "The console has no such file.")),
            None => {
                let mut response = plain(StatusCode::FOUND, PREFIX);
                response
                    .headers_mut()
                    .insert(LOCATION, HeaderValue::from_static(PREFIX));
                response
            }
        }
    }
}

fn plain(status: StatusCode, text: &str) -> Response<Vec<u8>> {
    text_response(status, "text/plain", text.to_owned())
}

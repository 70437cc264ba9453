//! Upgrades HTTP connections to WebSockets.

use std::sync::Arc;

use futures_util::StreamExt as _;
use http::header::{CONNECTION, SEC_WEBSOCKET_ACCEPT, SEC_WEBSOCKET_KEY, UPGRADE};
use http::{HeaderValue, Request, Response, StatusCode};
use hyper::body::Incoming;
use hyper::upgrade::Upgraded;
use hyper_util::rt::TokioIo;
use tokio::sync::Semaphore;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::{Role, WebSocketConfig};
use tokio_util::sync::CancellationToken;

pub(super) type WebSocket = WebSocketStream<TokioIo<Upgraded>>;

/// Returns the next message that is not a ping or a pong, which clients and proxies may send at any time.
pub(super) async fn next_message(socket: &mut WebSocket) -> Option<Message> {
    loop {
        match socket.next().await?.ok()? {
            Message::Ping(_) | Message::Pong(_) => {}
            message => return Some(message),
        }
    }
}

/// A group of WebSockets with its own limit. They do not count toward the port's connection limit.
pub(super) struct WebSockets {
    places: Arc<Semaphore>,
    settings: WebSocketConfig,
    stop: CancellationToken,
}

impl WebSockets {
    pub(super) fn new(max: usize, largest_message: usize, stop: &CancellationToken) -> Self {
        Self {
            places: Arc::new(Semaphore::new(max)),
            settings: WebSocketConfig::default()
                .max_message_size(Some(largest_message))
                .max_frame_size(Some(largest_message)),
            stop: stop.clone(),
        }
    }

    /// Returns the upgrade response, and runs `serve` on the WebSocket until it returns or the server stops.
    pub(super) fn accept<F: Future<Output = ()> + Send>(
        &self,
        request: Request<Incoming>,
        serve: impl FnOnce(WebSocket) -> F + Send + 'static,
    ) -> Response<Vec<u8>> {
        let mut response = Response::new(Vec::new());
        let Ok(place) = Arc::clone(&self.places).try_acquire_owned() else {
            *response.status_mut() = StatusCode::SERVICE_UNAVAILABLE;
            return response;
        };
        let key = request.headers().get(SEC_WEBSOCKET_KEY);
        let accept = derive_accept_key(key.map_or(&[][..], HeaderValue::as_bytes));
        let (settings, stop) = (self.settings, self.stop.clone());
        roadstead_client::spawn(async move {
            let Ok(upgraded) = hyper::upgrade::on(request).await else {
                return;
            };
            let socket =
                WebSocket::from_raw_socket(TokioIo::new(upgraded), Role::Server, Some(settings))
                    .await;
            stop.run_until_cancelled(Box::pin(serve(socket))).await;
            drop(place);
        });
        *response.status_mut() = StatusCode::SWITCHING_PROTOCOLS;
        let headers = response.headers_mut();
        headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
        headers.insert(UPGRADE, HeaderValue::from_static("websocket"));
        if let Ok(accept) = accept.parse() {
            headers.insert(SEC_WEBSOCKET_ACCEPT, accept);
        }
        response
    }
}

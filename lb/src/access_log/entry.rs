//! Collects the log fields of an in-flight request.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::{Duration, Instant, SystemTime};

use http::header::{HeaderName, USER_AGENT};
use http::{StatusCode, Version, request};

use super::line::Line;
use super::{AccessLog, span};
use crate::reason::Reason;
use crate::tls::Handshake;
use crate::trace::Span;
use crate::traffic::ResponseOrigin;

/// The status that ALB logs when the client disconnects before the response.
const CLIENT_CLOSED: u16 = 460;
const TRACE_ID: HeaderName = HeaderName::from_static("x-amzn-trace-id");
const TRACEPARENT: HeaderName = HeaderName::from_static("traceparent");

/// The client and listener of a request.
#[derive(Debug)]
pub(crate) struct Sender<'a> {
    pub(crate) address: IpAddr,
    pub(crate) port: u16,
    pub(crate) listener: &'a str,
    pub(crate) listener_port: u16,
    /// The client's TLS handshake, on an HTTPS listener.
    pub(crate) tls: Option<&'a Handshake>,
}

/// The log entry of an in-flight request. Dropping it writes the line and ends the span, however the request ends.
#[derive(Debug)]
pub(crate) struct Entry {
    log: Option<AccessLog>,
    span: Option<Span>,
    line: Option<Box<Line>>,
    begun: Instant,
    /// When the request was sent to its most recent target.
    entered: Option<Instant>,
}

impl Entry {
    pub(crate) fn begin(
        log: Option<AccessLog>,
        span: Option<Span>,
        sender: &Sender<'_>,
        head: &request::Parts,
        begun: Instant,
    ) -> Box<Self> {
        let uri = &head.uri;
        let header = |name: HeaderName| {
            let value = head.headers.get(name)?;
            Some(String::from_utf8_lossy(value.as_bytes()).into_owned())
        };
        // HTTP/2 carries the host in the URI, so split it off. HTTP/1.1 is logged as received.
        let (host, path) = match uri.authority() {
            Some(authority) if head.version == Version::HTTP_2 => {
                let path = uri.path_and_query().map(ToString::to_string);
                (Some(authority.to_string()), path.unwrap_or_default())
            }
            Some(_) | None => (header(http::header::HOST), uri.to_string()),
        };
        let tls = sender.tls;
        let line = Line {
            time: SystemTime::now(),
            client: sender.address,
            client_port: sender.port,
            listener_port: sender.listener_port,
            kind: match (tls, head.version) {
                (None, _) => "http",
                (Some(_), Version::HTTP_2) => "h2",
                (Some(_), _) => "https",
            },
            protocol: format!("{:?}", head.version),
            method: head.method.to_string(),
            host: host.unwrap_or_default(),
            path,
            user_agent: header(USER_AGENT),
            rule: None,
            action: None,
            redirect: None,
            target_group: None,
            target: None,
            attempts: 0,
            status: CLIENT_CLOSED,
            error: None,
            target_status: None,
            bytes_received: 0,
            bytes_sent: 0,
            duration: Duration::ZERO,
            waited: None,
            target_took: None,
            tls_protocol: tls.map(|tls| tls.protocol.clone()),
            tls_cipher: tls.map(|tls| tls.cipher.clone()),
            server_name: tls.and_then(|tls| tls.server_name.clone()),
            trace_id: header(TRACE_ID),
            traceparent: header(TRACEPARENT),
            listener: sender.listener.to_owned(),
        };
        Box::new(Self {
            log,
            span,
            line: Some(Box::new(line)),
            begun,
            entered: None,
        })
    }

    /// Records the matched rule.
    pub(crate) fn rule(&mut self, priority: u32, action: &'static str) {
        if let Some(line) = &mut self.line {
            line.rule = Some(priority);
            line.action = Some(action);
        }
    }

    /// Records the redirect location.
    pub(crate) fn redirect(&mut self, location: &http::HeaderValue) {
        if let Some(line) = &mut self.line {
            let location = String::from_utf8_lossy(location.as_bytes());
            line.redirect = Some(location.into_owned());
        }
    }

    /// Records an attempt to send the request to a target.
    pub(crate) fn target(&mut self, address: SocketAddr, group: &Arc<str>) {
        let now = Instant::now();
        self.entered = Some(now);
        if let Some(line) = &mut self.line {
            line.target = Some(address);
            line.target_group = Some(Arc::clone(group));
            line.attempts += 1;
            line.waited = Some(now - self.begun);
        }
    }

    /// Records the response status, from a target or from the load balancer itself.
    pub(crate) fn status(&mut self, status: StatusCode, by: ResponseOrigin) {
        let Some(line) = &mut self.line else {
            return;
        };
        line.status = status.as_u16();
        if by == ResponseOrigin::Target {
            line.target_status = Some(line.status);
            line.target_took = self.entered.map(|entered| entered.elapsed());
        }
        if status == StatusCode::SWITCHING_PROTOCOLS {
            line.kind = if line.kind == "http" { "ws" } else { "wss" };
        }
    }

    /// Records why no target delivered a complete response.
    pub(crate) fn fell_short(&mut self, reason: Reason) {
        if let Some(line) = &mut self.line {
            line.error.get_or_insert(reason.name());
        }
    }

    /// Records the number of request body bytes received.
    pub(crate) fn received(&mut self, bytes: u64) {
        if let Some(line) = &mut self.line {
            line.bytes_received = bytes;
        }
    }

    pub(crate) fn sent(&mut self, bytes: usize) {
        if let Some(line) = &mut self.line {
            line.bytes_sent += bytes;
        }
    }
}

impl Drop for Entry {
    fn drop(&mut self) {
        if let Some(mut line) = self.line.take() {
            line.duration = self.begun.elapsed();
            if line.status == CLIENT_CLOSED {
                line.error = Some(Reason::ClientClosed.name());
            }
            if let Some(span) = self.span.take() {
                span.end(span::outcome(&line));
            }
            if let Some(log) = &self.log {
                log.take(line);
            }
        }
    }
}

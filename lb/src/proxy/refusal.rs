//! The errors that the load balancer itself answers, with ALB's codes.

use std::time::Duration;

use bytes::Bytes;
use http::header::{ALLOW, CONTENT_TYPE, RETRY_AFTER};
use http::{HeaderValue, Response, StatusCode};
use roadstead_http1::client::ExchangeError;

use crate::reason::Reason;

/// Long enough for most requests under way to end, and short enough for people.
const OVERLOAD_PAUSE: Duration = Duration::from_secs(1);

/// Why a request is not answered by a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Refusal {
    BadRequest(&'static str),
    TooManyHeaders,
    /// The request has passed more proxies than ALB allows, and is most likely in a loop.
    TooManyProxies,
    /// The target group's targets speak another protocol, for which ALB has its own code.
    IncompatibleProtocol,
    /// CONNECT is for forward proxies.
    Connect,
    /// An OPTIONS request that may go no further (RFC 9110 7.6.2). It is answered here, and is no error.
    LastHopOfOptions,
    /// A TRACE request that may go no further. It is refused, because nobody needs to see what it shows.
    LastHopOfTrace,
    /// The client has begun a body and does not go on.
    RequestTimeout,
    /// The client makes more requests than its listener allows, and must wait for this long.
    TooManyRequests(Duration),
    /// The listener that the host name selects does not admit the client's address.
    Forbidden,
    /// The listener's web ACL blocks the request with this status.
    WebAcl(StatusCode),
    /// The rule needs a login, and the client has none.
    Unauthorized(&'static str),
    IdentityProvider,
    InvalidRewrite,
    /// The connection was made for another listener, so the client must open a new one.
    Misdirected,
    /// Too many requests are under way, or wait.
    Overload,
    /// There is no rule, or no target that may be asked.
    NoTarget,
    /// The target gave no answer.
    Target(Failure),
}

/// Why a target gave no answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Failure {
    /// It cannot be reached, or the TLS handshake fails.
    Connect,
    ConnectTimeout,
    Closed,
    /// What it sent is not HTTP.
    Malformed,
    /// Nothing moved for too long.
    Silent,
    /// Its deregistration delay was over.
    Cut,
    /// A new table says that it speaks another version of HTTP.
    Changed,
}

impl Failure {
    /// Returns the kind of failure of an exchange.
    pub(super) fn of(error: &ExchangeError) -> Self {
        match error {
            ExchangeError::Malformed(_) => Self::Malformed,
            ExchangeError::Target(_) | ExchangeError::Closed | ExchangeError::Client(_) => {
                Self::Closed
            }
        }
    }

    fn status(self) -> StatusCode {
        match self {
            Self::ConnectTimeout | Self::Silent => StatusCode::GATEWAY_TIMEOUT,
            Self::Connect | Self::Closed | Self::Malformed | Self::Cut | Self::Changed => {
                StatusCode::BAD_GATEWAY
            }
        }
    }

    fn reason(self) -> Reason {
        match self {
            Self::Connect => Reason::ConnectFailed,
            Self::ConnectTimeout => Reason::ConnectTimeout,
            Self::Closed => Reason::ConnectionClosed,
            Self::Malformed => Reason::MalformedAnswer,
            Self::Silent => Reason::AnswerTimeout,
            Self::Cut => Reason::DeregistrationDelay,
            Self::Changed => Reason::ProtocolChanged,
        }
    }
}

/// Returns a code that only ALB has.
fn alb_code(code: u16) -> StatusCode {
    StatusCode::from_u16(code).expect("a code of three digits is one")
}

/// What a refusal means for the client, the access log and the metrics.
struct Terms {
    status: StatusCode,
    /// The reason in the access log and the metrics; `None` if nothing is wrong.
    reason: Option<Reason>,
    /// A text that says more than the status.
    explanation: Option<&'static str>,
}

impl Refusal {
    fn terms(self) -> Terms {
        let terms = |status, reason| Terms {
            status,
            reason: Some(reason),
            explanation: None,
        };
        let explained = |status, reason, why| Terms {
            explanation: Some(why),
            ..terms(status, reason)
        };
        match self {
            Self::BadRequest(why) => explained(StatusCode::BAD_REQUEST, Reason::BadRequest, why),
            Self::TooManyHeaders => explained(
                StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE,
                Reason::TooManyHeaders,
                "a request has at most 100",
            ),
            Self::TooManyProxies => explained(
                alb_code(463),
                Reason::TooManyProxies,
                "the request has passed too many proxies",
            ),
            Self::IncompatibleProtocol => explained(
                alb_code(464),
                Reason::IncompatibleProtocol,
                "the target group takes another protocol",
            ),
            Self::Connect | Self::LastHopOfTrace => {
                terms(StatusCode::METHOD_NOT_ALLOWED, Reason::MethodNotAllowed)
            }
            Self::LastHopOfOptions => Terms {
                status: StatusCode::OK,
                reason: None,
                explanation: None,
            },
            Self::RequestTimeout => terms(StatusCode::REQUEST_TIMEOUT, Reason::ClientTimeout),
            Self::TooManyRequests(_) => terms(StatusCode::TOO_MANY_REQUESTS, Reason::RateLimited),
            Self::Forbidden => terms(StatusCode::FORBIDDEN, Reason::BadRequest),
            Self::WebAcl(status) => terms(status, Reason::WebAcl),
            Self::Unauthorized(why) => {
                explained(StatusCode::UNAUTHORIZED, Reason::Unauthorized, why)
            }
            Self::IdentityProvider => explained(
                alb_code(561),
                Reason::IdentityProvider,
                "the login failed; the load balancer's log has the cause",
            ),
            Self::InvalidRewrite => explained(
                StatusCode::BAD_REQUEST,
                Reason::BadRequest,
                "the rewritten host or URL is invalid, or contains a .. segment",
            ),
            Self::Misdirected => terms(StatusCode::MISDIRECTED_REQUEST, Reason::BadRequest),
            Self::Overload => terms(StatusCode::SERVICE_UNAVAILABLE, Reason::Overload),
            Self::NoTarget => terms(StatusCode::SERVICE_UNAVAILABLE, Reason::NoTarget),
            Self::Target(failure) => terms(failure.status(), failure.reason()),
        }
    }

    pub(super) fn reason(self) -> Option<Reason> {
        self.terms().reason
    }

    fn retry_after(self) -> Option<Duration> {
        match self {
            Self::TooManyRequests(pause) => Some(pause),
            Self::Overload => Some(OVERLOAD_PAUSE),
            _ => None,
        }
    }

    /// Returns whether the connection must end, because the bytes that follow may not be what the client means by them (RFC 9112 9.6,
    /// and 6.3 for malformed requests), or because it cannot serve the client's next attempt.
    pub(super) fn ends_connection(self) -> bool {
        matches!(
            self,
            Self::BadRequest(_) | Self::Connect | Self::RequestTimeout | Self::Misdirected
        )
    }

    /// Returns the answer, without its date.
    pub(super) fn response(self) -> Response<Bytes> {
        let Terms {
            status,
            explanation,
            ..
        } = self.terms();
        // ALB's own codes have no reason phrase.
        let phrase = match status.canonical_reason() {
            Some(reason) => format!("{} {reason}", status.as_str()),
            None => status.as_str().to_owned(),
        };
        let text = match explanation {
            Some(why) => format!("{phrase}: {why}\n"),
            None => format!("{phrase}\n"),
        };
        let mut response = Response::new(Bytes::from(text));
        *response.status_mut() = status;
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain"));
        if matches!(
            self,
            Self::Connect | Self::LastHopOfOptions | Self::LastHopOfTrace
        ) {
            let methods = "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS";
            headers.insert(ALLOW, HeaderValue::from_static(methods));
        }
        if let Some(pause) = self.retry_after() {
            let seconds = pause.as_millis().div_ceil(1000);
            let seconds = u64::try_from(seconds).unwrap_or(u64::MAX);
            headers.insert(RETRY_AFTER, HeaderValue::from(seconds));
        }
        response
    }
}

//! The error of an operation, as an AWS service reports it.

use http::StatusCode;

/// What an error means to its caller. Decide by this, because AWS's codes differ between services and many are generic.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ErrorKind {
    /// The request breaks a rule that no other kind describes.
    Invalid,
    /// The request has a value that Roadstead does not support, whatever its other values and the state are.
    Unsupported,
    /// The resource does not exist, or has been deleted and is only kept for a while.
    NotFound,
    AlreadyExists,
    /// The request may succeed once other resources no longer depend on this one.
    InUse,
    Denied,
    LimitExceeded,
    /// The same request may succeed in a moment.
    Transient,
}

/// An AWS API error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The code in the JSON protocol. The Query protocol omits the `Exception` suffix.
    pub code: String,
    pub message: String,
    pub status: StatusCode,
    pub kind: ErrorKind,
}

impl Fault {
    /// Creates a client error, which clients do not retry.
    pub fn new(code: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            code: code.into(),
            message: message.into(),
            status: StatusCode::BAD_REQUEST,
            kind: ErrorKind::Invalid,
        }
    }

    #[must_use]
    pub fn with_kind(self, kind: ErrorKind) -> Self {
        Self { kind, ..self }
    }

    /// Overrides the HTTP status. A server error is transient, because clients retry it.
    #[must_use]
    pub fn with_status(self, status: StatusCode) -> Self {
        let kind = if status.is_server_error() {
            ErrorKind::Transient
        } else {
            self.kind
        };
        Self {
            status,
            kind,
            ..self
        }
    }
}

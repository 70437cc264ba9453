//! The error of an operation, as an AWS service reports it.

use http::StatusCode;

/// An AWS API error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    /// The code in the JSON protocol. The Query protocol omits the `Exception` suffix.
    pub code: String,
    pub message: String,
    pub status: StatusCode,
}

impl Fault {
    /// Creates a client error, which clients do not retry.
    pub fn new(code: impl Into<String>, message: impl Into<String>) -> Self {
        Self {
            code: code.into(),
            message: message.into(),
            status: StatusCode::BAD_REQUEST,
        }
    }

    /// Overrides the HTTP status.
    #[must_use]
    pub fn with_status(self, status: StatusCode) -> Self {
        Self { status, ..self }
    }
}

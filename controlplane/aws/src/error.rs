//! The crate's error type. Each message includes its causes, so it can be shown as it is.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("no AWS credentials: {0}")]
    NoCredentials(String),
    /// A setting or a response cannot be used.
    #[error("{0}")]
    Invalid(String),
    #[error("{0}")]
    Unreachable(String),
    #[error("{operation} failed with status {status}: {code} {message}")]
    Rejected {
        operation: String,
        status: u16,
        code: String,
        message: String,
    },
}

impl Error {
    pub(crate) fn invalid(message: impl std::fmt::Display) -> Self {
        Self::Invalid(message.to_string())
    }

    /// Returns whether the same call may succeed later.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        match self {
            Self::NoCredentials(_) | Self::Invalid(_) => false,
            Self::Unreachable(_) => true,
            Self::Rejected { status, code, .. } => {
                matches!(status, 429 | 500 | 502..=504)
                    || code.contains("Throttl")
                    || ["RequestLimitExceeded", "IDPCommunicationError"].contains(&code.as_str())
            }
        }
    }
}

impl From<reqwest::Error> for Error {
    fn from(error: reqwest::Error) -> Self {
        let first: &dyn std::error::Error = &error;
        let causes = std::iter::successors(Some(first), |error| error.source());
        Self::Unreachable(Vec::from_iter(causes.map(ToString::to_string)).join(": "))
    }
}

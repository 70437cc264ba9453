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
    fn from(mut error: reqwest::Error) -> Self {
        // The query may contain a role's external ID.
        if let Some(url) = error.url_mut() {
            url.set_query(None);
        }
        let first: &dyn std::error::Error = &error;
        let causes = std::iter::successors(Some(first), |error| error.source());
        Self::Unreachable(Vec::from_iter(causes.map(ToString::to_string)).join(": "))
    }
}

impl From<reqsign_core::Error> for Error {
    fn from(error: reqsign_core::Error) -> Self {
        // A parser's error may quote credentials, and so may a signature error after its first line.
        let cause = std::error::Error::source(&error);
        let message = match cause.filter(|cause| cause.is::<std::io::Error>()) {
            Some(cause) => format!("{error}: {cause}"),
            None => error.to_string(),
        };
        let first_line = message.lines().next().unwrap_or_default();
        Self::Invalid(format!("{first_line:.500}"))
    }
}

//! The protocols and transports used to reach targets.

/// A target's HTTP version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Protocol {
    #[default]
    Http1,
    /// With prior knowledge, or over TLS by ALPN.
    Http2,
}

/// Whether connections to a target use TLS.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Transport {
    #[default]
    Plain,
    Tls,
}

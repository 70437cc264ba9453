//! Routing table validation errors.

use crate::tls::{CertificateError, KeyringError, TlsError};

/// Why a table was rejected as a whole. The current table stays active.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum TableError {
    #[error("listener {listener} has port {port}; a port is 1 to 65535")]
    Port { listener: String, port: u32 },
    #[error("two listeners have port {port}")]
    PortTwice { port: u16 },
    #[error("listener {listener} has the address `{address}`, which is not an IP address")]
    ListenerAddress { listener: String, address: String },
    #[error("zone {zone} cannot be read: {why}")]
    Zone { zone: String, why: String },
    #[error("listener {listener} speaks {protocol}; HTTP, HTTPS, TCP, TLS and UDP are known")]
    Protocol { listener: String, protocol: String },
    #[error(
        "a rule of listener {listener} forwards to {group}, which is not a target group in this table"
    )]
    UnknownTargetGroup { listener: String, group: String },
    #[error("listener {listener} has trusted proxies, which need HTTP or HTTPS")]
    TrustedProxies { listener: String },
    #[error("a rule of listener {listener} has `{value}`, which is not {what}")]
    Rule {
        listener: String,
        what: &'static str,
        value: String,
    },
    #[error("target group {group} has the algorithm {algorithm}, which is not known")]
    Algorithm { group: String, algorithm: String },
    #[error(
        "target group {group} has the protocol version {version}; HTTP1, HTTP2 and GRPC are known"
    )]
    ProtocolVersion { group: String, version: String },
    #[error("target group {group} speaks {protocol}; HTTP, HTTPS and TCP are known")]
    TargetProtocol { group: String, protocol: String },
    #[error("target group {group} has version {version} of the PROXY protocol; 1 and 2 are known")]
    ProxyProtocol { group: String, version: u32 },
    #[error("a rule of TCP listener {listener} does more than forward by source and name")]
    TcpRule { listener: String },
    #[error(
        "TCP listener {listener} forwards to {group}, whose targets use TLS; a TCP listener can only relay client data unchanged"
    )]
    TcpTarget { listener: String, group: String },
    #[error("the health check of {group} speaks {protocol}; HTTP, HTTPS and TCP are known")]
    CheckProtocol { group: String, protocol: String },
    #[error("target group {group} appears twice")]
    TargetGroupTwice { group: String },
    #[error(
        "target {target} of {group} is at {address} port {port}; an IP address and a port of 1 to 65535 are needed"
    )]
    Address {
        group: String,
        target: String,
        address: String,
        port: u32,
    },
    #[error("target {target} of {group} appears twice")]
    TargetTwice { group: String, target: String },
    #[error(
        "the health check of {group} has success code {code}; a code is 100 to 999, or 0 to 99 for gRPC"
    )]
    SuccessCode { group: String, code: u32 },
    #[error("certificate {certificate} cannot be used")]
    Certificate {
        certificate: String,
        #[source]
        cause: CertificateError,
    },
    #[error("certificate {certificate} appears twice")]
    CertificateTwice { certificate: String },
    #[error("listener {listener} has an invalid TLS configuration")]
    Tls {
        listener: String,
        #[source]
        cause: TlsError,
    },
}

impl From<KeyringError> for TableError {
    fn from(error: KeyringError) -> Self {
        match error {
            KeyringError::Certificate { certificate, cause } => {
                Self::Certificate { certificate, cause }
            }
            KeyringError::Twice { certificate } => Self::CertificateTwice { certificate },
        }
    }
}

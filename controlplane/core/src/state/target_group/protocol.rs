//! Target and health check protocols.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::resources::Protocol;

/// The protocol used to reach a group's targets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "SCREAMING_SNAKE_CASE")]
pub enum TargetProtocol {
    #[default]
    Http,
    /// Connections are forwarded unchanged.
    Tcp,
    Https,
    Udp,
    TcpUdp,
}

impl TargetProtocol {
    /// Returns ELB's name for the protocol.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    #[must_use]
    pub fn is_http(self) -> bool {
        matches!(self, Self::Http | Self::Https)
    }

    #[must_use]
    pub fn transports(self) -> &'static [Protocol] {
        match self {
            Self::Http | Self::Https | Self::Tcp => &[Protocol::Tcp],
            Self::Udp => &[Protocol::Udp],
            Self::TcpUdp => &[Protocol::Tcp, Protocol::Udp],
        }
    }

    #[must_use]
    pub fn has_udp(self) -> bool {
        self.transports().contains(&Protocol::Udp)
    }
}

/// The PROXY protocol version that passes the client's address to TCP targets.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProxyProtocol {
    #[default]
    Off,
    V1,
    V2,
}

impl ProxyProtocol {
    /// Returns the version of the header; 0 without one.
    #[must_use]
    pub fn version(self) -> u32 {
        match self {
            Self::Off => 0,
            Self::V1 => 1,
            Self::V2 => 2,
        }
    }
}

/// The HTTP version that a group's targets use.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "UPPERCASE")]
pub enum ProtocolVersion {
    #[default]
    Http1,
    Http2,
    Grpc,
}

impl ProtocolVersion {
    pub const ALL: [Self; 3] = [Self::Http1, Self::Http2, Self::Grpc];

    /// Returns ELB's name for the version.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "UPPERCASE")]
pub enum HealthCheckProtocol {
    /// Uses the target's HTTP version.
    #[default]
    Http,
    Https,
    /// Passes if a connection can be established.
    Tcp,
}

impl HealthCheckProtocol {
    pub const ALL: [Self; 3] = [Self::Http, Self::Https, Self::Tcp];

    /// Returns ELB's name for the protocol.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

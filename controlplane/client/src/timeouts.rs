//! The timeouts of connections to the control plane.

use std::time::Duration;

pub(crate) const CONNECT_DEADLINE: Duration = Duration::from_secs(2);

/// Idle time before a ping. A server that does not reply within `KEEPALIVE_TIMEOUT` is considered down. This leaves a
/// client time to find the next leader before that leader considers the client lost.
pub(crate) const KEEPALIVE: Duration = Duration::from_secs(2);

pub(crate) const KEEPALIVE_TIMEOUT: Duration = Duration::from_secs(3);

/// tonic's connect timeout covers only TCP, and pings start after the TLS handshake. A server may be silent during the handshake
/// for as long as on an established connection.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = KEEPALIVE.saturating_add(KEEPALIVE_TIMEOUT);

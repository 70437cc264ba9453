//! Client library for the control plane.
//!
//! - `Endpoint` is a server's address, and `Credentials` is a process's TLS identity.
//! - `ControlPlane` connects to an available server and follows redirects to the leader. `Backoff` spaces retries.
//! - `join` exchanges a token for credentials, `renewal` renews them, and `accept` accepts connections with them.
//! - `durable` writes files atomically, and `with_causes` formats error chains.
//!
//! The roles also share clients for other systems: `http` for any URL, `oauth` for identity providers, and `registry`
//! for pulls from OCI registries. They start tasks with `spawn` and `spawn_blocking`, which compile faster than
//! tokio's.

pub mod accept;
pub mod announcement;
mod backoff;
mod causes;
mod control_plane;
mod credentials;
pub mod delivery;
pub mod durable;
mod endpoint;
pub mod faults;
pub mod http;
pub mod join;
mod network_namespace;
pub mod oauth;
pub mod registry;
pub mod renewal;
mod spawn;
mod timeouts;

pub use backoff::Backoff;
pub use causes::with_causes;
pub use control_plane::{
    ConnectError, ControlPlane, LEADER_METADATA, did_nothing, leader_of, not_leader,
};
pub use credentials::{Credentials, CredentialsError, SERVER_NAME};
pub use endpoint::{DEFAULT_PORT, Endpoint, EndpointError, ReachError};
pub use network_namespace::network_namespace;
pub use roadstead_proto as proto;
pub use spawn::{Blocking, spawn, spawn_blocking};

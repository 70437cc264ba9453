//! How others reach the control plane.
//!
//! `Endpoint` says where a server listens, `Credentials` who a process is, `ControlPlane` keeps a channel to a server
//! that answers and follows the leader when a server names another, and `Backoff` spaces retries. `join` turns a
//! token into credentials, `renewal` keeps them young, `accept` takes connections with them, and `durable` keeps what must outlast a crash. `with_causes` says all of an error.
//!
//! The roles also share clients for other systems: `http` for any URL, `oauth` for identity providers, and `registry` for pulls from OCI registries.
//! They start tasks with `spawn` and `spawn_blocking`, which compile faster than tokio's.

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

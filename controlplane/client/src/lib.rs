//! Connections to the control plane, and the clients and helpers that all roles share.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! renewal                              renews this process's certificate
//! control_plane  join  announcement    finds a server and follows the leader; exchanges a token for a certificate; server announcements
//! endpoint  accept                     a server's address; incoming TLS connections
//! credentials                          this process's TLS identity
//! registry  delivery  durable          the OCI client; delivery with retries; crash-safe file writes
//! http  oauth  backoff  timeouts       clients for any URL and for identity providers; pauses and deadlines
//! causes  network_namespace            formats an error with its causes; identifies the network namespace
//! crypto                               the TLS provider
//! spawn  tick  faults                  starts tasks with less generated code than tokio; aligned timers; crash points for tests
//! ```

pub mod accept;
pub mod announcement;
mod backoff;
mod causes;
mod control_plane;
mod credentials;
pub mod crypto;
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
pub mod tick;
mod timeouts;

pub use backoff::Backoff;
pub use causes::with_causes;
pub use control_plane::{
    ConnectError, ControlPlane, LEADER_METADATA, is_safe_to_retry, leader_of, not_leader,
};
pub use credentials::{Credentials, CredentialsError, SERVER_NAME};
pub use endpoint::{DEFAULT_PORT, Endpoint, EndpointError, ReachError};
pub use network_namespace::network_namespace;
pub use roadstead_proto as proto;
pub use spawn::{Blocking, spawn, spawn_blocking};

//! The process of the control plane: raft below, the APIs above, reconcile loops on the leader.
//!
//!     api, session ──► raft::Node (a Log) ──► ClusterState::apply ──► newest snapshot ──► reconcile
//!
//! `aws` reaches the same handlers by AWS's own protocols. Everything that is decided is decided in `roadstead-core`; here it is
//! carried out. `gate` stands before every call by gRPC, and `audit` notes who changed what. `pki` and `renewal` keep certificates,
//! `backup` the state, and `hosts` a way to the process of every role.

mod acme;
mod actions;
mod api;
mod aside;
mod audit;
mod authorize;
mod aws;
pub mod backup;
mod blocking;
mod certificate;
mod clock;
mod config;
mod container_logs;
mod disk;
mod gate;
mod hosts;
mod id;
mod issuer;
mod leader;
#[cfg_attr(
    not(feature = "simulation"),
    expect(unreachable_pub, reason = "the simulation brings a log of its own")
)]
mod log;
mod metrics;
mod network;
mod own_socket;
mod pki;
mod presence;
mod raft;
mod reconcile;
mod registry;
mod renewal;
mod sealing;
mod serve;
mod session;
#[cfg(feature = "simulation")]
pub mod simulation;
mod tls;
mod webhook;

pub use audit::AuditDestination;
pub use config::{Config, Remote};
pub use disk::DiskFull;
pub use raft::RaftError;
pub use roadstead_core::format::FORMAT;
pub use serve::{ServerError, run};

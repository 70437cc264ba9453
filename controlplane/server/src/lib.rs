//! The process of the control plane: raft below, the APIs above, reconcile loops on the leader.
//!
//!     api, session ──► raft::Node (a Log) ──► ClusterState::apply ──► newest snapshot ──► reconcile
//!
//! `aws` reaches the same handlers by AWS's own protocols. Everything that is decided is decided in `roadstead-core`; here it is
//! carried out.

mod acme;
mod actions;
mod api;
mod aside;
mod authorize;
mod aws;
mod certificate;
mod clock;
mod config;
mod container_logs;
mod disk;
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
mod pki;
mod presence;
mod raft;
mod reconcile;
mod registry;
mod sealing;
mod serve;
mod session;
#[cfg(feature = "simulation")]
pub mod simulation;
mod tls;
mod webhook;

pub use config::{Config, Remote};
pub use disk::DiskFull;
pub use raft::RaftError;
pub use serve::{ServerError, run};

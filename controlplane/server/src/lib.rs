//! The control plane's process. Decisions are made in `roadstead-core`; this crate carries them out.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! serve  simulation                           wiring
//! front                                       protocols: gRPC, AWS, the console, OCI, Prometheus, task metadata
//! api                                         the table of operations, and their handlers
//! backup                                      backups, restores and quorum recovery
//! session  reconcile  acme  notify            sessions with agents and load balancers; the leader's loops; background jobs
//! container_logs  effects                     stored logs; the permissions that writes and automations need
//! registry  metrics  hosts  launch            images; samples; commands to the roles; placement of standalone tasks
//! jobs                                        the driver of the leader's jobs
//! leader                                      state that lasts for one term as the leader
//! access  network                             callers, permissions and the audit log; each host's view of the task network
//! convert  store                              protobuf to core types and back; reads and writes of the replicated state
//! sealed_url                                  the encrypted URLs of hooks and alarms
//! error                                       the error type of handlers
//! sealing  renewal                            encryption at rest; this server's certificate
//! raft                                        the replicated log
//! actions  config  pki  presence  issuer      the action log; settings; certificates; heartbeats; OpenID Connect tokens
//! certificate  webhook  own_socket  disk      imported certificates; outgoing HTTP; a client of this server; free space
//! trace  memo                                 request IDs and their spans; reports that are remembered
//! clock  id                                   the time of day; random ids
//! seeded  blocking                            time and randomness for the simulation; work on other threads
//! ```

mod access;
mod acme;
mod actions;
mod api;
pub mod backup;
mod blocking;
mod certificate;
mod clock;
mod config;
mod container_logs;
mod convert;
mod disk;
mod effects;
mod error;
mod front;
mod hosts;
mod id;
mod issuer;
#[cfg_attr(
    not(feature = "simulation"),
    expect(unreachable_pub, reason = "the simulation runs jobs of its own")
)]
mod jobs;
mod launch;
mod leader;
mod memo;
mod metrics;
mod network;
mod notify;
mod own_socket;
mod pki;
mod presence;
mod raft;
mod reconcile;
mod registry;
mod renewal;
mod sealed_url;
mod sealing;
#[cfg(feature = "simulation")]
mod seeded;
mod serve;
mod session;
#[cfg(feature = "simulation")]
pub mod simulation;
mod store;
mod trace;
mod webhook;

pub use config::{
    AuditDestination, Config, DriverUrl, HostDriver, ManagedProvider, Remote, SavedSettings,
};
pub use disk::DiskFull;
pub use raft::RaftError;
pub use roadstead_core::format::FORMAT;
pub use serve::{ServerError, run};

//! The load balancer: a reverse proxy for HTTP, TCP and UDP that changes its targets without losing a request.
//!
//! Read `proxy` first. It has the steps of a request, each with its reason:
//!
//! ```text
//! accept ► let in ► TLS ► read head ► admit ► route ► pick ► exchange ► answer ► log
//! ```
//!
//! Each module imports only from the rows below its own; `tests/lb/modules.rs` checks it against this map:
//!
//! ```text
//! run                                    starts and stops all of it
//! control  metrics  dns                  puts routing tables in force and reports; serves metrics and health; serves names
//! worker  udp                            a thread for each core, which accepts connections; UDP listeners
//! proxy                                  the steps of a request
//! client  registry                       a client's connection; what outlives a table: targets and counts
//! shared                                 what all workers have in common
//! zones                                  what is answered for a name
//! probe  table                           health checks; the routing table, and how it is read
//! target                                 what all workers share about a target
//! upstream  access_log                   connections to targets; a line for each request
//! tls  trace  web_acl                    handshakes with clients and targets; trace ids and spans; WAF rules
//! routing  health  request_body          which target group; whether a target is healthy; what clients send
//! counts  traffic                        what is counted of a deployment, and of a listener, group or target
//! login                                  OpenID Connect logins and their cookies
//! balance  waiting  addresses            which target; requests without a target; limits of one client address
//! http2  proxy_protocol  socket          what clients and targets speak, and below it the connection
//! handover  session  config              the other process during an upgrade; the control plane; settings
//! alarm  counter  protocol               small parts of these: what wakes tasks, a number, a target's protocol,
//! reason  trouble                        why a request failed, why a table is not in force
//! ```
//!
//! HTTP/1.1, with clients and with targets, is the crate `roadstead-http1`.

mod access_log;
mod addresses;
mod alarm;
mod balance;
mod client;
mod config;
mod control;
mod counter;
mod counts;
mod dns;
mod handover;
mod health;
mod http2;
mod login;
mod metrics;
#[cfg(test)]
#[allow(dead_code, reason = "of the tests of HTTP/1.1, which need more of it")]
#[path = "../http1/src/mutation.rs"]
mod mutation;
mod probe;
mod protocol;
mod proxy;
mod proxy_protocol;
mod reason;
mod registry;
mod request_body;
mod routing;
mod run;
mod session;
mod shared;
mod socket;
mod table;
mod target;
mod tls;
mod trace;
mod traffic;
mod trouble;
mod udp;
mod upstream;
mod waiting;
mod web_acl;
mod worker;
mod zones;

pub use config::{AccessLogFormat, Config, Traces};
pub use handover::{Phase, Readiness, Supervised, Supervisor, TargetName};
pub use run::{LbError, Source, run, run_observed, run_supervised};
pub use session::{IdentityError, node_id};
pub use table::TableError;
pub use table::file::{TableFileError, check_table_file};
pub use tls::{CertificateError, TlsError};
pub use worker::BindError;

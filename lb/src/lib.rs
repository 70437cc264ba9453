//! The load balancer: a reverse proxy for HTTP, TCP and UDP that changes its targets without losing a request.
//!
//! Start with `proxy`, which explains each step of a request:
//!
//! ```text
//! accept ► check source ► TLS ► read head ► admit ► route ► pick ► exchange ► respond ► log
//! ```
//!
//! Each module imports only from the rows below its own. `tests/layers` enforces this map:
//!
//! ```text
//! run                                    startup and shutdown
//! control  metrics  dns                  applies routing tables and reports; metrics and health endpoints; DNS
//! worker  udp                            per-core threads that accept connections; UDP listeners
//! connection                             the source check, the PROXY protocol and TLS of a new connection
//! http1  http2                           serve clients with hyper and h2
//! proxy                                  the request pipeline
//! client  registry                       client connection state; targets and counters that outlive a table
//! shared                                 state shared by all workers
//! zones                                  DNS zones and responses
//! probe  table                           health checks; the routing table and its parser
//! target                                 per-target state shared by all workers
//! upstream  access_log                   connections to targets; the access log
//! tls  trace  web_acl                    TLS with clients and targets; trace IDs and spans; WAF rules
//! routing  health  request_body          rule matching; target health; request bodies
//! counts  traffic                        deployment counters; listener, group and target counters
//! login                                  OpenID Connect logins and their cookies
//! balance  waiting  addresses            target selection; request queueing; per-address limits
//! progress  hop  linger                  the state of a request; hop-by-hop headers; closing without a reset
//! proxy_protocol  socket                 the PROXY protocol; TCP sockets
//! handover  session  config              process handover in upgrades; the control plane session; settings
//! alarm  clock  counter  protocol        task wakeups; timeouts; a single-writer counter; target protocols
//! reason  trouble  shared_limit          why a request failed; why a table is not applied; a rate limit that hits a whole region
//! ```

mod access_log;
mod addresses;
mod alarm;
mod balance;
mod client;
mod clock;
mod config;
mod connection;
mod control;
mod counter;
mod counts;
mod dns;
mod handover;
mod health;
mod hop;
mod http1;
mod http2;
mod linger;
mod login;
mod metrics;
mod probe;
mod progress;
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
mod shared_limit;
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

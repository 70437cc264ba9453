//! gRPC, on the Unix socket and over TLS.
//!
//! `operations` serves the table of operations to `ctl`. The services between the roles are tonic services, each behind the
//! certificate check of `gate`. `routes` puts them together.

mod gate;
mod operations;
mod raft;
mod routes;

pub(crate) use routes::routes;

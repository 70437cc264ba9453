//! A client for real AWS. Everything in Roadstead that calls AWS uses this crate, and so finds credentials in the same way.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! ecr  sts                registry logins; assumed roles
//! client                  calls in the JSON and query protocols, with retries and paging
//! chain                   selects the source of credentials, and fetches temporary ones
//! settings                the standard environment variables
//! metadata                IMDSv2
//! identity                the signed instance identity document
//! credentials             access keys and request signing
//! cache  profile  http    when to refresh credentials; the shared files; HTTP clients
//! api  error  xml         the services that are called; their errors; XML responses
//! ```
//!
//! Roadstead calls about thirty operations of a dozen services. AWS's SDK has one large crate for each service, so we do without it.
//! `reqsign` signs the requests, parses the shared files, and implements each source of temporary credentials.

pub mod api;
mod cache;
mod chain;
mod client;
mod credentials;
pub mod ecr;
mod error;
pub mod http;
mod identity;
mod metadata;
mod profile;
mod settings;
mod sts;
#[cfg(test)]
mod tests;
mod xml;

pub use cache::{Cache, Expiring};
pub use client::Client;
pub use credentials::Credentials;
pub use error::Error;
pub use identity::{IdentityCertificates, InstanceIdentity, SignedIdentity};
pub use metadata::Metadata;
pub use settings::{Settings, is_region};
pub use sts::Proof;
pub use xml::camel_case;

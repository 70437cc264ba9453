//! A client for real AWS. Everything in Roadstead that calls AWS uses this crate, and so finds credentials in the same way.
//!
//! | Module | Responsibility |
//! |---|---|
//! | `settings`, `profile` | The standard environment variables and shared files |
//! | `credentials`, `cache` | Access keys, and when to refresh them |
//! | `metadata`, `identity` | IMDSv2, and the signed instance identity document |
//! | `client`, [`api`] | Calls in the JSON and query protocols, with retries and paging |
//! | [`ecr`], `sts` | Registry logins and assumed roles |
//!
//! Roadstead calls about thirty operations of a dozen services. AWS's SDK has one large crate for each service, so we do without it.

pub mod api;
mod cache;
mod client;
mod credentials;
pub mod ecr;
mod error;
pub mod http;
mod identity;
mod metadata;
mod profile;
mod settings;
mod signature;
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
pub use signature::sha256;
pub use sts::Proof;
pub use xml::camel_case;

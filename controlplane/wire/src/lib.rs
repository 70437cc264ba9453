//! AWS's protocols. The crate opens no sockets, and knows none of the orchestrator's rules.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! answer  foreign               encodes responses; rejects calls to services that stay with AWS
//! protocol                      finds a request's service, operation and encoding
//! rest_json                     the routes of EFS and EventBridge Scheduler
//! route53  s3  request          the REST requests of Route 53 and S3; decodes fields into a message
//! signature  description        Signature Version 4; the fields of our messages
//! defaults                      the values with which an unsupported field is accepted
//! form  cbor  yaml              decode their formats into the values of `json`
//! json  xml  encoding  shape    parsers and writers; the types of a request's fields
//! text  amount                  decodes users' text files; parses amounts of CPU and memory
//! fault  unsupported            errors; the reasons for rejecting a field or a service
//! data_channel                  the terminal protocol of AWS's session manager plugin
//! ```

pub mod amount;
mod answer;
mod cbor;
pub mod data_channel;
pub mod defaults;
mod description;
mod encoding;
mod fault;
pub mod foreign;
mod form;
#[cfg(test)]
mod fuzz;
pub mod json;
pub mod protocol;
pub mod request;
mod rest_json;
mod route53;
pub mod s3;
pub mod shape;
pub mod signature;
pub mod text;
mod unsupported;
pub mod xml;
pub mod yaml;

pub use answer::WireResponse;
pub use fault::{ErrorKind, Fault};

/// Returns a text as it stands in a URL.
#[must_use]
pub fn encoded(text: &str) -> String {
    encoding::encoded(text.as_bytes())
}

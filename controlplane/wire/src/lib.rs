//! AWS's protocols, without a socket and without a rule of ours.
//!
//! A request: `signature` says who has signed it, `protocol` which operation of which service it wants and how it is written.
//! JSON (`json`), YAML (`yaml`), CBOR (`cbor`) and the parameters of forms (`form`) become the same values, and `request` makes a message of them, which asks `description` and
//! `unsupported` about its members. An answer goes back the same way: `answer` writes it as JSON, CBOR or XML (`xml`).
//! `route53` reads that service's REST requests, and `foreign` rejects the services that stay with AWS.
//! `data_channel` is the terminal of a command, as AWS's session plugin speaks it.

mod answer;
mod cbor;
pub mod data_channel;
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
pub mod shape;
pub mod signature;
mod unsupported;
mod xml;
pub mod yaml;

pub use answer::Answer;
pub use fault::Fault;

/// Returns a text as it stands in a URL.
#[must_use]
pub fn encoded(text: &str) -> String {
    encoding::encoded(text.as_bytes())
}

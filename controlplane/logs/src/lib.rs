//! Stores container logs in compressed blocks, and searches them. docs/design/0032-log-blocks.md explains the design.
//!
//! ```text
//! insights            Logs Insights queries
//! search              scans the blocks of several servers, in parallel and within limits
//! conditions          the search options of `ctl logs` and the console
//! matcher             conditions on the text of an event, and CloudWatch's filter patterns
//! store               one server's files, their retention and their share of the disk
//! block  index        about a mebibyte of one log; the filter that lets a search skip it
//! line  multiline     the format in which agents send lines; which lines form one event
//! ```
//!
//! The crate does blocking file I/O. It knows neither raft nor the network.

mod block;
mod conditions;
mod dialect;
mod expression;
mod index;
pub mod insights;
mod line;
mod matcher;
pub mod multiline;
mod scanner;
pub mod search;
pub mod store;

pub use block::{Block, Event};
pub use conditions::Conditions;
pub use index::Prefilter;
pub use line::encode_event;
pub use matcher::Matcher;
pub use matcher::pattern::Pattern;
pub use scanner::SyntaxError;
pub use store::{LogStore, LogStream, Part};

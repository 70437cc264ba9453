//! The parts of `ctl` that the client, the Compose converter and the roles share.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! connection                    calls to the control plane, with retries
//! context  join  backup_file    the chosen control plane; this host's credentials; an open backup
//! output  confirm               text and JSON for the terminal; questions before destructive commands
//! runtime  stop                 the async runtime; termination signals
//! error  logging                errors, hints and exit codes; diagnostics on standard error
//! config  input                 settings; input files
//! checksum  spelling            SHA-256 of files; suggestions for misspelt names
//! ```

#![warn(clippy::print_stdout, clippy::print_stderr)]

// Comes first, because its `eprint!` and `eprintln!` apply only to the modules after it.
#[macro_use]
pub mod output;

pub mod backup_file;
pub mod checksum;
pub mod config;
pub mod confirm;
pub mod connection;
pub mod context;
pub mod error;
pub mod input;
pub mod join;
pub mod logging;
pub mod runtime;
pub mod spelling;
pub mod stop;

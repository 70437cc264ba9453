//! HEAD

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

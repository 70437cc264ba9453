//! HEAD

#![warn(clippy::print_stdout, clippy::print_stderr)]

// Replaces `eprint!` and `eprintln!` with macros that escape control characters.
#[macro_use]
extern crate roadstead_base;

pub mod convert;
pub mod crontab;
pub mod dockerfile;
pub mod document;
pub mod load;
pub mod placement;
pub mod project;
pub mod secret;
pub mod source;
pub mod variables;
pub mod words;

#[cfg(any(test, feature = "fixture"))]
pub mod fixture;

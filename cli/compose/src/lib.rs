//! Converts Compose files and project files to API requests. The crate reads local files, but makes no network calls.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! recipe                       writes the built-in recipes into a project
//! source  variables            finds a project's files; turns variables into secrets
//! convert  document            a Compose project to a `Project`; a project file to a `Project`
//! project                      the requests that create a project's resources
//! load                         merges Compose files as `docker compose config` does
//! dockerfile  secret           facts from a Dockerfile; the request that creates a secret
//! crontab  placement  words    notations that flags use too: schedules, constraints and shell words
//! ```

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
pub mod recipe;
pub mod secret;
pub mod source;
pub mod variables;
pub mod words;

#[cfg(any(test, feature = "fixture"))]
pub mod fixture;

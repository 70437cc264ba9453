//! Starts and maintains the server, the agent and the load balancer. The crate runs only on Linux.
//!
//! Settings come from the file, then the environment, then flags. They are validated before any port is bound, and passed to the role
//! by value. The roles' own logic is in their crates.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! image  restore                   `ctl image`; a server's data directory from a backup
//! dev  lb  recover                 all roles in one process; the load balancer; recovery from a lost quorum
//! agent  controlplane  handover    the agent; the server; passing a load balancer's sockets to its successor
//! maintenance  systemd             certificate renewal and commands from the leader; readiness and stored sockets
//! address  program  data_dir       the host's address; which binary runs during an upgrade; the directory's lock
//! descriptor  open_files           inherited file descriptors; the limit of open files
//! binary_pages                     unmaps unused code while a role is idle
//! backup  demo                     verifies a backup; `ctl demo`
//! ```

#![warn(clippy::print_stdout, clippy::print_stderr)]

// Replaces `eprint!` and `eprintln!` with macros that escape control characters.
#[macro_use]
extern crate roadstead_base;

mod address;
pub mod agent;
pub mod backup;
mod binary_pages;
pub mod controlplane;
mod data_dir;
pub mod demo;
mod descriptor;
pub mod dev;
mod handover;
pub mod image;
pub mod lb;
mod maintenance;
mod open_files;
mod program;
pub mod recover;
pub mod restore;
mod systemd;

use std::ffi::OsString;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

pub use roadstead_agent::is_oci_runtime;
use roadstead_base::config::{ConfigError, invalid};
use roadstead_base::error::Error;
pub use roadstead_server::FORMAT;

/// The shell's exit code for "command not found".
const NOT_FOUND: u8 = 127;

/// Runs the log writer of one container until the container ends.
///
/// # Errors
/// Fails when the log cannot be written.
pub fn container_logger(directory: &Path) -> Result<(), Error> {
    roadstead_agent::container_logger(directory).map_err(|error| anyhow::Error::from(error).into())
}

/// Runs as a container's init process, and returns the command's exit code.
pub fn container_init(command: &[OsString]) -> ExitCode {
    match roadstead_agent::container_init(command) {
        Ok(code) => ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)),
        Err(error) => {
            let name = command.first().map(|name| name.to_string_lossy());
            eprintln!("cannot run {}: {error}", name.unwrap_or_default());
            ExitCode::from(NOT_FOUND)
        }
    }
}

/// Runs as the OCI runtime wrapper that injects a container's secrets. Does not return on success.
///
/// # Errors
/// Fails if the runtime cannot be executed.
pub fn oci_runtime(line: &[OsString]) -> Result<(), Error> {
    let became = roadstead_agent::oci_runtime(line);
    became
        .map(|never| match never {})
        .map_err(|error| anyhow::Error::from(error).into())
}

/// Makes a path absolute, because roles pass paths to processes with a different working directory.
fn absolute(key: &'static str, path: &Path) -> Result<PathBuf, ConfigError> {
    std::path::absolute(path).map_err(|cause| invalid(key, path.display(), cause))
}

fn socket_address(key: &'static str, text: &str, example: &str) -> Result<SocketAddr, ConfigError> {
    let cause = format!("it must be an IP address and a port, such as {example}");
    text.parse().map_err(|_| invalid(key, text, cause))
}

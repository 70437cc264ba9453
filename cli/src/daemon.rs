//! The composition roots: each file turns settings into a role's configuration and runs the role.
//!
//! Settings are read as written (file, then environment, then flags), resolved and checked before
//! anything is bound, and handed to the role by value. No role's logic lives here.
//! `maintenance` and `program` are about the process of any role; `restore` and `recover` make a server's data directory.

mod address;
pub(crate) mod agent;
pub(crate) mod controlplane;
mod data_dir;
pub(crate) mod dev;
mod handover;
pub(crate) mod image;
pub(crate) mod lb;
mod maintenance;
mod open_files;
pub(crate) mod program;
pub(crate) mod recover;
pub(crate) mod restore;
pub(crate) mod stop;
mod systemd;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use crate::config::ConfigError;
use crate::error::Error;

/// A shell's code for a command that is not there.
const NOT_FOUND: u8 = 127;

/// Runs the log writer of one container until the container ends.
///
/// # Errors
/// Fails when the log cannot be written.
pub(crate) fn container_logger(directory: &Path) -> Result<(), Error> {
    roadstead_agent::container_logger(directory).map_err(|error| anyhow::Error::from(error).into())
}

/// Is the first process of a container; ends as the command does.
pub(crate) fn container_init(command: &[OsString]) -> ExitCode {
    match roadstead_agent::container_init(command) {
        Ok(code) => ExitCode::from(u8::try_from(code).unwrap_or(u8::MAX)),
        Err(error) => {
            let name = command.first().map(|name| name.to_string_lossy());
            eprintln!("cannot run {}: {error}", name.unwrap_or_default());
            ExitCode::from(NOT_FOUND)
        }
    }
}

/// Becomes the OCI runtime, which gives a container its secrets.
///
/// # Errors
/// Fails when it cannot be run.
pub(crate) fn oci_runtime(line: &[OsString]) -> Result<(), Error> {
    let became = roadstead_agent::oci_runtime(line);
    became
        .map(|never| match never {})
        .map_err(|error| anyhow::Error::from(error).into())
}

/// Roles hand paths to other processes, whose working directory is another.
fn absolute(key: &'static str, path: &Path) -> Result<PathBuf, ConfigError> {
    std::path::absolute(path).map_err(|cause| ConfigError::Value {
        key,
        value: path.display().to_string(),
        cause: cause.into(),
    })
}

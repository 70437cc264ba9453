//! `ctl demo`: runs the `make demo` rollout from an installed package.
//!
//! The package installs the scripts, sample service and load client in `lib/roadstead`, next to the `bin` directory
//! that contains `ctl`. They are separate executables, so the sample service's image contains nothing else.

use std::path::{Path, PathBuf};
use std::process::Command as Process;

use anyhow::Context as _;
use clap::Subcommand;
use roadstead_base::error::Error;

#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Clone, Copy, Subcommand)]
enum Command {
    /// Stop the demo and remove its containers and data.
    Down,
}

/// Runs or removes the demo.
///
/// # Errors
/// Fails if the package's files are missing or the demo fails.
pub fn run(args: &Args) -> Result<(), Error> {
    let program = std::env::current_exe().map_err(anyhow::Error::from)?;
    let folder = folder(&program)
        .filter(|folder| folder.is_dir())
        .ok_or_else(missing)?;
    let script = folder.join(match args.command {
        None => "demo.sh",
        Some(Command::Down) => "demo-down.sh",
    });
    let status = Process::new(&script)
        .arg(&folder)
        .env("ROADSTEAD_CTL", &program)
        .status()
        .with_context(|| format!("cannot run {}", script.display()))?;
    if status.success() {
        Ok(())
    } else {
        // The script has already printed the cause.
        Err(Error::InvalidInput(format!(
            "the demo exited with {status}"
        )))
    }
}

/// Returns the package's `lib/roadstead` directory for this `ctl` binary.
fn folder(program: &Path) -> Option<PathBuf> {
    let prefix = program.parent()?.parent()?;
    Some(prefix.join("lib/roadstead"))
}

fn missing() -> Error {
    Error::InvalidInput(
        "this ctl was installed without the demo's sample service and load client: install the Roadstead package (built by `make \
         package`), or run `make demo` in a checkout"
            .to_owned(),
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_folder_stands_beside_the_one_of_the_program() {
        assert_eq!(
            folder(Path::new("/usr/bin/ctl")),
            Some("/usr/lib/roadstead".into())
        );
        assert_eq!(folder(Path::new("ctl")), None);
    }
}

//! Runs the scripts of `e2e/console`, which drive Chromium.

use std::path::Path;

use anyhow::{Context as _, ensure};
use tokio::process::Command;

use crate::binaries;

/// Runs a script against the server at `socket`. The script's home directory is created next to the socket.
///
/// # Errors
/// Fails if the script fails.
pub async fn run(script: &str, socket: &Path, arguments: &[&str]) -> anyhow::Result<()> {
    let home = socket.with_file_name("browser");
    std::fs::create_dir_all(&home)?;
    let programs = binaries::ctl().with_file_name("");
    let status = Command::new("node")
        .arg(format!(
            "{}/e2e/console/{script}.mjs",
            env!("CARGO_MANIFEST_DIR")
        ))
        .args(arguments)
        .current_dir(&home)
        .env("HOME", &home)
        .env(
            "PATH",
            format!("{}:{}", programs.display(), std::env::var("PATH")?),
        )
        .env("ROADSTEAD_ENDPOINT", format!("unix:{}", socket.display()))
        .env_remove("ROADSTEAD_CONTEXT")
        .kill_on_drop(true)
        .status()
        .await
        .context("cannot run node; `tests/setup.sh extended` installs it")?;
    ensure!(status.success(), "{script}.mjs: {status}");
    Ok(())
}

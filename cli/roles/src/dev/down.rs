//! `ctl dev down`: removes everything that `ctl dev` created.

use std::path::Path;

use anyhow::Context as _;
use roadstead_base::error::Error;
use roadstead_base::{config, logging, output};

use super::agent_dir;
use crate::{agent, data_dir};

/// Stops the process that owns the data directory, then removes containers, networks, any managed containerd and the
/// directory itself.
///
/// # Errors
/// Fails if the directory does not belong to `ctl dev`, the process does not exit, or a removal fails.
pub(super) fn run(data_dir: &Path) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    if !data_dir.exists() {
        return output::write_line(&format!(
            "{} does not exist: nothing to remove",
            data_dir.display()
        ));
    }
    let record = agent::record_path(&agent_dir(data_dir));
    if !record.exists() {
        return Err(Error::InvalidInput(format!(
            "{} is not a `ctl dev` data directory: {} is missing",
            data_dir.display(),
            record.display()
        )));
    }
    let claim = data_dir::take_over(data_dir).map_err(anyhow::Error::from)?;
    let mut settings: agent::Settings = config::read_file(&record)?;
    settings.data_dir = Some(agent_dir(data_dir));
    agent::erase(&settings.resolve()?)?;
    std::fs::remove_dir_all(data_dir)
        .with_context(|| format!("cannot remove {}", data_dir.display()))?;
    drop(claim);
    output::write_line(&format!(
        "removed {} and everything that ran from it",
        data_dir.display()
    ))
}

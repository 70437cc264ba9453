//! GPUs, as the host's Container Device Interface (CDI) specifications describe them.
//!
//! `cdi` reads the files, `inventory` finds the distinct GPUs in them, and `edits` adds a GPU to a container. The control plane
//! assigns GPUs to tasks. Each launch reads the files again, because a driver upgrade changes the paths in them.

mod cdi;
mod edits;
mod inventory;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use tokio::task::JoinError;
use tracing::{info, warn};

use crate::runtime::{Cause, Launch};
use edits::Edits;
use inventory::Inventory;

/// At boot, the driver and its specification can appear after the agent has started.
const SCAN_INTERVAL: Duration = Duration::from_secs(10);

/// Tracks the GPUs that the agent registers.
#[derive(Debug, Default)]
pub(crate) struct Monitor {
    directories: Vec<PathBuf>,
    scanned_at: Option<Instant>,
    ids: Vec<String>,
    /// From the last scan, so that each is logged once.
    problems: Vec<String>,
}

impl Monitor {
    pub(crate) fn new(directories: Vec<PathBuf>) -> Self {
        Self {
            directories,
            ..Self::default()
        }
    }

    pub(crate) fn ids(&self) -> &[String] {
        &self.ids
    }

    /// Scans the directories if a scan is due, and returns whether the GPUs have changed.
    pub(crate) async fn refresh(&mut self) -> bool {
        if self
            .scanned_at
            .is_some_and(|at| at.elapsed() < SCAN_INTERVAL)
        {
            return false;
        }
        self.scanned_at = Some(Instant::now());
        let Ok(inventory) = scan(&self.directories).await else {
            return false;
        };
        for problem in inventory
            .problems
            .iter()
            .filter(|problem| !self.problems.contains(problem))
        {
            warn!(problem, "skipped a CDI specification or device");
        }
        let ids = inventory.ids();
        let has_changed = ids != self.ids;
        if has_changed {
            info!(?ids, "the host's GPUs have changed");
        }
        (self.ids, self.problems) = (ids, inventory.problems);
        has_changed
    }
}

/// Returns the edits that give a container its GPUs.
pub(crate) async fn edits_for(
    directories: &[PathBuf],
    launch: &Launch,
) -> Result<Vec<Edits>, Cause> {
    let ids: Vec<_> = launch
        .task
        .gpus
        .iter()
        .filter(|(_, container)| *container == launch.container.name())
        .map(|(id, _)| id.as_str())
        .collect();
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    Ok(scan(directories).await?.edits(&ids)?)
}

async fn scan(directories: &[PathBuf]) -> Result<Inventory, JoinError> {
    let directories = directories.to_vec();
    roadstead_client::spawn_blocking(move || Inventory::scan(&directories)).await
}

#[cfg(test)]
mod tests;

//! Recovery from permanent quorum loss: makes this server the only member, using the state on its own disk.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use roadstead_client::Endpoint;
use roadstead_core::Command;
use roadstead_core::state::registry::Location;

use crate::convert::seconds;
use crate::raft::offline::{self, OfflineState};
use crate::{clock, sealing};

/// The on-disk state that a recovery starts from.
#[derive(Debug)]
pub struct Recovery {
    data_dir: PathBuf,
    id: u64,
    stored: OfflineState,
}

impl Recovery {
    /// Reads the data directory of a stopped server without modifying it.
    ///
    /// # Errors
    /// Fails if the directory cannot be read or contains no control plane.
    pub fn read(data_dir: &Path, id: u64) -> io::Result<Self> {
        let stored = offline::read(data_dir).map_err(io::Error::other)?;
        if stored.state.authority().is_none() {
            return Err(io::Error::other(
                "its log is empty; recover another server, or restore a backup",
            ));
        }
        Ok(Self {
            data_dir: data_dir.to_owned(),
            id,
            stored,
        })
    }

    /// Returns the other members with their endpoints.
    #[must_use]
    pub fn others(&self) -> BTreeMap<u64, String> {
        let mut others = self.stored.members.clone();
        others.remove(&self.id);
        others
    }

    /// Returns the index of the last entry, and when the last write was made, in seconds since the epoch.
    #[must_use]
    pub fn end(&self) -> (u64, Option<f64>) {
        (self.stored.index, self.stored.written_at.map(seconds))
    }

    /// Counts the image blobs stored only on the other servers.
    #[must_use]
    pub fn missing_blobs(&self) -> usize {
        let blobs = self.stored.state.registry.blobs.values();
        let needed = blobs.filter(|blob| blob.references > 0 && !blob.is_in_bucket());
        needed
            .filter(|blob| !blob.copies.contains(&Location::Server(self.id)))
            .count()
    }

    /// Returns whether the sealing key is missing from this server.
    ///
    /// # Errors
    /// Fails if the local keys cannot be read.
    pub fn lacks_sealing_key(&self) -> io::Result<bool> {
        match &self.stored.state.sealing_key {
            Some(fingerprint) => Ok(sealing::Store::new(&self.data_dir)
                .give(fingerprint)?
                .is_none()),
            None => Ok(false),
        }
    }

    /// Performs the recovery, and returns the directory that holds a copy of the original log and snapshot.
    ///
    /// # Errors
    /// Fails if the data directory cannot be written, leaving the server unchanged.
    pub fn carry_out(mut self, endpoint: &Endpoint, grace: Duration) -> io::Result<PathBuf> {
        let at = clock::now();
        let before = self.data_dir.join(format!("before-recovery-{}", at.0));
        fs::create_dir(&before)?;
        for name in offline::FILES
            .into_iter()
            .filter(|name| self.data_dir.join(name).exists())
        {
            fs::copy(self.data_dir.join(name), before.join(name))?;
        }
        let lost_servers = self.others().into_keys().collect();
        self.stored
            .state
            .apply(Command::BeginRestore {
                lost_servers,
                grace,
                checks_copies: true,
                at,
            })
            .map_err(io::Error::other)?;
        offline::replace(&self.data_dir, &self.stored, self.id, endpoint)
            .map_err(io::Error::other)?;
        Ok(before)
    }
}

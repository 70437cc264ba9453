//! Makes a server whose majority is gone for good the only member, with all that its own disk knows.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use roadstead_client::Endpoint;
use roadstead_core::Command;
use roadstead_core::state::registry::Location;

use crate::convert::seconds;
use crate::raft::offline::{self, Stored};
use crate::{clock, sealing};

/// What a recovery would go on from.
#[derive(Debug)]
pub struct Recovery {
    data_dir: PathBuf,
    id: u64,
    stored: Stored,
}

impl Recovery {
    /// Reads the data directory of a server that does not run, and changes nothing.
    ///
    /// # Errors
    /// Fails when it cannot be read, or has no control plane.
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

    /// Returns how many blobs of images only the other servers have.
    #[must_use]
    pub fn missing_blobs(&self) -> usize {
        let blobs = self.stored.state.registry.blobs.values();
        let needed = blobs.filter(|blob| blob.references > 0 && !blob.is_in_bucket());
        needed
            .filter(|blob| !blob.copies.contains(&Location::Server(self.id)))
            .count()
    }

    /// Returns whether only the other servers have the key to secrets.
    ///
    /// # Errors
    /// Fails when the keys here cannot be read.
    pub fn lacks_sealing_key(&self) -> io::Result<bool> {
        match &self.stored.state.sealing_key {
            Some(fingerprint) => Ok(sealing::Store::new(&self.data_dir)
                .give(fingerprint)?
                .is_none()),
            None => Ok(false),
        }
    }

    /// Recovers, and returns the folder that keeps log and snapshot as they were.
    ///
    /// # Errors
    /// Fails when the data directory cannot be written; the server is then as it was.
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

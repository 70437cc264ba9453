//! What a server's settings mean for openraft.

use openraft::SnapshotPolicy;

use super::RaftError;
use crate::Config;

/// Entries kept behind a snapshot, so that a member that was away briefly needs no snapshot.
const ENTRIES_TO_KEEP: u64 = 1_000;

pub(super) fn of(config: &Config) -> Result<openraft::Config, RaftError> {
    let election = u64::try_from(config.election_timeout.as_millis()).unwrap_or(u64::MAX / 4);
    let settings = openraft::Config {
        cluster_name: "roadstead".to_owned(),
        // `Elections` decides. What is left of these is the lease: for so long after a leader's word a vote is refused.
        enable_elect: false,
        election_timeout_min: (election / 2).max(2),
        election_timeout_max: (election * 3 / 4).max(3),
        heartbeat_interval: (election / 4).max(1),
        // The answer to the last part of a snapshot comes when all of it is stored and decoded.
        install_snapshot_timeout: 60_000,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_after),
        max_in_snapshot_log_to_keep: ENTRIES_TO_KEEP,
        ..openraft::Config::default()
    };
    settings
        .validate()
        .map_err(|error| RaftError::Start(error.into()))
}

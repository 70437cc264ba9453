//! Builds openraft's configuration from the server's.

use openraft::SnapshotPolicy;

use super::RaftError;
use crate::Config;

/// Entries kept behind a snapshot, so that a member that was away briefly needs no snapshot.
const ENTRIES_TO_KEEP: u64 = 1_000;

pub(super) fn of(config: &Config) -> Result<openraft::Config, RaftError> {
    let election = u64::try_from(config.election_timeout.as_millis()).unwrap_or(u64::MAX / 4);
    let settings = openraft::Config {
        cluster_name: "roadstead".to_owned(),
        // `Elections` starts elections. These timeouts only set the leader lease: how long votes are denied after a
        // message from the leader.
        enable_elect: false,
        election_timeout_min: (election / 2).max(2),
        election_timeout_max: (election * 3 / 4).max(3),
        heartbeat_interval: (election / 4).max(1),
        // The response to a snapshot's last chunk is only sent after the whole snapshot is stored and decoded.
        install_snapshot_timeout: 60_000,
        snapshot_policy: SnapshotPolicy::LogsSinceLast(config.snapshot_after),
        max_in_snapshot_log_to_keep: ENTRIES_TO_KEEP,
        ..openraft::Config::default()
    };
    settings
        .validate()
        .map_err(|error| RaftError::Start(error.into()))
}

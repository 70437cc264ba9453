//! Backup and disaster recovery: restoring from a backup, or from a server's own log after quorum is lost. A backup
//! contains:
//!
//! ```text
//! manifest               JSON: format, time, raft position and server addresses
//! state                  the state in snapshot format, including the certificate authority
//! sealing/FINGERPRINT    the keys that seal secrets
//! settings               JSON: the settings of the server that wrote the backup
//! logs/NUMBER            container log lines, each part labeled with its stream
//! registry/BLOB          layers and manifests
//! volumes/CLUSTER/NAME   tar archives
//! ```
//!
//! `schedule` writes a user's automatic backups, and `recovery_key` those that every cluster has. `restore` and `recover` build a data
//! directory, and `resume` reconnects the hosts.

mod adoption;
mod coverage;
mod images;
mod original;
mod recover;
pub(crate) mod recovery_key;
mod restore;
pub(crate) mod resume;
pub(crate) mod schedule;
mod volumes;

use std::sync::Arc;

use futures_util::stream::TryStreamExt as _;
use prost::Message as _;
use roadstead_core::format::FORMAT;
use roadstead_core::id::{ClusterName, VolumeId};
use roadstead_core::state::encoding;
use roadstead_core::state::registry::Location;
use roadstead_core::{ClusterState, Timestamp};
use roadstead_logs::store::EVERY_NAME;
use roadstead_proto::console::{BackupGaps, BackupPart, CreateBackupRequest};
use roadstead_proto::raft::LogCopy;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;
use tonic::Status;
use tracing::warn;

use crate::container_logs::ContainerLogs;
use crate::error::ApiError;
use crate::leader::LeaderTerms;
use crate::registry::{Registry, blocking};
use crate::sealing::Sealing;
use crate::store::Store;
use crate::{Config, clock};
pub use images::{NamedImage, named_images};
pub use original::Original;
pub use recover::Recovery;
pub use recovery_key::{RECIPIENT_FILE, store_part};
pub use restore::{Contents, Restored, inspect, original, restore, verify};

/// A data directory with this file is a [rehearsal](Config::is_rehearsal).
pub const REHEARSAL_MARKER: &str = "is-a-rehearsal";
/// A restore moves the control plane that it replaces to a subdirectory whose name starts with this.
pub const REPLACED_PREFIX: &str = "before-restore-";

/// Maximum bytes per message.
const PIECE: usize = 1 << 20;
const QUEUE: usize = 2;
/// Keeps a list of uncovered images below gRPC's message limit.
const NAMES_PER_PART: usize = 2000;

/// The first part of a backup. New fields need a default.
#[derive(Debug, Serialize, Deserialize)]
struct Manifest {
    format: u32,
    created_at: Timestamp,
    /// The raft position of the backup. A restored log continues after it.
    term: u64,
    index: u64,
    /// The members' endpoints. Empty before format 14.
    #[serde(default)]
    servers: Vec<String>,
}

/// The parts of a server that a backup is read from.
#[derive(Debug, Clone)]
pub(crate) struct Sources {
    pub(crate) store: Store,
    pub(crate) config: Arc<Config>,
    pub(crate) sealing: Arc<Sealing>,
    pub(crate) leader_terms: LeaderTerms,
    pub(crate) logs: Arc<ContainerLogs>,
    pub(crate) registry: Arc<Registry>,
}

/// Starts a backup. It is complete if the stream of parts ends without an error.
pub(crate) async fn parts(
    sources: &Sources,
    wanted: CreateBackupRequest,
    left_out: Vec<VolumeId>,
) -> Result<mpsc::Receiver<Result<BackupPart, Status>>, Status> {
    let (state, sources) = (sources.store.read().await?, sources.clone());
    let (sender, parts) = mpsc::channel(QUEUE);
    roadstead_client::spawn(async move {
        let to = Parts(sender);
        if let Err(status) = Box::pin(send_all(&sources, state, wanted, &left_out, &to)).await {
            // The caller may have disconnected.
            drop(to.0.send(Err(status)).await);
        }
    });
    Ok(parts)
}

struct Parts(mpsc::Sender<Result<BackupPart, Status>>);

impl Parts {
    async fn send(&self, name: &str, data: &[u8]) -> Result<(), Status> {
        for piece in data.chunks(PIECE) {
            self.push(name, piece.to_vec(), Vec::new()).await?;
        }
        Ok(())
    }

    /// Sends warnings about data that the just-sent part `name` does not preserve.
    async fn warn(&self, name: &str, warnings: Vec<String>) -> Result<(), Status> {
        if warnings.is_empty() {
            return Ok(());
        }
        self.push(name, Vec::new(), warnings).await
    }

    async fn push(&self, name: &str, data: Vec<u8>, warnings: Vec<String>) -> Result<(), Status> {
        let part = BackupPart {
            name: Some(name.to_owned()),
            data: Some(data),
            warnings,
            not_covered: None,
        };
        self.send_part(part).await
    }

    /// These parts have no data, so a client that does not know them writes nothing.
    async fn report(&self, mut gaps: BackupGaps) -> Result<(), Status> {
        let images = std::mem::take(&mut gaps.images);
        let mut pages = vec![gaps];
        pages.extend(images.chunks(NAMES_PER_PART).map(|names| BackupGaps {
            images: names.to_vec(),
            ..BackupGaps::default()
        }));
        for page in pages {
            let part = BackupPart {
                not_covered: Some(page),
                ..BackupPart::default()
            };
            self.send_part(part).await?;
        }
        Ok(())
    }

    async fn send_part(&self, part: BackupPart) -> Result<(), Status> {
        let sent = self.0.send(Ok(part)).await;
        sent.map_err(|_| Status::cancelled("the receiver stopped reading the backup"))
    }
}

async fn send_all(
    sources: &Sources,
    state: Arc<ClusterState>,
    wanted: CreateBackupRequest,
    left_out: &[VolumeId],
    to: &Parts,
) -> Result<(), Status> {
    let failed = |error: &dyn std::fmt::Display| {
        Status::internal(format!("the backup cannot be made: {error}"))
    };
    let (term, index) = sources.store.node.progress();
    let members = sources.store.node.members().into_iter();
    let manifest = Manifest {
        format: FORMAT,
        created_at: clock::now(),
        term,
        index,
        servers: members.map(|member| member.endpoint).collect(),
    };
    to.send(
        "manifest",
        &serde_json::to_vec(&manifest).map_err(|error| failed(&error))?,
    )
    .await?;
    let whole = Arc::clone(&state);
    let encoded = blocking(move || encoding::encode_state(&whole)).await?;
    to.send("state", &encoded.map_err(|error| failed(&error))?)
        .await?;
    if let Some(fingerprint) = &state.sealing_key {
        to.send(
            &format!("sealing/{fingerprint}"),
            &sources.sealing.export(fingerprint).await?,
        )
        .await?;
    }
    if let Some(settings) = &sources.config.saved_settings {
        let encoded = serde_json::to_vec(settings).map_err(|error| failed(&error))?;
        to.send("settings", &encoded).await?;
    }
    if wanted.logs() {
        send_logs(sources, &state, to).await?;
    }
    let servers = server_locations(sources);
    let blobs = state.registry.blobs.iter().filter(|_| wanted.registry());
    // A bucket outlives the servers.
    for (digest, blob) in blobs.filter(|(_, blob)| blob.references > 0 && !blob.is_in_bucket()) {
        // The blob was lost with its servers. Back up the rest; the summary counts the missing blobs.
        if !servers.iter().any(|server| blob.copies.contains(server)) {
            warn!(%digest, "the backup lacks a blob that no server has");
            continue;
        }
        let name = format!("registry/{}", blob.id(digest));
        let mut chunks = sources.registry.read(digest, blob, 0..blob.size);
        while let Some(chunk) = chunks.try_next().await.map_err(|error| failed(&error))? {
            to.send(&name, &chunk).await?;
        }
    }
    for volume in state.volumes.keys() {
        if wanted.volumes() && !left_out.contains(volume) {
            volumes::send(&sources.config.socket, volume, to).await?;
        }
    }
    let gaps = expected_gaps(state, servers, wanted, left_out.to_vec()).await?;
    to.report(gaps).await
}

pub(crate) fn server_locations(sources: &Sources) -> Vec<Location> {
    let members = sources.store.node.members().into_iter();
    members.map(|member| Location::Server(member.id)).collect()
}

/// Returns the data that a backup with these options does not cover.
pub(crate) async fn expected_gaps(
    state: Arc<ClusterState>,
    servers: Vec<Location>,
    wanted: CreateBackupRequest,
    left_out: Vec<VolumeId>,
) -> Result<BackupGaps, ApiError> {
    blocking(move || {
        coverage::gaps(
            &state,
            |volume| wanted.volumes() && !left_out.contains(volume),
            |_, blob| {
                wanted.registry() && servers.iter().any(|server| blob.copies.contains(server))
            },
        )
    })
    .await
}

async fn send_logs(sources: &Sources, state: &ClusterState, to: &Parts) -> Result<(), Status> {
    let mut number = 0;
    // Streams that clients have created belong to no cluster.
    for cluster in state.clusters.keys().chain([&ClusterName::new("")]) {
        for stream in sources.logs.list(state, cluster, EVERY_NAME).await? {
            let mut from = 0;
            while let Some(part) = sources
                .logs
                .read(&stream.task, &stream.container, from)
                .await?
            {
                from = part.begin + part.lines.len() as u64;
                let copy = LogCopy {
                    stream: Some(crate::container_logs::stream::to_proto(stream.clone())),
                    begin: part.begin,
                    lines: part.lines,
                };
                number += 1;
                to.send(&format!("logs/{number}"), &copy.encode_to_vec())
                    .await?;
            }
        }
    }
    Ok(())
}

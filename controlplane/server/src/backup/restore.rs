//! Verifies a backup, or restores it into a new data directory.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read, Write as _};
use std::path::Path;
use std::time::Duration;

use prost::Message as _;
use roadstead_backup::Key;
use roadstead_client::Endpoint;
use roadstead_core::format::FORMAT;
use roadstead_core::state::encoding;
use roadstead_core::state::join::Server;
use roadstead_core::state::registry::BlobId;
use roadstead_core::{ClusterState, Command};
use roadstead_logs::{LogStore, Part};
use roadstead_proto::console::BackupGaps;
use roadstead_proto::raft::LogCopy;
use roadstead_store::blobs::Disk;
use serde::Serialize;

use super::{Manifest, NamedImage, Original, coverage, named_images, volumes};
use crate::config::SavedSettings;
use crate::convert::seconds;
use crate::raft::offline::{self, OfflineState};
use crate::{clock, container_logs, id, sealing};

/// A summary of a backup's contents.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    /// Seconds since the epoch.
    pub created_at: f64,
    pub control_plane_id: String,
    pub clusters: usize,
    pub services: usize,
    pub secrets: usize,
    pub log_bytes: u64,
    pub blobs: usize,
    /// Blobs of images that are neither in the backup nor in a bucket.
    pub missing_blobs: usize,
    /// `CLUSTER/NAME`
    pub volumes: BTreeSet<String>,
    /// The names of the images whose blobs are all in the backup.
    pub images: BTreeSet<String>,
    pub not_covered: BackupGaps,
    pub has_settings: bool,
    /// Never printed, because settings can contain passwords.
    #[serde(skip)]
    pub settings: Option<SavedSettings>,
    /// IDs of the tasks that had not stopped.
    #[serde(skip)]
    pub tasks: BTreeSet<String>,
}

/// The result of restoring a backup into a data directory.
#[derive(Debug)]
pub struct Restored {
    pub contents: Contents,
    /// The server's member ID.
    pub id: u64,
}

/// Reads a whole backup without writing anything.
///
/// # Errors
/// Fails if the backup cannot be decrypted or is not restorable.
pub fn verify(file: impl Read, key: &Key) -> io::Result<Contents> {
    unpack(file, key, None).map(|(contents, _)| contents)
}

/// Verifies a backup, and also returns its state.
///
/// # Errors
/// Fails as [`verify`] does.
pub fn inspect(file: impl Read, key: &Key) -> io::Result<(Contents, Box<ClusterState>)> {
    unpack(file, key, None).map(|(contents, stored)| (contents, Box::new(stored.state)))
}

/// Reads the start of a backup, and returns the servers that it came from.
///
/// # Errors
/// Fails if the backup cannot be decrypted or has no state.
pub fn original(file: impl Read, key: &Key) -> io::Result<Original> {
    let mut unpacking = Unpacking::default();
    let outcome = roadstead_backup::read(file, key, |name, data| {
        unpacking.take(name, data)?;
        match unpacking.state {
            // Only an error ends the reading, and the rest can have many gigabytes.
            Some(_) => Err(io::ErrorKind::Other.into()),
            None => Ok(()),
        }
    });
    if unpacking.state.is_none() {
        outcome?;
        unpacking.end_entry()?;
    }

    let (Some(manifest), Some(state)) = (unpacking.manifest, unpacking.state) else {
        return Err(io::Error::other("it contains no control plane state"));
    };
    Original::new(&state, manifest.servers)
}

/// Restores a backup into an empty data directory, as a single-server control plane at `endpoint`.
///
/// # Errors
/// Fails as [`verify`] does, or if the directory cannot be written.
pub fn restore(
    file: impl Read,
    key: &Key,
    data_dir: &Path,
    endpoint: &Endpoint,
    grace: Duration,
) -> io::Result<Restored> {
    let (contents, mut stored) = unpack(file, key, Some(data_dir))?;
    let (state, at) = (&mut stored.state, clock::now());
    // Server 1 founded the control plane, so it has no admission record.
    let lost_servers = Vec::from_iter(state.servers.keys().copied().chain([1]));
    let id = if endpoint.host().is_some() {
        let admission = id::hex32();
        let server = Server {
            endpoint: endpoint.to_string(),
            admission: admission.clone(),
            admitted_at: at,
            dismissed: false,
        };
        state
            .apply(Command::AdmitServer { server, above: 1 })
            .map_err(io::Error::other)?;
        state.admitted(&admission).expect("it was just admitted")
    } else {
        1
    };
    state
        .apply(Command::BeginRestore {
            lost_servers,
            grace,
            checks_copies: true,
            at,
        })
        .map_err(io::Error::other)?;

    // No agent ever connects to a rehearsal, and it runs no loop that would notice.
    if data_dir.join(super::REHEARSAL_MARKER).exists() {
        let hosts = state
            .container_instances
            .values()
            .filter(|host| host.agent_connected);
        for id in Vec::from_iter(hosts.map(|host| host.id.clone())) {
            state
                .apply(Command::SetAgentConnected {
                    id,
                    connected: false,
                    at,
                })
                .map_err(io::Error::other)?;
        }
    }

    offline::replace(data_dir, &stored, id, endpoint).map_err(io::Error::other)?;
    Ok(Restored { contents, id })
}

fn unpack(
    file: impl Read,
    key: &Key,
    data_dir: Option<&Path>,
) -> io::Result<(Contents, OfflineState)> {
    let mut unpacking = Unpacking {
        data_dir,
        logs: data_dir
            .map(|directory| LogStore::open(directory.join(container_logs::FOLDER), u64::MAX))
            .transpose()?,
        ..Unpacking::default()
    };
    roadstead_backup::read(file, key, |name, data| unpacking.take(name, data))?;
    unpacking.end_entry()?;
    let Unpacking {
        manifest,
        state,
        mut contents,
        mut blobs,
        sealing_key,
        ..
    } = unpacking;
    let (Some(manifest), Some(state)) = (manifest, state) else {
        return Err(io::Error::other("it contains no control plane state"));
    };
    if state.sealing_key != sealing_key {
        return Err(io::Error::other("it lacks the key to its secrets"));
    }
    let needed = state
        .registry
        .blobs
        .iter()
        .filter(|(_, blob)| blob.references > 0 && !blob.is_in_bucket());
    let mut missing = Vec::from_iter(needed.map(|(digest, blob)| (blob.id(digest), blob.size)));
    missing.retain(|(blob, _)| !blobs.contains(blob));
    contents.blobs = blobs.len();
    if let Some(directory) = data_dir {
        blobs.extend(take_surviving(directory, &mut missing)?);
    }
    contents.missing_blobs = missing.len();
    let mut digests = BTreeSet::from_iter(blobs.into_iter().map(|blob| blob.digest));
    // An empty blob has no entry.
    let empty = state
        .registry
        .blobs
        .iter()
        .filter(|(_, blob)| blob.size == 0);
    digests.extend(empty.map(|(digest, _)| digest.clone()));
    let mut images = named_images(&state.registry);
    images.retain(|image| image.blobs().all(|digest| digests.contains(digest)));
    contents.images = images.iter().map(NamedImage::name).collect();
    contents.not_covered = coverage::gaps(
        &state,
        |volume| contents.volumes.contains(&volumes::name(volume)),
        |digest, _| digests.contains(digest),
    );
    contents.created_at = seconds(manifest.created_at);
    contents
        .control_plane_id
        .clone_from(&state.identity.control_plane_id);
    contents.clusters = state
        .clusters
        .keys()
        .filter(|name| state.active_cluster(name).is_ok())
        .count();
    (contents.services, contents.secrets) = (state.active_services().count(), state.secrets.len());
    contents.tasks = state
        .tasks
        .values()
        .filter(|task| !task.stopped())
        .map(|task| task.id.to_string())
        .collect();
    Ok((
        contents,
        OfflineState {
            state,
            term: manifest.term,
            index: manifest.index,
            ..OfflineState::default()
        },
    ))
}

/// Links the missing blobs that a replaced control plane has left on this disk, and takes them from the list.
///
/// Each blob comes with its size, because an interrupted restore can leave a part of one.
fn take_surviving(directory: &Path, missing: &mut Vec<(BlobId, u64)>) -> io::Result<Vec<BlobId>> {
    let path =
        |root: &Path, blob: &BlobId| Disk::new(&root.join("registry")).path(&blob.to_string());

    let mut taken = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if !entry
            .file_name()
            .to_string_lossy()
            .starts_with(super::REPLACED_PREFIX)
        {
            continue;
        }
        let is_whole = |(blob, size): &mut (BlobId, u64)| {
            fs::metadata(path(&entry.path(), blob)).is_ok_and(|file| file.len() == *size)
        };
        for (blob, _) in missing.extract_if(.., is_whole) {
            let link = path(directory, &blob);
            link.parent().map(fs::create_dir_all).transpose()?;
            fs::hard_link(path(&entry.path(), &blob), link)?;
            taken.push(blob);
        }
    }
    Ok(taken)
}

#[derive(Default)]
struct Unpacking<'a> {
    data_dir: Option<&'a Path>,
    logs: Option<LogStore>,
    /// The entry being read. A blob is written to its file; other retained entries are buffered in `data`.
    name: String,
    data: Vec<u8>,
    blob: Option<File>,
    manifest: Option<Manifest>,
    state: Option<ClusterState>,
    sealing_key: Option<String>,
    blobs: BTreeSet<BlobId>,
    contents: Contents,
}

impl Unpacking<'_> {
    fn take(&mut self, name: &str, data: &[u8]) -> io::Result<()> {
        if name != self.name {
            self.end_entry()?;
            name.clone_into(&mut self.name);
            self.begin_entry()?;
        }
        match (&mut self.blob, name.split('/').next()) {
            (Some(file), _) => file.write_all(data)?,
            (None, Some("manifest" | "state" | "sealing" | "settings" | "logs")) => {
                self.data.extend_from_slice(data);
            }
            (None, _) => {}
        }
        Ok(())
    }

    fn begin_entry(&mut self) -> io::Result<()> {
        match self.name.split_once('/') {
            Some(("volumes", volume)) => drop(self.contents.volumes.insert(volume.to_owned())),
            Some(("registry", name)) => {
                let blob = BlobId::parse(name)
                    .ok_or_else(|| io::Error::other(format!("{name:.100} is no blob")))?;
                if let Some(directory) = self.data_dir {
                    // The registry finds the file, and checks its digest at each read.
                    let path = Disk::new(&directory.join("registry")).path(&blob.to_string());
                    path.parent().map(fs::create_dir_all).transpose()?;
                    self.blob = Some(File::create(path)?);
                }
                self.blobs.insert(blob);
            }
            _ => {}
        }
        Ok(())
    }

    fn end_entry(&mut self) -> io::Result<()> {
        self.blob.take().map(|file| file.sync_all()).transpose()?;
        let data = std::mem::take(&mut self.data);
        match self.name.split('/').next() {
            Some("manifest") => {
                let manifest: Manifest = serde_json::from_slice(&data)?;
                if manifest.format > FORMAT {
                    let text = format!(
                        "it has format {}, and this ctl reads up to {FORMAT}; use a newer one",
                        manifest.format
                    );
                    return Err(io::Error::other(text));
                }
                self.manifest = Some(manifest);
            }
            Some("state") => {
                let state = encoding::decode_state(&data).map_err(io::Error::other)?;
                self.state.insert(state).rebuild_indices();
            }
            Some("sealing") => {
                self.sealing_key = Some(sealing::fingerprint(&data).map_err(io::Error::other)?);
                self.data_dir
                    .map(|directory| sealing::Store::new(directory).take(&data))
                    .transpose()?;
            }
            Some("settings") => {
                self.contents.settings = Some(serde_json::from_slice(&data)?);
                self.contents.has_settings = true;
            }
            Some("logs") => {
                let LogCopy {
                    stream,
                    begin,
                    lines,
                } = LogCopy::decode(data.as_slice())?;
                self.contents.log_bytes += lines.len() as u64;
                if let Some((logs, stream)) = self.logs.as_ref().zip(stream) {
                    let (stream, now) =
                        (container_logs::stream::from_proto(stream), clock::now().0);
                    logs.append(&stream, &Part { begin, lines }, now)?;
                    logs.compress(Some(&stream.key()), now)?;
                }
            }
            _ => {}
        }
        Ok(())
    }
}

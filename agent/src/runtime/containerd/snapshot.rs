//! Snapshots: the layers of images, and the writable layer of each container.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use containerd_client::services::v1::ApplyRequest;
use containerd_client::services::v1::diff_client::DiffClient;
use containerd_client::services::v1::snapshots::snapshots_client::SnapshotsClient;
use containerd_client::services::v1::snapshots::{
    CommitSnapshotRequest, MountsRequest, PrepareSnapshotRequest, RemoveSnapshotRequest,
    StatSnapshotRequest,
};
use containerd_client::types::Mount;
use nix::unistd::syncfs;
use oci_spec::image::Descriptor;
use tonic::{Code, Request};
use tracing::debug;

use super::client::{Client, ContainerdError, Lease, Tolerate, answer, optional};
use super::image::{ImageError, to_containerd};

pub(super) const SNAPSHOTTER: &str = "overlayfs";

/// A layer may be large, and the disk slow.
const APPLY_DEADLINE: Duration = Duration::from_secs(3600);
const SYNC_PAUSE: Duration = Duration::from_millis(500);

impl Client {
    pub(super) async fn has_snapshot(&self, name: &str) -> Result<bool, ContainerdError> {
        let request = StatSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: name.to_owned(),
        };
        let stat = SnapshotsClient::new(self.channel())
            .stat(self.request(request))
            .await;
        Ok(optional(stat)?.is_some())
    }

    /// Prepares a container's writable layer on top of its image, and returns its mounts.
    ///
    /// The container's record already references the snapshot, which protects it from garbage collection.
    pub(super) async fn prepare_rootfs(
        &self,
        key: &str,
        parent: &str,
    ) -> Result<Vec<Mount>, ContainerdError> {
        self.prepare(self.request(preparation(key, parent))).await
    }

    /// Prepares a layer on top of an image that lasts as long as the lease, to look at the image's files.
    pub(super) async fn prepare_temporary(
        &self,
        lease: &Lease,
        parent: &str,
    ) -> Result<Vec<Mount>, ContainerdError> {
        let key = format!("inspect-{:016x}", rand::random::<u64>());
        self.prepare(Self::leased(self.request(preparation(&key, parent)), lease))
            .await
    }

    /// Returns the mounts of a container's existing writable layer.
    pub(super) async fn rootfs(&self, key: &str) -> Result<Vec<Mount>, ContainerdError> {
        let request = MountsRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: key.to_owned(),
        };
        let mut snapshots = SnapshotsClient::new(self.channel());
        Ok(answer(snapshots.mounts(self.request(request)).await)?.mounts)
    }

    pub(super) async fn remove_snapshot(&self, key: &str) -> Result<(), ContainerdError> {
        let request = RemoveSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            key: key.to_owned(),
        };
        SnapshotsClient::new(self.channel())
            .remove(self.request(request))
            .await
            .unless(Code::NotFound)
    }

    /// Unpacks one layer onto its parent, unless that has been done. `name` is its chain id.
    pub(super) async fn unpack_layer(
        &self,
        lease: &Lease,
        layer: &Descriptor,
        diff_id: &str,
        parent: &str,
        name: &str,
    ) -> Result<(), ImageError> {
        if self.has_snapshot(name).await? {
            return Ok(());
        }
        let key = format!("unpack-{:016x}-{name}", rand::random::<u64>());
        let prepared = Self::leased(self.request(preparation(&key, parent)), lease);
        let mounts = self.prepare(prepared).await?;
        let directory = layers(&mounts).into_iter().next().unwrap_or_default();
        let unpacked = async {
            let began = Instant::now();
            tokio::select! {
                applied = self.apply(layer, diff_id, mounts) => applied?,
                error = keep_syncing(&directory) => return Err(error),
            }
            let extraction = began.elapsed();
            sync(directory).await?;
            let (size, total) = (layer.size(), began.elapsed());
            debug!(diff_id, size, ?extraction, ?total, "unpacked a layer");
            Ok(())
        };
        if let Err(error) = unpacked.await {
            self.remove_snapshot(&key).await?;
            return Err(error);
        }
        let commit = CommitSnapshotRequest {
            snapshotter: SNAPSHOTTER.to_owned(),
            name: name.to_owned(),
            key: key.clone(),
            ..CommitSnapshotRequest::default()
        };
        let commit = Self::leased(self.request(commit), lease);
        match answer(SnapshotsClient::new(self.channel()).commit(commit).await) {
            // A concurrent pull committed the same layer first.
            Err(error) if error.is(Code::AlreadyExists) => Ok(self.remove_snapshot(&key).await?),
            other => Ok(other.map(drop)?),
        }
    }

    async fn apply(
        &self,
        layer: &Descriptor,
        diff_id: &str,
        mounts: Vec<Mount>,
    ) -> Result<(), ImageError> {
        let request = ApplyRequest {
            diff: Some(to_containerd(layer)),
            mounts,
            ..ApplyRequest::default()
        };
        let request = self.long(request, APPLY_DEADLINE);
        let applied = answer(DiffClient::new(self.channel()).apply(request).await)?.applied;
        let digest = applied.map_or(String::new(), |applied| applied.digest);
        if digest == diff_id {
            return Ok(());
        }
        Err(ImageError::WrongLayer {
            layer: layer.digest().to_string(),
            expected: diff_id.to_owned(),
            found: digest,
        })
    }

    async fn prepare(
        &self,
        request: Request<PrepareSnapshotRequest>,
    ) -> Result<Vec<Mount>, ContainerdError> {
        let mut snapshots = SnapshotsClient::new(self.channel());
        Ok(answer(snapshots.prepare(request).await)?.mounts)
    }
}

/// Writes a large layer's files to the disk during their extraction, so that little is left for the sync after it.
async fn keep_syncing(layer: &Path) -> ImageError {
    loop {
        tokio::time::sleep(SYNC_PAUSE).await;
        if let Err(error) = sync(layer.to_owned()).await {
            return error;
        }
    }
}

/// containerd syncs the record of a layer, but not its files. After a loss of power they would be empty, and never unpacked again.
async fn sync(layer: PathBuf) -> Result<(), ImageError> {
    let synced = roadstead_client::spawn_blocking(move || Ok(syncfs(File::open(layer)?)?));
    synced
        .await
        .map_err(io::Error::other)
        .flatten()
        .map_err(ImageError::Sync)
}

/// Returns the directories that a root file system consists of, the uppermost first.
pub(super) fn layers(mounts: &[Mount]) -> Vec<PathBuf> {
    let mut layers = Vec::new();
    for mount in mounts {
        if mount.r#type == "bind" {
            layers.push(PathBuf::from(&mount.source));
        }
        for option in &mount.options {
            let lower = option.strip_prefix("lowerdir=");
            let lower = lower.into_iter().flat_map(|dirs| dirs.split(':'));
            layers.extend(option.strip_prefix("upperdir=").map(PathBuf::from));
            layers.extend(lower.map(PathBuf::from));
        }
    }
    layers
}

/// Returns the layers of an image without the writable one, relative to the directory that they have in common.
pub(super) fn lower_directories(mounts: &[Mount]) -> (PathBuf, Vec<String>) {
    let layers = layers(mounts);
    // The uppermost is the container's own, and empty.
    let image = if layers.len() > 1 {
        &layers[1..]
    } else {
        &layers
    };
    // SNAPSHOTS/NUMBER/fs
    let common = image.first().and_then(|layer| layer.parent()?.parent());
    let common = common.unwrap_or(Path::new("/")).to_owned();
    let relative = image.iter().map(|layer| {
        let relative = layer.strip_prefix(&common).unwrap_or(layer);
        relative.display().to_string()
    });
    (common.clone(), relative.collect())
}

fn preparation(key: &str, parent: &str) -> PrepareSnapshotRequest {
    PrepareSnapshotRequest {
        snapshotter: SNAPSHOTTER.to_owned(),
        key: key.to_owned(),
        parent: parent.to_owned(),
        ..PrepareSnapshotRequest::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn overlay() -> Mount {
        Mount {
            r#type: "overlay".into(),
            options: [
                "workdir=/s/3/work",
                "upperdir=/s/3/fs",
                "lowerdir=/s/2/fs:/s/1/fs",
            ]
            .map(str::to_owned)
            .to_vec(),
            ..Mount::default()
        }
    }

    #[test]
    fn the_layers_of_an_overlay_come_uppermost_first() {
        let expected = ["/s/3/fs", "/s/2/fs", "/s/1/fs"].map(PathBuf::from);
        assert_eq!(layers(&[overlay()]), expected);
    }

    #[test]
    fn the_layers_of_an_image_are_named_from_where_they_lie() {
        let (directory, layers) = lower_directories(&[overlay()]);
        assert_eq!(directory, Path::new("/s"));
        assert_eq!(layers, ["2/fs", "1/fs"]);
    }
}

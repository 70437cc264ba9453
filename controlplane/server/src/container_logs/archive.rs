//! Moves old segments to a bucket, reads their blocks from there, and deletes them when they expire.

use std::collections::BTreeMap;
use std::ops::Range;

use parking_lot::Mutex;
use roadstead_client::with_causes;
use roadstead_core::state::document;
use roadstead_core::state::document::logs::{ArchiveBucket, LogArchive};
use roadstead_logs::LogStore;
use roadstead_logs::store::Object;
use roadstead_store::blobs::{AccessKey, Bucket};
use tonic::Status;

use super::{ContainerLogs, unusable};
use crate::{clock, id};

/// Clients by their description, with the key that each was built with.
#[derive(Debug, Default)]
pub(super) struct Buckets(Mutex<BTreeMap<String, (Option<AccessKey>, Bucket)>>);

impl ContainerLogs {
    /// Tries every operation that archiving needs.
    pub(crate) async fn check_archive(&self, bucket: &ArchiveBucket) -> Result<(), Status> {
        const PROBE: &str = "probe";
        let bucket = self
            .bucket(&serde_json::to_string(bucket).map_err(unusable)?)
            .await?;
        Box::pin(bucket.write(
            PROBE,
            Box::pin(futures_util::stream::iter([Ok(PROBE.into())])),
        ))
        .await
        .map_err(failed)?;
        bucket.read_range(PROBE, 0..1).await.map_err(failed)?;
        bucket.remove(PROBE).await.map_err(failed)
    }

    pub(super) async fn upload_old_segments(&self) -> Result<(), Status> {
        while let Ok(Some(archive)) =
            document::find::<LogArchive>(&self.node.newest(), LogArchive::NAME)
        {
            let cutoff = clock::now()
                .0
                .saturating_sub(archive.after.as_millis().try_into().unwrap_or(i64::MAX));
            let Some(upload) = self
                .with_store(&self.readers, move |store| Ok(store.next_upload(cutoff)))
                .await?
            else {
                break;
            };
            let object = Object {
                bucket: serde_json::to_string(&archive.bucket).map_err(unusable)?,
                name: format!("server-{}-{}", self.node.id(), id::hex32()),
            };
            let file = tokio::fs::File::open(&upload.file).await.map_err(failed)?;
            Box::pin(
                self.bucket(&object.bucket)
                    .await?
                    .write_file(&object.name, &file),
            )
            .await
            .map_err(failed)?;
            self.with_store(&self.writers, move |store| {
                store.finish_upload(&upload, &object)
            })
            .await?;
        }
        Ok(())
    }

    pub(super) async fn delete_expired_objects(&self) -> Result<(), Status> {
        for object in self
            .with_store(&self.readers, LogStore::pending_deletions)
            .await?
        {
            match self
                .bucket(&object.bucket)
                .await?
                .remove(&object.name)
                .await
            {
                Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                    return Err(failed(error));
                }
                Ok(()) | Err(_) => self.store().await?.finish_deletion(&object),
            }
        }
        Ok(())
    }

    pub(super) async fn download(
        &self,
        object: &Object,
        bytes: Range<u64>,
    ) -> Result<Vec<u8>, Status> {
        self.bucket(&object.bucket)
            .await?
            .read_range(&object.name, bytes)
            .await
            .map_err(failed)
    }

    async fn bucket(&self, description: &str) -> Result<Bucket, Status> {
        let ArchiveBucket {
            url,
            region,
            secret,
        } = serde_json::from_str(description).map_err(unusable)?;
        let state = self.node.newest();
        let key = self
            .registry
            .bucket_key(&state, &secret)
            .await
            .map_err(|refusal| unusable(refusal.into_message()))?;
        let mut buckets = self.buckets.0.lock();
        if let Some((_, bucket)) = buckets.get(description).filter(|(known, _)| *known == key) {
            return Ok(bucket.clone());
        }
        let prefix = format!("roadstead/logs/{}", state.identity.control_plane_id);
        let bucket = self
            .config
            .bucket(&url, &region, key.as_ref(), prefix)
            .map_err(failed)?;
        buckets.insert(description.to_owned(), (key, bucket.clone()));
        Ok(bucket)
    }
}

fn failed(error: impl std::error::Error + 'static) -> Status {
    unusable(format!("{:.500}", with_causes(&error)))
}

//! Opens and prunes a job's repositories.

use std::io;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use roadstead_client::proto::agent::{
    ListedSnapshot, RepositoryAccess, RepositoryListing, VolumeJobSpec,
};
use roadstead_snapshots::{
    Backend, Directory, FileKind, Id, Repository, RepositoryFile, SnapshotInfo,
};
use roadstead_store::blobs::Bucket;
use tokio_util::task::AbortOnDropHandle;

use super::Host;
use super::job::Job;
use super::peer_client::Peer;

const CONFIRMATION_INTERVAL: Duration = Duration::from_secs(4);

pub(super) fn local(host: &Host, job: u64, access: &RepositoryAccess) -> Directory {
    Directory {
        root: host.volumes.repositories().join(&access.directory),
        scratch: host.scratch(job),
    }
}

pub(super) fn backend<'a>(
    job: &Arc<Job>,
    spec: &'a VolumeJobSpec,
    part: usize,
) -> io::Result<(Box<dyn Backend>, &'a RepositoryAccess)> {
    let access = spec.parts[part]
        .repository
        .as_ref()
        .ok_or_else(|| io::Error::other("the job has no repository"))?;
    let backend: Box<dyn Backend> = match (&access.host, &access.bucket) {
        (Some(host), _) => Box::new(Peer::connect(job, spec, host)?.for_part(part)),
        (None, Some(bucket)) => {
            roadstead_client::crypto::install();
            let key = (!bucket.key.is_empty())
                .then(|| serde_json::from_slice(&bucket.key))
                .transpose()
                .map_err(|_| io::Error::other("the bucket's access key is invalid"))?;
            Box::new(InBucket {
                bucket: Bucket::new(
                    &bucket.url,
                    &bucket.region,
                    key.as_ref(),
                    &job.host.aws,
                    bucket.prefix.clone(),
                )?,
                job: Arc::clone(job),
            })
        }
        (None, None) => Box::new(local(&job.host, job.id, access)),
    };
    Ok((backend, access))
}

pub(super) fn prune(job: &Arc<Job>, spec: &VolumeJobSpec) -> io::Result<()> {
    // If this host is cut off, the control plane gives up the job and lets another host write to the repository.
    let watched = Arc::clone(job);
    let _confirmations = AbortOnDropHandle::new(job.host.runtime.spawn(async move {
        loop {
            tokio::time::sleep(CONFIRMATION_INTERVAL).await;
            if watched.host.job_spec(watched.id).await.is_err() {
                return watched.cancel();
            }
        }
    }));
    for part in 0..spec.parts.len() {
        let (backend, access) = backend(job, spec, part)?;
        let expired = access
            .expired
            .iter()
            .map(|id| id.parse())
            .collect::<io::Result<Vec<Id>>>()?;
        let remaining = if access.is_deleted {
            backend.destroy().map(|()| Vec::new())
        } else {
            Repository::open(backend, &access.password)?.prune(&expired, &job.progress)
        };
        report(job, &remaining?, None);
    }
    Ok(())
}

pub(super) fn report(job: &Job, snapshots: &[SnapshotInfo], created: Option<Id>) {
    let listed = snapshots.iter().map(|snapshot| ListedSnapshot {
        id: snapshot.id.to_string(),
        taken_at_ms: snapshot.taken_at_ms,
        bytes: snapshot.bytes,
        added_bytes: snapshot.added_bytes,
        is_damaged: snapshot.is_damaged,
        is_manual: snapshot.is_manual,
    });
    job.update(|report| {
        report.listings.push(RepositoryListing {
            snapshots: listed.collect(),
            created: created.map(|id| id.to_string()),
        });
    });
}

struct InBucket {
    bucket: Bucket,
    job: Arc<Job>,
}

impl Backend for InBucket {
    fn list(&self, kind: FileKind) -> io::Result<Vec<(Id, u64)>> {
        let directory = self.bucket.below(kind.name());
        let objects = self.job.wait(async move { directory.list().await })?;
        Ok(objects
            .into_iter()
            .filter_map(|(name, size)| Some((name.parse().ok()?, size)))
            .collect())
    }

    fn read(&self, file: RepositoryFile, range: Range<u64>) -> io::Result<Vec<u8>> {
        if range.is_empty() {
            return Ok(Vec::new());
        }
        let bucket = self.bucket.clone();
        self.job
            .wait(async move { bucket.read_range(&file.to_string(), range).await })
    }

    fn write(&self, file: RepositoryFile, data: Vec<u8>) -> io::Result<()> {
        let bucket = self.bucket.clone();
        self.job
            .wait(async move { bucket.put(&file.to_string(), data).await })
    }

    fn remove(&self, file: RepositoryFile) -> io::Result<()> {
        let bucket = self.bucket.clone();
        match self
            .job
            .wait(async move { bucket.remove(&file.to_string()).await })
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }
}

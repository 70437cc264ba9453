//! Takes a snapshot of a volume as a plain directory, so that an archive shows all files at one moment.

use std::path::PathBuf;
use std::sync::mpsc;
use std::time::Duration;
use std::{fs, io};

use roadstead_client::proto::agent::VolumeJobPart;
use roadstead_client::proto::stream::ReadVolume;
use roadstead_snapshots::{Draft, Mirror, Progress, Source};
use tracing::warn;

use super::{Host, snapshot};

/// Deletes its files when it is dropped. After a crash, the next agent deletes them with the other drafts.
#[derive(Debug)]
pub(crate) struct TemporarySnapshot {
    scratch: PathBuf,
}

impl TemporarySnapshot {
    /// Returns `None` if no task can write to the volume, or if the server is too old to ask for a snapshot.
    pub(crate) fn take(host: &Host, volume: &ReadVolume) -> io::Result<Option<Self>> {
        let parts = [VolumeJobPart {
            name: volume.name.clone(),
            generation: volume.generation,
            ..VolumeJobPart::default()
        }];
        if !volume.in_use || volume.max_pause_ms == 0 || snapshot::writers(host, &parts)?.is_empty()
        {
            return Ok(None);
        }

        let copy = Self {
            scratch: host.volumes.draft(&volume.name, rand::random()),
        };
        let directory = host.volumes.shared(&volume.name, volume.generation);
        let draft = Draft::create(copy.scratch.clone())?;
        let progress = Progress::default();
        let mut mirror = Mirror::default();
        mirror.catch_up(&mut Source::open(&directory)?, &draft, &progress)?;

        let source = Source::open(&directory)?;
        let limit = Duration::from_millis(volume.max_pause_ms);
        let tasks = snapshot::writers(host, &parts)?;
        let pause = host.containerd.freezer.pause(&tasks, limit)?;
        let (sender, receiver) = mpsc::channel();
        // The last pass has its own thread, so that the tasks resume on time even if the disk hangs.
        let finished = std::thread::scope(|scope| {
            scope.spawn(|| sender.send(mirror.finish(&source, &draft, &progress)));
            let finished = receiver.recv_timeout(limit);
            drop(pause);
            finished.inspect_err(|_| progress.cancel())
        });
        finished.map_err(|_| {
            io::Error::other(format!(
                "the tasks would be paused for more than {} s; raise the limit with `ctl volume configure --snapshot-max-pause`",
                limit.as_secs()
            ))
        })??;

        draft.commit(&copy.directory())?;
        Ok(Some(copy))
    }

    pub(crate) fn directory(&self) -> PathBuf {
        self.scratch.join("snapshot")
    }
}

impl Drop for TemporarySnapshot {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.scratch) {
            warn!(path = %self.scratch.display(), %error, "cannot remove a temporary snapshot");
        }
    }
}

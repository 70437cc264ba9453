//! Pulls the images of services that run on other hosts, one at a time, so that their tasks can start here without a pull.

use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use roadstead_client::{Backoff, with_causes};
use tokio::time::{Instant, sleep};
use tracing::{debug, info};

use super::{ImageRetention, MIN_FREE_PERCENT};
use crate::host::machine::share_of_disk;
use crate::runtime::cluster_registry::ClusterRegistry;
use crate::runtime::containerd::complete_name;

/// The pause after the control plane has not answered.
const ERROR_PAUSE: Duration = Duration::from_secs(10);
/// An image that has failed, did not fit or was already here is examined again at growing intervals.
const FIRST_RETRY: Duration = Duration::from_secs(30);
const MAX_RETRY: Duration = Duration::from_hours(1);
/// The layers are stored as they arrived, and unpacked to about three times that size.
const DISK_BYTES_PER_DOWNLOADED_BYTE: u64 = 4;
/// Leaves a margin above the level at which the garbage collector would delete the image again.
const MIN_FREE_PERCENT_AFTERWARDS: u64 = MIN_FREE_PERCENT + 5;

struct Retry {
    due: Instant,
    backoff: Backoff,
    /// Set while the image is missing, because registries count a request for its manifest as a pull.
    size: Option<u64>,
}

/// The disk that holds the images, in bytes.
#[derive(Debug, Clone, Copy)]
struct Room {
    total: u64,
    free: u64,
    /// What is left of the images' share, if only those in use and the spares count. The collector deletes the others first.
    budget: u64,
}

impl Room {
    fn fits(self, download: u64) -> bool {
        let needed = download.saturating_mul(DISK_BYTES_PER_DOWNLOADED_BYTE);
        download <= self.budget
            && self.free.saturating_sub(needed) >= self.total / 100 * MIN_FREE_PERCENT_AFTERWARDS
    }
}

impl ImageRetention {
    /// Pulls spare images until the future is dropped.
    pub(crate) async fn pull_spares(&self, registry: &ClusterRegistry) {
        let mut retries = BTreeMap::new();
        loop {
            let Ok(spares) = registry.spare_images().await else {
                sleep(ERROR_PAUSE).await;
                continue;
            };
            let wanted = BTreeSet::from_iter(spares.images.iter().cloned());
            retries.retain(|name, _| wanted.contains(name));

            for name in &spares.images {
                let retry = retries.entry(name.clone()).or_insert_with(|| Retry {
                    due: Instant::now(),
                    backoff: Backoff::new(FIRST_RETRY, MAX_RETRY),
                    size: None,
                });
                if Instant::now() < retry.due {
                    continue;
                }
                if let Err(error) = Box::pin(self.pull_spare(name, retry, &wanted)).await {
                    debug!(
                        image = name,
                        error = with_causes(&*error),
                        "cannot pull a spare image"
                    );
                }
                retry.due = Instant::now() + retry.backoff.pause();
            }
            sleep(Duration::from_millis(spares.pause_ms)).await;
        }
    }

    async fn pull_spare(
        &self,
        name: &str,
        retry: &mut Retry,
        spares: &BTreeSet<String>,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        if retry.size.is_none() {
            retry.size = self.images.download_size(name).await?;
        }
        let Some(size) = retry.size else {
            return Ok(());
        };

        let spares = BTreeSet::from_iter(spares.iter().filter_map(|spare| complete_name(spare)));
        let stored = self.images.list().await?.into_iter();
        let kept =
            stored.filter(|image| image.used || image.imported || spares.contains(&image.name));
        let kept_bytes: u64 = kept.map(|image| image.size).sum();
        let directory = self.images.directory().await;
        let directory = directory.as_deref().unwrap_or(&self.data_dir);
        let disk = statvfs(directory)?;
        let room = Room {
            total: disk.blocks() * disk.fragment_size(),
            free: disk.blocks_available() * disk.fragment_size(),
            budget: share_of_disk(directory, self.share).saturating_sub(kept_bytes),
        };

        if room.fits(size) {
            info!(
                image = name,
                "pulling the image of a service that may start here"
            );
            self.images.prefetch(name).await?;
            retry.size = None;
        } else {
            info!(image = name, size, "the disk has no room for a spare image");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_spare_image_must_fit_the_budget_and_leave_a_fifth_of_the_disk_free() {
        let room = |free, budget| Room {
            total: 1000,
            free,
            budget,
        };
        assert!(room(600, 100).fits(100));
        assert!(!room(599, 100).fits(100));
        assert!(!room(1000, 99).fits(100));
        assert!(!room(1000, u64::MAX).fits(u64::MAX));
    }
}

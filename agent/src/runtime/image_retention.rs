//! Garbage-collects unused images, and pulls the `spares` for which the disk has room.
//!
//! Images in use by a container are never removed. Neither are imported images, because they cannot be pulled again.
//! Other images are removed once unused for the retention period, unless the control plane may need them for a new
//! task. They are removed earlier if the disk is nearly full or images exceed their share of it.

mod spares;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::error::Error;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use roadstead_client::proto::agent::ListNeededImagesRequest;
use roadstead_client::proto::agent::agent_session_client::AgentSessionClient;
use roadstead_client::{ControlPlane, with_causes};
use tokio::time::{MissedTickBehavior, interval, timeout};
use tracing::{info, warn};

use crate::config::MAX_MESSAGE_SIZE;
use crate::host::machine::share_of_disk;
use crate::runtime::containerd::{Images, complete_name};

const GC_INTERVAL: Duration = Duration::from_secs(60);
const DEADLINE: Duration = Duration::from_secs(5);
/// Protects a new image, which appears unused between its pull and the creation of its container.
const MIN_IDLE: Duration = Duration::from_secs(600);
/// Images are removed early when the percentage of free disk space is below this.
const MIN_FREE_PERCENT: u64 = 15;
/// The maximum number of images removed early before free space is measured again.
const MAX_EARLY_REMOVALS: usize = 5;

/// The image garbage collector.
#[derive(Debug)]
pub(crate) struct ImageRetention {
    pub(crate) images: Arc<Images>,
    pub(crate) control_plane: ControlPlane,
    pub(crate) cluster: String,
    /// How long an unused image is retained.
    pub(crate) retention: Duration,
    /// The percentage of the disk that images may use before they are removed early.
    pub(crate) share: u8,
    /// The directory whose disk is monitored if containerd does not report its image directory.
    pub(crate) data_dir: PathBuf,
}

/// An image that no container uses.
#[derive(Debug, Clone, Copy)]
struct Idle<'a> {
    name: &'a str,
    since: Duration,
    /// The control plane may start a task with it at any time.
    needed: bool,
}

impl ImageRetention {
    /// Removes unused images periodically until the future is dropped.
    pub(crate) async fn keep(&self) {
        let mut seen = BTreeMap::new();
        let mut look = interval(GC_INTERVAL);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            look.tick().await;
            if let Err(error) = self.remove_surplus(&mut seen).await {
                warn!(
                    error = with_causes(&*error),
                    "skipping the removal of unused images"
                );
            }
        }
    }

    async fn remove_surplus(
        &self,
        seen: &mut BTreeMap<String, tokio::time::Instant>,
    ) -> Result<(), Box<dyn Error + Send + Sync>> {
        let idle = self.images.idle(seen).await?;
        let directory = self.images.directory().await;
        let directory = directory.as_deref().unwrap_or(&self.data_dir);
        let bytes: u64 = self
            .images
            .list()
            .await?
            .iter()
            .map(|image| image.size)
            .sum();
        let full = is_full(directory) || bytes > share_of_disk(directory, self.share);
        let idle = |needed: &dyn Fn(&str) -> bool| {
            let each = idle.iter().map(|(name, since)| Idle {
                name,
                since: *since,
                needed: needed(name),
            });
            each.collect::<Vec<_>>()
        };
        // Most passes have nothing to remove, so skip the request to the control plane.
        if surplus(idle(&|_| false), self.retention, full).is_empty() {
            return Ok(());
        }
        let images = match self.needed().await {
            Ok(needed) => idle(&|name| needed.contains(name)),
            // A server that shares this disk may not respond until space is freed.
            Err(_) if full => idle(&|_| true),
            Err(error) => return Err(error),
        };
        for name in surplus(images, self.retention, full) {
            info!(
                image = name,
                "removing an image that no task has used recently"
            );
            self.images.delete(name).await?;
        }
        Ok(())
    }

    /// Returns the fully qualified names of the images that the control plane may need for new tasks.
    async fn needed(&self) -> Result<BTreeSet<String>, Box<dyn Error + Send + Sync>> {
        let channel = timeout(DEADLINE, self.control_plane.connect()).await??;
        let mut client =
            AgentSessionClient::new(channel).max_decoding_message_size(MAX_MESSAGE_SIZE);
        let request = ListNeededImagesRequest {
            cluster: self.cluster.clone(),
        };
        let answer = timeout(DEADLINE, client.list_needed_images(request)).await;
        let images = answer??.into_inner().images;
        let names = images.iter().filter_map(|name| complete_name(name));
        Ok(names.collect())
    }
}

/// Selects the unused images to remove now.
fn surplus(mut idle: Vec<Idle<'_>>, retention: Duration, full: bool) -> Vec<&str> {
    idle.sort_by_key(|image| (image.needed, Reverse(image.since)));
    let retention = retention.max(MIN_IDLE);
    let goes = |(rank, image): (usize, Idle<'_>)| {
        let for_room = full && rank < MAX_EARLY_REMOVALS && image.since >= MIN_IDLE;
        for_room || (!image.needed && image.since >= retention)
    };
    let ranked = idle.into_iter().enumerate();
    ranked
        .filter(|entry| goes(*entry))
        .map(|(_, image)| image.name)
        .collect()
}

/// Returns `false` if the disk cannot be inspected.
fn is_full(directory: &Path) -> bool {
    statvfs(directory)
        .is_ok_and(|disk| disk.blocks_available() * 100 < disk.blocks() * MIN_FREE_PERCENT)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn idle(name: &str, since: Duration) -> Idle<'_> {
        Idle {
            name,
            since,
            needed: false,
        }
    }

    #[test]
    fn images_past_their_retention_are_removed_unless_needed_next() {
        let next = Idle {
            needed: true,
            ..idle("next", 26 * HOUR)
        };
        let images = vec![idle("young", HOUR), next, idle("old", 25 * HOUR)];
        assert_eq!(surplus(images, 24 * HOUR, false), ["old"]);
    }

    #[test]
    fn a_full_disk_takes_the_longest_unused_first_and_those_that_are_needed_last() {
        let names: Vec<String> = (0..5).map(|number| number.to_string()).collect();
        let images = names.iter().zip(1..);
        let images = images.map(|(name, hours)| Idle {
            needed: name == "4",
            ..idle(name, hours * HOUR)
        });
        let gone = surplus(images.collect(), 24 * HOUR, true);
        assert_eq!(gone, ["3", "2", "1", "0", "4"]);
    }

    #[test]
    fn a_freshly_pulled_image_is_kept_even_on_a_full_disk() {
        let fresh = vec![idle("fresh", Duration::from_secs(30))];
        assert!(surplus(fresh, Duration::ZERO, true).is_empty());
    }
}

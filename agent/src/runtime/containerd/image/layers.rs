//! Unpacks the layers of an image while later ones are still downloading.

use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use oci_spec::image::ImageManifest;
use tokio::sync::{Notify, Semaphore};

use super::super::client::Lease;
use super::manifest::chain_ids;
use super::{ImageError, Images, Ready};

/// The number of layers downloaded concurrently. Matches Docker.
const CONCURRENT_LAYERS: usize = 3;

/// The download or the unpacking of one layer.
pub(super) type Step<'a> = BoxFuture<'a, Result<(), ImageError>>;

impl Images {
    /// `downloads` write the manifest's layers to the content store, and run only for the missing ones. They may be omitted.
    pub(super) async fn unpack(
        &self,
        manifest: &ImageManifest,
        ready: &Ready,
        lease: &Lease,
        downloads: Vec<Step<'_>>,
    ) -> Result<(), ImageError> {
        let diff_ids = ready.config.rootfs().diff_ids();
        let names = chain_ids(diff_ids);
        let (mut downloads, mut steps, mut parent) = (downloads.into_iter(), Vec::new(), "");
        for ((layer, diff_id), name) in manifest.layers().iter().zip(diff_ids).zip(&names) {
            let download = downloads.next();
            let download = async move {
                // The same layer may have arrived with another compression.
                let is_stored = self.client.has_snapshot(name).await?
                    || self.client.has_blob(layer.digest().as_ref()).await?;
                match download {
                    Some(download) if !is_stored => download.await,
                    Some(_) | None => Ok(()),
                }
            };
            let unpack = self
                .client
                .unpack_layer(lease, layer, diff_id, parent, name);
            steps.push([download.boxed(), unpack.boxed()]);
            parent = name;
        }
        pipeline(steps).await
    }
}

/// Downloads concurrently and unpacks in order. An error cancels all steps, and the end of the lease removes their partial data.
async fn pipeline(layers: Vec<[Step<'_>; 2]>) -> Result<(), ImageError> {
    let slots = &Semaphore::new(CONCURRENT_LAYERS);
    let (mut running, mut lower) = (FuturesUnordered::new(), None::<Arc<Notify>>);
    for [download, unpack] in layers {
        let unpacked = Arc::new(Notify::new());
        let parent = lower.replace(Arc::clone(&unpacked));
        let layer: Step<'_> = Box::pin(async move {
            let slot = slots.acquire().await;
            download.await?;
            drop(slot);
            if let Some(parent) = parent {
                parent.notified().await;
            }
            unpack.await.map(|()| unpacked.notify_one())
        });
        running.push(layer);
    }
    while let Some(result) = running.next().await {
        result?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use parking_lot::Mutex;
    use tokio::time::{Instant, sleep};

    use super::*;

    /// Returns the simulated second at which each layer was unpacked. Unpacking takes 10 s, and a download of 13 s fails.
    async fn unpacked_at(download_seconds: &[u64]) -> (Vec<u64>, Result<(), ImageError>) {
        let (start, times) = (Instant::now(), &Mutex::new(Vec::new()));
        let download = |index: usize| {
            async move {
                sleep(Duration::from_secs(download_seconds[index])).await;
                match download_seconds[index] {
                    13 => Err(ImageError::TooLarge(index.to_string())),
                    _ => Ok(()),
                }
            }
            .boxed()
        };
        let unpack = |index| {
            async move {
                sleep(Duration::from_secs(10)).await;
                assert_eq!(times.lock().len(), index);
                times.lock().push(start.elapsed().as_secs());
                Ok(())
            }
            .boxed()
        };
        let layers = (0..download_seconds.len()).map(|index| [download(index), unpack(index)]);
        let result = pipeline(layers.collect()).await;
        (times.lock().clone(), result)
    }

    #[tokio::test(start_paused = true)]
    async fn layers_are_unpacked_in_order_during_later_downloads() {
        let (times, result) = unpacked_at(&[5, 1, 30, 50]).await;
        result.unwrap();
        assert_eq!(times, [15, 25, 40, 61]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_failed_download_ends_the_pull() {
        let (times, result) = unpacked_at(&[1, 1, 13]).await;
        assert!(matches!(result, Err(ImageError::TooLarge(_))));
        assert_eq!(times, [11]);
    }
}

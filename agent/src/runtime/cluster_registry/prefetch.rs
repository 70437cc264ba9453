//! Pulls the images that deployments are waiting for, from any registry, and reports the results.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use roadstead_client::proto::agent::image_sources_client::ImageSourcesClient;
use roadstead_client::proto::agent::{Prefetch, ReportPrefetchRequest};
use roadstead_client::{Backoff, with_causes};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use super::{ClusterRegistry, SOURCE_IDLE_TIMEOUT, within};
use crate::runtime::containerd::Images;

/// Advertises prefetch support to the control plane.
pub(crate) const CAPABILITY: &str = "roadstead.capability.prefetch";
const FIRST_PAUSE: Duration = Duration::from_secs(2);
const MAX_PAUSE: Duration = Duration::from_secs(30);

/// Prefetches images until the future is dropped.
pub(crate) async fn run(registry: Arc<ClusterRegistry>, images: Arc<Images>) {
    let (mut desired, mut begun) = (registry.desired.subscribe(), BTreeMap::new());
    loop {
        let wanted: Vec<_> = desired
            .borrow_and_update()
            .iter()
            .flat_map(|state| state.prefetches.clone())
            .collect();
        let key = |prefetch: &Prefetch| (prefetch.deployment, prefetch.images.clone());
        begun.retain(|begun, _| wanted.iter().any(|prefetch| key(prefetch) == *begun));
        for prefetch in wanted {
            begun.entry(key(&prefetch)).or_insert_with(|| {
                let unwanted = CancellationToken::new();
                roadstead_client::spawn(fetch(
                    Arc::clone(&registry),
                    Arc::clone(&images),
                    prefetch,
                    unwanted.clone(),
                ));
                unwanted.drop_guard()
            });
        }
        if desired.changed().await.is_err() {
            return;
        }
    }
}

/// Cancellation does not interrupt a pull in progress, because tasks may share it.
async fn fetch(
    registry: Arc<ClusterRegistry>,
    images: Arc<Images>,
    prefetch: Prefetch,
    unwanted: CancellationToken,
) {
    let mut backoff = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
    while !unwanted.is_cancelled() {
        let pulls: Vec<_> = prefetch
            .images
            .iter()
            .map(|name| Box::pin(images.prefetch(name)))
            .collect();
        let report = ReportPrefetchRequest {
            container_instance_id: registry.container_instance_id.clone(),
            service: prefetch.service.clone(),
            deployment: prefetch.deployment,
            error: join_all(pulls)
                .await
                .into_iter()
                .find_map(Result::err)
                .map(|error| with_causes(&error)),
        };
        match within(SOURCE_IDLE_TIMEOUT, async {
            ImageSourcesClient::new(registry.server().await?)
                .report_prefetch(report)
                .await
        })
        .await
        {
            Ok(answer) if answer.get_ref().try_again => {}
            Ok(_) => return,
            Err(status) => warn!(
                service = prefetch.service,
                reason = status.message(),
                "cannot report a prefetch; trying again"
            ),
        }
        tokio::time::sleep(backoff.pause()).await;
    }
}

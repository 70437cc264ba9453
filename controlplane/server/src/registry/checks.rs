//! Checks an image's signatures and scan findings before it starts.
//!
//! An image that a service already runs is always allowed, so that a new advisory or key cannot stop the service from
//! replacing its tasks.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::registry::{Digest, Scan, Users};
use roadstead_core::{ClusterState, Exception, Rejection};
use tokio::time::{sleep, timeout};

use super::signature::{self, Keys};
use super::{Registry, blocking};
use crate::error::ApiError;

const SCAN_DEADLINE: Duration = Duration::from_mins(10);
const SCAN_POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum number of signatures checked per image.
const MAX_SIGNATURES: usize = 100;

impl Registry {
    /// Rejects an image that fails the checks or cannot be checked.
    pub(super) async fn check_may_start(
        self: &Arc<Self>,
        state: &Arc<ClusterState>,
        name: &str,
        digest: &Digest,
    ) -> Result<(), ApiError> {
        let keys = Repository::find(state, name)?.signing_keys;
        let refused = state.registry.settings.refused_severity;
        if keys.is_none() && refused.is_none() {
            return Ok(());
        }
        let (snapshot, repository) = (Arc::clone(state), name.to_owned());
        if blocking(move || Users::for_repository(&snapshot, &repository))
            .await?
            .is_deployed(digest)
        {
            return Ok(());
        }
        let refuse = |why: String| {
            ApiError::from(Rejection::new(
                Exception::OperationNotPermitted,
                format!("image {name}@{digest} may not start: {why}"),
            ))
        };
        let untold = |refusal: ApiError| refuse(refusal.into_message());
        if let Some(keys) = keys
            && !self
                .is_signed(state, name, digest, &Keys::parse(&keys)?)
                .await
                .map_err(untold)?
        {
            return Err(refuse(
                "no key of its repository has signed it; `cosign sign --key` does".to_owned(),
            ));
        }
        if let Some(refused) = refused {
            let scan = timeout(SCAN_DEADLINE, self.finished_scan(name, digest))
                .await
                .unwrap_or(Ok(Scan::Pending))
                .map_err(untold)?;
            if !scan.stays_below(refused) {
                return Err(refuse(format!(
                    "findings from {} on are refused, and `ctl image scan` says: {}",
                    refused.name(),
                    scan.describe()
                )));
            }
        }
        Ok(())
    }

    async fn finished_scan(&self, repository: &str, digest: &Digest) -> Result<Scan, ApiError> {
        loop {
            match self
                .ask_for_scan(&self.node.newest(), repository, digest, false)
                .await?
            {
                Scan::Pending => sleep(SCAN_POLL_INTERVAL).await,
                scan => return Ok(scan),
            }
        }
    }

    /// An index's signature also covers its manifests.
    async fn is_signed(
        self: &Arc<Self>,
        state: &ClusterState,
        repository: &str,
        digest: &Digest,
        keys: &Keys,
    ) -> Result<bool, ApiError> {
        let contents = state.repository(repository)?;
        let mut attached = Vec::new();
        for image in [digest].into_iter().chain(contents.indexes_of(digest)) {
            let tagged = contents.tags.get(&format!("sha256-{}.sig", image.hex()));
            attached.extend(
                tagged
                    .into_iter()
                    .chain(contents.referrers(image).map(|(digest, _)| digest))
                    .map(|digest| (image, digest)),
            );
        }
        let mut left = MAX_SIGNATURES;
        for (image, attachment) in attached.into_iter().take(MAX_SIGNATURES) {
            let mut layers = self.manifest(state, attachment).await?.blobs;
            layers.retain(signature::is_candidate);
            layers.truncate(left);
            left -= layers.len();
            for layer in layers {
                if keys.have_signed(
                    image,
                    &layer,
                    &self.read_whole(state, &layer.digest.parse()?).await?,
                ) {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

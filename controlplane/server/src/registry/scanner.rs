//! Scans images on the leader, one at a time. Reports include the package list, so new advisories can be matched
//! without rereading layers.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::TryStreamExt as _;
use roadstead_client::with_causes;
use roadstead_core::state::registry::{
    self as state, Digest, Image, RegistryChange, RepositoryChange, Scan, Severity,
};
use roadstead_core::{ClusterState, Rejection};
use roadstead_scan::{Advisories, Finding, Inventory, Layers, ScanError};
use roadstead_store::blobs::CHUNK;
use serde::{Deserialize, Serialize};
use tokio::io::AsyncWriteExt as _;
use tokio::time::Instant;
use tokio_util::io::SyncIoBridge;

use super::{Registry, blocking, unavailable};
use crate::clock;
use crate::error::ApiError;
use crate::jobs::{Job, JobError};

const TICK: Duration = Duration::from_millis(500);
/// The retry delay for an image whose blobs cannot be read.
const AFTER_FAILURE: Duration = Duration::from_secs(30);

/// The stored result of a scan.
#[derive(Debug, Serialize, Deserialize)]
struct Report {
    inventory: Inventory,
    findings: Vec<Finding>,
}

/// The advisories that were used last, with their digest.
type CachedAdvisories = Option<(Digest, Arc<Advisories>)>;

#[derive(Clone, Default)]
struct Progress {
    /// The registry at the start of the last pass.
    done: state::Registry,
    failed: BTreeMap<Digest, Instant>,
}

impl Registry {
    /// Replaces the advisories of a release, and returns its name.
    pub(crate) async fn put_advisories(&self, encoded: bytes::Bytes) -> Result<String, ApiError> {
        let advisories = decode(encoded.clone()).await?;
        let (release, count) = (advisories.release().to_owned(), advisories.count() as u64);
        let digest = self.keep_bytes(encoded).await?;
        self.change(RegistryChange::PutAdvisories {
            release: release.clone(),
            digest,
            count,
        })
        .await?;
        Ok(release)
    }

    /// Returns an image's scan. Queues a priority scan if it is missing or outdated, or if it failed and `retry` is
    /// set.
    pub(crate) async fn ask_for_scan(
        &self,
        state: &ClusterState,
        repository: &str,
        digest: &Digest,
        retry: bool,
    ) -> Result<Scan, ApiError> {
        let contents = state.repository(repository)?;
        match &contents.image(&digest.clone().into())?.1.scan {
            Some(Scan::Failed(_)) if retry => {}
            Some(scan) if *scan == Scan::Pending || !scan.is_due(&state.registry) => {
                return Ok(scan.clone());
            }
            Some(_) | None => {}
        }
        self.change(
            RepositoryChange::SetScan {
                image: digest.clone(),
                scan: Scan::Pending,
            }
            .of(repository),
        )
        .await?;
        Ok(Scan::Pending)
    }

    /// Returns a scan's findings, most severe first.
    pub(crate) async fn findings(
        self: &Arc<Self>,
        state: &ClusterState,
        scan: &Scan,
    ) -> Result<Vec<Finding>, ApiError> {
        match scan.report() {
            Some(report) => Ok(self.report(state, report).await?.findings),
            None => Ok(Vec::new()),
        }
    }

    pub(super) fn scan_job(self: &Arc<Self>) -> Job<'_> {
        let progress = Arc::default();
        let job = Job::every("image scan", TICK, move || {
            Box::pin(self.scan_changes(Arc::clone(&progress)))
        });
        // New advisories make every image due.
        Job {
            stuck_after: Duration::from_hours(12),
            ..job
        }
    }

    async fn scan_changes(
        self: &Arc<Self>,
        progress: Arc<parking_lot::Mutex<Progress>>,
    ) -> Result<(), JobError> {
        let Progress { done, mut failed } = progress.lock().clone();
        let now = self.node.newest().registry.clone();
        let is_unchanged =
            now.repositories.ptr_eq(&done.repositories) && now.advisories == done.advisories;
        if now.generation == 0 || (is_unchanged && failed.is_empty()) {
            return Ok(());
        }

        failed.retain(|_, at| at.elapsed() < AFTER_FAILURE);
        let outcome = Box::pin(self.scan_all(&mut failed)).await;
        if outcome.is_err() || failed.is_empty() {
            self.note("scan images", outcome);
        }
        *progress.lock() = Progress { done: now, failed };
        Ok(())
    }

    /// Runs all due scans, stopping at the first failure.
    async fn scan_all(
        self: &Arc<Self>,
        failed: &mut BTreeMap<Digest, Instant>,
    ) -> Result<(), ApiError> {
        let mut loaded = None;
        loop {
            let state = self.node.newest();
            let (registry, skipped) = (state.registry.clone(), failed.clone());
            let Some((repository, digest, image)) =
                blocking(move || next(&registry, &skipped)).await?
            else {
                break;
            };
            let scanned = async {
                let scan = self.scan(&state, &image, &mut loaded).await?;
                self.change(
                    RepositoryChange::SetScan {
                        image: digest.clone(),
                        scan,
                    }
                    .of(&repository),
                )
                .await
            };
            if let Err(refusal) = scanned.await {
                failed.insert(digest, Instant::now());
                return Err(refusal);
            }
        }
        Ok(())
    }

    async fn scan(
        self: &Arc<Self>,
        state: &ClusterState,
        image: &Image,
        loaded: &mut CachedAdvisories,
    ) -> Result<Scan, ApiError> {
        if !image.is_runnable {
            return Ok(Scan::Failed("it is no image of a container".to_owned()));
        }
        let inventory = match self.inventory(state, image).await? {
            Ok(Some(inventory)) => inventory,
            Ok(None) => return Ok(Scan::NoPackages),
            Err(error) => return Ok(Scan::Failed(format!("{:.500}", with_causes(&error)))),
        };
        let release = inventory.release.clone();
        let Some(digest) = state
            .registry
            .advisories
            .get(&release)
            .map(|advisories| advisories.digest.clone())
        else {
            return Ok(Scan::NoAdvisories(release));
        };
        let advisories = match loaded.take().filter(|(known, _)| *known == digest) {
            Some((_, advisories)) => advisories,
            None => Arc::new(decode(self.read_whole(state, &digest).await?).await?),
        };
        *loaded = Some((digest.clone(), Arc::clone(&advisories)));
        let report = blocking(move || Report {
            findings: advisories.findings(&inventory),
            inventory,
        })
        .await?;
        let mut counts = BTreeMap::new();
        for finding in &report.findings {
            *counts.entry(severity(finding.severity)).or_default() += 1;
        }
        let report = self
            .keep_bytes(
                serde_json::to_vec(&report)
                    .expect("a report can be written")
                    .into(),
            )
            .await?;
        Ok(Scan::Complete {
            at: clock::now(),
            release,
            advisories: digest,
            report,
            counts,
        })
    }

    /// The outer error is a possibly transient registry failure. The inner one is a problem with the image.
    async fn inventory(
        self: &Arc<Self>,
        state: &ClusterState,
        image: &Image,
    ) -> Result<Result<Option<Inventory>, ScanError>, ApiError> {
        if let Some(report) = image.scan.as_ref().and_then(Scan::report) {
            return Ok(Ok(Some(self.report(state, report).await?.inventory)));
        }
        let mut layers = Layers::default();
        for digest in image.blobs.iter().skip(1) {
            let blob = state.registry.blob(digest)?;
            let (mut chunks, (mut writer, reader)) = (
                self.read(digest, blob, 0..blob.size),
                tokio::io::duplex(CHUNK),
            );
            let feed = async move {
                // The reader may close the pipe before the end of the layer.
                while let Some(chunk) = chunks
                    .try_next()
                    .await
                    .map_err(|error| unavailable(error.to_string()))?
                    && writer.write_all(&chunk).await.is_ok()
                {}
                Ok(())
            };
            let apply = blocking(move || layers.apply(SyncIoBridge::new(reader)).map(|()| layers));
            layers = match tokio::try_join!(feed, apply)?.1 {
                Ok(layers) => layers,
                Err(error) => return Ok(Err(error)),
            };
        }
        blocking(move || layers.inventory()).await
    }

    async fn report(
        self: &Arc<Self>,
        state: &ClusterState,
        digest: &Digest,
    ) -> Result<Report, ApiError> {
        let bytes = self.read_whole(state, digest).await?;
        blocking(move || serde_json::from_slice(&bytes))
            .await?
            .map_err(|error| self.cannot("read the report of a scan", &error))
    }
}

/// Returns the next image to scan: requested scans first, then the newest image.
fn next(
    registry: &state::Registry,
    skipped: &BTreeMap<Digest, Instant>,
) -> Option<(String, Digest, Arc<Image>)> {
    let images = registry.repositories.iter().flat_map(|(name, contents)| {
        contents
            .images
            .iter()
            .map(move |(digest, image)| (name, digest, image))
    });
    let due = images.filter(|(_, digest, image)| {
        !skipped.contains_key(digest)
            && image
                .scan
                .as_ref()
                .is_some_and(|scan| scan.is_due(registry))
    });
    let (name, digest, image) =
        due.max_by_key(|(.., image)| (image.scan == Some(Scan::Pending), image.pushed_at))?;
    Some((name.clone(), digest.clone(), Arc::clone(image)))
}

async fn decode(encoded: bytes::Bytes) -> Result<Advisories, ApiError> {
    Ok(blocking(move || Advisories::decode(&encoded))
        .await?
        .map_err(|error| Rejection::invalid(with_causes(&error)))?)
}

fn severity(found: roadstead_scan::Severity) -> Severity {
    match found {
        roadstead_scan::Severity::Undefined => Severity::Undefined,
        roadstead_scan::Severity::Informational => Severity::Informational,
        roadstead_scan::Severity::Low => Severity::Low,
        roadstead_scan::Severity::Medium => Severity::Medium,
        roadstead_scan::Severity::High => Severity::High,
        roadstead_scan::Severity::Critical => Severity::Critical,
    }
}

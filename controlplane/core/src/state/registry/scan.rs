//! Image scan results and the vulnerability advisories they are based on.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use super::{Edit, Registry};
use crate::advice::IMPORT_ADVISORIES;
use crate::state::registry::Digest;
use crate::{Rejection, Timestamp};

const MAX_RELEASES: usize = 1_000;

/// ECR's severity levels for findings.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[strum(serialize_all = "UPPERCASE")]
pub enum Severity {
    Undefined,
    Informational,
    Low,
    Medium,
    High,
    Critical,
}

/// The known vulnerabilities of one release of a distribution.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Advisories {
    pub digest: Digest,
    pub count: u64,
    pub imported_at: Timestamp,
}

/// The status of an image scan.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Scan {
    Pending,
    Complete {
        at: Timestamp,
        release: String,
        advisories: Digest,
        /// The blob with its packages and findings.
        report: Digest,
        counts: BTreeMap<Severity, u32>,
    },
    /// The image has no package database.
    NoPackages,
    /// No advisories have been imported for this release.
    NoAdvisories(String),
    Failed(String),
}

impl Severity {
    /// Returns ECR's name.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl Scan {
    /// Returns the blob with the findings.
    #[must_use]
    pub fn report(&self) -> Option<&Digest> {
        let Self::Complete { report, .. } = self else {
            return None;
        };
        Some(report)
    }

    /// Returns whether it has to run, for the first time or because there are new advisories.
    #[must_use]
    pub fn is_due(&self, registry: &Registry) -> bool {
        match self {
            Self::Pending => true,
            Self::Complete {
                release,
                advisories,
                ..
            } => registry
                .advisories
                .get(release)
                .is_some_and(|newest| newest.digest != *advisories),
            Self::NoAdvisories(release) => registry.advisories.contains_key(release),
            Self::NoPackages | Self::Failed(_) => false,
        }
    }

    /// Returns ECR's status.
    #[must_use]
    pub fn status(&self) -> &'static str {
        match self {
            Self::Pending => "IN_PROGRESS",
            Self::Complete { .. } => "COMPLETE",
            Self::NoPackages => "UNSUPPORTED_IMAGE",
            Self::NoAdvisories(_) | Self::Failed(_) => "FAILED",
        }
    }

    /// Summarizes the result for display.
    #[must_use]
    pub fn describe(&self) -> String {
        match self {
            Self::Pending => "the scan is under way".to_owned(),
            Self::Complete { counts, .. } if counts.is_empty() => "no findings".to_owned(),
            Self::Complete { counts, .. } => {
                let counts = counts
                    .iter()
                    .rev()
                    .map(|(severity, count)| format!("{count} {}", severity.name()));
                counts.collect::<Vec<_>>().join(", ")
            }
            Self::NoPackages => "no package database".to_owned(),
            Self::NoAdvisories(release) => {
                format!("no advisories for {release}; {IMPORT_ADVISORIES}")
            }
            Self::Failed(reason) => reason.clone(),
        }
    }

    /// Returns whether the scan shows that the image has no findings at or above this severity.
    #[must_use]
    pub fn stays_below(&self, refused: Severity) -> bool {
        match self {
            Self::Complete { counts, .. } => counts.keys().all(|severity| *severity < refused),
            Self::NoPackages => true,
            Self::Pending | Self::NoAdvisories(_) | Self::Failed(_) => false,
        }
    }
}

impl Registry {
    pub(crate) fn put_advisories(
        &mut self,
        release: String,
        advisories: Advisories,
    ) -> Result<(), Rejection> {
        let at = advisories.imported_at;
        self.add_reference(&advisories.digest)?;
        if let Some(before) = self.advisories.insert(release, advisories) {
            self.remove_reference(&before.digest, at);
        }
        if self.advisories.len() > MAX_RELEASES {
            let message = format!("There may be advisories for {MAX_RELEASES} releases at most.");
            return Err(Rejection::limit_exceeded(message));
        }
        Ok(())
    }
}

impl Edit<'_> {
    pub(super) fn set_scan(&mut self, digest: &Digest, scan: Scan) -> Result<(), Rejection> {
        self.contents.image(&digest.clone().into())?;
        if let Some(report) = scan.report() {
            self.registry.add_reference(report)?;
        }
        let before = Arc::make_mut(&mut self.contents.images[digest])
            .scan
            .replace(scan);
        if let Some(report) = before.as_ref().and_then(Scan::report) {
            self.registry.remove_reference(report, self.at);
        }
        Ok(())
    }
}

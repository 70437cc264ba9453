//! Environment files for containers, stored under their S3 names.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::{Exception, Rejection, Timestamp};

/// An environment file. It is sealed like a secret, because these files often contain passwords.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EnvironmentFile {
    pub content: Sealed,
    pub changed_at: Timestamp,
}

/// Returns `BUCKET/KEY` of an object's ARN (`arn:aws:s3:::BUCKET/KEY`); `None` for anything else.
#[must_use]
pub fn object(arn: &str) -> Option<&str> {
    let mut parts = arn.splitn(6, ':');
    let (first, _partition, service) = (parts.next()?, parts.next()?, parts.next()?);
    let object = parts.nth(2)?;
    let (bucket, key) = object.split_once('/')?;
    let sound = first == "arn" && service == "s3" && !bucket.is_empty() && !key.is_empty();
    sound.then_some(object)
}

impl ClusterState {
    /// Returns the file.
    ///
    /// # Errors
    /// `ResourceNotFoundException`.
    pub fn environment_file(&self, object: &str) -> Result<&Arc<EnvironmentFile>, Rejection> {
        self.environment_files.get(object).ok_or_else(|| {
            Rejection::new(
                Exception::ResourceNotFoundException,
                format!("There is no environment file arn:aws:s3:::{object}."),
            )
        })
    }
}

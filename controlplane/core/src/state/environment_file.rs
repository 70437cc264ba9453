//! Environment files for containers, stored under their S3 names.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::{Event, Exception, Rejection, Timestamp};

const MOST_FILES: usize = 1_000;
/// A bucket's name, a slash and a key.
const LONGEST_OBJECT: usize = 63 + 1 + 1024;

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

    pub(super) fn put_environment_file(
        &mut self,
        object: String,
        content: Sealed,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        if object.len() > LONGEST_OBJECT {
            return Err(Rejection::invalid(format!(
                "The name of an environment file may have at most {LONGEST_OBJECT} bytes."
            )));
        }
        let before = self.environment_files.get(&object);
        self.check_room_for(&content, before.map(|before| &before.content))?;
        if self.environment_files.len() >= MOST_FILES
            && !self.environment_files.contains_key(&object)
        {
            return Err(Rejection::new(
                Exception::LimitExceeded,
                format!(
                    "There are {MOST_FILES} environment files, which is the most; delete some."
                ),
            ));
        }
        let file = EnvironmentFile {
            content,
            changed_at: at,
        };
        self.environment_files
            .insert(object.clone(), Arc::new(file));
        Ok(vec![Event::EnvironmentFileChanged(object)])
    }

    pub(super) fn delete_environment_file(
        &mut self,
        object: String,
    ) -> Result<Vec<Event>, Rejection> {
        self.environment_file(&object)?;
        self.environment_files.remove(&object);
        Ok(vec![Event::EnvironmentFileChanged(object)])
    }
}

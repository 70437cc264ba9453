//! Access keys, which AWS clients use to sign requests.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::ClusterState;
use super::sealed::Sealed;
use crate::id::AccessKeyId;
use crate::{Exception, Rejection, Timestamp};

/// An access key. The secret is sealed instead of hashed, because verifying signatures requires it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccessKey {
    pub user: String,
    pub secret: Sealed,
    pub created_at: Timestamp,
    /// Whether the user existed when the key was created. If so, the key never exceeds that user's permissions, even
    /// after the user is deleted.
    #[serde(default)]
    pub of_user: bool,
    /// An inactive key cannot sign requests.
    #[serde(default)]
    pub inactive: bool,
}

impl ClusterState {
    /// Returns the access key.
    ///
    /// # Errors
    /// `NoSuchEntity`.
    pub fn access_key(&self, id: &AccessKeyId) -> Result<&Arc<AccessKey>, Rejection> {
        self.access_keys.get(id).ok_or_else(|| {
            Rejection::new(
                Exception::NoSuchEntity,
                format!("The Access Key with id {id} cannot be found."),
            )
        })
    }
}

//! Credentials for the registry's bucket and for upstream registries.

use futures_util::{StreamExt as _, stream};
use parking_lot::Mutex;
use roadstead_client::with_causes;
use roadstead_core::state::registry::Bucket as BucketSettings;
use roadstead_core::state::secret::CURRENT;
use roadstead_core::{ClusterState, Rejection, bucket_url};
use roadstead_store::blobs::{AccessKey, Bucket};
use serde::de::DeserializeOwned;

use super::Registry;
use crate::error::ApiError;
use crate::sealing;

/// The most recently opened bucket, cached to reuse its connections.
pub(super) type OpenBucket = Mutex<Option<(BucketSettings, Option<AccessKey>, Bucket)>>;

impl Registry {
    /// Parses a secret as a JSON object. `members` lists the expected fields for the error message.
    pub(crate) async fn secret<T: DeserializeOwned>(
        &self,
        state: &ClusterState,
        name: &str,
        members: &str,
    ) -> Result<T, ApiError> {
        let found = state
            .find_secret(name)
            .and_then(|secret| Some((secret, secret.staged(CURRENT)?)));
        let (secret, version) = found.ok_or_else(|| {
            Rejection::invalid(format!(
                "There is no secret {name}; create it with `ctl secret set`."
            ))
        })?;
        secret.check_not_pending_deletion()?;
        let value = self
            .sealing
            .open(&sealing::secret(&secret.name, &version.id), &version.value)
            .await?;
        let text = roadstead_wire::text::decode(&value).map_err(|cause| {
            Rejection::client(format!("The secret {name} is not text: {cause}."))
        })?;
        serde_json::from_str(&text).map_err(|error| {
            // The parser's message could quote the secret, so only report the position.
            let (line, column) = (error.line(), error.column());
            Rejection::client(format!(
                "The secret {name} is not JSON with {members}: see line {line}, column {column}."
            ))
            .into()
        })
    }

    /// Reads a bucket's access key from a secret. An empty name selects the server's own AWS credentials.
    pub(crate) async fn bucket_key(
        &self,
        state: &ClusterState,
        secret: &str,
    ) -> Result<Option<AccessKey>, ApiError> {
        if secret.is_empty() {
            return Ok(None);
        }
        self.secret(state, secret, "accessKeyId and secretAccessKey")
            .await
            .map(Some)
    }

    /// Rejects a new bucket with credentials in its URL, and one without a secret unless the servers can use their own credentials.
    pub(crate) async fn check_bucket_credentials(
        &self,
        url: &str,
        secret: &str,
    ) -> Result<(), Rejection> {
        bucket_url::check(url)?;
        if !secret.is_empty() {
            return Ok(());
        }
        let credentials = self.config.aws_client.credentials().await;
        credentials.map(drop).map_err(|error| {
            Rejection::invalid(format!(
                "Use --bucket-secret (--secret for `ctl volume bucket`), or give the servers AWS credentials ({error})."
            ))
        })
    }

    /// Returns the registry's bucket, if it has one.
    pub(super) async fn bucket(&self) -> Result<Option<Bucket>, ApiError> {
        let state = self.node.newest();
        match &state.registry.settings.bucket {
            Some(settings) => self.open_bucket(&state, settings).await.map(Some),
            None => Ok(None),
        }
    }

    /// Tests every bucket operation that the registry needs.
    pub(crate) async fn check_bucket(
        &self,
        state: &ClusterState,
        settings: &BucketSettings,
    ) -> Result<(), ApiError> {
        const PROBE: &str = "probe";
        self.check_bucket_credentials(&settings.url, &settings.secret)
            .await?;
        let bucket = self.open_bucket(state, settings).await?;
        let tried = async {
            bucket
                .write(PROBE, stream::iter([Ok(PROBE.into())]).boxed())
                .await?;
            drop(bucket.read(PROBE, 0).await?);
            bucket.remove(PROBE).await?;
            bucket.list().await
        };
        tried
            .await
            .map(drop)
            .map_err(|error| unusable(settings, &error))
    }

    async fn open_bucket(
        &self,
        state: &ClusterState,
        settings: &BucketSettings,
    ) -> Result<Bucket, ApiError> {
        let key = self.bucket_key(state, &settings.secret).await?;
        let mut open = self.bucket.lock();
        if let Some((.., bucket)) = open
            .as_ref()
            .filter(|(of, with, _)| of == settings && *with == key)
        {
            return Ok(bucket.clone());
        }
        // Control planes that share a bucket must not collect each other's blobs.
        let prefix = format!("roadstead/{}/blobs", state.identity.control_plane_id);
        let bucket = self
            .config
            .bucket(&settings.url, &settings.region, key.as_ref(), prefix)
            .map_err(|error| unusable(settings, &error))?;
        *open = Some((settings.clone(), key, bucket.clone()));
        Ok(bucket)
    }
}

fn unusable(settings: &BucketSettings, error: &std::io::Error) -> ApiError {
    Rejection::invalid(format!(
        "Bucket {} cannot be used: {}",
        bucket_url::public(&settings.url),
        with_causes(error)
    ))
    .into()
}

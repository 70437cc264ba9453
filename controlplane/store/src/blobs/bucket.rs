//! Blobs in S3-compatible storage.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{
    ClientOptions, GetOptions, GetRange, ObjectStore, ObjectStoreExt as _, RetryConfig,
};
use serde::Deserialize;
use tokio::io::AsyncWriteExt as _;

use super::Chunks;

/// S3 takes 10,000 parts, so this allows more than the largest blob.
const PART: usize = 8 << 20;
const PARTS_AT_ONCE: usize = 2;
/// A download that takes longer goes on with a new request.
const REQUEST_DEADLINE: Duration = Duration::from_mins(5);
const RETRIES: usize = 3;

/// What opens a bucket.
#[derive(Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AccessKey {
    #[serde(alias = "AccessKeyId")]
    access_key_id: String,
    #[serde(alias = "SecretAccessKey")]
    secret_access_key: String,
}

impl std::fmt::Debug for AccessKey {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(&self.access_key_id)
    }
}

/// The objects below one prefix of a bucket.
#[derive(Debug, Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    prefix: String,
}

impl Bucket {
    /// Returns the bucket at `https://HOST/BUCKET`; nothing is connected yet.
    ///
    /// # Errors
    /// Fails when the URL, the region or the key cannot be one.
    pub fn new(url: &str, region: &str, key: &AccessKey, prefix: String) -> io::Result<Self> {
        let unfit = || io::Error::other("its URL must be https://HOST/BUCKET");
        let parsed = url::Url::parse(url)
            .ok()
            .filter(|url| ["http", "https"].contains(&url.scheme()))
            .ok_or_else(unfit)?;
        let name = Some(parsed.path().trim_matches('/'))
            .filter(|name| !name.is_empty() && !name.contains('/'))
            .ok_or_else(unfit)?;
        // These go into every request, and the library panics at what does not fit there.
        let is_plain = |text: &str| {
            text.len() <= 256
                && text
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"-_.:@+=[]".contains(&byte))
        };
        if ![parsed.authority(), name, region, &key.access_key_id]
            .into_iter()
            .all(is_plain)
        {
            return Err(io::Error::other(
                "its host, name, region and accessKeyId must be of letters, digits and -_.",
            ));
        }
        let store = AmazonS3Builder::new()
            .with_client_options(
                ClientOptions::new()
                    .with_timeout(REQUEST_DEADLINE)
                    .with_allow_http(parsed.scheme() == "http"),
            )
            .with_retry(RetryConfig {
                max_retries: RETRIES,
                ..RetryConfig::default()
            })
            .with_endpoint(parsed.origin().ascii_serialization())
            .with_bucket_name(name)
            .with_region(region)
            .with_access_key_id(&key.access_key_id)
            .with_secret_access_key(&key.secret_access_key)
            .with_disable_bulk_delete(true);
        Ok(Self {
            store: Arc::new(store.build()?),
            prefix,
        })
    }

    /// Writes a blob.
    ///
    /// # Errors
    /// Fails when the chunks or the storage do.
    pub async fn write(&self, name: &str, mut chunks: Chunks) -> io::Result<()> {
        let mut writer = BufWriter::with_capacity(Arc::clone(&self.store), self.path(name), PART)
            .with_max_concurrency(PARTS_AT_ONCE);
        let written = async {
            while let Some(chunk) = chunks.try_next().await? {
                writer.put(chunk).await?;
            }
            io::Result::Ok(())
        };
        match written.await {
            Ok(()) => writer.shutdown().await,
            Err(error) => {
                if let Err(error) = writer.abort().await {
                    tracing::warn!(name, %error, "parts of a failed upload stay in the bucket");
                }
                Err(error)
            }
        }
    }

    /// Reads a blob from an offset on.
    ///
    /// # Errors
    /// Fails when there is no such blob.
    pub async fn read(&self, name: &str, offset: u64) -> io::Result<Chunks> {
        let options = GetOptions {
            range: (offset > 0).then_some(GetRange::Offset(offset)),
            ..GetOptions::default()
        };
        Ok(self
            .store
            .get_opts(&self.path(name), options)
            .await?
            .into_stream()
            .err_into()
            .boxed())
    }

    /// Returns the names and sizes of all blobs.
    ///
    /// # Errors
    /// Fails when the storage does.
    pub async fn list(&self) -> io::Result<Vec<(String, u64)>> {
        let objects = self.store.list(Some(&self.prefix.as_str().into()));
        Ok(objects
            .map_ok(|object| {
                (
                    object.location.filename().unwrap_or_default().to_owned(),
                    object.size,
                )
            })
            .try_collect()
            .await?)
    }

    /// Removes a blob.
    ///
    /// # Errors
    /// Fails when the storage does.
    pub async fn remove(&self, name: &str) -> io::Result<()> {
        Ok(self.store.delete(&self.path(name)).await?)
    }

    fn path(&self, name: &str) -> Path {
        format!("{}/{name}", self.prefix).into()
    }
}

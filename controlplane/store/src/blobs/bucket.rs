//! Blobs in S3-compatible storage.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _};
use object_store::aws::{AmazonS3Builder, AwsCredential, Checksum};
use object_store::buffered::BufWriter;
use object_store::path::Path;
use object_store::{
    ClientOptions, CredentialProvider, GetOptions, GetRange, ObjectStore, ObjectStoreExt as _,
    RetryConfig,
};
use serde::{Deserialize, Serialize};
use tokio::fs::File;
use tokio::io::{AsyncReadExt as _, AsyncSeekExt as _, AsyncWriteExt as _};

use super::{CHUNK, Chunks};

/// Enough for 78 GiB, which is more than the largest blob. Larger files use larger parts.
const MIN_PART_BYTES: usize = 8 << 20;
/// S3's limit.
const MAX_PARTS: u64 = 10_000;
const PARTS_AT_ONCE: usize = 2;
/// A download that takes longer resumes with a new request.
const REQUEST_DEADLINE: Duration = Duration::from_mins(5);
const RETRIES: usize = 3;

/// Credentials for a bucket.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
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

/// Takes credentials from the server's AWS credential chain for each request, so that they can expire during an upload.
#[derive(Debug)]
struct Chain(roadstead_aws::Client);

#[async_trait::async_trait]
impl CredentialProvider for Chain {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let credentials = self.0.credentials().await;
        let credentials = credentials.map_err(|error| object_store::Error::Generic {
            store: "S3",
            source: error.into(),
        })?;
        Ok(Arc::new(AwsCredential {
            key_id: credentials.access_key,
            secret_key: credentials.secret_key,
            token: credentials.session_token,
        }))
    }
}

/// The objects below one prefix of a bucket.
#[derive(Debug, Clone)]
pub struct Bucket {
    store: Arc<dyn ObjectStore>,
    builder: Arc<AmazonS3Builder>,
    prefix: String,
    read_only_reason: Option<&'static str>,
}

impl Bucket {
    /// Returns the bucket at `https://HOST/BUCKET`, without connecting. Without a key, it uses the credentials of
    /// `aws`.
    ///
    /// # Errors
    /// Fails if the URL, region or key is malformed.
    pub fn new(
        url: &str,
        region: &str,
        key: Option<&AccessKey>,
        aws: &roadstead_aws::Client,
        prefix: String,
    ) -> io::Result<Self> {
        let unfit = || io::Error::other("its URL must be https://HOST/BUCKET");
        let parsed = url::Url::parse(url)
            .ok()
            .filter(|url| ["http", "https"].contains(&url.scheme()))
            .ok_or_else(unfit)?;
        let name = Some(parsed.path().trim_matches('/'))
            .filter(|name| !name.is_empty() && !name.contains('/'))
            .ok_or_else(unfit)?;
        // These values go into every request, and `object_store` panics if they are invalid there.
        let is_plain = |text: &str| {
            text.len() <= 256
                && text
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"-_.:@+=[]".contains(&byte))
        };
        if ![
            parsed.authority(),
            name,
            region,
            key.map_or("", |key| &key.access_key_id),
        ]
        .into_iter()
        .all(is_plain)
        {
            return Err(io::Error::other(
                "its host, name, region and accessKeyId must be of letters, digits and -_.",
            ));
        }
        let aws = key.map_or_else(
            || aws.clone(),
            |key| {
                aws.with_credentials(roadstead_aws::Credentials {
                    access_key: key.access_key_id.clone(),
                    secret_key: key.secret_access_key.clone(),
                    session_token: None,
                })
            },
        );
        let builder = AmazonS3Builder::new()
            .with_client_options(
                ClientOptions::new()
                    .with_timeout(REQUEST_DEADLINE)
                    .with_no_system_certificates(parsed.scheme() == "http")
                    .with_allow_http(parsed.scheme() == "http"),
            )
            .with_retry(RetryConfig {
                max_retries: RETRIES,
                ..RetryConfig::default()
            })
            .with_endpoint(parsed.origin().ascii_serialization())
            .with_bucket_name(name)
            .with_region(region)
            .with_credentials(Arc::new(Chain(aws)))
            .with_disable_bulk_delete(true);
        Ok(Self {
            store: Arc::new(builder.clone().build().map_err(client_error)?),
            builder: Arc::new(builder),
            prefix,
            read_only_reason: None,
        })
    }

    /// Makes every write and removal fail with this reason.
    pub fn forbid_changes(&mut self, reason: &'static str) {
        self.read_only_reason = Some(reason);
    }

    /// Returns a handle scoped to a subdirectory.
    #[must_use]
    pub fn below(&self, directory: &str) -> Self {
        Self {
            prefix: format!("{}/{directory}", self.prefix),
            ..self.clone()
        }
    }

    /// Writes an object in one request, whose signature covers its content.
    pub async fn put(&self, name: &str, data: Vec<u8>) -> io::Result<()> {
        Ok(self
            .store
            .put(&self.writable_path(name)?, data.into())
            .await
            .map(drop)?)
    }

    /// Writes a blob.
    ///
    /// # Errors
    /// Fails if the input stream or a storage request fails.
    pub async fn write(&self, name: &str, chunks: Chunks) -> io::Result<()> {
        self.upload(Arc::clone(&self.store), name, chunks, MIN_PART_BYTES)
            .await
    }

    /// Writes a file of any size, also to a bucket with Object Lock.
    ///
    /// # Errors
    /// Fails if the file cannot be read, or if the storage rejects it.
    pub async fn write_file(&self, name: &str, file: &File) -> io::Result<()> {
        let part_bytes = part_size(file.metadata().await?.len());
        match self
            .upload(
                Arc::clone(&self.store),
                name,
                from_start(file).await?,
                part_bytes,
            )
            .await
        {
            // Object Lock requires checksums, but some S3-compatible stores reject them. The first part already fails.
            Err(error)
                if ["content-md5", "checksum"]
                    .iter()
                    .any(|word| error.to_string().to_lowercase().contains(word)) =>
            {
                let store = AmazonS3Builder::clone(&self.builder)
                    .with_checksum_algorithm(Checksum::SHA256)
                    .build()?;
                self.upload(Arc::new(store), name, from_start(file).await?, part_bytes)
                    .await
            }
            result => result,
        }
    }

    async fn upload(
        &self,
        store: Arc<dyn ObjectStore>,
        name: &str,
        mut chunks: Chunks,
        part_bytes: usize,
    ) -> io::Result<()> {
        let mut writer = BufWriter::with_capacity(store, self.writable_path(name)?, part_bytes)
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

    /// Reads a blob from `offset`.
    ///
    /// # Errors
    /// Fails if the blob does not exist.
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

    /// Reads part of a blob.
    ///
    /// # Errors
    /// Fails when there is no such blob.
    pub async fn read_range(&self, name: &str, range: std::ops::Range<u64>) -> io::Result<Vec<u8>> {
        Ok(self.store.get_range(&self.path(name), range).await?.into())
    }

    /// Returns the names and sizes of all blobs.
    ///
    /// # Errors
    /// Fails if a storage request fails.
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
    /// Fails if the storage request fails.
    pub async fn remove(&self, name: &str) -> io::Result<()> {
        Ok(self.store.delete(&self.writable_path(name)?).await?)
    }

    fn writable_path(&self, name: &str) -> io::Result<Path> {
        match self.read_only_reason {
            Some(reason) => Err(io::Error::new(io::ErrorKind::PermissionDenied, reason)),
            None => Ok(self.path(name)),
        }
    }

    fn path(&self, name: &str) -> Path {
        format!("{}/{name}", self.prefix).into()
    }
}

/// object_store builds its own HTTPS client, which fails on a host without CA certificates.
fn client_error(error: object_store::Error) -> io::Error {
    if format!("{error:?}").contains("No CA certificates") {
        return io::Error::other(
            "this host has no CA certificates; install the ca-certificates package",
        );
    }
    error.into()
}

fn part_size(file_bytes: u64) -> usize {
    usize::try_from(file_bytes.div_ceil(MAX_PARTS))
        .unwrap_or(usize::MAX)
        .max(MIN_PART_BYTES)
}

async fn from_start(file: &File) -> io::Result<Chunks> {
    let mut file = file.try_clone().await?;
    file.rewind().await?;
    let chunks = futures_util::stream::try_unfold(file, async |mut file| {
        let mut chunk = Vec::with_capacity(CHUNK);
        Ok((file.read_buf(&mut chunk).await? > 0).then(|| (chunk.into(), file)))
    });
    Ok(chunks.boxed())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_object_fits_into_the_part_limit() {
        for bytes in [0, 1, 78 << 30, 80_000 << 20, (80_000 << 20) + 1, 5 << 40] {
            let part = part_size(bytes) as u64;
            assert!(
                bytes.div_ceil(part) <= 10_000 && (5 << 20..=5 << 30).contains(&part),
                "{bytes}"
            );
        }
    }
}

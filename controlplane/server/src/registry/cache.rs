//! The pull-through cache. Resolving a tag costs an upstream HEAD, which is exempt from rate limits, and a GET only if
//! the tag changed.
//!
//! An image is fetched completely before its manifest is served, so it stays available during an upstream outage.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, Shared};
use futures_util::{FutureExt as _, StreamExt as _, TryStreamExt as _, stream};
use oci_client::secrets::RegistryAuth;
use parking_lot::Mutex;
use roadstead_client::registry::{RemoteRepository, RepositoryError, Transport};
use roadstead_client::with_causes;
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::registry::{CacheRule, Digest, ImageName, Reference, RepositoryChange};
use roadstead_core::{ClusterState, Exception, Rejection};
use roadstead_wire::Fault;
use serde::Deserialize;
use tokio::time::timeout;
use tracing::{info, warn};

use super::manifest::Manifest;
use super::{Registry, unavailable};
use crate::clock;
use crate::error::ApiError;
use crate::store::document;

/// The timeout for a manifest request, including its token. On timeout, the cached image is served.
const MANIFEST_DEADLINE: Duration = Duration::from_secs(10);
const BLOBS_AT_ONCE: usize = 3;
const IMPORTS_AT_ONCE: usize = 64;

/// Imports in progress. An import continues if its client disconnects, and a retry joins it.
pub(super) type Imports =
    Mutex<BTreeMap<(String, Reference), Shared<BoxFuture<'static, Result<(), Fault>>>>>;

/// One repository of an upstream registry.
struct Upstream {
    repository: RemoteRepository,
    /// `HOST/PATH`
    name: String,
}

#[derive(Deserialize)]
struct Login {
    username: String,
    /// ECR calls this field `accessToken`.
    #[serde(alias = "accessToken")]
    password: String,
}

impl Registry {
    /// Returns a state in which an image is up to date, if its repository is a cache.
    pub(crate) async fn pull_through(
        self: &Arc<Self>,
        state: Arc<ClusterState>,
        name: &ImageName,
    ) -> Result<Arc<ClusterState>, ApiError> {
        let Some((rule, path)) = state.registry.settings.cache_rule(&name.repository) else {
            return Ok(state);
        };
        let cached = cached(&state, name);
        if cached.is_some() && matches!(name.reference, Reference::Digest(_)) {
            return Ok(state);
        }
        let imported = async { self.join_import(name, rule, path)?.await };
        match imported.await {
            Ok(()) => {}
            Err(fault) if cached.is_some() => {
                warn!(repository = name.repository, tag = %name.reference, reason = fault.message, "serving the cached image");
            }
            Err(fault) => return Err(fault.into()),
        }
        Ok(self.node.newest())
    }

    /// Reads the secret of a rule.
    pub(crate) async fn upstream_login(
        &self,
        state: &ClusterState,
        rule: &CacheRule,
    ) -> Result<RegistryAuth, ApiError> {
        let Some(secret) = &rule.secret else {
            return Ok(RegistryAuth::Anonymous);
        };
        let login: Login = self.secret(state, secret, "username and password").await?;
        Ok(RegistryAuth::Basic(login.username, login.password))
    }

    fn join_import(
        self: &Arc<Self>,
        name: &ImageName,
        rule: &CacheRule,
        path: &str,
    ) -> Result<impl Future<Output = Result<(), Fault>> + use<>, ApiError> {
        let mut imports = self.imports.lock();
        let key = (name.repository.clone(), name.reference.clone());
        if imports.len() >= IMPORTS_AT_ONCE && !imports.contains_key(&key) {
            return Err(unavailable(format!(
                "this server is already fetching {IMPORTS_AT_ONCE} images; try again"
            )));
        }
        let import = imports.entry(key.clone()).or_insert_with(|| {
            let registry = Arc::clone(self);
            let name = name.clone();
            let rule = rule.clone();
            let path = path.to_owned();
            let task = roadstead_client::spawn(async move {
                let imported = registry
                    .stop
                    .run_until_cancelled(Box::pin(registry.import(&name, &rule, path)))
                    .await;
                registry.imports.lock().remove(&key);
                imported
            });
            task.map(|ended| {
                ended
                    .ok()
                    .flatten()
                    .unwrap_or_else(|| Err(unavailable("the server stops")))
                    .map_err(Fault::from)
            })
            .boxed()
            .shared()
        });
        Ok(import.clone())
    }

    async fn import(
        &self,
        name: &ImageName,
        rule: &CacheRule,
        path: String,
    ) -> Result<(), ApiError> {
        let state = self.node.newest();
        let new = Repository::new(&name.repository, clock::now())?;
        let upstream =
            Upstream::connect(rule, self.upstream_login(&state, rule).await?, path).await?;
        let digest = upstream.resolve(&name.reference).await?;
        if cached(&state, name).as_ref() == Some(&digest) {
            return Ok(());
        }
        let manifest = upstream.manifest(&digest).await?;
        if state.repository(&new.name).is_err() {
            match self
                .node
                .write(document::replacement(&state, &new.name, &new)?)
                .await?
            {
                // A concurrent import already created it.
                Err(Rejection {
                    exception: Exception::Stale,
                    ..
                }) => {}
                created => created?,
            }
        }
        let blobs: BTreeMap<_, _> = manifest
            .image
            .blobs
            .iter()
            .cloned()
            .zip(manifest.blobs.iter().map(|blob| blob.size))
            .collect();
        let blobs = stream::iter(blobs).map(Ok);
        blobs
            .try_for_each_concurrent(BLOBS_AT_ONCE, |(digest, size)| {
                self.import_blob(&upstream, &new.name, digest, size)
            })
            .await?;
        let state = self.node.newest();
        self.put_image(
            &state,
            &Repository::find(&state, &new.name)?,
            &name.reference,
            &manifest,
        )
        .await?;
        info!(repository = name.repository, reference = %name.reference, %digest, "cached an image");
        Ok(())
    }

    async fn import_blob(
        &self,
        upstream: &Upstream,
        repository: &str,
        digest: Digest,
        size: u64,
    ) -> Result<(), ApiError> {
        // Fetch the blob even if another repository has it: knowing a digest does not grant access.
        let state = self.node.newest();
        if state
            .registry
            .linked_blob(&state.repository(repository)?, &digest)
            .is_err()
        {
            let opened = upstream.repository.blob(&digest.to_string()).await;
            let chunks = opened.map_err(|error| failure(&upstream.name, &error))?;
            let draft = self.receive(size, chunks).await?;
            let draft = self.verified(draft, &digest).await?;
            self.keep(draft).await?;
        }
        self.change(RepositoryChange::Link(digest).of(repository))
            .await
            .map(drop)
    }
}

/// Returns the digest of an image, if all of its blobs are here.
fn cached(state: &ClusterState, name: &ImageName) -> Option<Digest> {
    let (digest, image) = state
        .registry
        .repositories
        .get(&name.repository)?
        .image(&name.reference)
        .ok()?;
    image
        .blobs
        .iter()
        .chain([digest])
        .all(|blob| state.registry.blob(blob).is_ok())
        .then(|| digest.clone())
}

impl Upstream {
    async fn connect(rule: &CacheRule, auth: RegistryAuth, path: String) -> Result<Self, ApiError> {
        let transport = if rule.upstream.starts_with("http://") {
            Transport::Http
        } else {
            Transport::Https
        };
        let name = format!("{}/{path}", rule.address());
        let image = oci_client::Reference::with_tag(rule.address().to_owned(), path, String::new());
        let repository = request(&name, RemoteRepository::connect(&image, auth, transport)).await?;
        Ok(Self { repository, name })
    }

    async fn resolve(&self, reference: &Reference) -> Result<Digest, ApiError> {
        let tag = match reference {
            Reference::Digest(digest) => return Ok(digest.clone()),
            Reference::Tag(tag) => tag,
        };
        let digest = match request(&self.name, self.repository.digest(tag)).await? {
            Some(digest) => digest,
            None => {
                request(&self.name, self.repository.manifest(tag))
                    .await?
                    .digest
            }
        };
        Ok(digest.parse()?)
    }

    async fn manifest(&self, digest: &Digest) -> Result<Manifest, ApiError> {
        let remote = request(&self.name, self.repository.manifest(&digest.to_string())).await?;
        let mut manifest =
            Manifest::parse(remote.content.into(), None)?.with_algorithm_of(digest)?;
        manifest.image.is_cached = true;
        Ok(manifest)
    }
}

async fn request<T>(
    name: &str,
    request: impl Future<Output = Result<T, RepositoryError>>,
) -> Result<T, ApiError> {
    timeout(MANIFEST_DEADLINE, Box::pin(request))
        .await
        .map_err(|_| unavailable(format!("cannot pull {name}: the request timed out")))?
        .map_err(|error| failure(name, &error))
}

fn failure(name: &str, error: &RepositoryError) -> ApiError {
    let message = format!("cannot pull {name}: {:.500}", with_causes(error));
    if error.is_rejection() {
        Rejection::new(Exception::ImageNotFoundException, message).into()
    } else {
        unavailable(message)
    }
}

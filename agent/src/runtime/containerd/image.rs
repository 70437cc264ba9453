//! Obtains images from a registry, an archive or the local store.
//!
//! A pull resolves the tag, then fetches and unpacks missing layers. Transient registry errors are retried. Concurrent
//! requests for the same image share one pull. A result is only shared with tasks that requested the image before the
//! pull began, so no task gets a stale tag.

mod archive;
mod attempts;
mod cluster;
mod credentials;
mod fetch;
mod inspect;
mod layers;
mod manifest;
mod manifest_cache;
mod registry;
mod signal;
mod stored;

use std::collections::BTreeMap;
use std::error::Error;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use oci_spec::image::ImageConfiguration;
use parking_lot::Mutex;
use roadstead_client::proto::pull_failure::NO_MANIFEST;
use roadstead_client::with_causes;
use tokio::time::Instant;
use tonic::{Code, Status};
use tracing::{info, warn};

pub use self::stored::StoredImage;
use super::client::{Client, ContainerdError};
pub(super) use crate::image_name::{ImageName, NameError};
use crate::runtime::cluster_registry::ClusterRegistry;
use crate::runtime::secrets::Login;
use attempts::patiently;
pub(super) use manifest::{size, to_containerd, wrong_platform};
pub(super) use registry::Registries;
pub(super) use signal::stop_signal;

/// How long a pull's result is cached for tasks that requested the image before the pull but get here late.
const PULL_RESULT_TTL: Duration = Duration::from_secs(10);
/// The maximum number of image configurations cached in memory.
const MAX_CACHED_CONFIGS: usize = 64;

/// An error obtaining or managing an image.
#[derive(Debug, thiserror::Error)]
pub enum ImageError {
    #[error(transparent)]
    Name(#[from] NameError),
    #[error(transparent)]
    Containerd(#[from] ContainerdError),
    #[error("cannot pull {image}")]
    Registry {
        image: String,
        #[source]
        cause: Box<dyn Error + Send + Sync>,
    },
    #[error(
        "registry {registry} speaks plain HTTP, or has a certificate that this host does not trust; if that is meant, name it \
         in the agent's insecure_registries"
    )]
    Insecure {
        registry: String,
        #[source]
        cause: Box<ImageError>,
    },
    #[error("{}", .0.message())]
    Cluster(Box<Status>),
    #[error("the agent cannot log in to ECR")]
    EcrLogin(#[from] roadstead_aws::Error),
    #[error("cannot read registry credentials from {path}")]
    Credentials {
        path: PathBuf,
        #[source]
        cause: Box<dyn Error + Send + Sync>,
    },
    #[error("{document} is not valid")]
    Document {
        document: String,
        #[source]
        cause: serde_json::Error,
    },
    #[error("document {0} is too large")]
    TooLarge(String),
    #[error("{NO_MANIFEST} {0}")]
    Platform(String),
    #[error("image has {layers} layers but {diff_ids} diff ids")]
    Layers { layers: usize, diff_ids: usize },
    #[error("layer {layer} unpacks to {found} and not to {expected}")]
    WrongLayer {
        layer: String,
        expected: String,
        found: String,
    },
    #[error("cannot write a layer to the disk")]
    Sync(#[source] io::Error),
    #[error("cannot read image archive {path}")]
    Archive {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("there is no image {0} on this host; `ctl image list` shows the available images")]
    Absent(String),
    #[error(
        "a container uses image {0}; you can remove the image after its task has stopped and been cleaned up"
    )]
    Used(String),
    #[error("image archive {path} has no {what}")]
    Incomplete { path: PathBuf, what: String },
    #[error("the pull has been retried {times} time(s)")]
    Retried {
        times: u32,
        #[source]
        cause: Box<ImageError>,
    },
    /// The error of a pull shared by several tasks.
    #[error("{}", with_causes(&**.0))]
    Shared(Arc<ImageError>),
}

impl From<Status> for ImageError {
    fn from(status: Status) -> Self {
        Self::Cluster(Box::new(status))
    }
}

impl ImageError {
    /// Returns whether containerd was unreachable, in which case the image is not at fault.
    pub(super) fn is_absence(&self) -> bool {
        self.of_containerd()
            .is_some_and(ContainerdError::is_absence)
    }

    /// Returns the underlying containerd error, if any.
    pub(super) fn of_containerd(&self) -> Option<&ContainerdError> {
        match self {
            Self::Containerd(error) => Some(error),
            Self::Shared(error) => error.of_containerd(),
            Self::Retried { cause, .. } => cause.of_containerd(),
            _ => None,
        }
    }
}

/// An image that is unpacked and ready to be launched.
#[derive(Debug, Clone)]
pub(super) struct Ready {
    /// The digest of the manifest for this platform.
    pub(super) digest: String,
    /// The snapshot that containers are based on; empty for an image without layers.
    pub(super) chain_id: String,
    pub(super) config: ImageConfiguration,
    pub(super) health_check: Option<crate::task::health::ImageCheck>,
    /// Why the pull failed, if this is a cached image that may be out of date.
    pub(super) pull_error: Option<String>,
}

/// The result of the last pull of an image name.
#[derive(Debug)]
struct Answer {
    began: Instant,
    ended: Instant,
    result: Result<Arc<Ready>, Arc<ImageError>>,
}

type Flight = tokio::sync::Mutex<Option<Answer>>;
/// Keyed by image name and login, so that a task cannot reuse a pull made with another task's credentials.
type Flights = BTreeMap<(String, Option<Login>), Arc<Flight>>;

/// The images of one agent.
#[derive(Debug)]
pub struct Images {
    pub(super) client: Client,
    registries: Registries,
    /// `None` when used outside a running agent.
    cluster: Option<Arc<ClusterRegistry>>,
    flights: Mutex<Flights>,
    ready: Mutex<BTreeMap<String, Arc<Ready>>>,
    /// When a task last requested each image, by fully qualified name.
    pulled: Mutex<BTreeMap<String, Instant>>,
}

impl Images {
    #[must_use]
    pub(super) fn new(
        client: Client,
        registries: Registries,
        cluster: Option<Arc<ClusterRegistry>>,
    ) -> Self {
        Self {
            client,
            registries,
            cluster,
            flights: Mutex::new(BTreeMap::new()),
            ready: Mutex::new(BTreeMap::new()),
            pulled: Mutex::default(),
        }
    }

    /// Pulls and unpacks an image. `name` is as written in the task definition, and `requested_at` is when the task requested
    /// it.
    pub(super) async fn pull(
        &self,
        name: &str,
        login: Option<&Login>,
        requested_at: Instant,
    ) -> Result<Arc<Ready>, ImageError> {
        let name: ImageName = name.parse()?;
        let pulled = self.pull_once(&name, login, requested_at).await;
        let mut last = self.pulled.lock();
        last.insert(name.to_string(), Instant::now());
        pulled
    }

    /// Pulls an image ahead of the tasks that will need it.
    pub(crate) async fn prefetch(&self, name: &str) -> Result<(), ImageError> {
        self.pull(name, None, Instant::now()).await.map(drop)
    }

    async fn pull_once(
        &self,
        name: &ImageName,
        login: Option<&Login>,
        requested_at: Instant,
    ) -> Result<Arc<Ready>, ImageError> {
        let flight = {
            let mut flights = self.flights.lock();
            // Evict stale entries, unless another task still holds them.
            flights.retain(|_, flight| Arc::strong_count(flight) > 1 || is_fresh(flight));
            let key = (name.to_string(), login.cloned());
            Arc::clone(flights.entry(key).or_default())
        };
        let mut answer = flight.lock().await;
        // A task must see any push made before it was created, so an older result cannot be reused.
        if let Some(last) = &*answer
            && last.began >= requested_at
        {
            return last.result.clone().map_err(ImageError::Shared);
        }
        let began = Instant::now();
        let result = self.pull_or_fall_back(name, login).await.map_err(Arc::new);
        *answer = match &result {
            Err(error) if error.is_absence() => None,
            result => Some(Answer {
                began,
                ended: Instant::now(),
                result: result.clone(),
            }),
        };
        result.map_err(ImageError::Shared)
    }

    /// Returns a previously pulled image by its manifest digest.
    pub(super) async fn ready(&self, digest: &str) -> Result<Arc<Ready>, ImageError> {
        if let Some(ready) = self.remembered(digest) {
            return Ok(ready);
        }
        let ready = Arc::new(self.read(digest).await?);
        self.remember(&ready);
        Ok(ready)
    }

    /// Implements ECS's `default` pull behaviour: try the registry, then fall back to the cached image. Imported images
    /// are not looked up in a registry.
    async fn pull_or_fall_back(
        &self,
        name: &ImageName,
        login: Option<&Login>,
    ) -> Result<Arc<Ready>, ImageError> {
        // The cache must not bypass the cluster's registry, which decides whether an image may run.
        if let Some(cluster) = &self.cluster
            && name.has_registry()
            && cluster.has_address(name.registry()).await
            && let Some(ready) =
                patiently(name, false, || self.fetch_in_cluster(cluster, name)).await?
        {
            return Ok(ready);
        }
        if let Some(digest) = name.digest()
            && let Some(ready) = self.pinned(name, digest).await?
        {
            return Ok(ready);
        }
        let local = self.local(name).await?;
        // Archives built separately on each host have different digests, and no registry has this one. Fall back to the
        // tag.
        let local = match local {
            None if !name.has_registry() && name.digest().is_some() => {
                let tagged = self.local(&name.clone().by_tag()).await?;
                tagged.filter(|image| image.imported)
            }
            found => found,
        };
        if let Some(local) = &local
            && !name.has_registry()
            && local.imported
        {
            return self.unpacked(&local.digest).await;
        }
        if let Some(cluster) = self
            .cluster
            .as_ref()
            .filter(|cluster| login.is_none() && cluster.caches(name.registry()))
        {
            match Box::pin(self.fetch_in_cluster(cluster, name)).await {
                Ok(Some(ready)) => return Ok(ready),
                Ok(None) => {}
                Err(ImageError::Cluster(status)) if status.code() == Code::PermissionDenied => {
                    return Err(ImageError::Cluster(status));
                }
                Err(error) => {
                    warn!(image = %name, error = with_causes(&error), "the cache failed; pulling directly from the registry");
                }
            }
        }
        match patiently(name, local.is_some(), || self.fetch(name, login)).await {
            Ok(ready) => {
                info!(image = %name, digest = ready.digest, "image is ready");
                self.remember(&ready);
                Ok(ready)
            }
            Err(error) if error.is_absence() => Err(error),
            // The tag now belongs on other hosts, so a cached image would be an outdated one.
            Err(error @ ImageError::Platform(_)) => Err(error),
            Err(error) => match local {
                Some(local) => {
                    warn!(image = %name, error = with_causes(&error), "pull failed; using the cached image");
                    let mut cached = self.unpacked(&local.digest).await?;
                    // A digest cannot be out of date.
                    if name.digest().is_none() {
                        Arc::make_mut(&mut cached).pull_error =
                            Some(format!("{:.500}", with_causes(&error)));
                    }
                    Ok(cached)
                }
                None => Err(error),
            },
        }
    }

    fn remembered(&self, digest: &str) -> Option<Arc<Ready>> {
        let ready = self.ready.lock();
        ready.get(digest).cloned()
    }

    fn remember(&self, image: &Arc<Ready>) {
        let mut ready = self.ready.lock();
        if ready.len() >= MAX_CACHED_CONFIGS {
            ready.clear();
        }
        ready.insert(image.digest.clone(), Arc::clone(image));
    }
}

/// Converts an image name from a task definition to the fully qualified name used in containerd.
pub(crate) fn complete_name(name: &str) -> Option<String> {
    let name: ImageName = name.parse().ok()?;
    Some(name.to_string())
}

fn is_fresh(flight: &Flight) -> bool {
    flight.try_lock().is_ok_and(|answer| {
        let ended = answer.as_ref().map(|answer| answer.ended);
        ended.is_some_and(|ended| ended.elapsed() < PULL_RESULT_TTL)
    })
}

//! The HTTPS registry client. As in Docker, registries on loopback or configured as insecure may use an unverified
//! certificate or plain HTTP.
//!
//! Each pull creates a new client: pulls are rare, a TLS configuration is large, and updated credentials must be picked
//! up.

use std::error::Error;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use futures_util::{Stream, TryStreamExt};
use oci_client::secrets::RegistryAuth;
use oci_spec::image::Descriptor;
use roadstead_client::http::lacks_authorities;
use roadstead_client::registry::{RemoteRepository, RepositoryError, Transport};

use super::{ImageError, ImageName, credentials};
use crate::runtime::secrets::Login;

/// Manifests and tokens are small (ecs-agent: manifest pull timeout).
const MANIFEST_DEADLINE: Duration = Duration::from_secs(60);

/// The agent's registry settings.
#[derive(Debug, Clone, Default)]
pub(crate) struct Registries {
    /// The path of a Docker `config.json`.
    pub(crate) credentials: Option<PathBuf>,
    /// Registries (`HOST` or `HOST:PORT`) that may use an unverified certificate or plain HTTP.
    pub(crate) insecure: Vec<String>,
    pub(crate) ecr: roadstead_aws::ecr::Logins,
}

impl Registries {
    fn are_insecure(&self, registry: &str) -> bool {
        is_loopback(registry) || self.insecure.iter().any(|host| host == registry)
    }
}

pub(super) struct Registry {
    repository: RemoteRepository,
    name: ImageName,
}

impl Registry {
    /// Connects to an image's registry, using the task's login or else the configured credentials.
    pub(super) async fn for_image(
        name: &ImageName,
        login: Option<&Login>,
        registries: &Registries,
    ) -> Result<Self, ImageError> {
        let auth = match (login, &registries.credentials) {
            (Some(login), _) => RegistryAuth::Basic(login.username.clone(), login.password.clone()),
            (None, None) => RegistryAuth::Anonymous,
            (None, Some(path)) => {
                credentials::find(path, name.registry())
                    .await
                    .map_err(|cause| ImageError::Credentials {
                        path: path.to_owned(),
                        cause,
                    })?
            }
        };
        let auth = credentials::or_ecr(auth, name.registry(), &registries.ecr).await?;
        let transport = if registries.are_insecure(name.registry()) {
            Transport::Insecure
        } else {
            Transport::Https
        };
        let image = name.reference();
        Ok(Self {
            repository: request(name, RemoteRepository::connect(&image, auth, transport)).await?,
            name: name.clone(),
        })
    }

    /// Returns a tag's digest, if the registry provides it without a manifest download.
    pub(super) async fn digest(&self, tag: &str) -> Result<Option<String>, ImageError> {
        request(&self.name, self.repository.digest(tag)).await
    }

    /// Downloads a manifest or an index by tag or digest, and returns it with its digest.
    pub(super) async fn manifest(&self, reference: &str) -> Result<(Vec<u8>, String), ImageError> {
        let manifest = request(&self.name, self.repository.manifest(reference)).await?;
        Ok((manifest.content, manifest.digest))
    }

    /// Opens a blob, whose digest the caller must verify.
    pub(super) async fn blob(
        &self,
        blob: &Descriptor,
    ) -> Result<impl Stream<Item = Result<Vec<u8>, ImageError>> + use<>, ImageError> {
        let name = self.name.clone();
        let chunks = request(&name, self.repository.blob(blob.digest().as_ref())).await?;
        Ok(chunks
            .map_ok(Vec::from)
            .map_err(move |cause| failure(&name, cause)))
    }
}

async fn request<T>(
    name: &ImageName,
    request: impl Future<Output = Result<T, RepositoryError>>,
) -> Result<T, ImageError> {
    match tokio::time::timeout(MANIFEST_DEADLINE, Box::pin(request)).await {
        Ok(Ok(response)) => Ok(response),
        Ok(Err(error))
            if error
                .handshake_error()
                .is_some_and(|cause| !lacks_authorities(cause)) =>
        {
            Err(ImageError::Insecure {
                registry: name.registry().to_owned(),
                cause: Box::new(failure(name, error)),
            })
        }
        Ok(Err(error)) => Err(failure(name, error)),
        Err(elapsed) => Err(failure(name, elapsed)),
    }
}

pub(super) fn failure(name: &ImageName, cause: impl Error + Send + Sync + 'static) -> ImageError {
    ImageError::Registry {
        image: name.to_string(),
        cause: Box::new(cause),
    }
}

fn is_loopback(registry: &str) -> bool {
    let host = registry.rsplit_once(':').map_or(registry, |(host, _)| host);
    host == "localhost" || host.parse().is_ok_and(|ip: Ipv4Addr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_loopback_and_listed_registries_may_use_plain_http() {
        let registries = Registries {
            credentials: None,
            ecr: roadstead_aws::ecr::Logins::default(),
            insecure: vec!["10.0.0.1:5000".into(), "registry.lan".into()],
        };
        for insecure in [
            "localhost:5000",
            "127.3.2.1",
            "10.0.0.1:5000",
            "registry.lan",
        ] {
            assert!(registries.are_insecure(insecure), "{insecure}");
        }
        for secure in [
            "docker.io",
            "10.0.0.1",
            "localhost.example:80",
            "registry.lan:80",
        ] {
            assert!(!registries.are_insecure(secure), "{secure}");
        }
    }
}

//! Imports, lists and removes the images of an agent's containerd. The agent need not be running.

use std::path::Path;

use super::AgentError;
use crate::config::{self, Config};
use crate::runtime::containerd::{Images, ManagedContainerd, StoredImage, images};

/// Imports the images in an OCI layout archive and returns their fully qualified names. Tasks use imported images
/// without contacting a registry.
///
/// # Errors
/// Fails if containerd is unreachable or the archive is invalid.
pub async fn import_image(config: &Config, archive: &Path) -> Result<Vec<String>, AgentError> {
    let images = stored_images(config).await?;
    let imported = images.import(archive, &config.data_dir).await;
    imported.map_err(|cause| AgentError::Import {
        archive: archive.to_owned(),
        cause,
    })
}

/// Lists the images stored in the agent's containerd.
///
/// # Errors
/// Fails if containerd is unreachable.
pub async fn list_images(config: &Config) -> Result<Vec<StoredImage>, AgentError> {
    let images = stored_images(config).await?;
    images.list().await.map_err(AgentError::Images)
}

/// Removes an unused image.
///
/// # Errors
/// Fails if the image does not exist, a container uses it, or containerd is unreachable.
pub async fn remove_image(config: &Config, name: &str) -> Result<(), AgentError> {
    let images = stored_images(config).await?;
    images.remove(name).await.map_err(AgentError::Images)
}

async fn stored_images(config: &Config) -> Result<Images, AgentError> {
    config.check()?;
    if config.containerd == config::Containerd::Own {
        ManagedContainerd::from_config(config).ensure().await?;
    }
    Ok(images(config).await?)
}

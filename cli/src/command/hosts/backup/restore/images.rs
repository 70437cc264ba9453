//! `ctl restore --images`: pushes images from a backup, so the registry checks permissions and digests as usual.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};

use anyhow::Context as _;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::name_list;
use roadstead_base::output::progress::byte_counter;
use roadstead_client::proto::console::{PutRepositoryRequest, image_registry_rpc};
use roadstead_client::registry::{Manifest, RemoteRepository};
use roadstead_core::ClusterState;
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::registry::Digest;
use roadstead_roles::backup::{self, NamedImage};
use serde::Serialize;

use super::spool::Spool;
use super::{Restore, selection};
use crate::command::data::registry::oci;
use crate::command::data::repository;

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Outcome {
    restored: Vec<String>,
    /// Tags that point to other images, and were not moved.
    conflicting_tags: Vec<String>,
    not_in_backup: Vec<String>,
}

pub(super) async fn run(connection: &Connection, args: &Restore) -> Result<(), Error> {
    let file = args.open()?;
    // First, so that a control plane without a registry fails before the long read.
    let login = oci::login(connection).await?;
    let (contents, state) = file.read(backup::inspect)?;
    let all = backup::named_images(&state.registry);
    let (images, missing): (Vec<_>, Vec<_>) = selection::images(all, &contents.images, &args.only)?
        .into_iter()
        .partition(|image| contents.images.contains(&image.name()));
    let blobs = images.iter().flat_map(NamedImage::blobs);
    let entries = BTreeSet::from_iter(blobs.filter_map(|digest| entry_name(&state, digest)));
    let spool = Spool::extract(&file, |entry| entries.contains(entry))?;
    let source = Source { state, spool };

    let mut outcome = Outcome {
        not_in_backup: missing.iter().map(NamedImage::name).collect(),
        ..Outcome::default()
    };
    for group in images.chunk_by(|left, right| left.repository == right.repository) {
        let name = &group[0].repository;
        Box::pin(create_if_missing(connection, &source.state, name)).await?;
        let repository = oci::repository(&login, name)?;
        for image in group {
            let shown = image.name();
            eprintln!("restoring {shown}");
            Box::pin(source.push(&repository, image))
                .await
                .with_context(|| format!("cannot restore {shown}"))?;
        }
        // After the uploads, which can take long enough for a client to push a tag.
        let current = Box::pin(current_tags(connection, name)).await?;
        for image in group {
            let digest = image.digest.to_string();
            if let Some(tag) = &image.tag {
                if !args.overwrite_tags && current.get(tag).is_some_and(|other| *other != digest) {
                    outcome.conflicting_tags.push(image.name());
                    outcome.restored.push(format!("{name}@{digest}"));
                    continue;
                }
                let manifest = source.manifest(name, &image.digest)?;
                repository
                    .put_manifest(tag, manifest)
                    .await
                    .with_context(|| format!("cannot set tag {name}:{tag}"))?;
            }
            outcome.restored.push(image.name());
        }
    }
    report(connection, &outcome)
}

fn report(connection: &Connection, outcome: &Outcome) -> Result<(), Error> {
    connection.show(outcome, |outcome| {
        format!("restored these images:{}", name_list(&outcome.restored))
    })?;
    if !outcome.not_in_backup.is_empty() {
        eprintln!(
            "warning: these images were skipped, because their data is not in the backup:{}",
            name_list(&outcome.not_in_backup)
        );
    }
    if outcome.conflicting_tags.is_empty() {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "these tags now point to other images, and were not changed:{}\nUse the restored images by digest, or pass --overwrite-tags",
        name_list(&outcome.conflicting_tags)
    )))
}

async fn create_if_missing(
    connection: &Connection,
    state: &ClusterState,
    name: &str,
) -> Result<(), Error> {
    let existing = connection.get(image_registry_rpc::ListRepositories).await?;
    if existing
        .repositories
        .iter()
        .any(|repository| repository.name() == name)
    {
        return Ok(());
    }
    let saved = Repository::find(state, name)
        .map_err(|rejection| Error::InvalidInput(rejection.message))?;
    if saved.lifecycle_policy.is_some() || saved.policy.is_some() {
        eprintln!(
            "warning: repository {name} is created without its lifecycle and repository policies; set them again"
        );
    }
    let request = PutRepositoryRequest {
        name: Some(name.to_owned()),
        create: Some(true),
        immutable: Some(saved.mutability.starts_with("IMMUTABLE")),
        exclusions: saved
            .exclusions
            .into_iter()
            .map(|exclusion| exclusion.filter)
            .collect(),
        scan_on_push: Some(saved.scanning.scan_on_push),
        // It could expire the images that are being restored.
        lifecycle_policy: None,
        signing_keys: saved.signing_keys,
        cluster: roadstead_core::delegation::in_tags(&saved.tags)
            .map(|cluster| cluster.to_string()),
    };
    connection
        .call(image_registry_rpc::PutRepository, &request)
        .await
        .map(drop)
}

/// Returns the digest of each tag, even if the registry has lost the image's data.
async fn current_tags(
    connection: &Connection,
    repository: &str,
) -> Result<BTreeMap<String, String>, Error> {
    let listed = repository::images(connection, repository).await?;
    let mut tags = BTreeMap::new();
    for image in &listed.images {
        tags.extend(
            image
                .tags
                .iter()
                .map(|tag| (tag.clone(), image.digest().to_owned())),
        );
    }
    Ok(tags)
}

/// An empty blob has no entry.
fn entry_name(state: &ClusterState, digest: &Digest) -> Option<String> {
    let blob = state.registry.blobs.get(digest)?;
    (blob.size > 0).then(|| format!("registry/{}", blob.id(digest)))
}

/// The registry in a backup.
struct Source {
    state: Box<ClusterState>,
    spool: Spool,
}

impl Source {
    /// Pushes an image by its digest.
    async fn push(&self, repository: &RemoteRepository, image: &NamedImage) -> anyhow::Result<()> {
        let progress = byte_counter("sent");
        for (digest, part) in &image.manifests {
            for blob in &part.blobs {
                if !repository.has_blob(&blob.to_string()).await? {
                    let data = progress.wrap_read(self.blob(blob)?);
                    repository.put_blob(&blob.to_string(), data).await?;
                }
            }
            let manifest = self.manifest(&image.repository, digest)?;
            repository
                .put_manifest(&digest.to_string(), manifest)
                .await?;
        }
        Ok(())
    }

    fn blob(&self, digest: &Digest) -> anyhow::Result<Box<dyn Read + Send>> {
        match entry_name(&self.state, digest) {
            Some(entry) => Ok(Box::new(self.spool.open(&entry)?)),
            None => Ok(Box::new(io::empty())),
        }
    }

    fn manifest(&self, repository: &str, digest: &Digest) -> anyhow::Result<Manifest> {
        let contents = self.state.registry.repositories.get(repository);
        let image = contents
            .and_then(|contents| contents.images.get(digest))
            .with_context(|| format!("the backup has no manifest {digest}"))?;
        Ok(Manifest {
            media_type: Some(image.media_type.clone()),
            digest: digest.to_string(),
            content: io::read_to_string(self.blob(digest)?)?.into_bytes(),
        })
    }
}

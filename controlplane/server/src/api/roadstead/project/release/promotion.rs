//! Copies images between repositories, so that production does not depend on those of the environment that it was promoted from.

use roadstead_core::state::registry::{Contents, Digest, RegistryChange, RepositoryChange};
use roadstead_core::{Command, Rejection};
use roadstead_proto::console::ImageCopy;
use serde_json::json;

use crate::api::Api;
use crate::clock;
use crate::error::ApiError;

const MAX_COPIES: usize = 200;

/// The repositories share the blobs, so no data moves.
pub(super) async fn copy_images(api: &Api, copies: &[ImageCopy]) -> Result<(), ApiError> {
    if copies.len() > MAX_COPIES {
        return Err(
            Rejection::invalid(format!("A release can copy at most {MAX_COPIES} images.")).into(),
        );
    }

    for copy in copies {
        let (state, from, to) = (api.newest(), copy.from_repository(), copy.to_repository());
        api.require("ecr:BatchGetImage", &json!({"repositoryName": from}))?;
        api.require("ecr:PutImage", &json!({"repositoryName": to}))?;
        crate::registry::images::for_push(&state, to)?;

        let (source, target) = (state.repository(from)?, state.repository(to)?);
        let digest: Digest = copy.digest().parse()?;
        if !source.images.contains_key(&digest) {
            return Err(Rejection::client(format!(
                "Repository {from} no longer has the image {digest}."
            ))
            .into());
        }
        let commands = changes(&source, &target, &digest, to)
            .into_iter()
            .map(|change| Command::ChangeRegistry {
                change,
                at: clock::now(),
            });
        api.write_all(commands.collect()).await?;
    }
    Ok(())
}

/// An index follows its manifests.
fn changes(source: &Contents, target: &Contents, digest: &Digest, to: &str) -> Vec<RegistryChange> {
    let children = source.images[digest]
        .children
        .iter()
        .map(|child| &child.digest);
    let mut changes = Vec::new();

    for digest in children
        .chain([digest])
        .filter(|digest| !target.images.contains_key(*digest))
    {
        let Some(image) = source.images.get(digest) else {
            continue;
        };
        changes.extend(
            image
                .blobs
                .iter()
                .map(|blob| RepositoryChange::Link(blob.clone()).of(to)),
        );

        let mut tags = source
            .tags
            .iter()
            .filter(|(tag, own)| *own == digest && !target.tags.contains_key(*tag));
        let put = RepositoryChange::PutImage {
            digest: digest.clone(),
            image: image.clone(),
            tag: tags.next().map(|(tag, _)| tag.clone()),
            may_move: false,
        };
        changes.push(put.of(to));
    }
    changes
}

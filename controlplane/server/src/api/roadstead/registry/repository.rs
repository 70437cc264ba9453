//! Repositories for `ctl`.

use roadstead_core::state::document::repository::{Exclusion, Repository};
use roadstead_core::state::registry::RepositoryChange;
use roadstead_core::{ClusterState, Rejection, delegation};
use roadstead_proto::console as wire;

use crate::api::Api;
use crate::api::aws::ecr;
use crate::clock;
use crate::convert::name;
use crate::error::ApiError;
use crate::registry::blocking;
use crate::registry::lifecycle::lifecycle_policy;
use crate::registry::signature::Keys;
use crate::store::document;

pub(super) async fn put(
    api: &Api,
    request: wire::PutRepositoryRequest,
) -> Result<wire::RepositoryDescription, ApiError> {
    if !request.signing_keys().is_empty()
        && api
            .read()
            .await?
            .registry
            .settings
            .cache_rule(request.name())
            .is_some()
    {
        return Err(Rejection::invalid("A cache has no signatures; copy the image into a repository of your own, and sign it there.").into());
    }
    let repository = if request.create() {
        let mut repository = Repository::new(request.name(), clock::now())?;
        change(&mut repository, &request)?;
        let cluster = request
            .cluster
            .as_deref()
            .map(|cluster| name::cluster(Some(cluster)));
        repository
            .tags
            .extend(cluster.map(|cluster| (delegation::TAG.to_owned(), cluster.to_string())));
        ecr::add(api, &repository).await.map(|()| repository)
    } else if request.cluster.is_some() {
        Err(Rejection::invalid("Only a new repository can set cluster.").into())
    } else {
        ecr::change(api, request.name(), |repository| {
            change(repository, &request)
        })
        .await
    };
    Ok(description(&api.newest(), repository?))
}

fn change(
    repository: &mut Repository,
    request: &wire::PutRepositoryRequest,
) -> Result<(), ApiError> {
    if let Some(immutable) = request.immutable {
        let exclusions: Vec<_> = request
            .exclusions
            .iter()
            .map(|filter| Exclusion {
                filter_type: "WILDCARD".to_owned(),
                filter: filter.clone(),
            })
            .collect();
        let name = [
            if immutable { "IMMUTABLE" } else { "MUTABLE" },
            if exclusions.is_empty() {
                ""
            } else {
                "_WITH_EXCLUSION"
            },
        ];
        repository.set_mutability(Some(&name.concat()), &exclusions)?;
    }
    repository.scanning.scan_on_push = request
        .scan_on_push
        .unwrap_or(repository.scanning.scan_on_push);
    if let Some(text) = &request.lifecycle_policy {
        repository.lifecycle_policy = (!text.is_empty())
            .then(|| lifecycle_policy(text).map(|_| text.clone()))
            .transpose()?;
    }
    if let Some(text) = &request.signing_keys {
        repository.signing_keys = (!text.is_empty())
            .then(|| Keys::parse(text).map(|_| text.clone()))
            .transpose()?;
    }
    Ok(())
}

pub(super) async fn list(
    api: &Api,
    _: wire::ListRepositoriesRequest,
) -> Result<wire::ListRepositoriesResponse, ApiError> {
    let state = api.read().await?;
    let all = document::readable(&state);
    let repositories = blocking(move || {
        all.into_iter()
            .map(|repository| description(&state, repository))
            .collect()
    })
    .await?;
    Ok(wire::ListRepositoriesResponse { repositories })
}

pub(super) async fn delete(
    api: &Api,
    request: wire::DeleteRepositoryRequest,
) -> Result<wire::DeleteRepositoryResponse, ApiError> {
    api.services
        .registry
        .change(
            RepositoryChange::Delete {
                force: request.force(),
            }
            .of(request.name()),
        )
        .await?;
    Ok(wire::DeleteRepositoryResponse {})
}

fn description(state: &ClusterState, repository: Repository) -> wire::RepositoryDescription {
    let contents = state.repository(&repository.name).unwrap_or_default();
    wire::RepositoryDescription {
        name: Some(repository.name),
        images: Some(contents.images.len() as u64),
        bytes: Some(
            contents
                .links
                .keys()
                .filter_map(|digest| state.registry.blobs.get(digest))
                .map(|blob| blob.size)
                .sum(),
        ),
        image_tag_mutability: Some(repository.mutability),
        exclusions: repository
            .exclusions
            .into_iter()
            .map(|exclusion| exclusion.filter)
            .collect(),
        scan_on_push: Some(repository.scanning.scan_on_push),
        lifecycle_policy: repository.lifecycle_policy,
        signing_keys: repository.signing_keys,
    }
}

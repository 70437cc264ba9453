//! The Amazon ECR API, backed by the cluster's registry. This file has the repository operations. There are no gRPC
//! clients, so messages are defined next to their handlers.

pub(in crate::api) mod cache;
mod image;
mod layer;
mod login;
mod policy;
mod scan;
pub(crate) mod token;

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::document::repository::{Encryption, Exclusion, Repository, Scanning};
use roadstead_core::state::registry::{RepositoryChange, unknown_repository};
use roadstead_core::{ClusterState, Command};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::without_nulls;
use crate::api::aws::keyed_page;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::page::PaginationParams;
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::tag::{Tag, Tags};
use crate::convert::{given, seconds};
use crate::error::{ApiError, already_exists};
use crate::store::document;

operations! {
    [aws(Ecr)] {
        GetAuthorizationToken: login::authorize, read_secret(Global(Operator));
        CreateRepository: create, write(Global(Operator)).on(&[on::repository]);
        DescribeRepositories: describe, read(InAnyCluster(Viewer)).on(&[on::repository]);
        DeleteRepository: delete, write(Owner(Operator)).on(&[on::repository]);
        PutImageScanningConfiguration: put_scanning, write(Global(Operator)).on(&[on::repository]);
        PutImageTagMutability: put_mutability, write(Global(Operator)).on(&[on::repository]);
        PutLifecyclePolicy: policy::put_lifecycle_policy, write(Global(Operator)).on(&[on::repository]);
        GetLifecyclePolicy: policy::get_lifecycle_policy, read(Global(Operator)).on(&[on::repository]);
        DeleteLifecyclePolicy: policy::delete_lifecycle_policy, write(Global(Operator)).on(&[on::repository]);
        SetRepositoryPolicy: policy::set_policy, write(Global(Operator)).on(&[on::repository]);
        GetRepositoryPolicy: policy::get_policy, read(Global(Operator)).on(&[on::repository]);
        DeleteRepositoryPolicy: policy::delete_policy, write(Global(Operator)).on(&[on::repository]);
        ListTagsForResource: list_tags, read(InAnyCluster(Viewer)).on(&[on::repository]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::repository]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::repository]);
        PutImage: image::put, write(Owner(Operator)).on(&[on::repository]).direct(OtherEffects);
        BatchGetImage: image::get, read(Owner(Operator)).on(&[on::repository]);
        ListImages: image::list, read(InAnyCluster(Viewer)).on(&[on::repository]);
        DescribeImages: image::describe, read(InAnyCluster(Viewer)).on(&[on::repository]);
        ListImageReferrers: image::list_referrers, read(InAnyCluster(Viewer)).on(&[on::repository]);
        BatchDeleteImage: image::delete, write(Owner(Operator)).on(&[on::repository]).direct(OtherEffects);
        BatchCheckLayerAvailability: layer::check, read(Owner(Operator)).on(&[on::repository]);
        InitiateLayerUpload: layer::initiate, write(Owner(Operator)).on(&[on::repository]).direct(OtherEffects);
        UploadLayerPart: layer::upload_part, write(Owner(Operator)).on(&[on::repository]).direct(OtherEffects);
        CompleteLayerUpload: layer::complete, write(Owner(Operator)).on(&[on::repository]).direct(OtherEffects);
        GetDownloadUrlForLayer: layer::download_url, read(Owner(Operator)).on(&[on::repository]);
        StartImageScan: scan::start, write(Global(Operator)).on(&[on::repository]).direct(OtherEffects);
        DescribeImageScanFindings: scan::describe, read(InAnyCluster(Viewer)).on(&[on::repository]);
        CreatePullThroughCacheRule: cache::create, write(Global(Operator)).also(needs::to_send_credential).direct(OtherEffects);
        DescribePullThroughCacheRules: cache::describe, read(InAnyCluster(Viewer));
        UpdatePullThroughCacheRule: cache::update, write(Global(Operator)).also(needs::to_send_credential).direct(OtherEffects);
        DeletePullThroughCacheRule: cache::delete, write(Global(Operator)).direct(OtherEffects);
    }
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct EcrRepositoryDescription {
    repository_arn: String,
    registry_id: String,
    repository_name: String,
    repository_uri: String,
    created_at: f64,
    image_tag_mutability: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    image_tag_mutability_exclusion_filters: Vec<Exclusion>,
    image_scanning_configuration: Scanning,
    encryption_configuration: Encryption,
}

fn to_description(
    state: &ClusterState,
    host: &str,
    repository: &Repository,
) -> EcrRepositoryDescription {
    let name = &repository.name;
    EcrRepositoryDescription {
        repository_arn: arn(state, name),
        registry_id: state.identity.account.clone(),
        repository_name: name.clone(),
        repository_uri: format!("{host}/{name}"),
        created_at: seconds(repository.created_at),
        image_tag_mutability: repository.mutability.clone(),
        image_tag_mutability_exclusion_filters: repository.exclusions.clone(),
        image_scanning_configuration: repository.scanning.clone(),
        encryption_configuration: repository.encryption.clone(),
    }
}

fn arn(state: &ClusterState, name: &str) -> String {
    state.arns().of("ecr", &format!("repository/{name}"))
}

fn unknown(name: &str) -> ApiError {
    unknown_repository(name).into()
}

fn found(state: &ClusterState, name: &str) -> Result<Repository, ApiError> {
    Ok(Repository::find(state, name)?)
}

/// Adds `registryId` and `repositoryName` to a response and removes null fields.
fn about(state: &ClusterState, repository: &str, mut members: Value) -> Value {
    members["registryId"] = state.identity.account.as_str().into();
    members["repositoryName"] = repository.into();
    without_nulls(members)
}

/// Returns one page of items, sorted by their unique keys. Pages are capped at 100 items, although ECR allows more.
fn page_of<T>(
    items: impl Iterator<Item = (String, T)>,
    token: Option<&str>,
    most: Option<i32>,
) -> Result<(Vec<T>, Option<String>), ApiError> {
    let wanted = PaginationParams::hundred(token, most.map(|most| most.min(100)));
    Ok(keyed_page(items, &wanted)?)
}

pub(in crate::api) async fn change(
    api: &Api,
    name: &str,
    change: impl Fn(&mut Repository) -> Result<(), ApiError> + Sync,
) -> Result<Repository, ApiError> {
    let state = document::change(api, name, |_, known: Option<Repository>| {
        let mut repository = known.ok_or_else(|| unknown(name))?;
        change(&mut repository)?;
        Ok(Some(repository))
    });
    found(&*state.await?, name)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct CreateRepositoryRequest {
    repository_name: Option<String>,
    image_tag_mutability: Option<String>,
    image_tag_mutability_exclusion_filters: Vec<Exclusion>,
    image_scanning_configuration: Option<Scanning>,
    encryption_configuration: Option<Encryption>,
    tags: Tags,
    _registry_id: Option<String>,
}

async fn create(api: &Api, request: CreateRepositoryRequest) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?.to_owned();
    let mut repository = Repository {
        scanning: request.image_scanning_configuration.unwrap_or_default(),
        encryption: request.encryption_configuration.unwrap_or_default(),
        tags: request.tags.checked()?,
        ..Repository::new(&name, clock::now())?
    };
    repository.set_mutability(
        request.image_tag_mutability.as_deref(),
        &request.image_tag_mutability_exclusion_filters,
    )?;
    let state = api.read().await?;
    if repository.encryption.encryption_type.starts_with("KMS") {
        state
            .settings
            .require_encrypted_disks("encryptionConfiguration")?;
    }
    let host = login::host(api, &state).await?;
    add(api, &repository).await?;
    Ok(json!({"repository": to_description(&state, &host, &repository)}))
}

/// Stores a new repository.
pub(in crate::api) async fn add(api: &Api, repository: &Repository) -> Result<(), ApiError> {
    let name = &repository.name;
    let added = document::change(api, name, |state, known: Option<Repository>| {
        if known.is_some() {
            let id = &state.identity.account;
            let text = format!(
                "The repository with name '{name}' already exists in the registry with id '{id}'"
            );
            return Err(already_exists("RepositoryAlreadyExistsException", text));
        }
        Ok(Some(repository.clone()))
    });
    added.await.map(drop)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DescribeRepositoriesRequest {
    repository_names: Vec<String>,
    next_token: Option<String>,
    max_results: Option<i32>,
    _registry_id: Option<String>,
}

async fn describe(api: &Api, request: DescribeRepositoriesRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let host = login::host(api, &state).await?;
    let (names, next_token) = if request.repository_names.is_empty() {
        let names = state.documents_of(DocumentKind::Repository);
        let names = names.map(|(name, _)| (name.to_owned(), name.to_owned()));
        page_of(names, request.next_token.as_deref(), request.max_results)?
    } else {
        (request.repository_names, None)
    };
    let mut repositories = Vec::new();
    for name in &names {
        repositories.push(to_description(&state, &host, &found(&state, name)?));
    }
    Ok(without_nulls(
        json!({"repositories": repositories, "nextToken": next_token}),
    ))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct DeleteRepositoryRequest {
    repository_name: Option<String>,
    force: bool,
    _registry_id: Option<String>,
}

async fn delete(api: &Api, request: DeleteRepositoryRequest) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let before = found(&*api.read().await?, name)?;

    // Terraform deletes a repository while it still deletes the services that use it.
    let deletion = if request.force {
        RepositoryChange::ForceDelete
    } else {
        RepositoryChange::Delete { force: false }
    };
    let (change, at) = (deletion.of(name), clock::now());
    let state = api.write(Command::ChangeRegistry { change, at }).await?;
    let host = login::host(api, &state).await?;
    Ok(json!({"repository": to_description(&state, &host, &before)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PutImageScanningConfigurationRequest {
    repository_name: Option<String>,
    /// Clients omit this when the setting is `false`.
    image_scanning_configuration: Option<Scanning>,
    _registry_id: Option<String>,
}

async fn put_scanning(
    api: &Api,
    request: PutImageScanningConfigurationRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let scanning = request.image_scanning_configuration.unwrap_or_default();
    let changed = change(api, name, |repository| {
        repository.scanning = scanning.clone();
        Ok(())
    });
    let repository = changed.await?;
    let setting = json!({"imageScanningConfiguration": repository.scanning});
    Ok(about(&api.newest(), &repository.name, setting))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PutImageTagMutabilityRequest {
    repository_name: Option<String>,
    image_tag_mutability: Option<String>,
    image_tag_mutability_exclusion_filters: Vec<Exclusion>,
    _registry_id: Option<String>,
}

async fn put_mutability(
    api: &Api,
    request: PutImageTagMutabilityRequest,
) -> Result<Value, ApiError> {
    let name = given(request.repository_name.as_deref(), "repositoryName")?;
    let (mutability, exclusions) = (
        request.image_tag_mutability,
        request.image_tag_mutability_exclusion_filters,
    );
    let changed = change(api, name, |repository| {
        Ok(repository.set_mutability(mutability.as_deref(), &exclusions)?)
    });
    let repository = changed.await?;
    let setting = json!({"imageTagMutability": repository.mutability});
    Ok(about(&api.newest(), &repository.name, setting))
}

tag_handlers!(
    tagged,
    "resourceArn",
    Vec<Tag>,
    |_, tags| json!({"tags": tags})
);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let (_, name) = arn.split_once(":repository/").ok_or_else(|| unknown(arn))?;
    let repository = found(state, name)?;
    Ok(Tagged::document(
        name.to_owned(),
        repository,
        |repository| &mut repository.tags,
    ))
}

//! Snapshots and settings of volumes.

mod job;

use std::collections::BTreeMap;

use roadstead_client::with_causes;
use roadstead_core::id::VolumeId;
use roadstead_core::state::registry::Bucket;
use roadstead_core::state::volume::{Store, VolumeChange};
use roadstead_core::{Rejection, bucket_url, volumes};
use roadstead_proto::console as wire;

use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{self, given, name};
use crate::error::ApiError;
use crate::session::agent_volumes::{BUCKET_PREFIX, bucket_prefix, repository_password};

operations! {
    [grpc(console::volumes_rpc), console, servers] {
        DescribeVolume: describe, read(InCluster(Viewer)).on(&[on::clusters]);
        ConfigureVolume: configure, write(InCluster(Admin)).on(&[on::clusters]);
        StartVolumeJob: job::start, write(InCluster(Admin)).on(&[on::clusters]).chosen_by("kind").direct(Waits);
        DescribeVolumeJob: job::describe, read(InCluster(Viewer)).on(&[on::clusters]).on_leader();
        CancelVolumeJob: job::cancel, write(InCluster(Admin)).on(&[on::clusters]);
        DeleteVolumeSnapshot: delete_snapshot, write(InCluster(Admin)).on(&[on::clusters]);
    }
    [grpc(console::volumes_rpc)] {
        GetSnapshotRepositories: repositories, read_secret(InCluster(Admin)).on(&[on::clusters]);
        GetSnapshotBucket: get_bucket, read(Global(Viewer));
        PutSnapshotBucket: put_bucket, write(Global(Admin));
    }
}

fn volume_id(cluster: Option<&str>, volume: Option<&str>) -> Result<VolumeId, ApiError> {
    let id = VolumeId {
        cluster: name::cluster(cluster),
        name: format!("{:.256}", given(volume, "name")?),
    };
    id.check()?;
    Ok(id)
}

async fn describe(
    api: &Api,
    request: wire::VolumeRequest,
) -> Result<wire::VolumeDescription, ApiError> {
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    Ok(convert::volume::description(&*api.read().await?, &id)?)
}

async fn configure(
    api: &Api,
    request: wire::ConfigureVolumeRequest,
) -> Result<wire::VolumeDescription, ApiError> {
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read().await?;
    job::planner(&state, false).check_supported(&id)?;
    let removed = state
        .volume(&id)?
        .protection
        .overrides
        .keys()
        .filter(|_| request.reset())
        .map(|name| (name.clone(), None));
    let acknowledgement = request
        .acknowledge_losses()
        .then(|| VolumeChange::AcknowledgeLosses(id.clone()));
    let mut settings = BTreeMap::from_iter(removed);
    settings.extend(
        request
            .settings
            .into_iter()
            .map(|(name, value)| (name, Some(value))),
    );
    let configuration = (acknowledgement.is_none() || !settings.is_empty())
        .then(|| VolumeChange::Configure(id.clone(), settings));
    let changes = configuration.into_iter().chain(acknowledgement);
    let state = api
        .write_all(changes.map(|change| change.at(clock::now())).collect())
        .await?;
    Ok(convert::volume::description(&state, &id)?)
}

async fn delete_snapshot(
    api: &Api,
    request: wire::VolumeSnapshotRequest,
) -> Result<wire::VolumeSnapshot, ApiError> {
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read().await?;
    let found = volumes::find_snapshot(&state, &id, request.snapshot())?;
    api.command(VolumeChange::DeleteSnapshot(id, found.1.id.clone()).at(clock::now()))
        .await?;
    Ok(convert::volume::snapshot(&state, found))
}

async fn repositories(
    api: &Api,
    request: wire::VolumeRequest,
) -> Result<wire::GetSnapshotRepositoriesResponse, ApiError> {
    let id = volume_id(request.cluster.as_deref(), request.name.as_deref())?;
    let state = api.read().await?;
    state.volume(&id)?;
    let mut repositories = Vec::new();
    for repository in Vec::from_iter(state.repositories_of(&id)) {
        let path = match &repository.store {
            Store::Host(_) => format!("volumes/snapshots/{}", repository.id.directory()),
            Store::Bucket(bucket) => format!(
                "s3:{}/{}",
                bucket_url::public(&bucket.url),
                bucket_prefix(repository)
            ),
        };
        let password = repository_password(&api.services.sealing, &state, repository).await?;
        repositories.push(wire::SnapshotRepository {
            location: Some(state.store_name(&repository.store)),
            path: Some(path),
            password: Some(password),
        });
    }
    Ok(wire::GetSnapshotRepositoriesResponse { repositories })
}

async fn get_bucket(
    api: &Api,
    _: wire::GetSnapshotBucketRequest,
) -> Result<wire::SnapshotBucket, ApiError> {
    let described = |bucket: Bucket| wire::SnapshotBucket {
        url: Some(bucket_url::public(&bucket.url)),
        region: Some(bucket.region),
        secret: Some(bucket.secret).filter(|secret| !secret.is_empty()),
    };
    Ok(api
        .read()
        .await?
        .storage
        .bucket
        .clone()
        .map(described)
        .unwrap_or_default())
}

async fn put_bucket(
    api: &Api,
    request: wire::SnapshotBucket,
) -> Result<wire::SnapshotBucket, ApiError> {
    let mut bucket = request.url.as_ref().map(|url| Bucket {
        url: url.trim_end_matches('/').to_owned(),
        region: request.region.as_deref().unwrap_or("us-east-1").to_owned(),
        secret: request.secret().to_owned(),
    });
    if let Some(bucket) = &mut bucket {
        Box::pin(check_bucket(api, bucket)).await?;
        bucket.keep_url_of(api.newest().storage.bucket.as_ref());
    }
    api.command(VolumeChange::SetBucket(bucket).at(clock::now()))
        .await?;
    get_bucket(api, wire::GetSnapshotBucketRequest {}).await
}

/// Tries every kind of request that snapshots need.
async fn check_bucket(api: &Api, bucket: &Bucket) -> Result<(), ApiError> {
    let registry = &api.services.registry;
    registry
        .check_bucket_credentials(&bucket.url, &bucket.secret)
        .await?;
    let key = registry
        .bucket_key(&*api.read().await?, &bucket.secret)
        .await?;
    let probe = async {
        let objects = api.services.config.bucket(
            &bucket.url,
            &bucket.region,
            key.as_ref(),
            format!("{BUCKET_PREFIX}/.probe"),
        )?;
        objects.put("probe", vec![0]).await?;
        objects.list().await?;
        objects.read_range("probe", 0..1).await?;
        objects.remove("probe").await
    };
    Ok(probe.await.map_err(|error| {
        Rejection::client(format!(
            "Bucket {:.200} cannot be used: {}",
            bucket.url,
            with_causes(&error)
        ))
    })?)
}

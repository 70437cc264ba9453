//! The registry API for agents. They pull over their session port with their certificates, so hosts need no registry
//! password.

use std::net::SocketAddr;
use std::sync::Arc;

use futures_util::stream::{self, BoxStream};
use futures_util::{StreamExt as _, TryStreamExt as _};
use roadstead_core::deployment::prefetch;
use roadstead_core::id::{ContainerInstanceId, DeploymentId};
use roadstead_core::scheduler::spares;
use roadstead_core::state::container_instance::ContainerInstance;
use roadstead_core::state::document;
use roadstead_core::state::document::repository::Repository;
use roadstead_core::state::join::Role;
use roadstead_core::state::keys::{ReleaseKey, ServiceKey};
use roadstead_core::state::registry::{Blob, Digest, ImageName, Location, may_be_in_aws};
use roadstead_core::state::service::{DeploymentChange, PrefetchChange};
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_proto::agent::blobs_server::Blobs;
use roadstead_proto::agent::image_sources_server::ImageSources;
use roadstead_proto::agent::{
    BlobChunk, BlobSource, DesiredImages, ListSpareImagesRequest, LocateBlobRequest,
    OfferBlobRequest, OfferBlobResponse, Prefetch, ReadBlobRequest, ReportPrefetchRequest,
    ReportPrefetchResponse, ResolveImageRequest, ResolveImageResponse, SpareImages,
};
use roadstead_proto::pull_failure::NO_MANIFEST;
use tonic::{Request, Response, Status};

use super::Registry;
use super::sources::Host;
use crate::access::caller;
use crate::clock;
use crate::error::ApiError;

/// Some tools wrap an index in another one.
const MAX_NESTED_INDEXES: usize = 4;
/// Each host asks for its spare images at this interval, or less often if that would exceed ten requests a second in all.
const MIN_SPARE_PAUSE_MS: u64 = 5_000;
const SPARE_PAUSE_MS_PER_HOST: u64 = 100;

#[derive(Debug, Clone)]
pub(crate) struct AgentRegistryService(pub(crate) Arc<Registry>);

/// Returns the registry settings and prefetches for a host's agent.
pub(crate) fn desired_images(state: &ClusterState, host: &ContainerInstanceId) -> DesiredImages {
    let settings = &state.registry.settings;
    let prefetches = state
        .services
        .find(ServiceKey::Unsettled)
        .filter_map(|service| {
            let deployment = service.deployment_in_progress().filter(|deployment| {
                deployment
                    .prefetching_hosts()
                    .any(|candidate| candidate == host)
            })?;
            let images = prefetch::images(state, deployment).into_iter().collect();
            Some(Prefetch {
                service: service.id.service.to_string(),
                deployment: deployment.id.0,
                images,
            })
        });
    let upcoming = state
        .releases
        .find(ReleaseKey::Active)
        .flat_map(|release| prefetch::during_job(state, release));
    let mut upcoming = Vec::from_iter(
        upcoming
            .filter(|(service, _)| {
                state
                    .live_tasks_on(host)
                    .any(|task| task.service_id().as_ref() == Some(service))
            })
            .map(|(_, image)| image.clone()),
    );
    upcoming.sort();
    upcoming.dedup();
    let upcoming = upcoming.into_iter().map(|image| Prefetch {
        images: vec![image],
        ..Prefetch::default()
    });
    DesiredImages {
        registry_addresses: settings.addresses.iter().cloned().collect(),
        cached_registries: settings
            .cache_rules
            .values()
            .map(|rule| rule.address().to_owned())
            .collect(),
        prefetches: prefetches.chain(upcoming).collect(),
    }
}

impl AgentRegistryService {
    async fn resolve(
        &self,
        ResolveImageRequest {
            name: written,
            platform,
        }: ResolveImageRequest,
    ) -> Result<Option<Digest>, ApiError> {
        let state = self.0.node.read().await?;
        let Some(name) = state.registry.settings.served_image(&written) else {
            return Ok(None);
        };
        let mut state = self.0.pull_through(state, &name).await?;

        // Services keep the images that they ran when their repository was deleted.
        let remains = state.deleted_repository(&name.repository);
        let remains = remains.filter(|contents| contents.image(&name.reference).is_ok());
        let is_deleted = remains.is_some();
        let contents = remains.map_or_else(|| state.repository(&name.repository), Ok);

        // Images can be migrated from ECR individually.
        let is_here = contents
            .as_ref()
            .is_ok_and(|contents| contents.image(&name.reference).is_ok());
        let demands_keys = document::find::<Repository>(&state, &name.repository)?
            .is_some_and(|repository| repository.signing_keys.is_some());
        if may_be_in_aws(&written) && !is_here && !demands_keys {
            return Ok(None);
        }
        let contents = contents?;
        let by_name =
            |unknown: Rejection| Rejection::new(unknown.exception, format!("{written}: {unknown}"));
        let (digest, image) = contents.image(&name.reference).map_err(by_name)?;
        let (mut digest, mut image) = (digest.clone(), Arc::clone(image));

        for _ in 0..MAX_NESTED_INDEXES {
            if !image.blobs.is_empty() {
                break;
            }
            let child = [Some(&platform), None].into_iter().find_map(|wanted| {
                let mut children = image.children.iter();
                children.find(|child| child.platform.as_ref() == wanted)
            });
            let missing = || {
                let message = format!("{NO_MANIFEST} {platform}");
                Rejection::new(Exception::ImageNotFoundException, message)
            };
            digest = child.ok_or_else(missing)?.digest.clone();

            let child = ImageName {
                reference: digest.clone().into(),
                ..name.clone()
            };
            state = self.0.pull_through(state, &child).await?;
            let contents = match state.deleted_repository(&name.repository) {
                Some(remains) if is_deleted => remains,
                Some(_) | None => state.repository(&name.repository)?,
            };
            image = Arc::clone(contents.image(&child.reference).map_err(by_name)?.1);
        }
        if !is_deleted {
            Box::pin(self.0.check_may_start(&state, &name.repository, &digest)).await?;
        }
        Ok(Some(digest))
    }

    /// Blobs are immutable, so a stale read is fine if it finds the blob.
    async fn blob(&self, digest: &str) -> Result<(Digest, Blob), ApiError> {
        let (digest, mut state) = (digest.parse()?, self.0.node.newest());
        if state.registry.blob(&digest).is_err() {
            state = self.0.node.read().await?;
        }
        let blob = state.registry.blob(&digest)?.clone();
        Ok((digest, blob))
    }

    /// Returns the container instance with this id, if the caller is its agent.
    fn caller<T>(&self, request: &Request<T>, id: &str) -> Result<Arc<ContainerInstance>, Status> {
        caller::itself(request, Role::Agent)(id)?;
        let instance = self
            .0
            .node
            .newest()
            .container_instances
            .get(&ContainerInstanceId::new(id))
            .cloned();
        instance
            .ok_or_else(|| Status::unavailable("this server does not know the container instance"))
    }
}

fn host(instance: &ContainerInstance) -> Host {
    Host {
        id: instance.id.to_string(),
        zone: instance
            .attribute("ecs.availability-zone")
            .map(str::to_owned),
    }
}

#[tonic::async_trait]
impl ImageSources for AgentRegistryService {
    type LocateBlobStream = BoxStream<'static, Result<BlobSource, Status>>;

    async fn resolve_image(
        &self,
        request: Request<ResolveImageRequest>,
    ) -> Result<Response<ResolveImageResponse>, Status> {
        match self.resolve(request.into_inner()).await {
            Ok(digest) => Ok(Response::new(ResolveImageResponse {
                digest: digest.map(|digest| digest.to_string()),
            })),
            // After any other cache error, the agent falls back to the upstream registry.
            Err(ApiError::Rejected(Rejection {
                exception: Exception::OperationNotPermitted,
                message,
                ..
            })) => Err(Status::permission_denied(message)),
            Err(refusal) => Err(refusal.into()),
        }
    }

    async fn locate_blob(
        &self,
        request: Request<LocateBlobRequest>,
    ) -> Result<Response<Self::LocateBlobStream>, Status> {
        let asker = host(&*self.caller(&request, &request.get_ref().container_instance_id)?);
        let (digest, blob) = self.blob(&request.get_ref().digest).await?;
        let failed: Vec<_> = request
            .get_ref()
            .failed
            .iter()
            .filter_map(|one| one.parse().ok())
            .collect();
        let (neighbour, token) = self
            .0
            .sources
            .take(&digest, blob.size, &asker, &failed)
            .await;
        let mut holders = self.0.node.members();
        holders.retain(|member| {
            blob.copies.contains(&Location::Server(member.id)) && !self.0.peers.is_away(member.id)
        });
        // Prefer followers, because the leader is busier.
        holders.sort_by_key(|member| member.leads);
        let source = BlobSource {
            neighbour: neighbour.map(|at| at.to_string()),
            servers: holders.into_iter().map(|member| member.endpoint).collect(),
        };
        let stop = self.0.stop.clone();
        let end = async move {
            stop.cancelled().await;
            drop(token);
        };
        Ok(Response::new(
            stream::iter([Ok(source)])
                .chain(stream::pending())
                .take_until(end)
                .boxed(),
        ))
    }

    async fn offer_blob(
        &self,
        request: Request<OfferBlobRequest>,
    ) -> Result<Response<OfferBlobResponse>, Status> {
        let instance = self.caller(&request, &request.get_ref().container_instance_id)?;
        let (digest, _) = self.blob(&request.get_ref().digest).await?;
        let at = instance
            .address
            .parse()
            .ok()
            .zip(request.get_ref().port.try_into().ok());
        let (address, port) =
            at.ok_or_else(|| Status::invalid_argument("the host has no such address and port"))?;
        self.0
            .sources
            .offer(digest, host(&instance), SocketAddr::new(address, port));
        Ok(Response::new(OfferBlobResponse {}))
    }

    async fn list_spare_images(
        &self,
        request: Request<ListSpareImagesRequest>,
    ) -> Result<Response<SpareImages>, Status> {
        let instance = self.caller(&request, &request.get_ref().container_instance_id)?;
        let state = self.0.node.newest();
        let hosts = state.container_instances.len() as u64;
        Ok(Response::new(SpareImages {
            images: spares::images(&state, &instance),
            pause_ms: MIN_SPARE_PAUSE_MS.max(hosts * SPARE_PAUSE_MS_PER_HOST),
        }))
    }

    async fn report_prefetch(
        &self,
        request: Request<ReportPrefetchRequest>,
    ) -> Result<Response<ReportPrefetchResponse>, Status> {
        let instance = self.caller(&request, &request.get_ref().container_instance_id)?;
        let ReportPrefetchRequest {
            service,
            deployment,
            error,
            ..
        } = request.into_inner();
        let report = PrefetchChange::Report {
            host: instance.id.clone(),
            error: error.map(|error| format!("{error:.1024}")),
        };
        // The report does not name a cluster, and several clusters may share the host.
        let state = self.0.node.newest();
        let mut services = state.services.find(ServiceKey::Unsettled);
        let Some(service) = services.find(|candidate| {
            candidate.id.service.as_str() == service
                && candidate.primary().id == DeploymentId(deployment)
                && state.may_use_hosts(&candidate.id.cluster, &instance.cluster)
        }) else {
            return Ok(Response::new(ReportPrefetchResponse { try_again: false }));
        };
        let command = Command::ChangeDeployment {
            service: service.id.clone(),
            deployment: DeploymentId(deployment),
            change: DeploymentChange::Prefetch(report),
            at: clock::now(),
        };
        // A rejection means that the deployment is no longer waiting.
        let is_taken = self.0.node.write(command).await?.is_ok();
        let awaited = desired_images(&self.0.node.newest(), &instance.id).prefetches;
        Ok(Response::new(ReportPrefetchResponse {
            try_again: is_taken
                && awaited
                    .iter()
                    .any(|prefetch| prefetch.deployment == deployment),
        }))
    }
}

#[tonic::async_trait]
impl Blobs for AgentRegistryService {
    type ReadBlobStream = BoxStream<'static, Result<BlobChunk, Status>>;

    async fn read_blob(
        &self,
        request: Request<ReadBlobRequest>,
    ) -> Result<Response<Self::ReadBlobStream>, Status> {
        let (digest, blob) = self.blob(&request.get_ref().digest).await?;
        let offset = request.get_ref().offset.min(blob.size);
        let chunks = self
            .0
            .read(&digest, &blob, offset..blob.size)
            .map_ok(|chunk| BlobChunk { data: chunk.into() });
        Ok(Response::new(
            chunks
                .map_err(|error| Status::unavailable(error.to_string()))
                .boxed(),
        ))
    }
}

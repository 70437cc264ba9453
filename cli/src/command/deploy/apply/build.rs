//! Builds a project's images with the user's own tool, and pushes them to the cluster's registry.
//!
//! An image is tagged with a hash, so one that the registry already has is not pushed again. A recipe's image is tagged
//! with a hash of its files instead.

mod arguments;
mod bases;
mod builder;
mod cache;
mod context;
mod export;
mod ignore;
mod known_layers;
mod order;
mod push;
mod quiet;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{PutRepositoryRequest, image_registry_rpc};
use roadstead_compose::convert::image_volumes::{self, DeclaredVolumes};
use roadstead_compose::project::Project;
use roadstead_compose::project::record::Record;
use roadstead_core::state::document::project::WEB_PORTS;

use self::bases::Bases;
pub(super) use self::builder::Builder;
use self::builder::Job;
use super::colocation;
use crate::command::data::repository;
use crate::command::deploy::apply::record;

const CONCURRENT_BUILDS: usize = 4;

/// The images of a project, in the order of its builds.
pub(super) struct Built {
    builder: Builder,
    images: Vec<builder::Image>,
    platform: &'static str,
}

impl Built {
    /// Returns a port that the images expose, and prefers this one.
    pub(super) fn port(&self, preferred: Option<i32>) -> Result<i32, Error> {
        let ports = self.images.iter().flat_map(|image| &image.ports);
        let best = ports.min_by_key(|port| {
            (
                Some(i32::from(**port)) != preferred,
                !WEB_PORTS.contains(port),
                **port,
            )
        });
        let missing = || {
            Error::InvalidInput("the image exposes no TCP port; add an EXPOSE line to its Dockerfile, or pass --port".to_owned())
        };
        best.map(|port| i32::from(*port)).ok_or_else(missing)
    }
}

pub(super) async fn all(
    connection: &Connection,
    project: &mut Project,
    builder: Option<Builder>,
    is_verbose: bool,
    is_dry_run: bool,
) -> Result<Built, Error> {
    let builder = builder.map_or_else(Builder::detect, Ok)?;
    let has_buildkit =
        builder == Builder::Docker && builder.help("build").contains("docker buildx");
    let platform = foreign_platform(connection).await?;
    let (mut jobs, mut bases) = (Vec::new(), Vec::new());
    for build in &project.builds {
        let ignore_file = context::check(build, builder, &project.boundary).map_err(|problem| {
            Error::InvalidInput(format!("cannot build {}: {problem}", build.repository))
        })?;
        bases.push(Bases::new(build, builder.read_dockerfile(build).as_deref()));
        jobs.push(Job {
            build,
            default_platform: platform,
            ignore_file,
            cache: Vec::new(),
            has_buildkit,
            is_verbose,
        });
    }

    for (job, bases) in jobs.iter_mut().zip(&bases) {
        // Podman and Buildah would store every stage.
        let has_cache = has_buildkit || (builder != Builder::Docker && bases.stages.len() == 1);
        if has_cache && cache::is_automatic(job.build) && cache::is_cold(builder, job.build) {
            let has_cluster = project.cluster.is_none();
            let record = &mut project.record;
            let flags = cache::flags(
                connection,
                builder,
                job.build,
                record,
                has_cluster,
                is_dry_run,
            );
            job.cache = Box::pin(flags).await?;
        }
    }

    // Only BuildKit runs a step once for concurrent builds. The others would cache two results, and mix them up in the next run.
    let waits_for = |later: usize, earlier: usize| {
        bases[later].may_use(jobs[earlier].build)
            || (!has_buildkit && bases[later].overlaps(&bases[earlier]))
    };
    let limit = if is_verbose { 1 } else { CONCURRENT_BUILDS };
    let mut images = BTreeMap::new();
    for round in order::rounds(jobs.len(), limit, waits_for) {
        let together = Vec::from_iter(round.iter().map(|index| &jobs[*index]));
        images.extend(round.into_iter().zip(builder.build_together(&together)?));
    }
    Ok(Built {
        builder,
        images: images.into_values().collect(),
        platform: platform.unwrap_or(platform_of(std::env::consts::ARCH)),
    })
}

/// Replaces the names of the built images in the task definitions. A dry run does not push them.
pub(super) async fn push(
    connection: &Connection,
    project: &mut Project,
    Built {
        builder,
        images,
        platform,
    }: &Built,
    is_dry_run: bool,
) -> Result<(), Error> {
    let login = crate::command::data::registry::oci::login(connection).await?;
    if project.is_compose {
        keep_volumes(project, images);
    }

    let repositories = repositories(connection).await?;
    let mut targets = Vec::new();
    for (build, image) in project.builds.iter().zip(images) {
        let repository = &build.repository;
        let tag = roadstead_compose::recipe::image_tag(build, platform)
            .map_err(|error| {
                Error::InvalidInput(format!("cannot read {}: {error}", build.context))
            })?
            .unwrap_or_else(|| format!("{:.16}", image.hash));
        let mut digest = None;
        if repositories.contains(repository) {
            digest = find_digest(connection, repository, &tag).await?;
        } else if !is_dry_run {
            create_repository(
                connection,
                &mut project.record,
                project.cluster.is_none(),
                repository,
                None,
            )
            .await?;
        }
        targets.push(push::Target {
            image,
            repository,
            tag,
            digest,
        });
    }

    let new = Vec::from_iter(targets.iter().filter(|target| target.digest.is_none()));
    if !new.is_empty() && !is_dry_run {
        let sources = targets
            .iter()
            .flat_map(|target| layer_sources(&project.record, target.repository));
        let sources = Vec::from_iter(sources);
        let known = Box::pin(known_layers::find(connection, &login, &sources)).await;
        let pushed = Box::pin(push::all(*builder, &login, &new, known)).await;
        pushed.map_err(|error| {
            let hint = "this machine must reach that address; for a remote cluster, set `aws_bind = \"0.0.0.0:7480\"` on the servers";
            Error::InvalidInput(format!(
                "cannot push to {}: {error:#}\nhint: {hint}",
                login.address()
            ))
        })?;
    }

    for (build, target) in project.builds.iter().zip(targets) {
        let name = format!("{}/{}", login.address(), target.repository);
        let image = match target.digest {
            Some(digest) => format!("{name}@{digest}"),
            None if is_dry_run => format!("{name}:{}", target.tag),
            None => {
                let digest = find_digest(connection, target.repository, &target.tag).await?;
                let missing = || {
                    Error::InvalidInput(format!(
                        "the image was pushed to {name}, but that is not this cluster's registry"
                    ))
                };
                format!("{name}@{}", digest.ok_or_else(missing)?)
            }
        };
        let containers = project
            .task_definitions
            .iter_mut()
            .flat_map(|definition| &mut definition.container_definitions);
        for container in containers.filter(|container| container.image() == build.image) {
            container.image = Some(image.clone());
        }
    }
    Ok(())
}

/// A preview or an environment, such as `shop-staging/web`, has most layers of `shop/web`.
fn layer_sources(record: &Record, repository: &str) -> Vec<String> {
    let service = repository.rsplit('/').next().unwrap_or(repository);
    let parents = [&record.project.environment_of, &record.project.preview_of];
    let inherited = parents
        .into_iter()
        .flatten()
        .map(|parent| format!("{parent}/{service}"));
    inherited.chain([repository.to_owned()]).collect()
}

async fn repositories(connection: &Connection) -> Result<BTreeSet<String>, Error> {
    let response = connection.get(image_registry_rpc::ListRepositories).await?;
    Ok(response
        .repositories
        .into_iter()
        .filter_map(|repository| repository.name)
        .collect())
}

/// Does nothing if it exists. A project file's own cluster may not exist yet.
pub(super) async fn create_repository(
    connection: &Connection,
    record: &mut Record,
    has_cluster: bool,
    name: &str,
    lifecycle_policy: Option<&str>,
) -> Result<(), Error> {
    if repositories(connection).await?.contains(name) {
        return Ok(());
    }
    record.add("repository", name);
    if has_cluster || record.project.delegated() {
        record::save_repositories(record, connection).await?;
    }

    let request = PutRepositoryRequest {
        name: Some(name.to_owned()),
        create: Some(true),
        lifecycle_policy: lifecycle_policy.map(str::to_owned),
        cluster: record::delegate(record, connection),
        ..Default::default()
    };
    connection
        .call(image_registry_rpc::PutRepository, &request)
        .await
        .map(drop)
}

fn keep_volumes(project: &mut Project, images: &[builder::Image]) {
    let mut declared = DeclaredVolumes::new();
    for (build, image) in project.builds.iter().zip(images) {
        declared.extend(
            project
                .containers()
                .filter(|container| container.image() == build.image)
                .map(|container| (container.name().to_owned(), image.volumes.clone())),
        );
    }
    super::view::print_notes(&image_volumes::keep(project, &declared));
}

async fn find_digest(
    connection: &Connection,
    repository: &str,
    tag: &str,
) -> Result<Option<String>, Error> {
    let images = repository::images(connection, repository).await?.images;
    Ok(images
        .into_iter()
        .find(|image| image.tags.iter().any(|known| known == tag))
        .and_then(|image| image.digest))
}

/// Returns the hosts' platform if none of them has this machine's architecture.
async fn foreign_platform(connection: &Connection) -> Result<Option<&'static str>, Error> {
    let hosts = match colocation::hosts(connection, None).await {
        Err(Error::Rejected { exception, .. }) if exception == "ClusterNotFoundException" => {
            Vec::new()
        }
        hosts => super::record::or_warn(
            hosts,
            "images are built for this machine's architecture, which the hosts may not have",
        )?,
    };
    let architectures = hosts
        .iter()
        .flat_map(|host| &host.attributes)
        .filter(|attribute| attribute.name() == "ecs.cpu-architecture");
    let platforms =
        BTreeSet::from_iter(architectures.map(|attribute| platform_of(attribute.value())));
    Ok(platforms
        .first()
        .copied()
        .filter(|_| !platforms.contains(platform_of(std::env::consts::ARCH))))
}

fn platform_of(architecture: &str) -> &'static str {
    if architecture == "x86_64" {
        "linux/amd64"
    } else {
        "linux/arm64"
    }
}

//! `ctl promote`: deploys the images that another environment runs, without a build.

use std::collections::BTreeMap;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ImageCopy, ProjectImage};
use roadstead_compose::load::environment_name;
use roadstead_compose::project::Project;
use roadstead_core::state::release::configuration::{Commit, Source};
use roadstead_project::storage::{shared_volumes, written_host_paths};

use super::prepare::{self, Settings};
use super::target::Selection;
use super::{Files, Flags, apply_in, build, check, configuration};

#[derive(Debug, clap::Args)]
pub(crate) struct Promote {
    /// Environment whose images are deployed. --environment names the target.
    #[arg(value_name = "FROM", value_parser = environment_name)]
    from: String,
    #[command(flatten)]
    files: Files,
    #[command(flatten)]
    flags: Flags,
}

/// The release that is promoted.
#[derive(Debug)]
pub(super) struct Promotion {
    /// Such as `release 7 of shop-staging`.
    pub(super) title: String,
    commit: Option<Commit>,
    /// By container.
    images: BTreeMap<String, ProjectImage>,
    is_forced: bool,
}

pub(in crate::command) async fn run(
    connection: &Connection,
    mut promote: Promote,
) -> Result<(), Error> {
    let to = promote
        .files
        .environment
        .get_or_insert_with(|| "production".to_owned());
    if *to == promote.from {
        return Err(Error::InvalidInput(format!(
            "name the environment to promote from, as in `ctl promote staging`; the target is {to}"
        )));
    }
    let source = promote.files.require()?;
    let origin = Selection::new(Some(source.require_name()?), Some(promote.from), None);
    let promotion = Box::pin(Promotion::fetch(connection, &origin, promote.flags.force)).await?;

    let settings = Settings {
        is_up: true,
        builds_images: true,
        environment: promote.files.environment,
        promotion: Some(promotion),
        ..Settings::default()
    };
    let (connection, mut project) =
        Box::pin(prepare::project(connection, &source, &settings)).await?;
    let mut flags = promote.flags;
    Box::pin(check(&connection, &mut project, &mut flags)).await?;

    let repositories = Vec::from_iter(
        project
            .image_copies
            .iter()
            .map(|copy| copy.to_repository().to_owned()),
    );
    for repository in repositories.iter().filter(|_| !flags.dry_run) {
        Box::pin(build::create_repository(
            &connection,
            &mut project.record,
            project.cluster.is_none(),
            repository,
            None,
        ))
        .await?;
    }
    Box::pin(apply_in(&connection, None, &flags, project))
        .await
        .map(drop)
}

impl Promotion {
    async fn fetch(
        connection: &Connection,
        origin: &Selection,
        is_forced: bool,
    ) -> Result<Self, Error> {
        // The flag --cluster is about the target.
        let mut connection = connection.to_cluster(connection.cluster.clone());
        connection.has_cluster_flag = false;
        let origin = origin.require(&connection).await?;
        origin.describe().await?;

        let response = origin.require_configuration(&origin.name).await?;
        let Some(number) = response.release else {
            return Err(Error::InvalidInput(origin.not_running().await));
        };
        let title = format!("release {number} of {}", origin.name);
        if response.unfinished() {
            return Err(Error::InvalidInput(format!(
                "nothing was changed, because {title} has not succeeded; see `ctl releases -p {}`",
                origin.name
            )));
        }

        Ok(Self {
            title,
            commit: configuration::parse(&response)?
                .source
                .and_then(|source| source.git),
            images: response
                .images
                .into_iter()
                .map(|image| (image.container().to_owned(), image))
                .collect(),
            is_forced,
        })
    }

    /// The files come from this checkout, so it must have the commit of the images.
    pub(super) fn adopt_commit(&self, source: &mut Source) -> Result<(), Error> {
        source.promoted_from = Some(self.title.clone());
        let Some(promoted) = &self.commit else {
            return Ok(());
        };
        let own = source.git.take().filter(|own| own.id == promoted.id);
        if own.is_none() && !self.is_forced {
            return Err(Error::InvalidInput(format!(
                "nothing was changed, because {} is {promoted}, and this checkout has other files\nhint: run `git checkout {:.12}`, or pass --force",
                self.title, promoted.id
            )));
        }

        source.git = Some(Commit {
            is_clean: promoted.is_clean && own.as_ref().is_some_and(|own| own.is_clean),
            compared_to: own.and_then(|own| own.compared_to),
            ..promoted.clone()
        });
        Ok(())
    }

    /// Gives the containers the promoted images under their present names, so that the hosts can inspect them.
    pub(super) fn replace_images(&self, project: &mut Project) -> Result<(), Error> {
        let builds = std::mem::take(&mut project.builds);
        if builds
            .iter()
            .flat_map(|build| &build.flags)
            .any(|flag| flag.starts_with("--build-arg"))
        {
            eprintln!(
                "note: the images keep the build arguments of {}",
                self.title
            );
        }

        for definition in &mut project.task_definitions {
            let has_data = shared_volumes(definition).next().is_some()
                || written_host_paths(definition).next().is_some();
            for container in &mut definition.container_definitions {
                let promoted = self.images.get(container.name());
                let Some(build) = builds.iter().find(|build| build.image == container.image())
                else {
                    // A database changes its version only through the files.
                    let pinned = promoted
                        .filter(|_| !has_data)
                        .and_then(|promoted| pin(container.image(), promoted));
                    container.image = pinned.or(container.image.take());
                    continue;
                };

                let Some((_, from, digest)) = promoted.and_then(|promoted| parts(promoted.image()))
                else {
                    let name = container.name();
                    return Err(Error::InvalidInput(format!(
                        "{} has no built image for {name}; deploy it there first",
                        self.title
                    )));
                };
                let copy = ImageCopy {
                    from_repository: Some(from.to_owned()),
                    to_repository: Some(build.repository.clone()),
                    digest: Some(digest.to_owned()),
                };
                if !project.image_copies.contains(&copy) {
                    project.image_copies.push(copy);
                }
                container.image = promoted.and_then(|promoted| promoted.image.clone());
            }
        }
        Ok(())
    }
}

/// Names the copies in the project's own repositories.
pub(super) fn use_copies(project: &mut Project) {
    for container in project
        .task_definitions
        .iter_mut()
        .flat_map(|definition| &mut definition.container_definitions)
    {
        let renamed = parts(container.image()).and_then(|(registry, from, digest)| {
            let mut copies = project.image_copies.iter();
            let copy =
                copies.find(|copy| (copy.from_repository(), copy.digest()) == (from, digest))?;
            Some(format!("{registry}/{}@{digest}", copy.to_repository()))
        });
        container.image = renamed.or(container.image.take());
    }
}

/// Splits `REGISTRY/REPOSITORY@DIGEST`.
fn parts(image: &str) -> Option<(&str, &str, &str)> {
    let (name, digest) = image.split_once('@')?;
    let (registry, repository) = name.split_once('/')?;
    Some((registry, repository, digest))
}

/// Returns the promoted version of a pulled image, unless the environment runs another image in its place, such as a mock.
fn pin(own: &str, promoted: &ProjectImage) -> Option<String> {
    fn repository(image: &str) -> &str {
        let name = image.split('@').next().unwrap_or(image);
        name.rsplit_once(':')
            .filter(|(_, tag)| !tag.contains('/'))
            .map_or(name, |(name, _)| name)
    }

    let image = Some(promoted.image()).filter(|image| repository(image) == repository(own))?;
    Some(match &promoted.digest {
        Some(digest) if !image.contains('@') => format!("{image}@{digest}"),
        _ => image.to_owned(),
    })
}

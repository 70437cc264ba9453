//! `ctl promote`: deploys the images that another environment runs, without a build.

use std::collections::{BTreeMap, BTreeSet};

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
    /// As flags of a build. They come from this checkout, because a release does not record them.
    build_arguments: BTreeSet<String>,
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
    let mut origin = promote.files.clone();
    origin.environment = Some(promote.from);
    let promotion = Box::pin(Promotion::fetch(
        connection,
        source.require_name()?,
        &origin,
        promote.flags.force,
    ))
    .await?;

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
        project: String,
        files: &Files,
        is_forced: bool,
    ) -> Result<Self, Error> {
        // The flag --cluster is about the target.
        let mut connection = connection.to_cluster(connection.cluster.clone());
        connection.has_cluster_flag = false;
        let selection = Selection::new(Some(project), files.environment.clone(), None);
        let origin = selection.require(&connection).await?;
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
            // This checkout may lack the environment's values. Every argument then counts as different.
            build_arguments: Box::pin(prepare::build_arguments(&connection, files))
                .await
                .unwrap_or_default(),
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
        let flags = builds.iter().flat_map(|build| &build.flags);
        let different = different_arguments(flags, &self.build_arguments);
        if !different.is_empty() {
            eprintln!(
                "warning: the images keep the values that {} has for the build arguments {}; `ctl up` builds them with this environment's",
                self.title,
                different.join(", ")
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

/// Returns the names of the build arguments in `flags` that had another value in the promoted build.
fn different_arguments<'a>(
    flags: impl Iterator<Item = &'a String>,
    promoted: &BTreeSet<String>,
) -> Vec<&'a str> {
    let names = flags
        .filter(|flag| !promoted.contains(*flag))
        .filter_map(|flag| flag.strip_prefix("--build-arg=")?.split('=').next());
    Vec::from_iter(BTreeSet::from_iter(names))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_build_arguments_with_another_value_are_named() {
        let flags = ["--build-arg=API=live", "--build-arg=NODE=26", "--label=a=b"];
        let promoted = ["--build-arg=API=test", "--build-arg=NODE=26"];
        let flags = flags.map(str::to_owned);
        let promoted = BTreeSet::from(promoted.map(str::to_owned));
        assert_eq!(different_arguments(flags.iter(), &promoted), ["API"]);
    }
}

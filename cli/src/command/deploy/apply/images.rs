//! Asks hosts for the digests of a project's tags, and for the volumes that a Compose project's images declare. Only the hosts have the registry
//! settings and the imported images.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use futures_util::{StreamExt as _, stream};
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_client::proto::console::TagDigest;
use roadstead_client::proto::ecs::{ContainerInstance, TaskDefinition};
use roadstead_client::proto::stream::purpose::Purpose;
use roadstead_client::proto::stream::to_client::Message;
use roadstead_client::proto::stream::{InspectImage, TagStatus};
use roadstead_compose::convert::image_volumes::{self, DeclaredVolumes};
use roadstead_compose::project::Project;
use roadstead_core::state::service::ARCHITECTURE;

use super::{colocation, deployed, record, view};
use crate::views::arn::last_part;

const MAX_HOSTS_PER_IMAGE: usize = 3;
const CONCURRENT_IMAGES: usize = 16;

struct Inspection {
    volumes: Vec<String>,
    tag: Option<TagStatus>,
    architecture: Option<String>,
}

/// Adds the digests and volumes of the images that are pulled. If an image cannot be read, its container keeps the volumes that it has.
pub(super) async fn inspect_all(
    connection: &Connection,
    project: &mut Project,
) -> Result<(), Error> {
    let inspections =
        stream::iter(hosts_by_image(connection, project).await?).map(async |(image, hosts)| {
            (
                image.clone(),
                inspect_on_any(connection, &image, &hosts).await,
            )
        });
    let results: BTreeMap<_, _> = inspections
        .buffer_unordered(CONCURRENT_IMAGES)
        .collect()
        .await;
    for (image, inspection) in &results {
        if let Ok(inspection) = inspection {
            project.tags.extend(tag_digest(image, inspection)?);
        }
    }

    if !project.is_compose {
        return Ok(());
    }

    let mut deployed = Vec::new();
    if results.values().any(Result::is_err) {
        deployed = Box::pin(deployed::definitions(connection, &project.record)).await?;
        // The volumes of a deleted service still exist. Only mount paths are taken from its newest revision.
        for family in undeployed_families(project, &deployed) {
            let newest = Box::pin(deployed::find(connection, &family)).await?;
            deployed.extend(newest);
        }
    }
    let mut declared = DeclaredVolumes::new();
    for definition in &project.task_definitions {
        for container in &definition.container_definitions {
            let paths = match results.get(container.image()) {
                Some(Ok(inspection)) => inspection.volumes.clone(),
                Some(Err(_)) => {
                    deployed_paths(project, &deployed, definition.family(), container.name())
                }
                None => continue,
            };
            declared
                .entry(container.name().to_owned())
                .or_default()
                .extend(paths);
        }
    }
    let failures = Vec::from_iter(
        results
            .iter()
            .filter_map(|(image, result)| Some((image, result.as_ref().err()?))),
    );
    if let Some(((image, error), others)) = failures.split_first() {
        let more = if others.is_empty() {
            String::new()
        } else {
            format!(" and {} more", others.len())
        };
        let warning = format!(
            "cannot read the image {image}{more}: {error}; if a pull succeeds later, run this again to keep its volumes"
        );
        eprintln!("warning: {}", terminal::line(&warning));
    }
    view::print_notes(&image_volumes::keep(project, &declared));
    Ok(())
}

fn tag_digest(image: &str, inspection: &Inspection) -> Result<Option<TagDigest>, Error> {
    let Some(TagStatus {
        digest,
        error,
        has_moved,
    }) = &inspection.tag
    else {
        return Ok(None);
    };
    if *has_moved {
        return Err(Error::NotReady(format!(
            "nothing was changed, because the tag {image} has moved and its new image cannot be read: {error}\n\
             hint: try again later, or name the image that you want by its digest"
        )));
    }
    if digest.is_empty() {
        let warning = format!(
            "cannot check whether the tag {image} has moved, so its services keep their image: {error}"
        );
        eprintln!("warning: {}", terminal::line(&warning));
    }

    Ok(Some(TagDigest {
        image: Some(image.to_owned()),
        architecture: inspection.architecture.clone(),
        digest: Some(digest.clone()).filter(|digest| !digest.is_empty()),
    }))
}

/// Lists the hosts that run an image's service first, because they probably have the image.
async fn hosts_by_image(
    connection: &Connection,
    project: &Project,
) -> Result<BTreeMap<String, Vec<Rc<ContainerInstance>>>, Error> {
    let hosts = colocation::hosts(connection, None).await;
    let hosts = record::or_warn(
        hosts,
        "files in an image's VOLUME are lost at each deployment, unless your file mounts a volume there",
    )?;
    let connected = Vec::from_iter(
        hosts
            .into_iter()
            .filter(ContainerInstance::agent_connected)
            .map(Rc::new),
    );
    let workloads = record::get(connection, project.record.project.name())
        .await?
        .workloads;
    let mut by_image = BTreeMap::new();
    for definition in &project.task_definitions {
        let running = BTreeSet::from_iter(
            workloads
                .iter()
                .filter(|workload| workload.name == definition.family)
                .flat_map(|workload| &workload.container_instances)
                .map(String::as_str),
        );
        // Only a task gets its repository's credentials.
        for container in definition
            .container_definitions
            .iter()
            .filter(|container| container.repository_credentials.is_none())
        {
            by_image
                .entry(container.image().to_owned())
                .or_insert_with(|| connected.clone())
                .sort_by_key(|host| !running.contains(last_part(host.container_instance_arn())));
        }
    }
    by_image.retain(|image, _| !project.builds.iter().any(|build| build.image == *image));
    Ok(by_image)
}

async fn inspect_on_any(
    connection: &Connection,
    image: &str,
    hosts: &[Rc<ContainerInstance>],
) -> Result<Inspection, Error> {
    let mut result = Err(Error::InvalidInput(
        "no connected host was found".to_owned(),
    ));
    for host in hosts.iter().take(MAX_HOSTS_PER_IMAGE) {
        result = Box::pin(inspect(connection, image, host)).await;
        if result.is_ok() {
            break;
        }
    }
    result
}

async fn inspect(
    connection: &Connection,
    image: &str,
    host: &ContainerInstance,
) -> Result<Inspection, Error> {
    let request = InspectImage {
        name: image.to_owned(),
        container_instance: last_part(host.container_instance_arn()).to_owned(),
    };
    let mut stream =
        crate::stream::open_without_task(connection, Purpose::InspectImage(request)).await?;
    let mut paths = Vec::new();
    while let Message::Data(path) = stream.receiver.next().await? {
        paths.push(String::from_utf8_lossy(&path).into_owned());
    }

    let architecture = host
        .attributes
        .iter()
        .find(|attribute| attribute.name() == ARCHITECTURE);
    Ok(Inspection {
        volumes: paths,
        tag: stream.tag,
        architecture: architecture.and_then(|attribute| attribute.value.clone()),
    })
}

fn undeployed_families(project: &Project, deployed: &[TaskDefinition]) -> Vec<String> {
    project
        .task_definitions
        .iter()
        .filter(|wanted| deployed.iter().all(|other| other.family != wanted.family))
        .map(|wanted| wanted.family().to_owned())
        .collect()
}

fn deployed_paths(
    project: &Project,
    deployed: &[TaskDefinition],
    family: &str,
    container: &str,
) -> Vec<String> {
    deployed
        .iter()
        .filter(|definition| definition.family() == family)
        .flat_map(|definition| &definition.container_definitions)
        .filter(|other| other.name() == container)
        .flat_map(|other| image_volumes::mounted_paths(project, other))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use roadstead_compose::fixture::convert;

    #[test]
    fn only_a_family_without_a_deployed_revision_falls_back_to_its_newest() {
        let (project, _) = convert("services: {web: {image: a}, db: {image: b}}").unwrap();
        let web = TaskDefinition {
            family: Some("shop-web".to_owned()),
            ..TaskDefinition::default()
        };
        assert_eq!(undeployed_families(&project, &[web]), ["shop-db"]);
    }
}

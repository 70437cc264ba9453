//! Keeps the services of a Compose project that share files on one host.
//!
//! The scheduler keeps each volume on one host. That is not enough for a bind mount, or for a service that joins two volumes which other
//! services would have created on different hosts.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::projects_rpc;
use roadstead_client::proto::ecs::{
    ContainerInstance, RegisterTaskDefinitionRequest as Definition,
};
use roadstead_compose::placement::constraint;
use roadstead_compose::project::Project;
use roadstead_project::storage::{host_paths, shared_volumes, written_host_paths};

use super::record::{self, or_warn};
use crate::command::data::volume;
use crate::command::hosts::instance;
use crate::views::arn::last_part;

/// Returns the active hosts that can run the cluster's tasks.
pub(super) async fn hosts(
    connection: &Connection,
    filter: Option<String>,
) -> Result<Vec<ContainerInstance>, Error> {
    hosts_with_status(connection, Some("ACTIVE".to_owned()), filter).await
}

/// Without a status, draining hosts are included.
pub(super) async fn hosts_with_status(
    connection: &Connection,
    status: Option<String>,
    filter: Option<String>,
) -> Result<Vec<ContainerInstance>, Error> {
    let arns = instance::chosen(connection, projects_rpc::ListUsableHosts, status, filter).await?;
    instance::describe_all(connection, &arns).await
}

fn share_files(one: &Definition, other: &Definition) -> bool {
    let overlaps = |writer, reader| {
        written_host_paths(writer).any(|written| {
            host_paths(reader)
                .any(|(read, _)| read.starts_with(written) || written.starts_with(read))
        })
    };
    overlaps(one, other)
        || overlaps(other, one)
        || shared_volumes(one).any(|name| shared_volumes(other).any(|theirs| theirs == name))
}

/// Returns the groups of task definitions that need an explicit host.
pub(super) fn groups(project: &Project) -> Vec<Vec<&Definition>> {
    let service = |definition: &Definition| {
        project
            .services
            .iter()
            .find(|service| service.task_definition == definition.family)
    };
    let mut groups: Vec<Vec<&Definition>> = Vec::new();
    for definition in project.task_definitions.iter().filter(|definition| {
        service(definition).is_none_or(|service| service.scheduling_strategy.is_none())
    }) {
        let joined = groups
            .extract_if(.., |group| {
                group.iter().any(|member| share_files(member, definition))
            })
            .flatten()
            .chain([definition])
            .collect();
        groups.push(joined);
    }
    groups.retain(|group| {
// Replicas that only share with each other stay spread. `deploy` reports that.
if matches!(group[..], [only] if service(only).is_some_and(|service| service.desired_count() > 1) && !project.record.project.hosts.contains_key(only.family())) {
    return false;
}
        let volume_sets = BTreeSet::from_iter(
            group
                .iter()
                .map(|definition| BTreeSet::from_iter(shared_volumes(definition))),
        );
        volume_sets.len() > 1
            || group
                .iter()
                .any(|definition| written_host_paths(definition).next().is_some())
    });
    groups
}

/// Adds a placement constraint to each group, and checks that external volumes exist.
pub(super) async fn pin(
    connection: &Connection,
    project: &mut Project,
    creates_volumes: bool,
) -> Result<(), Error> {
    let groups = groups(project);
    if groups.is_empty() && project.external_volumes.is_empty() {
        return Ok(());
    }
    let volumes = match volume::list(connection).await {
        // A denial must not look like a missing volume, for which the advice is to start empty.
        Err(error) if !project.external_volumes.is_empty() && !creates_volumes => {
            return Err(error);
        }
        response => or_warn(response, "services may be placed away from their volumes")?.volumes,
    };
    let missing = Vec::from_iter(
        project
            .external_volumes
            .iter()
            .map(String::as_str)
            .filter(|name| !volumes.iter().any(|volume| volume.name() == *name)),
    );
    if !missing.is_empty() && !creates_volumes {
        return Err(Error::InvalidInput(format!(
            "external volume {} not found; restore it with `ctl volume restore`, or start empty with `ctl up --create-external-volumes`",
            missing.join(", ")
        )));
    }
    let workloads = record::get(connection, project.record.project.name())
        .await?
        .workloads;
    let mut chosen = BTreeMap::new();
    for group in groups {
        let families = Vec::from_iter(group.iter().map(|definition| definition.family()));
        let candidates = hosts(connection, constraints(project, &families)).await;
        let candidates = or_warn(
            candidates,
            "services that share files may run on different hosts",
        )?;
        // A constraint in the file overrides the earlier choice. That is how an operator moves a group.
        let is_allowed = |host: &&str| {
            constraints(project, &families).is_none()
                || candidates.iter().any(|candidate| id(candidate) == *host)
        };
        let own_volumes = volumes.iter().filter(|volume| {
            group
                .iter()
                .any(|definition| shared_volumes(definition).any(|name| name == volume.name()))
        });
        let recorded = families
            .iter()
            .filter_map(|family| project.record.project.hosts.get(*family));
        let running = workloads
            .iter()
            .filter(|workload| families.contains(&workload.name()))
            .flat_map(|workload| &workload.container_instances);
        let evidence = [
            BTreeSet::from_iter(
                own_volumes.map(|volume| last_part(volume.container_instance_arn())),
            ),
            recorded.map(String::as_str).filter(is_allowed).collect(),
            running.map(String::as_str).filter(is_allowed).collect(),
        ];
        let host = match Vec::from_iter(
            evidence
                .into_iter()
                .find(|hosts| !hosts.is_empty())
                .unwrap_or_default(),
        )[..]
        {
            [] => emptiest(&candidates),
            [host] => Some(host.to_owned()),
            _ => {
                return Err(Error::InvalidInput(format!(
                    "{} must share files, but already have data on different hosts; select one with a `node.hostname` constraint",
                    families.join(", ")
                )));
            }
        };
        if host.is_some()
            && candidates.len() > 1
            && families
                .iter()
                .any(|family| !project.record.project.hosts.contains_key(*family))
        {
            eprintln!(
                "note: {}: all tasks stay on one host, because their files are there",
                families.join(", ")
            );
        }
        chosen.extend(
            families
                .iter()
                .filter_map(|family| Some(((*family).to_owned(), host.clone()?))),
        );
    }
    for definition in &mut project.task_definitions {
        definition.placement_constraints.extend(
            chosen
                .get(definition.family())
                .map(|host| constraint(&roadstead_core::state::document::project::host_pin(host))),
        );
    }
    // The explicit host replaces the automatic pin, which would keep a service from following its group.
    for service in project
        .services
        .iter_mut()
        .filter(|service| chosen.contains_key(service.task_definition()))
    {
        service
            .placement_constraints
            .retain(|constraint| constraint.r#type() != "sameInstance");
    }
    project.record.project.hosts.extend(chosen);
    Ok(())
}

/// Combines the placement constraints and platforms of a group's services.
fn constraints(project: &Project, families: &[&str]) -> Option<String> {
    let services = project
        .services
        .iter()
        .filter(|service| families.contains(&service.task_definition()));
    let expressions = services
        .flat_map(|service| &service.placement_constraints)
        .filter_map(|constraint| constraint.expression.clone());
    let platforms = project
        .task_definitions
        .iter()
        .filter(|definition| families.contains(&definition.family()))
        .flat_map(|definition| &definition.runtime_platform);
    let architectures = platforms.map(|platform| {
        format!(
            "attribute:ecs.cpu-architecture == {}",
            platform.cpu_architecture().to_lowercase()
        )
    });
    let all = BTreeSet::from_iter(expressions.chain(architectures));
    (!all.is_empty()).then(|| Vec::from_iter(all).join(" and "))
}

fn emptiest(hosts: &[ContainerInstance]) -> Option<String> {
    let memory = |host: &&ContainerInstance| {
        host.remaining_resources
            .iter()
            .find(|resource| resource.name() == "MEMORY")
            .and_then(|resource| resource.integer_value)
    };
    hosts
        .iter()
        .filter(|host| host.agent_connected())
        .max_by_key(memory)
        .map(|host| id(host).to_owned())
}

fn id(host: &ContainerInstance) -> &str {
    last_part(host.container_instance_arn())
}

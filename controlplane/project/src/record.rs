//! Updates a project's record, which lists the resources that `ctl down` deletes.

use roadstead_core::state::document::project::{Project, Resource, ResourceKind};
use roadstead_core::state::release::{Declarations, Verb};
use roadstead_core::state::volume::policy::is_per_replica;

use crate::plan::resource;
use crate::{Action, Change, Current, Spec};

/// The desired counts are not validated yet. A record with this many resources is too large to store in any case.
const MAX_RESOURCES: usize = 10_000;

/// Returns the record with the resources that a plan creates, and the volumes that no longer belong to the project.
#[must_use]
pub fn planned(project: &Spec, changes: &[Change]) -> (Project, Vec<Resource>) {
    let mut record = project.record.clone();
    // Only when pruning, because a job in a profile that this run omits must not run again later.
    if project.prunes {
        record
            .completed_jobs
            .retain(|family, _| project.has_job(family));
    }
    let is_own = |change: &&Change| match change.action.verb() {
        Verb::Delete => false,
        Verb::Create => true,
        Verb::Register if change.differences.is_empty() => true,
        _ => project.policy.names_resources,
    };
    record.resources.extend(
        changes
            .iter()
            .filter(is_own)
            .filter_map(|change| resource(change.kind, &change.name)),
    );

    let volume = |name| Resource {
        kind: ResourceKind::Volume,
        name,
    };
    for definition in &project.task_definitions {
        let services = project
            .services
            .iter()
            .filter(|service| service.task_definition == definition.family);
        let replicas = services
            .map(|service| service.desired_count.unwrap_or(1))
            .max()
            .unwrap_or(0);
        for declared in definition
            .volumes
            .iter()
            .filter(|declared| !project.external_volumes.contains(declared.name()))
        {
            let name = declared.name();
            match declared
                .docker_volume_configuration
                .as_ref()
                .filter(|docker| docker.autoprovision())
            {
                Some(docker) if is_per_replica(&docker.labels) => {
                    let room = MAX_RESOURCES.saturating_sub(record.resources.len());
                    record.resources.extend(
                        (0..replicas)
                            .take(room)
                            .map(|replica| volume(format!("{name}-{replica}"))),
                    );
                }
                Some(_) => record.resources.extend([volume(name.to_owned())]),
                None => {}
            }
        }
    }
    (
        record,
        project
            .external_volumes
            .iter()
            .cloned()
            .map(volume)
            .collect(),
    )
}

/// Returns the new declarations that no step will record: the configuration, the dependencies, and the fields of unchanged resources.
#[must_use]
pub fn declarations(project: &Spec, current: &Current, changes: &[Change]) -> Declarations {
    let (stored, mut additions) = (&current.declarations, Declarations::default());
    additions.configuration = project
        .configuration
        .clone()
        .filter(|configuration| stored.configuration.as_ref() != Some(configuration));

    for change in changes {
        let resource = (change.kind, change.name.clone());
        if let (Action::Keep, Some(fields)) = (&change.action, &change.fields)
            && stored.fields.get(&resource) != Some(&fields.declared)
        {
            additions.fields.insert(resource, fields.declared.clone());
        }

        let [old, new] = [
            stored.depends_on.get(&change.name),
            project.depends_on.get(&change.name),
        ]
        .map(|names| names.cloned().unwrap_or_default());
        if old != new && project.rollback.is_none() && change.action.verb() != Verb::Delete {
            additions.depends_on.insert(change.name.clone(), new);
        }
    }
    additions
}

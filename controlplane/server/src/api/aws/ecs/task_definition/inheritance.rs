//! Gives a new revision the extensions that its client cannot see.
//!
//! AWS clients register a copy with only the fields that they know, which must not remove a task from its networks. But
//! an operator of any cluster can add a revision to any family, and an extension can run a command beside the new revision's secrets.

use roadstead_core::state::document::{DocumentKind, project};
use roadstead_core::state::task_definition::{NewTaskDefinition, TaskDefinition};
use roadstead_core::{ClusterState, Rejection};

use crate::api::Api;
use crate::effects;

pub(super) fn inherit(
    api: &Api,
    state: &ClusterState,
    definition: &mut NewTaskDefinition,
) -> Result<(), Rejection> {
    let project = definition.compose_project();
    if definition.has_extensions() || !api.context.dialect.is_aws() && project.is_none() {
        return Ok(());
    }

    let author = api.context.to_author(state);
    let clusters = effects::only_clusters(state, api.context.actor(&author), definition);
    let family = definition.family.clone();
    let newest_first = || {
        state
            .revisions(&family)
            .rev()
            .filter(|revision| revision.active())
    };
    let source = newest_first().find(|revision| {
        revision.is_trusted_in(clusters.as_deref())
            || project.is_some_and(|project| is_from_operator_of(state, project, revision))
    });

    match (source, newest_first().next()) {
        (Some(source), _) => definition.inherit_extensions(&source.content),
        // Networks restrict access, so they must not disappear silently.
        (None, Some(newest)) if !newest.content.networks().is_empty() => {
            return Err(Rejection::client(format!(
                "Revision {} has networks, which a new revision cannot inherit from a user with fewer permissions. Register one \
                 revision with `ctl task-definition register`, with the extensions that the family should have.",
                newest.id
            )));
        }
        (None, _) => {}
    }
    Ok(())
}

/// Returns whether a revision's registrant operates the cluster of this project, and so controls the project anyway.
fn is_from_operator_of(state: &ClusterState, project: &str, revision: &TaskDefinition) -> bool {
    let slug = project::slug(project);
    let mut projects = state
        .documents_of(DocumentKind::Project)
        .filter_map(|(key, _)| key.split_once(':'));
    projects.any(|(cluster, name)| {
        project::has_slug(name, &slug)
            && revision
                .registered_for
                .iter()
                .any(|own| own.as_str() == cluster)
    })
}

//! Decides whether a project is delegated to the operators of its cluster.

use std::path::Path;

use roadstead_core::id::ClusterName;
use roadstead_core::policy::Context;
use roadstead_core::state::document::project::{Project, ResourceKind, variables_prefix};
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::{ClusterState, Rejection, delegation};
use serde_json::json;

use crate::access::grant::MinimumRole::Global;
use crate::access::permission::Permission;
use crate::api::Api;
use crate::error::ApiError;

/// Returns the setting for a release that has none. A new project is delegated if an operator of only its cluster creates it.
pub(super) fn current(
    api: &Api,
    state: &ClusterState,
    cluster: &ClusterName,
    name: &str,
    stored: Option<&Project>,
) -> Option<bool> {
    if let Some(stored) = stored {
        return stored.delegated;
    }
    let clusters = api
        .context
        .actor(&api.context.to_author(state))
        .operated_clusters(state);
    // A user whose policies allow the project's secrets needs no delegation.
    let secret = json!({"Name": format!("{}NAME", variables_prefix(name))});
    (!name.is_empty()
        && clusters.contains(cluster)
        && api.require("secretsmanager:CreateSecret", &secret).is_err()
        && delegation::is_name_unused(state, cluster, name))
    .then_some(true)
}

/// Checks the setting of a written record, and returns whether the caller hands the project over or takes it back.
pub(super) fn settle(
    api: &Api,
    state: &ClusterState,
    cluster: &ClusterName,
    stored: Option<&Project>,
    project: &mut Project,
) -> Result<bool, ApiError> {
    let was_delegated = stored.is_some_and(Project::is_delegated);
    if was_delegated && project.delegated.is_none() {
        // A client that omits the setting may have chosen the host paths of a project that is not delegated.
        return Err(Rejection::client(
            "This project is delegated to its cluster, so its record must set `delegated`.",
        )
        .into());
    }
    project.delegated.take_if(|is_delegated| !*is_delegated);
    let changes = project.is_delegated() != was_delegated
        && project.delegated != current(api, state, cluster, &project.name, stored);
    if changes {
        require_global_operator(api, state, cluster, "roadstead:DelegateProject")?;
    }
    Ok(changes)
}

/// A policy can grant the action. Of the built-in roles, only global ones have it.
pub(super) fn require_global_operator(
    api: &Api,
    state: &ClusterState,
    cluster: &ClusterName,
    action: &'static str,
) -> Result<(), ApiError> {
    let needs = [Permission::new(
        action,
        state.arns().cluster(cluster),
        Global(Operator),
    )];
    let author = api.context.to_author(state);
    Ok(api
        .context
        .actor(&author)
        .check(state, &needs, Context::new())?)
}

/// An admin who deploys the project later mounts this folder, so it must not be another project's.
pub(super) fn check_host_folder(cluster: &ClusterName, project: &Project) -> Result<(), Rejection> {
    let own = delegation::host_folder(cluster.as_str(), &project.name);
    match &project.host_folder {
        Some(folder)
            if *folder != own
                && Path::new(folder).starts_with(
                    roadstead_core::state::task_definition::host_access::HOST_FOLDER,
                ) =>
        {
            Err(Rejection::invalid(format!("hostFolder must be {own}.")))
        }
        _ => Ok(()),
    }
}

/// Announces a change of the setting in a plan.
pub(super) fn remark(
    cluster: &ClusterName,
    stored: Option<&Project>,
    project: &Project,
) -> Option<String> {
    // `ctl up` records a new project's repositories before its first release.
    let stored = stored.filter(|stored| {
        stored
            .resources
            .iter()
            .any(|resource| resource.kind != ResourceKind::Repository)
    });
    let verb = if project.is_delegated() {
        "can"
    } else {
        "can no longer"
    };
    (stored.is_some_and(Project::is_delegated) != project.is_delegated())
        .then(|| format!("note: the operators of cluster {cluster} {verb} manage this project's secrets, images, ports and host names"))
}

//! Checks the fields of a record that make a project an environment, or protect it.

use roadstead_core::state::document::project::{self, Project};
use roadstead_core::{ClusterState, Rejection};

use super::configuration::require;
use crate::api::Api;
use crate::error::ApiError;
use crate::store::document;

/// Keeps the stored values of the fields that `project` omits.
pub(super) fn settle(
    api: &Api,
    state: &ClusterState,
    stored: Option<&Project>,
    project: &mut Project,
) -> Result<(), ApiError> {
    let (was_protected, earlier) = stored.map_or((None, None), |stored| {
        (stored.protected, stored.environment_of.clone())
    });
    project.protected = project
        .protected
        .or(was_protected)
        .filter(|is_protected| *is_protected);
    project.environment_of = project.environment_of.take().or(earlier.clone());

    if (project.protected, &project.environment_of) == (was_protected, &earlier) {
        return Ok(());
    }
    if project.preview_of.is_some() {
        return Err(
            Rejection::invalid("A preview cannot be protected, or be an environment.").into(),
        );
    }

    let Some(production) = project
        .environment_of
        .as_ref()
        .filter(|_| project.environment_of != earlier)
    else {
        return Ok(());
    };
    let name = &project.name;
    if stored.is_some() || !name.starts_with(&format!("{}-", project::slug(production))) {
        return Err(Rejection::invalid(format!(
            "{name} cannot become an environment of {production:.256}. Choose another name."
        ))
        .into());
    }

    // The secrets of an environment make variables secret in production too.
    let Some(id) = state.find_project(production) else {
        return Ok(());
    };
    require(api, "roadstead:PutProject", &id.cluster)?;
    let record: Option<Project> = document::find(state, &id.key())?;
    if record.is_some_and(|record| record.environment_of.or(record.preview_of).is_some()) {
        return Err(Rejection::invalid(format!(
            "{production} is itself an environment or a preview."
        ))
        .into());
    }
    Ok(())
}

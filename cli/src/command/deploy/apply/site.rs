//! Declares a project's site. The control plane derives its listeners, certificates and restrictions.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{ProjectSite, ProjectSpec};
use roadstead_compose::project::route::Declaration;
use roadstead_compose::project::{LoadBalancer, Project};
use roadstead_project::site::covering_certificate;

use super::prepare::Settings;
use super::target::Target;
use crate::command::route::certificate;

/// Returns the part of a declaration that does not come from the files.
pub(super) fn from_flags(target: Option<&Target>, settings: &Settings) -> Declaration {
    Declaration {
        flags: settings.site.clone(),
        forgets_host: settings.forgets_host,
        environment_name: target.and_then(|target| target.environment.clone()),
        preview: settings.preview.clone(),
        is_public: settings.is_public,
        ..Declaration::default()
    }
}

/// Returns `None` if there is nothing to derive, so that such a project can also be deployed to an older control plane.
pub(super) fn declaration(
    project: &Project,
    target: Option<&Target>,
    settings: &Settings,
) -> Option<Declaration> {
    let declaration = Declaration {
        routes: project.routes.clone(),
        environment: project.environment.clone(),
        ..from_flags(target, settings)
    };

    let is_needed = declaration != Declaration::default() || project.record.project.site.is_some();
    is_needed.then(|| Declaration {
        production: target
            .map(|target| target.production.clone())
            .unwrap_or_default(),
        ..declaration
    })
}

/// Returns the project with the definitions of a plan, which include its routes.
pub(super) fn with_routes(project: &Project, planned: ProjectSpec) -> Project {
    let balancers = planned.load_balancers.into_iter();
    Project {
        task_definitions: planned.task_definitions,
        services: planned.services,
        target_groups: planned.target_groups,
        load_balancers: balancers.map(LoadBalancer::from_proto).collect(),
        ..project.clone()
    }
}

pub(super) fn url(site: &ProjectSite) -> Option<String> {
    roadstead_project::site::url(site).map(|url| url + "/")
}

pub(super) async fn find_certificate(
    connection: &Connection,
    host: &str,
) -> Result<Option<String>, Error> {
    Ok(covering_certificate(
        certificate::list_for(connection, Some(host)).await?,
        host,
    ))
}

//! The control plane's record of a project, from which `ctl down` learns what to delete.

use std::collections::BTreeSet;

use roadstead_client::proto::console::{
    self, GetProjectRequest, GetProjectResponse, ProjectResource, PutProjectRequest, projects_rpc,
};

use super::plan::{Action, Change};
use super::project::Project;
use super::view;
use crate::connection::Connection;
use crate::error::Error;

/// The server has not validated the desired count yet.
const MAX_RECORDED_REPLICAS: i32 = 5000;

const RECORDED_KINDS: [&str; 9] = [
    "schedule",
    "scaling alarm",
    "rule",
    "listener",
    "load balancer",
    "target group",
    "certificate",
    "task definition",
    "secret",
];

#[derive(Debug, Default, Clone, PartialEq)]
pub(super) struct Record {
    /// Without a name, nothing is recorded.
    pub(super) project: console::Project,
    stored: Option<console::Project>,
    released: Vec<ProjectResource>,
    /// The names of the project's secret variables and uploaded files.
    pub(super) secrets: BTreeSet<String>,
}

pub(super) async fn get(connection: &Connection, name: &str) -> Result<GetProjectResponse, Error> {
    let request = GetProjectRequest {
        cluster: connection.cluster.clone(),
        name: Some(name.to_owned()),
    };
    connection.call(projects_rpc::GetProject, &request).await
}

/// Returns whether an operation is missing from an older server, or from a policy that was written for one.
pub(super) fn is_unavailable(error: &Error) -> bool {
    error.is_denial()
        || matches!(error, Error::Refused { exception, .. } if exception == "Unimplemented")
}

pub(super) fn unless_unavailable<T: Default>(result: Result<T, Error>) -> Result<T, Error> {
    result.or_else(|error| {
        if is_unavailable(&error) {
            Ok(T::default())
        } else {
            Err(error)
        }
    })
}

/// The preview `api` of the project `shop` has the same name as a project `shop-api`.
pub(super) fn check_kind(
    stored: Option<&console::Project>,
    preview_of: Option<&str>,
) -> Result<(), Error> {
    let Some(other) = stored.filter(|stored| stored.preview_of.as_deref() != preview_of) else {
        return Ok(());
    };
    let kind = other.preview_of.as_ref().map_or_else(
        || "a project, not a preview".to_owned(),
        |project| format!("a preview of {project}"),
    );
    Err(Error::Unfit(format!(
        "{} is {kind}; choose another name",
        other.name()
    )))
}

fn resource(kind: &str, name: &str) -> ProjectResource {
    ProjectResource {
        kind: Some(kind.to_owned()),
        name: Some(name.to_owned()),
    }
}

impl Record {
    pub(super) async fn fetch(
        connection: &Connection,
        name: Option<String>,
    ) -> Result<Self, Error> {
        let Some(name) = name else {
            return Ok(Self::default());
        };
        let response = unless_unavailable(get(connection, &name).await)?;
        let mut project = console::Project {
            name: Some(name),
            ..response.project.clone().unwrap_or_default()
        };
        if project.salt.is_none() {
            let random = ring::rand::generate(&ring::rand::SystemRandom::new())
                .map_err(|_| Error::Unfit("cannot get random bytes".to_owned()))?;
            project.salt = Some(format!("{:032x}", u128::from_le_bytes(random.expose())));
        }
        Ok(Self {
            project,
            stored: response.project,
            released: Vec::new(),
            secrets: response.secrets.into_iter().collect(),
        })
    }

    pub(super) fn stored(&self) -> Option<&console::Project> {
        self.stored.as_ref()
    }

    /// Returns the names of the stored secret variables.
    pub(super) fn variables(&self) -> impl Iterator<Item = &str> {
        let prefix = roadstead_core::document::project::variables_prefix(self.project.name());
        self.secrets
            .iter()
            .filter_map(move |name| name.strip_prefix(&prefix))
    }

    pub(super) fn names(&self, kind: &'static str) -> impl Iterator<Item = &str> {
        self.project
            .resources
            .iter()
            .filter(move |resource| resource.kind() == kind)
            .map(ProjectResource::name)
    }

    pub(super) fn add(&mut self, kind: &str, name: &str) {
        let resource = resource(kind, name);
        if !self.project.resources.contains(&resource) {
            self.project.resources.push(resource);
        }
    }

    /// Adds what a plan creates. This happens first, so that an interrupted run leaves nothing unrecorded.
    pub(super) fn add_planned(&mut self, project: &Project, changes: &[Change]) {
        self.project.writers = super::writers::declared(project);
        for change in changes
            .iter()
            .filter(|change| RECORDED_KINDS.contains(&change.kind))
        {
            let is_own = match view::verb(&change.action) {
                "delete" => false,
                "create" => true,
                "register" if change.differences.is_empty() => true,
                // The names of a Compose project's resources start with its own.
                _ => project.is_compose,
            };
            if is_own {
                let alarm = change
                    .name
                    .splitn(3, '/')
                    .nth(2)
                    .filter(|_| change.kind == "scaling alarm");
                self.add(change.kind, alarm.unwrap_or(&change.name));
            }
        }
        for definition in &project.task_definitions {
            let replicas = project
                .services
                .iter()
                .filter(|service| service.task_definition == definition.family)
                .map(|service| service.desired_count.unwrap_or(1))
                .max();
            for volume in &definition.volumes {
                match volume
                    .docker_volume_configuration
                    .as_ref()
                    .filter(|docker| docker.autoprovision())
                {
                    _ if project.external_volumes.contains(volume.name()) => {
                        self.release("volume", volume.name());
                    }
                    Some(docker)
                        if roadstead_core::state::volume::policy::is_per_replica(
                            &docker.labels,
                        ) =>
                    {
                        (0..replicas.unwrap_or(0).min(MAX_RECORDED_REPLICAS)).for_each(|replica| {
                            self.add("volume", &format!("{}-{replica}", volume.name()));
                        });
                    }
                    Some(_) => self.add("volume", volume.name()),
                    None => {}
                }
            }
        }
    }

    /// Forgets a resource that a change has deleted, so that `ctl down` spares a later one with its name.
    pub(super) fn note_done(&mut self, change: &Change) {
        if matches!(
            change.action,
            Action::DeleteListener(_) | Action::DeleteRule(_) | Action::DeleteSchedule
        ) {
            self.release(change.kind, &change.name);
        }
    }

    fn release(&mut self, kind: &str, name: &str) {
        let released = resource(kind, name);
        self.released.extend(
            self.project
                .resources
                .extract_if(.., |resource| *resource == released),
        );
    }

    /// Writes the record if it has changed. `ctl apply` does not need one, so for it a rejection is only a warning.
    pub(super) async fn save(
        &mut self,
        connection: &Connection,
        is_required: bool,
    ) -> Result<(), Error> {
        if self.project.name.is_none() || self.stored.as_ref() == Some(&self.project) {
            return Ok(());
        }
        let request = PutProjectRequest {
            cluster: connection.cluster.clone(),
            project: Some(self.project.clone()),
            released: std::mem::take(&mut self.released),
        };
        match connection.call(projects_rpc::PutProject, &request).await {
            Err(error @ Error::Refused { .. }) if !is_required => eprintln!(
                "warning: the project was not recorded, so `ctl down` will find only its services: {error}"
            ),
            result => drop(result?),
        }
        self.stored = Some(self.project.clone());
        Ok(())
    }
}

//! The control plane's record of a project.

use std::collections::BTreeSet;

use roadstead_client::proto::console::{self, ProjectResource};

#[derive(Debug, Default, Clone, PartialEq)]
pub struct Record {
    /// Without a name, nothing is recorded.
    pub project: console::Project,
    pub stored: Option<console::Project>,
    /// The names of the project's secret variables and uploaded files.
    pub secrets: BTreeSet<String>,
}

impl Record {
    /// Returns the names of the stored secret variables.
    pub fn variables(&self) -> impl Iterator<Item = &str> {
        let prefix =
            roadstead_core::state::document::project::variables_prefix(self.project.name());
        self.secrets
            .iter()
            .filter_map(move |name| name.strip_prefix(&prefix))
    }

    pub fn names(&self, kind: &'static str) -> impl Iterator<Item = &str> {
        self.project
            .resources
            .iter()
            .filter(move |resource| resource.kind() == kind)
            .map(ProjectResource::name)
    }

    pub fn add(&mut self, kind: &str, name: &str) {
        self.project.resources.push(ProjectResource {
            kind: Some(kind.to_owned()),
            name: Some(name.to_owned()),
        });
    }
}

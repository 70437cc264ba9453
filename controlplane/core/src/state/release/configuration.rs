//! A project's variables, and the source of its files. See docs/design/0048-environments.md.
//!
//! A *template* is text in Compose's syntax, such as `postgres://app:${PASSWORD}@db`. The server replaces the values that are not in
//! Git with placeholders before it stores a configuration.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::state::document::project::is_sealed_value;
use crate::state::task_definition::extensions::TEMPLATE_SECRET;

/// `ctl up` sends it as JSON.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Configuration {
    /// The variables of `ctl env set`. They override all others, and `ctl up` keeps them.
    pub variables: BTreeMap<String, Variable>,
    /// By variable: a version of its secret that was unset or rolled back. The secret is not used while that version is current.
    pub retired_secrets: BTreeMap<String, String>,
    /// The other variables that the files have referred to.
    pub inputs: BTreeMap<String, Input>,
    /// The variables that recipes provide.
    pub provided: BTreeMap<String, Input>,
    /// By path in the project's folder: the names and templates of an env file, in their order. A checkout that lacks the file gets them.
    pub env_files: BTreeMap<String, Vec<(String, String)>>,
    /// By `FAMILY/CONTAINER`.
    pub containers: BTreeMap<String, ContainerVariables>,
    /// The variables that a container has or refers to.
    pub mentioned: BTreeSet<String>,
    /// The variables that the files use outside `environment`, so that only `ctl up` can apply a change.
    pub file_variables: BTreeSet<String>,
    /// By rule: the secret and the version that its login has.
    pub login_secrets: BTreeMap<String, String>,
    /// `None` until a client of version 0.5.0 or later has deployed the project.
    pub source: Option<Source>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Variable {
    Plain(String),
    /// The ID of the version that a release has set.
    Secret(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    /// `None` if no container has the value, which may then be a credential for a build.
    pub template: Option<String>,
    pub origin: Origin,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    Shell,
    /// `.env`, or a file in its place.
    EnvFile,
    /// The service that provides it.
    Service(String),
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ContainerVariables {
    pub receives: Receives,
    /// By name. A constant is left out unless a stored variable replaces it, because the task definition has it.
    pub templates: BTreeMap<String, String>,
}

/// Which stored variables a container gets besides those that it mentions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Receives {
    #[default]
    Nothing,
    /// It runs the application, and gets those that the files mention nowhere.
    Unmentioned,
    /// It has `env_file: .env`.
    All,
}

/// The checkout from which a project was deployed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Source {
    pub git: Option<Commit>,
    pub promoted_from: Option<String>,
    /// The names of the files that have supplied the inputs.
    pub env_files: Vec<String>,
    /// Identifies the machine and the folder of those files, unless Git tracks them.
    pub checkout: Option<String>,
    /// The value of `COMPOSE_PROJECT_NAME`, if it names another project.
    pub other_project: Option<String>,
    /// The variables without a value or a default.
    pub unset: BTreeSet<String>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Commit {
    pub id: String,
    pub subject: String,
    /// In seconds since the epoch.
    pub time: i64,
    pub branch: Option<String>,
    pub is_clean: bool,
    /// The host and the path of the remote.
    pub repository: Option<String>,
    /// The first commit, unless the clone is shallow.
    pub root: Option<String>,
    /// Its relation to the commit that ran before, if the checkout has that one.
    pub compared_to: Option<(String, Ancestry)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ancestry {
    Descendant,
    Ancestor,
    Diverged,
}

/// A release's change to a stored variable.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VariableChange {
    pub name: String,
    pub is_unset: bool,
    pub secret: Option<SecretChange>,
}

/// The IDs of a secret's versions. `None` means that the project does not use the secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SecretChange {
    pub before: Option<String>,
    pub after: Option<String>,
}

impl Configuration {
    /// Returns what outlives a project's services: its values, and the files that they came from.
    #[must_use]
    pub fn only_values(&self) -> Self {
        let source = self.source.as_ref().map(|source| Source {
            env_files: source.env_files.clone(),
            checkout: source.checkout.clone(),
            ..Source::default()
        });
        Self {
            source,
            containers: BTreeMap::new(),
            ..self.clone()
        }
    }

    /// Returns the hashes of the sealed values whose placeholders it contains.
    pub fn sealed_values(&self) -> impl Iterator<Item = &str> {
        let stored = self.variables.values().map(|variable| match variable {
            Variable::Plain(text) | Variable::Secret(text) => text,
        });
        let inputs = self.inputs.values().flat_map(|input| &input.template);
        let lines = self
            .env_files
            .values()
            .flatten()
            .map(|(_, template)| template);
        let containers = self
            .containers
            .values()
            .flat_map(|container| container.templates.values());

        let texts = stored.chain(inputs).chain(lines).chain(containers);
        texts
            .flat_map(|text| text.split(TEMPLATE_SECRET).skip(1))
            .filter_map(|rest| Some(rest.split_once("}}")?.0))
            .filter(|name| is_sealed_value(name))
    }
}

impl fmt::Display for Commit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "commit {:.7}", self.id)?;
        if let Some(branch) = &self.branch {
            write!(formatter, " on {branch}")?;
        }
        let changes = if self.is_clean {
            ""
        } else {
            " with uncommitted changes"
        };
        write!(formatter, "{changes} ({})", self.subject)
    }
}

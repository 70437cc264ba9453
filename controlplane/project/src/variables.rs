//! Builds the environment of a project's containers from their templates, the stored variables and the secrets.
//!
//! `ctl up` and `ctl env set` both end here, so a variable has the same effect whichever of them deploys it.

pub mod container;
pub mod sealed;
pub mod template;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::arn::name_id;
use roadstead_core::state::document::project::variables_prefix;
use roadstead_core::state::release::configuration::{
    Configuration, ContainerVariables, Receives, Variable,
};
use roadstead_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest};

use container::{Values, placeholder};
use template::{INHERITED, Scope, references};

/// In [`Configuration::env_files`]: the `.env` that supplies the variables of the files themselves.
pub const PROJECT_ENV_FILE: &str = "";
/// In [`Configuration::env_files`]: the values that came from the env files of included projects.
pub const INCLUDED_ENV_FILE: &str = "(included)";
/// In [`Configuration::inputs`]: the list of Compose files. No variable can have this name.
pub const FILES_INPUT: &str = "--file";
/// A new version of a secret changes this label, and so makes a revision that a rollback can leave.
const SECRETS_LABEL: &str = "roadstead.secret-versions";
/// For the values of all containers together.
const MAX_BYTES: usize = 32 << 20;
const MAX_DEPTH: usize = 16;

/// The variables of one project.
#[derive(Debug)]
pub struct Variables<'a> {
    pub project: &'a str,
    pub configuration: &'a Configuration,
    /// The names of its secret variables.
    pub secrets: &'a BTreeSet<String>,
}

/// Returns the key of a container in [`Configuration::containers`].
#[must_use]
pub fn key(family: &str, container: &str) -> String {
    format!("{family}/{container}")
}

/// Adds a template for each constant of the containers. `replaced` are the variables whose values the containers have from the store.
pub fn add_constants(
    project: &str,
    configuration: &mut Configuration,
    definitions: &[RegisterTaskDefinitionRequest],
    replaced: &BTreeSet<String>,
) {
    for definition in definitions {
        for container in &definition.container_definitions {
            // Without a Compose file, a task with no storage counts as the application.
            let is_application =
                definition.volumes.is_empty() && container.essential != Some(false);
            let own = configuration
                .containers
                .entry(key(definition.family(), container.name()))
                .or_insert_with(|| ContainerVariables {
                    receives: if is_application {
                        Receives::Unmentioned
                    } else {
                        Receives::Nothing
                    },
                    templates: BTreeMap::new(),
                });

            for (name, value) in container::read(project, container) {
                if !replaced.contains(&name) {
                    let constant = container::to_template(&name, &value);
                    own.templates.entry(name).or_insert(constant);
                }
            }
            for (name, template) in &own.templates {
                let names = references(template).chain([name.as_str()]);
                configuration.mentioned.extend(names.map(str::to_owned));
            }
        }
    }
}

/// Drops the templates that the task definitions make unnecessary.
pub fn remove_constants(configuration: &mut Configuration) {
    for container in configuration.containers.values_mut() {
        container.templates.retain(|name, template| {
            !is_constant(template) || configuration.variables.contains_key(name)
        });
    }
}

#[must_use]
pub fn is_constant(template: &str) -> bool {
    template != INHERITED && references(template).next().is_none()
}

impl Variables<'_> {
    /// Gives the containers their values. With `earlier`, it changes only the values that differ from those, and keeps a change that
    /// an operator has made to another one.
    pub fn apply(
        &self,
        definitions: &mut [RegisterTaskDefinitionRequest],
        earlier: Option<&Variables<'_>>,
    ) -> Result<(), String> {
        let (mut evaluation, mut earlier) = (Evaluation::new(self), earlier.map(Evaluation::new));

        for definition in definitions {
            let family = definition.family().to_owned();
            for container in &mut definition.container_definitions {
                let key = key(&family, container.name());
                let before = match &mut earlier {
                    Some(earlier) => earlier.container(&key)?,
                    None => container::read(self.project, container),
                };
                let after = evaluation.container(&key)?;

                let names = before.keys().chain(after.keys());
                let changed = names.filter(|name| before.get(*name) != after.get(*name));
                let changes = changed.map(|name| (name.clone(), after.get(name).cloned()));
                container::write(self.project, container, &changes.collect());
                self.label(container);
            }
        }
        Ok(())
    }

    /// Returns a variable's value, with placeholders for secrets.
    pub fn value(&self, name: &str) -> Result<Option<String>, String> {
        Ok(Evaluation::new(self).value(name)?.map(Cow::into_owned))
    }

    fn label(&self, container: &mut ContainerDefinition) {
        let prefix = variables_prefix(self.project);
        let used = BTreeSet::from_iter(
            container
                .secrets
                .iter()
                .filter_map(|secret| secret.value_from().strip_prefix(&prefix)),
        );
        let versions =
            used.into_iter()
                .filter_map(|name| match self.configuration.variables.get(name)? {
                    Variable::Secret(version) => Some(version.as_str()),
                    Variable::Plain(_) => None,
                });

        match String::from_iter(versions).as_str() {
            "" => container.docker_labels.remove(SECRETS_LABEL),
            versions => container
                .docker_labels
                .insert(SECRETS_LABEL.to_owned(), name_id(versions)),
        };
    }
}

struct Evaluation<'a> {
    variables: &'a Variables<'a>,
    bytes: usize,
    /// The variables that are being evaluated.
    chain: Vec<String>,
}

impl<'a> Evaluation<'a> {
    fn new(variables: &'a Variables<'a>) -> Self {
        Self {
            variables,
            bytes: 0,
            chain: Vec::new(),
        }
    }

    fn container(&mut self, key: &str) -> Result<Values, String> {
        let configuration = self.variables.configuration;
        let Some(container) = configuration.containers.get(key) else {
            return Ok(Values::new());
        };

        let mut values = Values::new();
        for (name, template) in &container.templates {
            let is_replaced = configuration.variables.contains_key(name)
                && references(template).all(|other| other != name);
            let value = if is_replaced || template == INHERITED {
                self.value(name)?.map(Cow::into_owned)
            } else {
                Some(template::interpolate(template, self)?)
            };
            values.extend(value.map(|value| (name.clone(), value)));
        }

        for (name, variable) in &configuration.variables {
            let is_unmentioned = !configuration.mentioned.contains(name)
                && !configuration.file_variables.contains(name);
            let is_received = match container.receives {
                Receives::Nothing => false,
                Receives::Unmentioned => is_unmentioned,
                // A secret of another service may be the key of the database's backups.
                Receives::All => is_unmentioned || matches!(variable, Variable::Plain(_)),
            };
            if is_received && !values.contains_key(name) {
                values.extend(
                    self.value(name)?
                        .map(|value| (name.clone(), value.into_owned())),
                );
            }
        }
        Ok(values)
    }

    fn nested(&mut self, name: &str, template: &str) -> Result<String, String> {
        if self.chain.len() >= MAX_DEPTH {
            return Err(format!(
                "{name} refers to more than {MAX_DEPTH} variables in a row"
            ));
        }
        self.chain.push(name.to_owned());
        let value = template::interpolate(template, self);
        self.chain.pop();
        value
    }

    /// In a stored value, only `${NAME}` of a provided variable or a secret has a meaning. Any other dollar sign is text.
    fn stored(&mut self, name: &str, text: &str) -> Result<String, String> {
        let Variables {
            configuration,
            secrets,
            ..
        } = self.variables;
        let mut parts = text.split("${");
        let mut value = parts.next().unwrap_or_default().to_owned();

        for part in parts {
            let (other, rest) = part.split_once('}').unwrap_or_default();
            let provided = configuration.provided.get(other);
            let piece = match provided.and_then(|input| input.template.as_ref()) {
                Some(template) => self.nested(name, template)? + rest,
                None if secrets.contains(other) => placeholder(other) + rest,
                None => format!("${{{part}"),
            };
            self.charge(piece.len())?;
            value += &piece;
        }
        Ok(value)
    }
}

impl Scope<'static> for Evaluation<'_> {
    fn value(&mut self, name: &str) -> Result<Option<Cow<'static, str>>, String> {
        self.charge(name.len())?;
        let Variables {
            configuration,
            secrets,
            ..
        } = self.variables;
        let input = configuration
            .inputs
            .get(name)
            .and_then(|input| input.template.as_ref());

        let value = match (configuration.variables.get(name), input) {
            _ if secrets.contains(name) => placeholder(name),
            // As in an env file, a variable that refers to itself finds no value.
            _ if self.chain.iter().any(|outer| outer == name) => return Ok(None),
            (Some(Variable::Plain(text)), _) => self.stored(name, text)?,
            (_, Some(template)) => self.nested(name, template)?,
            (_, None) => return Ok(None),
        };
        self.charge(value.len())?;
        Ok(Some(value.into()))
    }

    fn charge(&mut self, bytes: usize) -> Result<(), String> {
        self.bytes += bytes;
        if self.bytes > MAX_BYTES {
            return Err(format!(
                "the variables expand to more than {} MiB",
                MAX_BYTES >> 20
            ));
        }
        Ok(())
    }
}

//! Seals the values that are not in Git: those from the shell, from untracked env files and from `ctl env set`.
//!
//! Each value becomes a secret that is named by a keyed hash, and a placeholder takes its place. Such a secret never changes, so a
//! revision keeps its values and a rollback restores them.

use std::collections::{BTreeMap, BTreeSet};

use ring::hmac;
use roadstead_core::state::document::project::{SEALED_VALUE, is_sealed_value, sealed_hash};
use roadstead_core::state::release::configuration::{Configuration, Origin, Variable};
use roadstead_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest, Volume};

use super::container::{self, placeholder, secrets_in};
use super::template::{escape, replace_literals};
use super::{FILES_INPUT, INCLUDED_ENV_FILE, Variables};
use crate::difference::HIDDEN;
pub use crate::difference::PRIVATE_LABEL;
/// `ctl` sets these itself.
const PUBLIC_INPUTS: [&str; 5] = [
    "COMPOSE_PROJECT_NAME",
    "ROADSTEAD_ENVIRONMENT",
    "ROADSTEAD_PREVIEW",
    "ROADSTEAD_URL",
    FILES_INPUT,
];
/// A shorter value appears in most commands by chance.
const MIN_SEARCHED_LENGTH: usize = 4;

/// Values by their hash.
pub type Values = BTreeMap<String, String>;

/// Collects the values that it replaces.
#[derive(Debug)]
pub struct Sealer {
    key: hmac::Key,
    /// Whether the lines of env files are sealed even if the client reports no untracked file.
    pub seals_files: bool,
    pub values: Values,
}

impl Sealer {
    /// Only those who may change the project can read its salt, so others cannot test a guess against a hash.
    #[must_use]
    pub fn new(salt: &str) -> Self {
        Self {
            key: hmac::Key::new(hmac::HMAC_SHA256, salt.as_bytes()),
            seals_files: false,
            values: Values::new(),
        }
    }

    /// Seals a configuration that has the templates of all constants, and the containers that have its values.
    pub fn seal(
        &mut self,
        plain: &Variables<'_>,
        definitions: &mut [RegisterTaskDefinitionRequest],
    ) -> Result<Configuration, String> {
        let configuration = self.configuration(plain.configuration);

        // Only the variables in other fields than `environment` can be in a command.
        let mut searched = Vec::new();
        let sealed = Variables {
            configuration: &configuration,
            ..*plain
        };
        for name in &configuration.file_variables {
            let value = plain.value(name)?;
            if value != sealed.value(name)? {
                searched.extend(value.filter(|value| value.len() >= MIN_SEARCHED_LENGTH));
            }
        }

        sealed.apply(definitions, Some(plain))?;
        let has_value = |text: &mut String| searched.iter().any(|value| text.contains(value));
        for definition in definitions {
            let is_in_volume = mount_options(&mut definition.volumes).any(has_value);
            for container in &mut definition.container_definitions {
                if is_in_volume || command_texts(container).any(has_value) {
                    container
                        .docker_labels
                        .insert(PRIVATE_LABEL.to_owned(), "true".to_owned());
                }
            }
        }
        Ok(configuration)
    }

    /// Seals a value of `ctl env set`, in which only `${NAME}` can be a reference.
    pub fn stored_value(&mut self, mut text: &str) -> String {
        let is_name = |name: &str| {
            !name.is_empty()
                && name
                    .bytes()
                    .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte))
        };

        let mut output = String::new();
        while !text.is_empty() {
            let reference = text.match_indices("${").find_map(|(start, _)| {
                let (name, _) = text[start + 2..].split_once('}')?;
                is_name(name).then_some((start, start + name.len() + 3))
            });
            let (start, end) = reference.unwrap_or((text.len(), text.len()));
            output += self
                .literal(&text[..start])
                .as_deref()
                .unwrap_or(&text[..start]);
            output += &text[start..end];
            text = &text[end..];
        }
        output
    }

    fn configuration(&mut self, plain: &Configuration) -> Configuration {
        let mut sealed = plain.clone();
        let has_untracked_file =
            self.seals_files || plain.source.iter().any(|source| source.checkout.is_some());

        for variable in sealed.variables.values_mut() {
            if let Variable::Plain(text) = variable {
                *text = self.stored_value(text);
            }
        }

        for (name, input) in &mut sealed.inputs {
            let is_private = match input.origin {
                Origin::Shell => !PUBLIC_INPUTS.contains(&name.as_str()),
                Origin::EnvFile => has_untracked_file,
                Origin::Service(_) => false,
            };
            if let Some(template) = input.template.as_mut().filter(|_| is_private) {
                self.template(template);
            }
        }

        let mut in_files = BTreeSet::new();
        let files = sealed.env_files.iter_mut();
        for (_, lines) in files.filter(|(path, _)| has_untracked_file || *path == INCLUDED_ENV_FILE)
        {
            for (name, template) in lines {
                self.template(template);
                in_files.insert(name.clone());
            }
        }

        // A service gets the lines of its `env_file` as templates of its own.
        let templates = sealed
            .containers
            .values_mut()
            .flat_map(|container| &mut container.templates);
        for (_, template) in templates.filter(|(name, _)| in_files.contains(*name)) {
            self.template(template);
        }
        sealed
    }

    fn template(&mut self, template: &mut String) {
        *template = replace_literals(template, &mut |value| self.literal(value));
    }

    /// Returns `None` for separators, and for text that already has a placeholder.
    fn literal(&mut self, value: &str) -> Option<String> {
        let is_separator = value.len() < MIN_SEARCHED_LENGTH
            && value.bytes().all(|byte| byte.is_ascii_punctuation());
        if is_separator || secrets_in(value).next().is_some() {
            return None;
        }
        let digest = hmac::sign(&self.key, value.as_bytes());
        let hash = format!("{SEALED_VALUE}{}", hex::encode(&digest.as_ref()[..9]));
        let text = placeholder(&hash);
        self.values.insert(hash, value.to_owned());
        Some(text)
    }
}

#[must_use]
pub fn has_sealed_file(stored: &Configuration) -> bool {
    let mut lines = stored.env_files.values().flatten();
    lines.any(|(_, template)| hashes(template).next().is_some())
}

/// Returns the hashes of the sealed values in a text.
pub fn hashes(text: &str) -> impl Iterator<Item = &str> {
    secrets_in(text).filter(|name| is_sealed_value(name))
}

/// Replaces each placeholder with `value(hash)`, and keeps it if that is `None`.
fn fill(text: &str, value: &dyn Fn(&str) -> Option<String>) -> String {
    hashes(text).fold(text.to_owned(), |text, hash| match value(hash) {
        Some(value) => text.replace(&placeholder(hash), &value),
        None => text,
    })
}

#[must_use]
pub fn open(text: &str, values: &Values) -> String {
    fill(text, &|hash| values.get(hash).cloned())
}

/// Returns the text for a user who may not see sealed values.
#[must_use]
pub fn mask(text: &str) -> String {
    fill(text, &|_| Some(HIDDEN.to_owned()))
}

#[must_use]
pub fn open_configuration(sealed: &Configuration, values: &Values) -> Configuration {
    let mut plain = sealed.clone();
    for variable in plain.variables.values_mut() {
        if let Variable::Plain(text) = variable {
            *text = open(text, values);
        }
    }

    let inputs = plain
        .inputs
        .values_mut()
        .flat_map(|input| &mut input.template);
    let lines = plain
        .env_files
        .values_mut()
        .flatten()
        .map(|(_, template)| template);
    let containers = plain
        .containers
        .values_mut()
        .flat_map(|container| container.templates.values_mut());
    for template in inputs.chain(lines).chain(containers) {
        *template = fill(template, &|hash| {
            values.get(hash).map(|value| escape(value))
        });
    }
    plain
}

pub fn open_container(project: &str, container: &mut ContainerDefinition, values: &Values) {
    let variables = container::read(project, container).into_iter();
    let opened = variables.map(|(name, text)| (name, Some(open(&text, values))));
    container::write(project, container, &opened.collect());
}

/// Removes a plain or sealed variable, and returns whether the container had one. A secret stays.
pub fn remove_variable(container: &mut ContainerDefinition, name: &str) -> bool {
    let (mut plain, mut secrets) = (container.environment.iter(), container.secrets.iter());
    let mut templates = container
        .roadstead
        .iter()
        .flat_map(|own| own.secret_templates.get(name));
    let is_variable = plain.any(|variable| variable.name() == name)
        || secrets
            .any(|secret| secret.name() == name && sealed_hash(secret.value_from()).is_some())
        || templates.any(|template| hashes(template).next().is_some());
    if is_variable {
        // A removal adds no reference, so it needs no project.
        container::write("", container, &[(name.to_owned(), None)].into());
    }
    is_variable
}

/// Hides the fields that may contain a value that is not in Git.
pub fn mask_commands(containers: &mut [ContainerDefinition], volumes: &mut [Volume]) {
    for container in containers {
        if container.docker_labels.contains_key(PRIVATE_LABEL) {
            let texts = command_texts(container).chain(mount_options(volumes));
            texts.for_each(|text| HIDDEN.clone_into(text));
        }
    }
}

fn mount_options(volumes: &mut [Volume]) -> impl Iterator<Item = &mut String> {
    let configurations = volumes
        .iter_mut()
        .flat_map(|volume| &mut volume.docker_volume_configuration);
    configurations.flat_map(|own| own.driver_opts.get_mut("o"))
}

fn command_texts(container: &mut ContainerDefinition) -> impl Iterator<Item = &mut String> {
    let is_ours =
        |key: &str| key.starts_with("roadstead.") || key.starts_with("com.docker.compose.");
    let labels = container.docker_labels.iter_mut();
    let labels = labels
        .filter(move |(key, _)| !is_ours(key))
        .map(|(_, value)| value);
    let check = container
        .health_check
        .iter_mut()
        .flat_map(|check| &mut check.command);
    let command = container
        .entry_point
        .iter_mut()
        .chain(&mut container.command);
    let hooks = container.roadstead.iter_mut().flat_map(|own| {
        let pre_stop = own.pre_stop.iter_mut().flat_map(|hook| &mut hook.command);
        pre_stop
            .chain(&mut own.primary_check)
            .chain(&mut own.warning_check)
    });
    // Clients find a task's log by the options of `awslogs`.
    let log = container
        .log_configuration
        .iter_mut()
        .flat_map(|log| &mut log.options);
    let log = log
        .filter(|(key, _)| !key.starts_with("awslogs-"))
        .map(|(_, value)| value);
    command.chain(check).chain(labels).chain(hooks).chain(log)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_literal_text_of_a_template_is_sealed() {
        for (template, shape) in [
            ("hunter2", "***"),
            ("pa$$word $ x", "***"),
            (
                "pg://app:hunter2@${HOST:-db}:$PORT/shop",
                "***${HOST:-db}:$PORT***",
            ),
            ("", ""),
            ("$", "$"),
        ] {
            let (mut sealer, mut text) = (Sealer::new("salt"), template.to_owned());
            sealer.template(&mut text);
            assert_eq!(mask(&text), shape, "{template}");

            let once = text.clone();
            sealer.template(&mut text);
            assert_eq!(text, once);
        }
    }

    #[test]
    fn a_stored_value_opens_to_its_text() {
        for (value, shape) in [
            ("a$$b $C ${ d}", "***"),
            ("pg://app:${PASSWORD}@db", "***${PASSWORD}***"),
            ("${A}${B}", "${A}${B}"),
        ] {
            let mut sealer = Sealer::new("salt");
            let text = sealer.stored_value(value);
            assert_eq!(mask(&text), shape);
            assert_eq!(open(&text, &sealer.values), value);
        }
    }
}

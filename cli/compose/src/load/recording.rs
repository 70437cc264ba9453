//! Records how a project uses its variables, so that the control plane can change one without the files.
//!
//! The files are loaded a second time, and `environment` keeps its templates. A template counts only if it results in the value of
//! the first pass. One that depends on something else, such as the `.env` of an included project, is treated as a constant.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::release::configuration::{
    Configuration, ContainerVariables, Input, Origin, Receives,
};
use roadstead_project::variables::template::{INHERITED, escape, references};
use roadstead_project::variables::{INCLUDED_ENV_FILE, PROJECT_ENV_FILE, container, is_constant};
use serde_json::Value;

use super::Variables;
use super::environment::Entries;
use super::state::State;
use super::variables::interpolate;

/// What the second pass collects.
#[derive(Debug, Default)]
pub(super) struct Recording {
    /// The variables in fields other than `environment`.
    pub(super) referenced: BTreeSet<String>,
    /// Those of them whose values may be credentials that no container gets.
    pub(super) private: BTreeSet<String>,
    pub(super) env_files: BTreeMap<String, Entries>,
    /// The services with `env_file: .env`.
    pub(super) receivers: BTreeSet<String>,
}

/// One complete load of a project.
pub(super) struct Pass {
    pub(super) document: Value,
    pub(super) variables: Variables,
    /// The services that are not part of a recipe.
    pub(super) own: BTreeSet<String>,
    pub(super) state: State,
}

/// Where the variables of the first pass came from.
pub(super) struct Origins<'a> {
    pub(super) shell: &'a Variables,
    pub(super) env_file: Entries,
    pub(super) stored: &'a Configuration,
}

/// Returns the configuration, with its containers by the names of their services.
pub(super) fn configuration(
    values: &Pass,
    templates: Pass,
    origins: &Origins<'_>,
) -> Configuration {
    let recording = templates.state.recording.unwrap_or_default();
    let is_secret = |name: &str| {
        values
            .variables
            .get(name)
            .is_some_and(|value| container::only_secret(value) == Some(name))
    };
    let mut configuration = Configuration {
        file_variables: &recording.referenced | &recording.private,
        env_files: recording.env_files,
        ..Configuration::default()
    };

    let files = ["secrets", "configs"]
        .into_iter()
        .filter_map(|section| values.document[section].as_object())
        .flatten();
    let in_files = files.filter_map(|(_, file)| file["environment"].as_str());
    configuration
        .file_variables
        .extend(in_files.map(str::to_owned));

    for (name, (service, template)) in templates.state.provided {
        let value = values
            .state
            .provided
            .get(&name)
            .map(|(_, value)| value.as_str());
        let template = Some(checked(
            &template,
            value.unwrap_or_default(),
            &values.variables,
        ));
        configuration.provided.insert(
            name,
            Input {
                template,
                origin: Origin::Service(service),
            },
        );
    }

    add_containers(
        &mut configuration,
        &templates.document,
        &recording.receivers,
        values,
        &is_secret,
    );

    let mut names = Vec::from_iter(recording.referenced);
    for (name, template) in configuration
        .containers
        .values()
        .flat_map(|container| &container.templates)
    {
        names.extend(
            references(template)
                .chain((template == INHERITED).then_some(name.as_str()))
                .map(str::to_owned),
        );
    }
    let templates = configuration
        .provided
        .values()
        .flat_map(|input| &input.template);
    let templates = templates.chain(
        configuration
            .env_files
            .values()
            .flatten()
            .map(|(_, template)| template),
    );
    names.extend(
        templates
            .flat_map(|template| references(template))
            .map(str::to_owned),
    );
    add_inputs(&mut configuration, names, values, origins, &is_secret);

    for name in recording
        .private
        .into_iter()
        .filter(|name| values.variables.contains_key(name))
    {
        configuration.inputs.entry(name).or_insert(Input {
            template: None,
            origin: Origin::Shell,
        });
    }
    for (name, template) in configuration.env_files.values_mut().flatten() {
        if is_secret(name) && !references(template).any(is_secret) {
            INHERITED.clone_into(template);
        }
    }
    configuration
}

/// Adds the templates of each service's variables, from the document of the second pass.
fn add_containers(
    configuration: &mut Configuration,
    document: &Value,
    receivers: &BTreeSet<String>,
    values: &Pass,
    is_secret: &dyn Fn(&str) -> bool,
) {
    let applications = applications(values);
    for (name, service) in document["services"].as_object().into_iter().flatten() {
        let receives = match (
            receivers.contains(name),
            applications.contains(name.as_str()),
        ) {
            (true, _) => Receives::All,
            (false, true) => Receives::Unmentioned,
            (false, false) => Receives::Nothing,
        };

        let mut templates = BTreeMap::new();
        for (key, template) in service["environment"].as_object().into_iter().flatten() {
            let Some(template) = template.as_str().filter(|template| !is_constant(template)) else {
                continue;
            };
            let value = values.document["services"][name]["environment"][key].as_str();
            // A secret replaces the value, whose parts must not be stored.
            if is_secret(key)
                && value
                    .iter()
                    .all(|value| container::secrets_in(value).next().is_none())
            {
                continue;
            }

            if evaluate(key, template, &values.variables).as_deref() == value {
                templates.insert(key.clone(), template.to_owned());
            } else if let Some(value) = value {
                let lines = configuration
                    .env_files
                    .entry(INCLUDED_ENV_FILE.to_owned())
                    .or_default();
                lines.push((key.clone(), container::with_references(&escape(value))));
            }
        }
        configuration.containers.insert(
            name.clone(),
            ContainerVariables {
                receives,
                templates,
            },
        );
    }
}

/// Adds the variables in `pending`, those that they refer to, and their lines of the env file. The other lines are not stored.
fn add_inputs(
    configuration: &mut Configuration,
    mut pending: Vec<String>,
    values: &Pass,
    origins: &Origins<'_>,
    is_secret: &dyn Fn(&str) -> bool,
) {
    let in_file = BTreeMap::from_iter(origins.env_file.iter().cloned());
    let mut used = BTreeSet::new();

    while let Some(name) = pending.pop() {
        if is_secret(&name) || !used.insert(name.clone()) {
            continue;
        }
        let line = in_file.get(&name).filter(|template| *template != INHERITED);
        pending.extend(
            line.into_iter()
                .flat_map(|template| references(template))
                .map(str::to_owned),
        );

        let Some(value) = values.variables.get(&name) else {
            continue;
        };
        let is_stored = origins.stored.variables.contains_key(&name);
        let input = |template, origin| Input {
            template: Some(template),
            origin,
        };
        let input = match (origins.shell.get(&name), line) {
            (Some(own), _) if is_stored || own == value => input(escape(own), Origin::Shell),
            (None, Some(template)) if is_stored => input(template.clone(), Origin::EnvFile),
            (None, Some(template)) => {
                input(checked(template, value, &values.variables), Origin::EnvFile)
            }
            _ if is_stored => continue,
            _ => match configuration.provided.get(&name) {
                Some(provided) => provided.clone(),
                None => input(escape(value), Origin::Shell),
            },
        };
        configuration.inputs.insert(name, input);
    }

    let lines = Vec::from_iter(
        origins
            .env_file
            .iter()
            .filter(|(name, _)| used.contains(name))
            .cloned(),
    );
    configuration.mentioned = used;
    if !lines.is_empty() {
        configuration
            .env_files
            .insert(PROJECT_ENV_FILE.to_owned(), lines);
    }
}

/// Returns the services that run the project's own code: those that it builds, or else those without storage.
fn applications(pass: &Pass) -> BTreeSet<&str> {
    let providers = BTreeSet::from_iter(pass.state.provided.values().map(|(service, _)| service));
    let services = pass.document["services"].as_object().into_iter().flatten();
    let own = Vec::from_iter(
        services.filter(|(name, _)| pass.own.contains(*name) && !providers.contains(name)),
    );

    let built = Vec::from_iter(
        own.iter()
            .map(|(_, service)| *service)
            .filter(|service| service["build"].is_object()),
    );
    let is_application = |service: &Value| match built[..] {
        [] => service["volumes"]
            .as_array()
            .into_iter()
            .flatten()
            .all(|mount| mount["read_only"] == true),
        _ => {
            service["build"].is_object()
                || built
                    .iter()
                    .any(|builder| builder["image"] == service["image"])
        }
    };
    own.into_iter()
        .filter(|(_, service)| is_application(service))
        .map(|(name, _)| name.as_str())
        .collect()
}

fn evaluate(name: &str, template: &str, variables: &Variables) -> Option<String> {
    if template == INHERITED {
        return variables.get(name).cloned();
    }
    interpolate(template, &[variables], &mut State::default()).ok()
}

/// Returns the template if it results in this value, and otherwise the value as a constant.
fn checked(template: &str, value: &str, variables: &Variables) -> String {
    match evaluate("", template, variables) {
        Some(result) if result == value => template.to_owned(),
        _ => container::with_references(&escape(value)),
    }
}

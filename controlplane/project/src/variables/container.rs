//! Reads and writes a container's variables as text, in which a placeholder stands for a secret variable of its project.
//!
//! The control plane replaces the placeholder when a task starts, so no task definition contains the value.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::state::document::project::{files_prefix, is_sealed_value, variables_prefix};
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;
use roadstead_proto::ecs::{ContainerDefinition, KeyValuePair, Secret};

use super::template::{INHERITED, escape};

pub type Values = BTreeMap<String, String>;

#[must_use]
pub fn placeholder(variable: &str) -> String {
    format!("{{{{{TEMPLATE_SECRET}{variable}}}}}")
}

/// Returns the variables whose placeholders a text contains.
pub fn secrets_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("{{").skip(1).filter_map(|part| {
        let name = part.trim_start_matches('{').strip_prefix(TEMPLATE_SECRET)?;
        Some(name.split_once("}}")?.0)
    })
}

/// Returns the variable of a text that is only a placeholder.
#[must_use]
pub fn only_secret(text: &str) -> Option<&str> {
    secrets_in(text)
        .next()
        .filter(|name| placeholder(name) == text)
}

/// Replaces the placeholder of each secret variable with `${NAME}`.
#[must_use]
pub fn with_references(text: &str) -> String {
    BTreeSet::from_iter(secrets_in(text).filter(|name| !is_sealed_value(name)))
        .into_iter()
        .fold(text.to_owned(), |text, name| {
            text.replace(&placeholder(name), &format!("${{{name}}}"))
        })
}

/// Returns a template that results in this value.
#[must_use]
pub fn to_template(name: &str, value: &str) -> String {
    if only_secret(value) == Some(name) {
        return INHERITED.to_owned();
    }
    with_references(&escape(value))
}

/// Leaves out the variables that use any other secret.
#[must_use]
pub fn read(project: &str, container: &ContainerDefinition) -> Values {
    let plain = container.environment.iter();
    let plain = plain.filter_map(|variable| variable.name.clone().zip(variable.value.clone()));
    // In a task definition, text that looks like a placeholder is only text.
    let mut values =
        Values::from_iter(plain.filter(|(_, value)| secrets_in(value).next().is_none()));

    let mut in_templates = BTreeSet::new();
    for secret in &container.secrets {
        let Some(variable) = own_variable(project, secret) else {
            continue;
        };
        match secret.name().strip_prefix(TEMPLATE_SECRET) {
            Some(name) => in_templates.extend((name == variable).then_some(name)),
            None => values.extend([(secret.name().to_owned(), placeholder(variable))]),
        }
    }

    let templates = container
        .roadstead
        .iter()
        .flat_map(|extensions| extensions.secret_templates.clone());
    values.extend(
        templates.filter(|(_, text)| secrets_in(text).all(|name| in_templates.contains(name))),
    );
    values
}

/// Sets variables, and removes those with `None`.
pub fn write(
    project: &str,
    container: &mut ContainerDefinition,
    changes: &BTreeMap<String, Option<String>>,
) {
    if changes.is_empty() {
        return;
    }
    let reference = |name: String, variable: &str| Secret {
        name: Some(name),
        value_from: Some(secret_name(project, variable)),
    };

    let mut templates = container
        .roadstead
        .as_mut()
        .map_or_else(BTreeMap::new, |extensions| {
            std::mem::take(&mut extensions.secret_templates)
        });
    templates.retain(|name, _| !changes.contains_key(name));
    container
        .environment
        .retain(|variable| !changes.contains_key(variable.name()));
    container
        .secrets
        .retain(|secret| !changes.contains_key(secret.name()));

    for (name, value) in changes {
        let Some(value) = value else { continue };
        if let Some(variable) = only_secret(value) {
            container.secrets.push(reference(name.clone(), variable));
        } else if secrets_in(value).next().is_some() {
            templates.insert(name.clone(), value.clone());
        } else {
            container.environment.push(KeyValuePair {
                name: Some(name.clone()),
                value: Some(value.clone()),
            });
        }
    }

    // The templates need exactly these references.
    let mut missing = BTreeSet::from_iter(templates.values().flat_map(|text| secrets_in(text)));
    container.secrets.retain(|secret| {
        secret
            .name()
            .strip_prefix(TEMPLATE_SECRET)
            .is_none_or(|name| missing.remove(name))
    });
    let added = missing
        .into_iter()
        .map(|name| reference(format!("{TEMPLATE_SECRET}{name}"), name));
    container.secrets.extend(added);
    if !templates.is_empty() {
        container.roadstead.get_or_insert_default().secret_templates = templates;
    }

    // With one order, the same variables always make the same revision.
    container
        .environment
        .sort_by(|one, other| one.name.cmp(&other.name));
    container.secrets.sort_by_cached_key(|secret| {
        let name = own_variable(project, secret).and(secret.name.clone());
        (name.is_none(), name)
    });
}

/// Returns the secret behind a placeholder. The hash of a sealed value starts with a digit, so no variable has that name.
#[must_use]
pub fn secret_name(project: &str, variable: &str) -> String {
    match is_sealed_value(variable) {
        true => files_prefix(project) + variable,
        false => variables_prefix(project) + variable,
    }
}

/// A name that starts with a slash is the path of a file.
fn own_variable<'a>(project: &str, secret: &'a Secret) -> Option<&'a str> {
    let (_, variable) = secret.value_from().rsplit_once('/')?;
    let is_name = variable
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte));
    let is_own = secret.value_from() == secret_name(project, variable);
    (is_name && is_own && !secret.name().starts_with('/')).then_some(variable)
}

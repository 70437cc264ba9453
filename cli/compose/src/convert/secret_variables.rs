//! `environment`, and stored secrets as variables.
//!
//! The secret `PROJECT/env/NAME` sets the variable `NAME` to a placeholder before the file is interpolated. The control plane
//! replaces the placeholder when a task starts, so no task definition contains the value.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::input::Problem;
use roadstead_client::proto::ecs::{KeyValuePair, Secret};
use roadstead_core::state::document::project::variables_prefix;
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;

use super::fields::Fields;
use super::workload::Workload;
use super::{Context, Scope};
use crate::project::Project;

pub fn placeholders(context: &Context) -> BTreeMap<String, String> {
    let prefix = variables_prefix(&context.prefix);
    context
        .secrets
        .iter()
        .filter_map(|secret| secret.strip_prefix(&prefix))
        .map(|name| (name.to_owned(), placeholder(name)))
        .collect()
}

fn placeholder(variable: &str) -> String {
    format!("{{{{{TEMPLATE_SECRET}{variable}}}}}")
}

pub(super) fn stored_name(context: &Context, variable: &str) -> Option<String> {
    context
        .secrets
        .get(&format!("{}{variable}", variables_prefix(&context.prefix)))
        .cloned()
}

/// Returns the variables whose placeholders a text contains.
pub(super) fn used_in(text: &str) -> impl Iterator<Item = &str> {
    text.split("{{").skip(1).filter_map(|part| {
        Some(
            part.trim_start_matches('{')
                .strip_prefix(TEMPLATE_SECRET)?
                .split_once("}}")?
                .0,
        )
    })
}

pub(super) fn convert(scope: &Scope<'_>, fields: &mut Fields<'_>, workload: &mut Workload) {
    let mut secrets = BTreeMap::new();
    for (name, value) in fields.pairs("environment") {
        let used = Vec::from_iter(
            used_in(&value)
                .filter_map(|variable| Some((variable, stored_name(scope.context, variable)?))),
        );
        match (used.as_slice(), stored_name(scope.context, &name)) {
            ([], None) => workload.container.environment.push(KeyValuePair {
                name: Some(name),
                value: Some(value),
            }),
            ([], Some(stored)) => secrets.extend([(name, stored)]),
            ([(variable, stored)], _) if value == placeholder(variable) => {
                secrets.extend([(name, stored.clone())]);
            }
            _ => {
                secrets
                    .extend(used.into_iter().map(|(variable, stored)| {
                        (format!("{TEMPLATE_SECRET}{variable}"), stored)
                    }));
                workload.extensions().secret_templates.insert(name, value);
            }
        }
    }
    workload
        .container
        .secrets
        .extend(secrets.into_iter().map(|(name, stored)| Secret {
            name: Some(name),
            value_from: Some(stored),
        }));
    for (key, value) in fields.remaining() {
        if let Some(variable) = used_in(&value.to_string()).next() {
            fields.reject(key, format!("{variable} is a stored secret, which only `environment` can use; set it there, and let a shell read it as $${variable}"));
        }
    }
}

pub(super) fn report_unused(scope: &Scope<'_>, project: &Project) {
    let used = BTreeSet::from_iter(
        project
            .containers()
            .flat_map(|container| &container.secrets)
            .map(Secret::value_from),
    );
    let prefix = variables_prefix(&scope.context.prefix);
    for secret in scope
        .context
        .secrets
        .iter()
        .filter(|secret| secret.starts_with(&prefix) && !used.contains(secret.as_str()))
    {
        let problem = Problem::new(
            format!("secret {secret}"),
            "no service uses this variable; list its name in a service's `environment`",
        );
        scope.notes.borrow_mut().left_out.push(problem);
    }
}

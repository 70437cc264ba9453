//! `environment`, and stored secrets as variables.
//!
//! The secret `PROJECT/env/NAME` sets the variable `NAME` to a placeholder before the file is interpolated. The control plane
//! replaces the placeholder when a task starts, so no task definition contains the value.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::input::Problem;
use roadstead_client::proto::ecs::{KeyValuePair, Secret};
use roadstead_core::state::document::project::variables_prefix;
pub(super) use roadstead_project::variables::container::placeholder;
use roadstead_project::variables::container::{self, secrets_in};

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

pub(super) fn stored_name(context: &Context, variable: &str) -> Option<String> {
    context
        .secrets
        .get(&format!("{}{variable}", variables_prefix(&context.prefix)))
        .cloned()
}

pub(super) fn convert(scope: &Scope<'_>, fields: &mut Fields<'_>, workload: &mut Workload) {
    let is_stored = |variable: &str| stored_name(scope.context, variable).is_some();
    let (mut values, mut texts) = (BTreeMap::new(), Vec::new());
    for (name, value) in fields.pairs("environment") {
        if secrets_in(&value).any(is_stored) {
            values.insert(name, Some(value));
        } else if is_stored(&name) {
            values.insert(name.clone(), Some(placeholder(&name)));
        } else {
            texts.push(KeyValuePair {
                name: Some(name),
                value: Some(value),
            });
        }
    }
    workload.container.environment = texts;
    container::write(&scope.context.prefix, &mut workload.container, &values);

    for (key, value) in fields.remaining() {
        if let Some(variable) = secrets_in(&value.to_string()).next() {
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
        .filter(|secret| !used.contains(secret.as_str()))
        .filter(|secret| {
            secret
                .strip_prefix(&prefix)
                .is_some_and(|name| !scope.context.used_secrets.contains(name))
        })
    {
        let problem = Problem::new(
            format!("secret {secret}"),
            "no service uses this variable; list its name in a service's `environment`, or remove it with `ctl env unset`",
        );
        scope.notes.borrow_mut().left_out.push(problem);
    }
}

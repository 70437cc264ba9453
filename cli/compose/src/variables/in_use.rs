//! Keeps the value of a variable that is added to `generate` after it was deployed. A database knows only that password.

use std::collections::BTreeSet;

use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{ContainerDefinition, TaskDefinition};
use roadstead_project::storage::shared_volumes;

use crate::project::{Project, SecretValue};

/// Gives a new generated secret the value that the deployed containers have in its place. Returns whether they have one.
pub fn adopt(
    project: &mut Project,
    secret: &str,
    deployed: &[TaskDefinition],
) -> Result<bool, Error> {
    let mut values = BTreeSet::new();
    for container in project.containers() {
        let running = deployed
            .iter()
            .flat_map(|definition| &definition.container_definitions);
        for earlier in running.filter(|earlier| earlier.name == container.name) {
            values.extend(replaced_values(container, earlier, secret));
        }
    }

    // A value that cannot be extracted from a longer one matters only if there is no other.
    match Vec::from_iter(values.iter().flatten())[..] {
        [] if values.is_empty() => Ok(false),
        [value] => {
            project
                .new_secrets
                .insert(secret.to_owned(), SecretValue(value.as_bytes().to_vec()));
            Ok(true)
        }
        _ => Err(Error::InvalidInput(format!(
            "generating {secret} would replace a value that is in use; store that value, or a new one, with `ctl secret set {secret}`"
        ))),
    }
}

/// Returns whether a task that gets this secret also mounts this volume, or one replica's copy of it.
#[must_use]
pub fn is_for_volume(project: &Project, secret: &str, volume: &str) -> bool {
    let is_replica = |rest: &str| {
        rest.strip_prefix('-')
            .is_some_and(|number| number.parse::<u32>().is_ok())
    };
    project.task_definitions.iter().any(|definition| {
        let mut secrets = definition
            .container_definitions
            .iter()
            .flat_map(|container| &container.secrets);
        let mut suffixes = shared_volumes(definition).filter_map(|name| volume.strip_prefix(name));
        secrets.any(|reference| reference.value_from() == secret)
            && suffixes.any(|rest| rest.is_empty() || is_replica(rest))
    })
}

/// Returns the plain values that a secret would replace, with `None` for one whose surrounding text has changed too.
fn replaced_values<'a>(
    new: &ContainerDefinition,
    old: &'a ContainerDefinition,
    secret: &str,
) -> Vec<Option<&'a str>> {
    let plain = |name: &str| {
        let variable = old
            .environment
            .iter()
            .find(|variable| variable.name() == name)?;
        Some(variable.value()).filter(|value| !value.is_empty())
    };

    let mut values = Vec::new();
    for reference in new
        .secrets
        .iter()
        .filter(|reference| reference.value_from() == secret)
    {
        values.extend(plain(reference.name()).map(Some));

        let placeholder = format!("{{{{{}}}}}", reference.name());
        for (name, template) in new
            .roadstead
            .iter()
            .flat_map(|extensions| &extensions.secret_templates)
        {
            if let Some(((before, after), value)) =
                template.split_once(&placeholder).zip(plain(name))
            {
                values.push(
                    value
                        .strip_prefix(before)
                        .and_then(|rest| rest.strip_suffix(after)),
                );
            }
        }
    }
    values.retain(|value| *value != Some(""));
    values
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const SECRET: &str = "shop/env/PASSWORD";

    fn adopted(environment: &[(&str, &str)]) -> Result<Option<String>, Error> {
        let definition = |container: Value| json!({"containerDefinitions": [container]});
        let variables = Vec::from_iter(
            environment
                .iter()
                .map(|(name, value)| json!({"name": name, "value": value})),
        );
        let old = definition(json!({"name": "app", "environment": variables}));
        let new = definition(json!({
            "name": "app",
            "secrets": [{"name": "PGPASSWORD", "valueFrom": SECRET}, {"name": "ROADSTEAD_SECRET_PASSWORD", "valueFrom": SECRET}],
            "roadstead": {"secretTemplates": {"URL": "pg://app:{{ROADSTEAD_SECRET_PASSWORD}}@db"}},
        }));

        let mut project = Project::default();
        project
            .task_definitions
            .push(serde_json::from_value(new).unwrap());
        adopt(
            &mut project,
            SECRET,
            &[serde_json::from_value(old).unwrap()],
        )?;
        Ok(project
            .new_secrets
            .remove(SECRET)
            .map(|value| String::from_utf8(value.0).unwrap()))
    }

    #[test]
    fn a_deployed_value_is_kept_also_from_inside_a_url() {
        assert_eq!(adopted(&[("PGPASSWORD", "old")]).unwrap().unwrap(), "old");
        assert_eq!(
            adopted(&[("URL", "pg://app:old@db")]).unwrap().unwrap(),
            "old"
        );
        assert_eq!(
            adopted(&[("OTHER", "x"), ("PGPASSWORD", ""), ("URL", "pg://app:@db")]).unwrap(),
            None
        );
    }

    #[test]
    fn an_ambiguous_value_is_not_guessed() {
        assert!(adopted(&[("PGPASSWORD", "one"), ("URL", "pg://app:two@db")]).is_err());
        assert!(adopted(&[("URL", "pg://root:old@db")]).is_err());
    }
}

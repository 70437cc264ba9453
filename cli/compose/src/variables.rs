//! Turns variables into secrets: those of `--secret` and `generate`, and those that are secrets in another environment.

pub mod in_use;

use std::collections::{BTreeMap, BTreeSet};

use roadstead_base::error::Error;
use roadstead_core::state::document::project::{PRODUCTION, variables_prefix};
use roadstead_core::state::release::configuration::{Configuration, Receives};
use roadstead_core::state::task_definition::extensions::TEMPLATE_SECRET;
use roadstead_project::variables::template::references;

use super::project::SecretValue;
use crate::convert::{self, Context, secret_variables};
use crate::load::{Model, Sources};

const URL_VARIABLE: &str = "ROADSTEAD_URL";

#[derive(Debug)]
pub struct Loaded {
    pub model: Model,
    /// Its containers have the names of their services.
    pub configuration: Configuration,
    pub secrets: BTreeMap<String, SecretValue>,
    /// By variable: the local values of those in `--secret` that are already stored.
    pub repeated: BTreeMap<String, Vec<String>>,
}

/// Loads the files with placeholders for the secret variables, and returns the secrets to create. A stored value is never replaced
/// with a local one, and no environment or preview gets the stored value of another.
pub fn load(
    sources: &Sources,
    context: &mut Context,
    requested: &[String],
    inherited: &[&str],
) -> Result<Loaded, Error> {
    let (mut secrets, mut unset, mut missing) = (BTreeMap::new(), Vec::new(), Vec::new());
    let mut repeated = BTreeMap::new();
    let variables = requested
        .iter()
        .chain(&sources.generated)
        .map(String::as_str);
    for variable in BTreeSet::from_iter(variables.chain(inherited.iter().copied())) {
        let name = format!("{}{variable}", variables_prefix(&context.prefix));
        let is_requested = requested.iter().any(|other| other == variable);
        if context.secrets.contains(&name) {
            if is_requested {
                let mut values = local_values(sources, context, variable)?;
                values.retain(|value| !value.contains(TEMPLATE_SECRET));
                repeated.insert(variable.to_owned(), values);
            }
            continue;
        }
        if sources.generated.contains(variable) {
            let value = match sources
                .environment
                .get(variable)
                .filter(|value| !value.is_empty())
            {
                _ if !is_requested => random_value(),
                Some(local) => local.clone(),
                None => {
                    return Err(Error::InvalidInput(format!(
                        "--secret {variable}: the variable is not set; omit the flag to generate it"
                    )));
                }
            };
            secrets.insert(name, SecretValue(value.into_bytes()));
            continue;
        }
        // The local value may be the key of production's backups.
        if !is_requested && context.is_preview && sources.is_read_by_recipe(variable) {
            unset.push((variable.to_owned(), String::new()));
            continue;
        }
        let subject = if is_requested {
            format!("--secret {variable}")
        } else if context.is_preview {
            format!("{variable} is a secret in the project")
        } else {
            format!("{variable} is a secret in another environment")
        };
        match local_values(sources, context, variable)?.as_slice() {
            [value] if !value.contains(TEMPLATE_SECRET) => {
                if !is_requested {
                    eprintln!("note: {subject}, so its value becomes the secret {name}");
                }
                secrets.insert(name, SecretValue(value.as_bytes().to_vec()));
            }
            [] if is_requested => {
                return Err(Error::InvalidInput(format!(
                    "{subject}: the variable is not set in your environment, in .env or in a service"
                )));
            }
            [] if !context.is_preview => missing.push(variable),
            [] => {
                missing.extend((!sources.environment.contains_key(variable)).then_some(variable));
                unset.push((variable.to_owned(), String::new()));
            }
            _ => {
                return Err(Error::InvalidInput(format!(
                    "{subject}: the variable has several values, or contains another secret; store it with `ctl secret set {name}`"
                )));
            }
        }
    }
    context.secrets.extend(secrets.keys().cloned());
    let mut overrides = overrides(context);
    // The `.env` of an included project could otherwise put a value into a task definition.
    overrides.extend(unset.clone());
    let (mut model, mut configuration) = sources.record(&overrides, &context.boundary)?;

    // The URL depends on the routes in the files, so files that use it are loaded again.
    if configuration.inputs.contains_key(URL_VARIABLE) {
        let url = convert::url(&model.document, context).unwrap_or_default();
        overrides.insert(URL_VARIABLE.to_owned(), url);
        (model, configuration) = sources.record(&overrides, &context.boundary)?;
    }

    // The preview's stored copy of an env file must not have the values that it was denied.
    for lines in configuration.env_files.values_mut() {
        lines.retain(|(name, _)| unset.iter().all(|(other, _)| other != name));
    }

    if context.is_preview {
        check_preview(sources, &configuration, &missing)?;
        missing.clear();
    } else if let [environment] = &sources.suffixes()[..]
        && !sources.is_deployed()
    {
        check_first_release(sources, &configuration, environment)?;
    }

    // Production was deployed without them before, so it only gets the usual warning.
    missing.retain(|name| {
        configuration
            .source
            .iter()
            .any(|source| source.unset.contains(*name))
    });
    if let Some(environment) = context
        .environment_name
        .as_ref()
        .filter(|_| !missing.is_empty())
    {
        return Err(Error::InvalidInput(format!(
            "each environment has its own secrets, and {environment} has no value for {}\nhint: run `ctl env set --secret {} --environment {environment}`",
            missing.join(", "),
            missing[0]
        )));
    }
    Ok(Loaded {
        model,
        configuration,
        secrets,
        repeated,
    })
}

/// A database keeps the password of its first start, so an environment must not start without a value that `.env` has.
fn check_first_release(
    sources: &Sources,
    configuration: &Configuration,
    environment: &str,
) -> Result<(), Error> {
    let unset = configuration.source.iter().flat_map(|source| &source.unset);
    let lost = Vec::from_iter(
        unset
            .filter(|name| sources.withheld.contains(*name))
            .map(String::as_str),
    );
    if lost.is_empty() {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "{environment} does not read .env, and has no value for {}\nhint: set them in .env.{environment}, where `NAME=` leaves one empty",
        lost.join(", ")
    )))
}

/// Rejects a preview that needs a value which only production has. `secrets` are the secret variables without a value.
fn check_preview(
    sources: &Sources,
    configuration: &Configuration,
    secrets: &[&str],
) -> Result<(), Error> {
    let is_used = |name: &&str| {
        let mut templates = configuration
            .containers
            .values()
            .flat_map(|container| &container.templates);
        templates
            .any(|(own, template)| own == name || references(template).any(|other| other == *name))
            || configuration.file_variables.contains(*name)
    };
    let mut names = BTreeSet::from_iter(secrets.iter().copied().filter(is_used));

    // With `env_file: .env`, only the user knows which of its variables the application needs.
    let mut containers = configuration.containers.values();
    let needs_all = containers.any(|container| container.receives == Receives::All)
        && sources.env_file_paths().next().is_none()
        && configuration.env_files.is_empty();
    let is_lost = |name: &&str| {
        let mut unset = configuration.source.iter().flat_map(|source| &source.unset);
        !sources.environment.contains_key(*name)
            && !sources.generated.contains(*name)
            && (needs_all || *name == "COMPOSE_FILE" || unset.any(|other| other == name))
    };
    names.extend(sources.withheld.iter().map(String::as_str).filter(is_lost));

    if names.is_empty() {
        return Ok(());
    }
    Err(Error::InvalidInput(format!(
        "a preview gets none of production's values, and has no value of its own for {}\n\
         hint: set them in .env.preview, where `NAME=` leaves one empty, or pass --secret NAME to use a value from your shell",
        Vec::from_iter(names).join(", ")
    )))
}

/// Returns the variables that `ctl` sets. The URL is a stand-in until the routes are known.
pub fn overrides(context: &Context) -> BTreeMap<String, String> {
    let mut variables = secret_variables::placeholders(context);
    let preview = if context.is_preview { "true" } else { "" };
    variables.insert("ROADSTEAD_PREVIEW".to_owned(), preview.to_owned());
    let environment = context.environment_name.as_deref().unwrap_or(PRODUCTION);
    variables.insert("ROADSTEAD_ENVIRONMENT".to_owned(), environment.to_owned());
    variables.insert(URL_VARIABLE.to_owned(), "https://localhost".to_owned());
    variables
}

/// Hexadecimal digits need no escaping in a URL, a shell or a configuration file.
fn random_value() -> String {
    hex::encode(rand::random::<[u8; 24]>())
}

/// Returns the distinct values that a variable has in the environment and in the services.
fn local_values(
    sources: &Sources,
    context: &Context,
    variable: &str,
) -> Result<Vec<String>, Error> {
    let document = sources
        .load(&overrides(context), &context.boundary)?
        .document;
    let services = document["services"].as_object().into_iter().flatten();
    let values = BTreeSet::from_iter(
        services
            .filter_map(|(_, service)| service["environment"][variable].as_str())
            .chain(sources.environment.get(variable).map(String::as_str))
            .filter(|value| !value.is_empty()),
    );
    Ok(values.into_iter().map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::load;

    #[test]
    fn each_environment_and_preview_has_its_own_url() {
        let folder = tempfile::tempdir().unwrap();
        let file = "services:
  web:
    image: web
    environment: {ORIGIN: '${ROADSTEAD_URL:?}'}
    x-roadstead: {host: shop.example, port: 80}";
        std::fs::write(folder.path().join("compose.yaml"), file).unwrap();
        let options = load::Options {
            working_dir: folder.path().to_owned(),
            ..Default::default()
        };
        let sources = load::find(&options).unwrap().unwrap();

        for (environment, preview, expected) in [
            (None, None, "https://shop.example"),
            (Some("staging"), None, "https://staging.shop.example"),
            (None, Some("pr-7"), "https://pr-7.shop.example"),
        ] {
            let mut context = Context::default();
            context.site.environment_name = environment.map(str::to_owned);
            context.site.preview = preview.map(str::to_owned);
            let loaded = super::load(&sources, &mut context, &[], &[]).unwrap();
            let web = &loaded.model.document["services"]["web"];
            assert_eq!(web["environment"]["ORIGIN"], expected);
        }
    }
}

//! Exchanges a project's variables and its source with the control plane.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use roadstead_base::error::Error;
use roadstead_client::proto::console::GetConfigurationResponse;
use roadstead_compose::load::Sources;
use roadstead_compose::project::Project;
use roadstead_compose::project::record::Record;
use roadstead_core::arn::name_id;
use roadstead_core::state::document::project::slug;
use roadstead_core::state::release::configuration::{
    Configuration, Input, Origin, Source, Variable,
};
use roadstead_project::variables::template::escape;
use roadstead_project::variables::{FILES_INPUT, Variables, key};
use serde_json::Value;

use super::git;
use super::target::Target;

/// What the control plane has for a project besides its record.
#[derive(Debug, Default)]
pub(super) struct Stored {
    pub(super) configuration: Configuration,
    /// The variables that are secret in any environment.
    pub(super) secret_variables: Vec<String>,
}

pub(super) fn parse(response: &GetConfigurationResponse) -> Result<Configuration, Error> {
    let text = response.configuration.as_deref();
    Ok(text
        .map(serde_json::from_str)
        .transpose()?
        .unwrap_or_default())
}

pub(super) async fn fetch(target: &Target) -> Result<Stored, Error> {
    let response = target.require_configuration(&target.name).await?;
    let mut configuration = parse(&response)?;

    // Production's plain values may lead to its data, so only the preview of another environment starts with a copy.
    if response.configuration.is_none() && target.preview.is_some() && target.environment.is_some()
    {
        configuration = parse(&target.require_configuration(&target.base).await?)?;
        configuration
            .variables
            .retain(|_, variable| matches!(variable, Variable::Plain(_)));
        configuration.source = None;
    }

    // Before 0.6.0, a preview stored a copy of production's `.env`.
    let has_production_file = configuration
        .source
        .iter()
        .any(|source| source.env_files == [".env"]);
    if has_production_file && target.preview.is_some() && target.environment.is_none() {
        configuration.env_files.clear();
    }
    Ok(Stored {
        configuration,
        secret_variables: response.secret_variables,
    })
}

/// Keeps the shell's values of secret variables, and those of the previewed project, from a preview, unless `--secret` names them.
pub(super) async fn withhold_production(
    target: &Target,
    sources: &mut Sources,
    secrets: &[String],
    named: &[String],
) -> Result<(), Error> {
    let production = parse(&target.require_configuration(&target.base).await?)?;
    let variables = Variables {
        project: &target.base,
        configuration: &production,
        secrets: &BTreeSet::new(),
    };
    let lines = BTreeMap::from_iter(production.env_files.values().flatten().cloned());

    // A variable in other fields than `environment`, such as an image's tag, is the same in a preview of the deployed commit.
    let is_same = |name: &str, value: &str| {
        let own = variables.value(name).ok().flatten();
        let is_own = own.as_deref() == Some(value) || lines.get(name) == Some(&escape(value));
        is_own && !value.is_empty() && !production.file_variables.contains(name)
    };
    sources.withhold(&|name, value| {
        let is_in = |names: &[String]| names.iter().any(|other| other == name);
        !is_in(named) && (is_in(secrets) || is_same(name, value))
    })
}

/// Gives a preview or an environment `NAME.SUFFIX` in place of a secret's file. Rejects any other untracked secret or `env_file`, which
/// is production's too.
pub(super) fn use_own_files(
    sources: &Sources,
    recorded: &Configuration,
    document: &mut Value,
) -> Result<(), Error> {
    let suffixes = sources.suffixes();
    let Some(suffix) = suffixes.first() else {
        return Ok(());
    };
    let env_files = recorded.env_files.keys().filter(|name| *name != ".env");
    let mut files = Vec::from_iter(env_files.map(|name| sources.folder.join(name)));

    let secrets = document.get_mut("secrets").and_then(Value::as_object_mut);
    for file in secrets
        .into_iter()
        .flatten()
        .filter_map(|(_, secret)| secret.get_mut("file"))
    {
        let path = file.as_str().unwrap_or_default().to_owned();
        let mut names = suffixes.iter().map(|suffix| format!("{path}.{suffix}"));
        match names.find(|own| Path::new(own).is_file()) {
            Some(own) => *file = own.into(),
            None => files.push(path.into()),
        }
    }

    files.retain(|file| {
        file.is_file()
            && suffixes
                .iter()
                .all(|own| file.extension() != Some(own.as_ref()))
    });
    let Some(file) = files
        .iter()
        .find(|file| !git::tracks(&sources.folder, file))
    else {
        return Ok(());
    };
    let name = file.strip_prefix(&sources.folder).unwrap_or(file).display();
    Err(Error::InvalidInput(format!(
        "a preview or an environment gets none of production's values, and {name} is not in Git\nhint: put its own values in {name}.{suffix}"
    )))
}

impl Stored {
    pub(super) fn add_to(&self, sources: &mut Sources, record: &Record) -> Result<(), Error> {
        let secrets = BTreeSet::from_iter(record.variables().map(str::to_owned));
        let variables = Variables {
            project: record.project.name(),
            configuration: &self.configuration,
            secrets: &secrets,
        };

        let mut values = BTreeMap::new();
        for name in self
            .configuration
            .variables
            .keys()
            .filter(|name| !secrets.contains(*name))
        {
            let value = variables.value(name).map_err(Error::InvalidInput)?;
            values.extend(value.map(|value| (name.clone(), value)));
        }
        sources.add_stored(self.configuration.clone(), values)
    }

    /// Returns the secret variables that the control plane passes on without a mention in the files.
    pub(super) fn used_secrets(&self) -> impl Iterator<Item = String> {
        self.configuration
            .variables
            .iter()
            .flat_map(|(name, variable)| match variable {
                Variable::Secret(_) => vec![name.clone()],
                Variable::Plain(text) => Vec::from_iter(
                    roadstead_project::variables::template::references(text).map(str::to_owned),
                ),
            })
    }

    pub(super) fn source(&self, folder: Option<&Path>) -> Source {
        let deployed = self
            .configuration
            .source
            .as_ref()
            .and_then(|source| source.git.as_ref());
        Source {
            git: folder
                .and_then(|folder| git::commit(folder, deployed.map(|commit| commit.id.as_str()))),
            ..Source::default()
        }
    }

    /// Completes what the loader has recorded, and names its containers as the control plane does.
    pub(super) fn complete(
        &self,
        mut recorded: Configuration,
        sources: &Sources,
        target: &Target,
        project: &Project,
    ) -> Configuration {
        let services = std::mem::take(&mut recorded.containers).into_iter();
        let services = BTreeMap::from_iter(
            services.map(|(name, container)| (name.replace('.', "-"), container)),
        );
        for definition in &project.task_definitions {
            for container in &definition.container_definitions {
                let own = services.get(container.name()).cloned().unwrap_or_default();
                recorded
                    .containers
                    .insert(key(definition.family(), container.name()), own);
            }
        }

        let files = Input {
            template: Some(sources.file_flags()),
            origin: Origin::Shell,
        };
        recorded.inputs.insert(FILES_INPUT.to_owned(), files);

        let folder = &sources.folder;
        let is_other = |name: &&String| {
            [&target.name, &target.base]
                .iter()
                .all(|own| slug(own) != slug(name))
        };
        let mut source = Source {
            other_project: sources.project_variable().filter(is_other).cloned(),
            unset: recorded.source.take().unwrap_or_default().unset,
            ..self.source(Some(folder))
        };

        let names = sources
            .env_file_paths()
            .filter_map(|path| Some(path.file_name()?.to_string_lossy().into_owned()));
        source.env_files = names.collect();
        let service_files = recorded
            .env_files
            .keys()
            .map(|name| folder.join(name))
            .filter(|path| path.is_file());
        let mut files = sources
            .env_file_paths()
            .map(Path::to_owned)
            .chain(service_files);
        if files.any(|file| !git::tracks(folder, &file)) {
            let host = nix::unistd::gethostname().unwrap_or_default();
            source.checkout = Some(name_id(&format!("{}:{}", host.display(), folder.display())));
        }

        // The stored values have taken the place of the files.
        if let Some(earlier) = self
            .configuration
            .source
            .as_ref()
            .filter(|_| source.env_files.is_empty())
        {
            source.env_files.clone_from(&earlier.env_files);
            source.checkout = source.checkout.or(earlier.checkout.clone());
        }
        Configuration {
            variables: self.configuration.variables.clone(),
            source: Some(source),
            ..recorded
        }
    }
}

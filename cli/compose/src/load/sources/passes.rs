//! Interpolates and merges the files that were found.

use std::collections::BTreeSet;
use std::path::Path;

use roadstead_base::error::Error;
use roadstead_core::state::release::configuration::{Configuration, Source};
use roadstead_project::variables::{PROJECT_ENV_FILE, container};

use super::{
    PROJECT_NAME, Sources, default_env_file, disables_env_file, file_label, flag_or_variable,
};
use crate::load::environment::{self, EnvFile, ServiceEnvFiles};
use crate::load::paths::Scope;
use crate::load::project::{self, Loader};
use crate::load::recording::{self, Origins, Pass, Recording};
use crate::load::state::State;
use crate::load::{Boundary, Model, Variables, invalid, merge, providers, recipes, services};

const PROFILES: &str = "COMPOSE_PROFILES";

impl Sources {
    /// Adds the variables in the cluster. They override the local ones, and the stored `.env` replaces a missing one.
    ///
    /// # Errors
    /// Fails if the stored `.env` cannot be interpolated.
    pub fn add_stored(&mut self, stored: Configuration, values: Variables) -> Result<(), Error> {
        if let Some(entries) = stored.env_files.get(PROJECT_ENV_FILE)
            && self.env_file_paths().next().is_none()
            && !disables_env_file(&self.options)
        {
            let file = vec![EnvFile::stored(
                &self.folder.join(default_env_file(&self.options)),
                entries.clone(),
            )];
            let mut state = State::lenient();
            environment::add_defaults(&mut self.environment, &file, &mut state)?;
            self.stored_env_file = file;
        }

        // The file that production has used until now would otherwise stop having an effect without a word.
        let used_default = stored
            .source
            .iter()
            .any(|source| source.env_files == [environment::DEFAULT_NAME]);
        if used_default
            && self.env_file_paths().next().is_none()
            && self.options.environment_name.is_some()
            && self.folder.join(environment::DEFAULT_NAME).is_file()
        {
            self.warnings.push(format!(
                "using the last release's copy of .env, because an environment reads {} instead; create that file, or use `ctl env set`",
                default_env_file(&self.options)
            ));
        }

        let is_local = |name: &String| {
            let mut lines = self.env_files.iter().flatten().flat_map(EnvFile::entries);
            self.options.environment.contains_key(name) || lines.any(|(own, _)| own == name)
        };
        let overridden = values
            .iter()
            .filter(|(name, value)| is_local(name) && self.environment.get(*name) != Some(value));
        let overridden = Vec::from_iter(overridden.map(|(name, _)| name.as_str())).join(", ");
        if !overridden.is_empty() {
            self.warnings.push(format!(
                "the cluster's values override your local ones, until `ctl env unset`: {overridden}"
            ));
        }

        self.environment.extend(values.clone());
        (self.stored, self.stored_values) = (stored, values);
        Ok(())
    }

    /// Returns the env files that exist in this checkout.
    pub fn env_file_paths(&self) -> impl Iterator<Item = &Path> {
        self.env_files.iter().flatten().map(EnvFile::path)
    }

    /// Returns `COMPOSE_PROJECT_NAME`, unless `-p` has settled the name.
    pub fn project_variable(&self) -> Option<&String> {
        self.environment
            .get(PROJECT_NAME)
            .filter(|name| !name.is_empty() && !self.is_named)
    }

    /// Loads the project. `overrides` win over all other variables, also where an env file refers to them.
    ///
    /// # Errors
    /// Returns the problems of the first invalid file, or those of the merged project.
    pub fn load(&self, overrides: &Variables, boundary: &Boundary) -> Result<Model, Error> {
        let (pass, _) = self.load_with_provided(overrides, boundary)?;
        Ok(self.model(pass))
    }

    /// Like [`Self::load`]. Also returns how the services use the variables, and the variables that have no value.
    ///
    /// # Errors
    /// As [`Self::load`].
    pub fn record(
        &self,
        overrides: &Variables,
        boundary: &Boundary,
    ) -> Result<(Model, Configuration), Error> {
        let (values, overrides) = self.load_with_provided(overrides, boundary)?;
        let recording = State {
            recording: Some(Recording::default()),
            ..State::default()
        };
        let templates = self.pass(&overrides, boundary, recording)?;

        let warning = templates.state.recording.as_ref().and_then(|recording| {
            self.about_stored_values(&recording.referenced, &values.variables)
        });

        // Earlier groups override later ones.
        let files = self
            .env_files
            .iter()
            .rev()
            .flatten()
            .chain(&self.stored_env_file);
        let origins = Origins {
            shell: &self.options.environment,
            env_file: files.flat_map(EnvFile::entries).cloned().collect(),
            stored: &self.stored,
        };
        let mut configuration = recording::configuration(&values, templates, &origins);
        configuration.source = Some(Source {
            unset: values.state.unset_variables.clone(),
            ..Source::default()
        });

        let mut model = self.model(values);
        model.warnings.extend(warning);
        Ok((model, configuration))
    }

    /// Another user may have chosen these values, and they can decide on images, mounts and restrictions.
    fn about_stored_values(
        &self,
        referenced: &BTreeSet<String>,
        variables: &Variables,
    ) -> Option<String> {
        let in_copy = self
            .stored_env_file
            .iter()
            .flat_map(EnvFile::entries)
            .map(|(name, _)| name);
        let stored = BTreeSet::from_iter(
            in_copy
                .filter(|name| !self.options.environment.contains_key(*name))
                .chain(self.stored_values.keys()),
        );

        let used = stored
            .into_iter()
            .filter(|name| referenced.contains(*name))
            .filter_map(|name| {
                let value = variables
                    .get(name)
                    .filter(|value| container::only_secret(value).is_none())?;
                Some(format!("{name}={value:.100}"))
            });
        let used = Vec::from_iter(used).join(", ");
        (!used.is_empty()).then(|| {
            format!("the files use these values from the cluster outside `environment`: {used}")
        })
    }

    fn model(&self, pass: Pass) -> Model {
        Model {
            document: pass.document,
            warnings: [self.warnings.clone(), pass.state.into_warnings()].concat(),
        }
    }

    /// A variable without a value or a default gets the value that a service provides. Returns the overrides with those values.
    fn load_with_provided(
        &self,
        overrides: &Variables,
        boundary: &Boundary,
    ) -> Result<(Pass, Variables), Error> {
        let provided = |Pass { state, .. }: &Pass| {
            let unset = state.unset_variables.iter();
            Variables::from_iter(
                unset.filter_map(|name| Some((name.clone(), state.provided.get(name)?.1.clone()))),
            )
        };
        let first = self.pass(overrides, boundary, State::default());
        let mut values = match &first {
            Ok(pass) => provided(pass),
            Err(_) if self.recipes.is_empty() => Variables::new(),
            Err(_) => {
                let lenient = self.pass(overrides, boundary, State::lenient());
                lenient.as_ref().map_or_else(|_| Variables::new(), provided)
            }
        };
        if values.is_empty() {
            return Ok((first?, overrides.clone()));
        }

        values.extend(overrides.clone());
        Ok((self.pass(&values, boundary, State::default())?, values))
    }

    fn pass(
        &self,
        overrides: &Variables,
        boundary: &Boundary,
        mut state: State,
    ) -> Result<Pass, Error> {
        let recording = state.recording.take();
        state.boundary.clone_from(boundary);
        state.env_files = ServiceEnvFiles {
            folder: self.folder.clone(),
            replacement: file_label(&self.options).map(|_| default_env_file(&self.options)),
            suffixes: self.suffixes(),
            stored: self.stored.env_files.clone(),
            has_stored_variables: !self.stored.variables.is_empty(),
        };

        let mut variables = self.options.environment.clone();
        variables.insert(PROJECT_NAME.to_owned(), self.normalized_name());
        variables.extend(
            self.generated
                .iter()
                .map(|name| (name.clone(), "GENERATED".to_owned())),
        );
        variables.extend(
            self.stored_values
                .clone()
                .into_iter()
                .chain(overrides.clone()),
        );
        for group in self.env_files.iter().chain([&self.stored_env_file]) {
            environment::add_defaults(&mut variables, group, &mut state)?;
        }

        let mut loader = Loader::default();
        loader.state = State { recording, ..state };
        let scope = Scope {
            folder: &self.folder,
            variables: &variables,
        };
        let mut document = loader.project(&self.parsed, scope)?;
        let own = BTreeSet::from_iter(
            project::section(&mut document, "services").map(|(name, _)| name.clone()),
        );
        for recipe in &self.recipes {
            recipes::add(&mut document, recipe, &mut loader, scope)?;
        }
        merge::deduplicate(&mut document, &[]);

        if let Some(recording) = &mut loader.state.recording {
            recording.referenced.insert(PROFILES.to_owned());
        }
        let profiles = flag_or_variable(&self.options.profiles, variables.get(PROFILES));
        let mut problems =
            services::complete(&mut document, &profiles, &variables, &mut loader.state)?;
        problems.extend(providers::connect(&mut document, &own, &mut loader.state));
        if !problems.is_empty() {
            return Err(invalid(&self.files.join(" + "), problems));
        }
        Ok(Pass {
            document,
            variables,
            own,
            state: loader.state,
        })
    }
}

//! Combines the files of a project, and resolves `include` and `extends`.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use roadstead_base::error::Error;
use roadstead_base::input::{self, InputError, Problem, Value as Yaml};
use roadstead_wire::yaml;
use serde_json::{Value, json};

use super::environment::{self, EnvFile, Format};
use super::merge::{self, clear_resets, strings};
use super::paths::{self, Scope};
use super::state::State;
use super::{invalid, normalize, suggestion};

/// A file counts each time that it is included.
const MAX_FILES: usize = 1000;
const MAX_DEPTH: usize = 32;

#[derive(Debug, Clone)]
pub(super) struct File {
    /// The path as messages show it.
    pub(super) name: String,
    pub(super) path: PathBuf,
    pub(super) documents: Vec<Yaml>,
}

impl File {
    pub(super) fn read(name: &str, path: &Path) -> Result<Self, Error> {
        Self::parse(name, path, &input::read_text(&path.to_string_lossy())?)
    }

    pub(super) fn parse(name: &str, path: &Path, text: &str) -> Result<Self, Error> {
        let documents = yaml::compose::parse(text).map_err(|what| InputError::Yaml {
            file: name.to_owned(),
            what,
        })?;
        Ok(Self {
            name: name.to_owned(),
            path: PathBuf::from(paths::clean(path)),
            documents,
        })
    }
}

#[derive(Default)]
pub(super) struct Loader {
    pub(super) state: State,
    file_count: usize,
    /// The files that are being loaded, outermost first.
    include_chain: Vec<PathBuf>,
}

/// The progress of `extends` in one document.
#[derive(Default)]
struct Inheritance {
    files: BTreeMap<String, Rc<Value>>,
    /// The services that are being resolved, each with its file.
    chain: Vec<String>,
}

impl Loader {
    /// Merges the files of the main project, or of an included one.
    pub(super) fn project(&mut self, files: &[File], scope: Scope<'_>) -> Result<Value, Error> {
        let mut project = json!({"services": {}});
        for file in files {
            self.include_chain.push(file.path.clone());
            for document in self.documents(file, scope)? {
                let mut combined = json!({});
                for entry in document["include"].as_array().into_iter().flatten() {
                    merge::merge(&mut combined, self.include(&file.name, entry, scope)?, &[]);
                }
                merge::merge(&mut combined, document, &[]);
                self.extend_services(&file.name, &mut combined, scope)?;
                merge::merge(&mut project, combined, &[]);
            }
            self.include_chain.pop();
        }
        clear_resets(&mut project);
        if let Value::Object(fields) = &mut project {
            fields.retain(|key, _| !matches!(key.as_str(), "name" | "version" | "include"));
        }
        complete(&mut project, scope).map_err(Error::InvalidInput)?;
        Ok(project)
    }

    fn documents(&mut self, file: &File, scope: Scope<'_>) -> Result<Vec<Value>, Error> {
        let (mut documents, mut problems) = (Vec::new(), Vec::new());
        for yaml in &file.documents {
            match normalize::document(yaml, scope, &mut self.state) {
                Ok(document) => documents.push(document),
                Err(found) => problems.extend(found),
            }
            if self.state.is_exhausted() {
                break;
            }
        }
        if problems.is_empty() {
            Ok(documents)
        } else {
            Err(invalid(&file.name, problems))
        }
    }

    fn read(&mut self, path: &str) -> Result<File, Error> {
        self.file_count += 1;
        if self.file_count > MAX_FILES {
            return Err(Error::InvalidInput(format!(
                "the project includes or extends more than {MAX_FILES} files"
            )));
        }
        self.state
            .boundary
            .check(Path::new(path))
            .map_err(Error::InvalidInput)?;
        let text = input::read_text(path)?;
        self.state.charge(text.len()).map_err(Error::InvalidInput)?;
        File::parse(path, Path::new(path), &text)
    }

    pub(super) fn include(
        &mut self,
        parent: &str,
        entry: &Value,
        scope: Scope<'_>,
    ) -> Result<Value, Error> {
        let error = |message: String| invalid(parent, vec![Problem::new("include", message)]);
        if self.include_chain.len() > MAX_DEPTH {
            return Err(error(format!("nested more than {MAX_DEPTH} levels deep")));
        }
        let mut files = Vec::new();
        for path in strings(&entry["path"]) {
            let file = self.read(path)?;
            if self.include_chain.contains(&file.path) {
                return Err(error(format!("including {path} forms a cycle")));
            }
            files.push(file);
        }
        let first = files
            .first()
            .ok_or_else(|| error("path is empty".to_owned()))?;
        let folder = entry["project_directory"]
            .as_str()
            .map_or(paths::parent(&first.path), Path::new);
        let mut env_files = Vec::new();
        for path in strings(&entry["env_file"]) {
            // A preview or an environment gets none of production's values.
            let suffix = self.state.env_files.suffixes.last();
            let path = Path::new(path).with_added_extension(suffix.map_or("", String::as_str));
            env_files.push(EnvFile::read(&path, Format::Dotenv)?);
        }
        if env_files.is_empty() {
            env_files = environment::default_files(
                folder,
                self.state
                    .env_files
                    .replacement
                    .as_deref()
                    .unwrap_or(environment::DEFAULT_NAME),
            )?;
        }
        let mut variables = scope.variables.clone();
        environment::add_defaults(&mut variables, &env_files, &mut self.state)?;
        self.project(
            &files,
            Scope {
                folder,
                variables: &variables,
            },
        )
    }

    fn extend_services(
        &mut self,
        file: &str,
        document: &mut Value,
        scope: Scope<'_>,
    ) -> Result<(), Error> {
        let mut inheritance = Inheritance::default();
        let mut resolved = Vec::new();
        let original: &Value = document;
        for (name, service) in original["services"].as_object().into_iter().flatten() {
            if service.get("extends").is_some() {
                resolved.push((
                    name.clone(),
                    self.service(file, original, name, scope, &mut inheritance)?,
                ));
            }
        }
        for (name, service) in resolved {
            document["services"][name] = service;
        }
        Ok(())
    }

    /// Returns a service, merged over the services that it extends.
    fn service(
        &mut self,
        file: &str,
        document: &Value,
        name: &str,
        scope: Scope<'_>,
        inheritance: &mut Inheritance,
    ) -> Result<Value, Error> {
        let error = |message: String| {
            let problem = Problem::new(format!("services.{name}.extends"), message);
            invalid(file, vec![problem])
        };
        let mut service = document["services"][name].clone();
        self.state.charge(merge::size(&service)).map_err(error)?;
        let Some(extends) = service
            .as_object_mut()
            .and_then(|fields| fields.remove("extends"))
        else {
            return Ok(service);
        };
        let link = format!("{name} in {file}");
        if inheritance.chain.contains(&link) {
            return Err(error(format!(
                "forms a cycle: {} -> {link}",
                inheritance.chain.join(" -> ")
            )));
        }
        if inheritance.chain.len() >= MAX_DEPTH {
            return Err(error(format!("nested more than {MAX_DEPTH} levels deep")));
        }
        let base_name = extends["service"]
            .as_str()
            .expect("the schema requires a service");
        let base_file = extends["file"].as_str();
        let other = base_file
            .map(|path| self.base_document(path, scope, inheritance))
            .transpose()?;
        let (base_file, document) = (
            base_file.unwrap_or(file),
            other.as_deref().unwrap_or(document),
        );
        if !document["services"][base_name].is_object() {
            let services = document["services"].as_object().into_iter().flatten();
            let hint = suggestion(base_name, services.map(|(name, _)| name.as_str()));
            return Err(error(format!(
                "service {base_name} is not defined in {base_file}{hint}"
            )));
        }
        inheritance.chain.push(link);
        let mut base = self.service(base_file, document, base_name, scope, inheritance)?;
        inheritance.chain.pop();
        clear_resets(&mut base);
        merge::merge(&mut base, service, &["services", name]);
        Ok(base)
    }

    fn base_document(
        &mut self,
        path: &str,
        scope: Scope<'_>,
        inheritance: &mut Inheritance,
    ) -> Result<Rc<Value>, Error> {
        if let Some(document) = inheritance.files.get(path) {
            return Ok(Rc::clone(document));
        }
        let file = self.read(path)?;
        let scope = Scope {
            folder: paths::parent(&file.path),
            variables: scope.variables,
        };
        let mut merged = json!({});
        for document in self.documents(&file, scope)? {
            merge::merge(&mut merged, document, &[]);
        }
        let merged = Rc::new(merged);
        inheritance
            .files
            .insert(path.to_owned(), Rc::clone(&merged));
        Ok(merged)
    }
}

/// Resolves the values that depend on both the merged files and the project's folder.
fn complete(project: &mut Value, scope: Scope<'_>) -> Result<(), String> {
    for (_, service) in section(project, "services") {
        if let Some(Value::Object(build)) = service.get_mut("build") {
            build
                .entry("context")
                .or_insert(Value::String(paths::clean(scope.folder)));
        }
    }
    for (name, volume) in section(project, "volumes") {
        if volume["driver"] == "local"
            && volume["driver_opts"]["o"] == "bind"
            && let Some(Value::String(device)) = volume.pointer_mut("/driver_opts/device")
        {
            *device = scope
                .absolute(device)
                .map_err(|message| format!("volumes.{name}.driver_opts.device: {message}"))?;
        }
    }
    Ok(())
}

/// Iterates over the mapping at `key`, which may be absent.
pub(super) fn section<'a>(
    value: &'a mut Value,
    key: &str,
) -> impl Iterator<Item = (&'a String, &'a mut Value)> {
    value
        .get_mut(key)
        .and_then(Value::as_object_mut)
        .into_iter()
        .flatten()
}

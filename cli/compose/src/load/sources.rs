//! Finds a project's Compose files, variables and name.

mod passes;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use roadstead_base::error::Error;
use roadstead_base::input::{InputError, Problem, Value as Yaml};
use roadstead_core::state::document::project::PRODUCTION;
use roadstead_core::state::release::configuration::Configuration;
use roadstead_wire::yaml::compose::{self, untag};

use super::environment::{self, EnvFile, Format};
use super::paths;
use super::project::File;
use super::recipes::{self, Recipe};
use super::state::State;
use super::{Boundary, Options, Variables, environments, invalid, variables};

/// In order of preference.
const DEFAULT_FILES: [&str; 4] = [
    "compose.yaml",
    "compose.yml",
    "docker-compose.yml",
    "docker-compose.yaml",
];
const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];
const PROJECT_NAME: &str = "COMPOSE_PROJECT_NAME";

/// A project whose files are parsed, but not yet interpolated or validated.
#[derive(Debug, Clone)]
pub struct Sources {
    /// From `-p`, the files or `COMPOSE_PROJECT_NAME`, in that order, as written.
    pub name: Option<String>,
    /// The canonical project directory.
    pub folder: PathBuf,
    /// The Compose files as messages show them.
    pub files: Vec<String>,
    /// The variables of the process, over those of `.env`.
    pub environment: Variables,
    /// The secret variables that get a random value.
    pub generated: BTreeSet<String>,
    /// The cluster that the files choose for the environment.
    pub cluster: Option<String>,
    /// The variables of production that its preview does not get.
    pub withheld: BTreeSet<String>,
    /// What the last release has stored in the cluster.
    stored: Configuration,
    /// The stored variables, with placeholders for secrets.
    stored_values: Variables,
    /// Whether `-p` has named the project.
    is_named: bool,
    options: Options,
    /// Canonical, unlike the one in `options`.
    working_dir: PathBuf,
    parsed: Vec<File>,
    recipes: Vec<Recipe>,
    /// Earlier groups override later ones.
    env_files: Vec<Vec<EnvFile>>,
    /// Empty unless the checkout has no env file.
    stored_env_file: Vec<EnvFile>,
    warnings: Vec<String>,
}

/// Distinguishes a Compose file from a project file, whose `services` is a list.
pub fn is_compose(text: &str) -> bool {
    let matches = |document: &Yaml| {
        let services = document
            .member("services")
            .map(|services| untag(services).1);
        matches!(services, Some(Yaml::Members(_))) || document.member("include").is_some()
    };
    compose::parse(text).is_ok_and(|documents| documents.iter().any(matches))
}

/// Returns `None` if no file is given and the working directory has none.
///
/// # Errors
/// Fails if a Compose file or an env file cannot be read or parsed.
pub fn find(options: &Options) -> Result<Option<Sources>, Error> {
    let Some(base) = read(&Options {
        environment_name: None,
        is_preview: false,
        ..options.clone()
    })?
    else {
        return Ok(None);
    };
    let mut declared = environments::declared(&base.parsed)?;
    let name = options.environment_name.as_deref().unwrap_or(PRODUCTION);
    let is_plain = name == PRODUCTION && declared.is_empty();
    if is_plain && !options.is_preview {
        return Ok(Some(base));
    }
    if name != PRODUCTION && !declared.is_empty() && !declared.contains_key(name) {
        let names = Vec::from_iter(declared.keys().map(String::as_str)).join(", ");
        return Err(Error::InvalidInput(format!(
            "x-roadstead.environments has no environment {name}; it has {names}"
        )));
    }

    // All environments share the name, even if `.env` has chosen it.
    let own = read(&Options {
        environment_name: (!is_plain).then(|| name.to_owned()),
        project_name: Some(base.name.clone().unwrap_or_else(|| base.folder_name())),
        ..options.clone()
    })?;
    let lines = base.env_files.iter().flatten().flat_map(EnvFile::entries);
    let withheld = lines
        .map(|(name, _)| name.clone())
        .filter(|_| is_plain || name != PRODUCTION && !options.is_preview)
        .collect();
    Ok(own.map(|own| Sources {
        withheld,
        name: base.name,
        cluster: declared.remove(name).flatten(),
        is_named: base.is_named,
        ..own
    }))
}

fn read(options: &Options) -> Result<Option<Sources>, Error> {
    let working_dir = canonical(&Path::new(".").join(&options.working_dir))?;
    let mut state = State::lenient();
    let mut environment = options.environment.clone();
    let mut files = options.files.clone();
    let mut env_files = Vec::new();
    let mut warnings = Vec::new();
    if files.is_empty() {
        let group = read_env_files(options, &working_dir, &working_dir)?;
        environment::add_defaults(&mut environment, &group, &mut state)?;
        env_files.push(group);
        files = default_files(options, &working_dir, &environment, &mut warnings);
    }
    let mut parsed = Vec::new();
    for name in &files {
        paths::require_local(name).map_err(Error::InvalidInput)?;
        let path = working_dir.join(name);
        parsed.push(match &options.stdin {
            Some(text) if name == "-" => File::parse(name, &path, text)?,
            _ => File::read(name, &path)?,
        });
    }
    let Some(first) = parsed
        .iter()
        .find(|file| file.name != "-")
        .or(parsed.first())
    else {
        return Ok(None);
    };
    let folder = canonical(paths::parent(&first.path))?;
    if env_files.is_empty() || folder != working_dir {
        let group = read_env_files(options, &working_dir, &folder)?;
        environment::add_defaults(&mut environment, &group, &mut state)?;
        env_files.push(group);
    }
    let name = match &options.project_name {
        Some(name) => Some(name.clone()),
        None => project_name(&parsed, &environment, &mut warnings)?,
    };
    let recipes = recipes::read(&folder)?;
    warnings.extend(recipes.iter().filter_map(recipes::Recipe::warning));
    let generated = recipes::generated(
        parsed
            .iter()
            .chain(recipes.iter().map(|recipe| &recipe.file)),
    )?;
    Ok(Some(Sources {
        name,
        folder,
        files,
        environment,
        generated,
        cluster: None,
        withheld: BTreeSet::new(),
        stored: Configuration::default(),
        stored_values: Variables::new(),
        is_named: options.project_name.is_some(),
        options: options.clone(),
        working_dir,
        parsed,
        recipes,
        env_files,
        stored_env_file: Vec::new(),
        warnings,
    }))
}

impl Sources {
    /// Returns the limits on the files that the project can read.
    ///
    /// # Errors
    /// Fails if a preview's own Compose files or env files are outside these limits.
    pub fn boundary(&self, is_preview: bool) -> Result<Boundary, String> {
        let mut boundary = Boundary::new(&self.folder, is_preview);
        let files = Vec::from_iter(self.files.iter().map(|name| self.working_dir.join(name)));
        let env_files = Vec::from_iter(self.env_files.iter().flatten().map(EnvFile::path));
        if is_preview {
            // A link, or COMPOSE_FILE in `.env`, can move the project's folder. The working directory is the user's choice.
            let outer = Boundary::new(&self.working_dir, true);
            let compose_files = files.iter().map(PathBuf::as_path);
            for path in compose_files.chain(env_files.iter().copied()) {
                outer.check_links(path)?;
                boundary.check_links(path)?;
            }
            if self.options.files.is_empty()
                && !self.options.environment.contains_key("COMPOSE_FILE")
            {
                for path in files.iter().chain([&self.folder]) {
                    outer.check(path)?;
                }
            }
        }
        for path in env_files {
            boundary.add_selected(path);
        }
        Ok(boundary)
    }

    /// Returns the suffixes of the files that a preview or an environment has in place of production's, the most specific first.
    pub fn suffixes(&self) -> Vec<String> {
        let environment = self
            .options
            .environment_name
            .clone()
            .filter(|name| name != PRODUCTION);
        let preview = self.options.is_preview.then(|| "preview".to_owned());
        preview.into_iter().chain(environment).collect()
    }

    pub fn is_deployed(&self) -> bool {
        self.stored.source.is_some()
    }

    /// Keeps variables of production from the preview. `is_from_production` gets each name in the shell with its value.
    ///
    /// # Errors
    /// Fails if an env file cannot be interpolated.
    pub fn withhold(
        &mut self,
        is_from_production: &dyn Fn(&str, &str) -> bool,
    ) -> Result<(), Error> {
        let shell = &mut self.options.environment;
        let removed = shell.extract_if(.., |name, value| is_from_production(name, value));
        self.withheld.extend(removed.map(|(name, _)| name));

        let mut state = State::lenient();
        self.environment.clone_from(shell);
        self.env_files.iter().try_for_each(|group| {
            environment::add_defaults(&mut self.environment, group, &mut state)
        })
    }

    /// Returns the flags that select these files, wherever the checkout is.
    pub fn file_flags(&self) -> String {
        let flags = self.parsed.iter().map(|file| {
            let path = file.path.strip_prefix(&self.folder).ok();
            let name = path
                .or(file.path.file_name().map(Path::new))
                .unwrap_or(&file.path);
            format!("-f {}", name.display())
        });
        Vec::from_iter(flags).join(" ")
    }

    pub fn is_read_by_recipe(&self, variable: &str) -> bool {
        self.recipes
            .iter()
            .any(|recipe| recipe.reads_variable(variable))
    }

    fn folder_name(&self) -> String {
        self.folder
            .file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Returns the value that Compose gives to `COMPOSE_PROJECT_NAME`.
    fn normalized_name(&self) -> String {
        let mut name = self
            .name
            .clone()
            .unwrap_or_else(|| self.folder_name())
            .to_lowercase();
        if let Some(environment) = self
            .options
            .environment_name
            .as_ref()
            .filter(|own| *own != PRODUCTION)
        {
            name = format!("{name}-{environment}");
        }
        name.retain(|next| next.is_ascii_alphanumeric() || "_-".contains(next));
        name.trim_start_matches(['_', '-']).to_owned()
    }
}

fn canonical(folder: &Path) -> Result<PathBuf, InputError> {
    folder.canonicalize().map_err(|cause| InputError::Read {
        file: folder.display().to_string(),
        cause,
    })
}

/// Returns the values of a repeated flag, or else those of a comma-separated variable.
fn flag_or_variable<'a>(flag: &'a [String], variable: Option<&'a String>) -> Vec<&'a str> {
    match variable {
        Some(list) if flag.is_empty() => list
            .split(',')
            .map(str::trim)
            .filter(|item| !item.is_empty())
            .collect(),
        _ => flag.iter().map(String::as_str).collect(),
    }
}

fn read_env_files(
    options: &Options,
    working_dir: &Path,
    folder: &Path,
) -> Result<Vec<EnvFile>, Error> {
    let names = flag_or_variable(
        &options.env_files,
        options.environment.get("COMPOSE_ENV_FILES"),
    );
    if names.is_empty() && !disables_env_file(options) {
        return environment::default_files(folder, &default_env_file(options));
    }
    names
        .into_iter()
        .map(|name| EnvFile::read(&working_dir.join(name), Format::Dotenv))
        .collect()
}

fn disables_env_file(options: &Options) -> bool {
    let value = options.environment.get("COMPOSE_DISABLE_ENV_FILE");
    value.is_some_and(|value| value == "1" || value.eq_ignore_ascii_case("true"))
}

/// Returns the name in an environment's own files. Production's files lead to its data, so its previews have others.
fn file_label(options: &Options) -> Option<&str> {
    match options.environment_name.as_deref() {
        None | Some(PRODUCTION) if options.is_preview => Some("preview"),
        name => name,
    }
}

fn default_env_file(options: &Options) -> String {
    let suffix = file_label(options).map(|name| format!(".{name}"));
    environment::DEFAULT_NAME.to_owned() + &suffix.unwrap_or_default()
}

fn default_files(
    options: &Options,
    folder: &Path,
    environment: &Variables,
    warnings: &mut Vec<String>,
) -> Vec<String> {
    let variable = |name: &str| environment.get(name).filter(|value| !value.is_empty());
    if let Some(list) = variable("COMPOSE_FILE") {
        let separator = variable("COMPOSE_PATH_SEPARATOR").map_or(":", String::as_str);
        return list
            .split(separator)
            .filter(|name| !name.is_empty())
            .map(str::to_owned)
            .collect();
    }
    let mut files = Vec::new();
    let own = file_label(options).filter(|_| options.environment_name.is_some());
    let own = own.unwrap_or("override");
    for names in [DEFAULT_FILES, OVERRIDE_FILES] {
        let names = names.into_iter().map(|name| name.replace("override", own));
        let mut existing = names.filter(|name| folder.join(name).is_file());
        let Some(first) = existing.next() else {
            break;
        };
        warnings.extend(existing.map(|other| format!("using {first} and ignoring {other}")));
        files.push(first);
    }
    files
}

/// Compose prefers the variable to the files. Doing so here would rename projects that are already deployed.
fn project_name(
    files: &[File],
    environment: &Variables,
    warnings: &mut Vec<String>,
) -> Result<Option<String>, Error> {
    let variable = environment
        .get(PROJECT_NAME)
        .filter(|name| !name.is_empty());
    let declared = files.iter().rev().find_map(|file| {
        let name = file
            .documents
            .iter()
            .rev()
            .find_map(|document| document.member("name"))?;
        Some((file, untag(name).1.text()?))
    });
    let Some((file, template)) = declared else {
        return Ok(variable.cloned());
    };
    let name = variables::interpolate(template, &[environment], &mut State::default())
        .map_err(|message| invalid(&file.name, vec![Problem::new("name", message)]))?;
    if name.is_empty() {
        return Ok(variable.cloned());
    }
    if let Some(other) = variable.filter(|other| **other != name) {
        warnings.push(format!("using the project name {name} from {}, not {other} from {PROJECT_NAME}; choose one with -p", file.name));
    }
    Ok(Some(name))
}

//! Finds the files that describe a project: Compose files, a project file, or only a Dockerfile.

use std::path::Path;

use roadstead_base::error::Error;
use roadstead_base::input::{self, InputError};
use roadstead_core::state::document::project::slug;
use serde_json::json;

use super::document;
use super::project::Project;
use crate::load::{self, Boundary, Options, Sources, recipes};

const PROJECT_FILES: [&str; 3] = ["roadstead.yaml", "roadstead.yml", "roadstead.json"];
const DOCKERFILES: [&str; 2] = ["Dockerfile", "Containerfile"];

#[derive(Debug, Default, Clone, clap::Args)]
pub struct Files {
    /// Project or Compose file. Repeat the flag to merge Compose files [default: the files in this folder].
    #[arg(id = "files", short = 'f', long = "file", value_name = "FILE")]
    pub files: Vec<String>,
    /// Project name [default: the file's `name`, or the folder's name].
    #[arg(short = 'p', long, visible_alias = "project-name", value_name = "NAME")]
    pub project: Option<String>,
    /// Environment of the project, such as staging [default: production, which is the project itself].
    #[arg(id = "environment_name", long = "environment", value_name = "NAME", value_parser = load::environment_name)]
    pub environment: Option<String>,
    /// File with variables for a Compose file, instead of `.env`.
    #[arg(long, value_name = "FILE")]
    env_file: Vec<String>,
    /// Also use the Compose services in this profile.
    #[arg(long, value_name = "NAME")]
    profile: Vec<String>,
    #[arg(skip)]
    pub is_preview: bool,
}

#[derive(Debug)]
pub enum Source {
    Compose(Box<Sources>),
    Project(Box<Project>),
    Dockerfile(Box<Dockerfile>),
}

#[derive(Debug)]
pub struct Dockerfile {
    name: &'static str,
    options: Options,
}

impl Files {
    pub fn require(&self) -> Result<Source, Error> {
        self.find()?.ok_or_else(|| Error::InvalidInput("this folder has no compose.yaml, roadstead.yaml or Dockerfile; change to the project's folder, or name a file with -f".to_owned()))
    }

    pub fn find(&self) -> Result<Option<Source>, Error> {
        let environment = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let mut options = Options {
            files: self.files.clone(),
            stdin: self
                .files
                .iter()
                .any(|file| file == "-")
                .then(|| input::read_text("-"))
                .transpose()?,
            env_files: self.env_file.clone(),
            profiles: self.profile.clone(),
            project_name: self.project.clone(),
            environment_name: self.environment.clone(),
            is_preview: self.is_preview,
            working_dir: std::env::current_dir().map_err(|error| {
                Error::InvalidInput(format!("cannot find the current folder: {error}"))
            })?,
            environment: environment.collect(),
        };
        let default = PROJECT_FILES
            .into_iter()
            .find(|file| self.files.is_empty() && Path::new(file).exists());
        options.files.extend(default.map(str::to_owned));
        if let [file] = options.files.as_slice() {
            let text = options
                .stdin
                .clone()
                .map_or_else(|| input::read_text(file), Ok)?;
            if text.trim().is_empty() {
                return Err(Error::InvalidInput(format!("{file} is empty")));
            }
            if !load::is_compose(&text) {
                return self.project_file(file, &text).map(Some);
            }
            // A pipe, such as `<(envsubst < FILE)`, can be read only once.
            if !Path::new(file).is_file() {
                (options.files, options.stdin) = (vec!["-".to_owned()], Some(text));
            }
        }
        if let Some(sources) = load::find(&options)? {
            return Ok(Some(Source::Compose(Box::new(sources))));
        }
        options.project_name = options.project_name.or(options
            .environment
            .get("COMPOSE_PROJECT_NAME")
            .filter(|name| !name.is_empty())
            .cloned());
        match DOCKERFILES
            .into_iter()
            .find(|name| Path::new(name).is_file())
        {
            Some(name) => Ok(Some(Source::Dockerfile(Box::new(Dockerfile {
                name,
                options,
            })))),
            None if Path::new(recipes::FOLDER).is_dir() => Ok(Some(Source::Compose(Box::new(
                with_services(&json!({}), options)?,
            )))),
            None => Ok(None),
        }
    }

    fn project_file(&self, file: &str, text: &str) -> Result<Source, Error> {
        if !self.env_file.is_empty() || !self.profile.is_empty() {
            return Err(Error::InvalidInput(format!(
                "--env-file and --profile need a Compose file, and {file} is a project file"
            )));
        }
        let mut project =
            document::read(&input::parse_document(file, text)?).map_err(|problems| {
                InputError::Request {
                    file: file.to_owned(),
                    problems,
                }
            })?;
        if project.is_empty() && project.name.is_none() {
            return Err(Error::InvalidInput(format!(
                "{file} declares nothing to deploy"
            )));
        }
        project.name = self.project.clone().or(project.name);
        let folder = std::path::absolute(file)
            .ok()
            .and_then(|path| path.parent()?.canonicalize().ok())
            .unwrap_or_default();
        if self.files.is_empty() && folder.join(recipes::FOLDER).is_dir() {
            return Err(recipes_need_compose());
        }
        project.boundary = Boundary::new(&folder, false);
        project.folder = Path::new(file).is_file().then(|| folder.clone());
        for build in &mut project.builds {
            build.context = folder.join(&build.context).to_string_lossy().into_owned();
            build.repository = format!(
                "{}/{}",
                slug(project.name.as_deref().unwrap_or_default()),
                slug(&build.image)
            );
        }
        Ok(Source::Project(Box::new(project)))
    }
}

impl Source {
    pub fn name(&self) -> Option<String> {
        let (name, folder) = match self {
            Self::Project(project) => return project.name.clone(),
            Self::Compose(sources) => (&sources.name, &sources.folder),
            Self::Dockerfile(dockerfile) => (
                &dockerfile.options.project_name,
                &dockerfile.options.working_dir,
            ),
        };
        name.clone()
            .or_else(|| Some(slug(&folder.file_name()?.to_string_lossy())))
            .filter(|name| !slug(name).is_empty())
    }

    pub fn require_name(&self) -> Result<String, Error> {
        self.name().ok_or_else(|| Error::InvalidInput("the project has no name; add `name: NAME` at the top of the file, or pass --project".to_owned()))
    }

    pub fn cluster(&self) -> Option<String> {
        match self {
            Self::Project(project) => project.cluster.clone(),
            Self::Compose(sources) => sources.cluster.clone(),
            Self::Dockerfile(_) => None,
        }
    }
}

impl Dockerfile {
    /// Describes the folder as one web service. With a host name, its port is not published separately.
    pub fn to_compose(
        &self,
        port: Option<i32>,
        has_host: bool,
        mut secret_variables: Vec<String>,
    ) -> Result<Sources, Error> {
        // The application must not get the key of its database's backups.
        let recipes = recipes::read(&self.options.working_dir)?;
        secret_variables.retain(|name| !recipes.iter().any(|recipe| recipe.reads_variable(name)));
        let port =
            port.or(super::dockerfile::exposed_port(&input::read_text(self.name)?).map(i32::from));
        // The built image has the last word, because a base image or a variable can supply the port.
        let port = port.unwrap_or(80);
        let env_files = if self.options.env_files.is_empty() {
            json!([{"path": ".env", "required": false}])
        } else {
            json!(self.options.env_files)
        };
        let environment = [secret_variables, vec![format!("PORT={port}")]].concat();
        let ports = Vec::from_iter((!has_host).then(
            || json!({"target": port, "published": port.to_string(), "app_protocol": "http"}),
        ));
        let web = json!({
            "build": {"context": ".", "dockerfile": self.name},
            "restart": "always",
            "env_file": env_files,
            "environment": environment,
            "ports": ports,
            "x-roadstead": {"port": port},
        });
        with_services(&json!({"web": web}), self.options.clone())
    }
}

fn with_services(services: &serde_json::Value, options: Options) -> Result<Sources, Error> {
    let options = Options {
        files: vec!["-".to_owned()],
        stdin: Some(json!({"services": services}).to_string()),
        ..options
    };
    Ok(load::find(&options)?.expect("a file is named"))
}

pub(crate) fn recipes_need_compose() -> Error {
    Error::InvalidInput(format!(
        "a project file cannot use the recipes in {}; deploy them from a folder of their own",
        recipes::FOLDER
    ))
}

//! Finds the project that a command acts on, from the folder, `--project`, `--environment` and `--preview`.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::terminal;
use roadstead_base::spelling;
use roadstead_client::proto::console::{
    GetConfigurationRequest, GetConfigurationResponse, GetProjectResponse, Project, projects_rpc,
};
use roadstead_compose::source::{Files, Source};
use roadstead_core::arn::short_name;
use roadstead_core::state::document::project::{PRODUCTION, slug};

use super::record::{self, unless_denied};

/// Names a deployed project.
#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct Selection {
    #[command(flatten)]
    pub(crate) files: Files,
    /// Use this preview of the project or environment.
    #[arg(long, value_name = "NAME", value_parser = preview_label)]
    pub(crate) preview: Option<String>,
}

/// Turns a name such as `feature/Login` into a DNS label.
pub(crate) fn preview_label(text: &str) -> Result<String, &'static str> {
    Some(slug(text))
        .filter(|label| (1..=40).contains(&label.len()))
        .ok_or("expected 1 to 40 letters, digits or hyphens")
}

#[derive(Debug)]
pub(crate) struct Target {
    /// To the project's cluster.
    pub(crate) connection: Connection,
    /// Such as `shop-staging-pr-7`.
    pub(crate) name: String,
    /// The same without the preview.
    pub(super) base: String,
    /// The same without the environment.
    pub(super) production: String,
    /// `None` in production.
    pub(super) environment: Option<String>,
    pub(super) preview: Option<String>,
    /// Only `--project` has chosen it, so it may be an environment or a preview under its full name.
    is_named: bool,
}

impl Selection {
    pub(crate) fn new(
        project: Option<String>,
        environment: Option<String>,
        preview: Option<String>,
    ) -> Self {
        let mut files = Files::default();
        (files.project, files.environment) = (project, environment);
        Self { files, preview }
    }

    /// Returns whether a flag selects the project, and not only the folder.
    pub(crate) fn is_explicit(&self) -> bool {
        self.files.project.is_some() || self.files.environment.is_some() || self.preview.is_some()
    }

    pub(crate) async fn require(&self, connection: &Connection) -> Result<Target, Error> {
        let missing = || {
            Error::InvalidInput(
                "this folder has no project; name one from `ctl ps` with --project".to_owned(),
            )
        };
        self.resolve(connection).await?.ok_or_else(missing)
    }

    /// Returns `None` if the folder has no project.
    pub(crate) async fn resolve(&self, connection: &Connection) -> Result<Option<Target>, Error> {
        let (source, name) = match self
            .files
            .project
            .clone()
            .filter(|_| self.files.files.is_empty())
        {
            Some(name) => (None, name),
            None => match self.files.find()? {
                Some(source) => {
                    let name = source.require_name()?;
                    (Some(source), name)
                }
                None => return Ok(None),
            },
        };
        Box::pin(self.locate(connection, name, source.as_ref()))
            .await
            .map(Some)
    }

    pub(super) async fn locate(
        &self,
        connection: &Connection,
        production: String,
        source: Option<&Source>,
    ) -> Result<Target, Error> {
        let in_file = source.and_then(Source::cluster);
        let join = |project: &String, part: Option<&String>| {
            part.map_or_else(
                || project.clone(),
                |part| format!("{}-{part}", slug(project)),
            )
        };
        let environment = self
            .files
            .environment
            .clone()
            .filter(|name| name != PRODUCTION);
        let base = join(&production, environment.as_ref());
        let mut target = Target {
            // A project file chooses the cluster only if no flag, variable or context does.
            connection: connection.to_cluster(connection.cluster.clone().or(in_file.clone())),
            name: join(&base, self.preview.as_ref()),
            base,
            production,
            environment,
            preview: self.preview.clone(),
            is_named: self.files.project.is_some() && self.files.environment.is_none(),
        };
        let is_declared = in_file.is_some() && matches!(source, Some(Source::Compose(_)));
        if self.files.environment.is_none() && !is_declared {
            return Ok(target);
        }

        // One context serves all environments, so an environment is in its own cluster whatever the context says.
        let chosen = connection
            .cluster
            .as_deref()
            .filter(|_| connection.has_cluster_flag)
            .map(short_name);
        target.connection.cluster = chosen
            .map(str::to_owned)
            .or(in_file)
            .or(connection.cluster.clone());
        let mut found = target.configuration_of(&target.name).await?.cluster;
        if found.is_none() && chosen.is_none() && target.preview.is_some() {
            found = target.configuration_of(&target.base).await?.cluster;
        }

        if let Some((found, chosen)) = found
            .as_deref()
            .zip(chosen)
            .filter(|(found, chosen)| found != chosen)
        {
            return Err(Error::InvalidInput(format!(
                "{} is in cluster {found}, not in {chosen}; omit --cluster",
                target.name
            )));
        }
        target.connection.cluster = found.or(target.connection.cluster);
        Ok(target)
    }
}

impl Target {
    /// Returns an empty response if the user may not read the project. Use it only to search for the project's cluster.
    pub(super) async fn configuration_of(
        &self,
        name: &str,
    ) -> Result<GetConfigurationResponse, Error> {
        unless_denied(self.require_configuration(name).await)
    }

    pub(super) async fn require_configuration(
        &self,
        name: &str,
    ) -> Result<GetConfigurationResponse, Error> {
        let request = GetConfigurationRequest {
            cluster: self.connection.cluster.clone(),
            name: Some(name.to_owned()),
            production: Some(self.production.clone()),
        };
        self.connection
            .call(projects_rpc::GetConfiguration, &request)
            .await
    }

    /// Prints the first line of a change, such as `deploying shop-staging (environment staging) in cluster default`.
    pub(crate) fn announce(&self, action: &str) {
        let kind = match (&self.preview, &self.environment) {
            (Some(preview), _) => format!(" (preview {preview} of {})", self.base),
            (None, None) if self.is_named => String::new(),
            (None, environment) => format!(
                " (environment {})",
                environment.as_deref().unwrap_or(PRODUCTION)
            ),
        };
        let cluster = self
            .connection
            .cluster
            .as_deref()
            .map_or("default", short_name);
        eprintln!(
            "{}",
            terminal::line(&format!(
                "{action} {}{kind} in cluster {cluster}",
                self.name
            ))
        );
    }

    /// Returns the project's state. Fails if its name belongs to another kind of project than the flags select.
    pub(crate) async fn describe(&self) -> Result<GetProjectResponse, Error> {
        let response = record::get(&self.connection, &self.name).await?;
        if self.name != self.production {
            let unrecorded = (!response.workloads.is_empty()).then(Default::default);
            self.check_kind(response.project.as_ref().or(unrecorded.as_ref()))?;
        }
        Ok(response)
    }

    /// The preview or environment `api` of the project `shop` has the same name as a project `shop-api`.
    pub(super) fn check_kind(&self, stored: Option<&Project>) -> Result<(), Error> {
        let preview_of = self.preview.as_ref().map(|_| &self.base);
        let environment_of = self
            .environment
            .as_ref()
            .filter(|_| preview_of.is_none())
            .map(|_| &self.production);
        let Some(other) = stored.filter(|stored| {
            (stored.preview_of.as_ref(), stored.environment_of.as_ref())
                != (preview_of, environment_of)
        }) else {
            return Ok(());
        };

        let name = &self.name;
        Err(Error::InvalidInput(
            match (&other.preview_of, &other.environment_of) {
                (Some(project), _) => {
                    format!("{name} is a preview of {project}; choose another name")
                }
                (_, Some(project)) => format!(
                    "{name} is an environment of {project}; select it with --environment, or choose another name"
                ),
                _ if preview_of.is_some() => {
                    format!("{name} is a project, not a preview; choose another name")
                }
                _ => format!(
                    "{name} is a project of its own, not an environment; select it with `-p {name}`, or choose another name"
                ),
            },
        ))
    }

    /// Explains why a project has no workloads.
    pub(crate) async fn not_running(&self) -> String {
        let (connection, name) = (&self.connection, &self.name);
        let others = record::list(connection).await.unwrap_or_default().projects;
        let names = || others.iter().map(Project::name);
        let cluster = self
            .configuration_of(name)
            .await
            .unwrap_or_default()
            .cluster;

        match (cluster, spelling::closest(name, names())) {
            _ if names().any(|other| other == name) => {
                format!("project {name} is not running; `ctl up` starts it")
            }
            (Some(cluster), _) => {
                format!("project {name} is in another cluster; pass --cluster {cluster}")
            }
            (None, Some(meant)) => format!("there is no project {name}; did you mean {meant}?"),
            (None, None) => format!(
                "project {name} is not running; `ctl up` starts it, and `ctl ps --all` lists the projects"
            ),
        }
    }
}

//! `ctl ps` and `ctl compose config`.

use roadstead_client::proto::console::{
    GetProjectResponse, ListProjectsRequest, Project, projects_rpc,
};

use super::prepare::preview_name;
use super::{Files, Source, record, site};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::grid::{grid, time};
use crate::output::{self, terminal};

/// Names a deployed project.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Selection {
    #[command(flatten)]
    files: Files,
    /// Use this preview of the project.
    #[arg(long, value_name = "NAME", value_parser = super::up::preview_label)]
    preview: Option<String>,
}

impl Selection {
    pub(super) fn is_preview(&self) -> bool {
        self.preview.is_some()
    }

    /// Returns the connection to the project's cluster and the project's name, unless the folder has no project.
    pub(in crate::command) fn resolve(
        &self,
        connection: &Connection,
    ) -> Result<Option<(Connection, String)>, Error> {
        let (cluster, name) = match self
            .files
            .project
            .clone()
            .filter(|_| self.files.files.is_empty())
        {
            Some(name) => (None, name),
            None => match self.files.find()? {
                Some(source) => (source.cluster(), source.require_name()?),
                None => return Ok(None),
            },
        };
        let name = self
            .preview
            .as_ref()
            .map(|preview| preview_name(&name, preview))
            .unwrap_or(name);
        Ok(Some((
            connection.to_cluster(connection.cluster.clone().or(cluster)),
            name,
        )))
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct Ps {
    #[command(flatten)]
    selection: Selection,
    /// List the cluster's projects and previews. This is the default outside a project's folder.
    #[arg(short, long, conflicts_with_all = ["files", "project", "preview"])]
    all: bool,
}

pub(in crate::command) async fn ps(connection: &Connection, ps: Ps) -> Result<(), Error> {
    let selected = if ps.all {
        None
    } else {
        ps.selection.resolve(connection)?
    };
    let Some((connection, name)) = selected else {
        let request = ListProjectsRequest {
            cluster: connection.cluster.clone(),
        };
        let response = connection
            .call(projects_rpc::ListProjects, &request)
            .await?;
        return connection.show(&response, |response| projects(&response.projects));
    };
    let mut status = record::get(&connection, &name).await?;
    if let Some(project) = &mut status.project {
        project.salt = None;
    }
    connection.show(&status, |status| match status.workloads.is_empty() {
        true => format!(
            "project {} is not running; `ctl up` starts it",
            terminal::line(&name)
        ),
        false => table(status),
    })
}

pub(super) fn table(status: &GetProjectResponse) -> String {
    let rows = status.workloads.iter().map(|workload| {
        let tasks = workload
            .desired_count
            .map(|desired| format!("{}/{desired}", workload.running_count()))
            .unwrap_or_default();
        [
            workload.name(),
            workload.kind(),
            workload.status(),
            &tasks,
            &workload.hosts.join(" "),
            &workload.urls.join(" "),
        ]
        .map(cell)
    });
    let table = grid(["NAME", "KIND", "STATUS", "TASKS", "HOSTS", "URLS"], rows);
    match status
        .project
        .as_ref()
        .filter(|project| project.expires_at_ms.is_some())
    {
        Some(preview) => format!("{table}\nthis preview expires at {}", expiry(preview)),
        None => table,
    }
}

fn projects(projects: &[Project]) -> String {
    if projects.is_empty() {
        return "no projects; `ctl up` deploys one, and `ctl service list` shows all services"
            .to_owned();
    }
    let rows = projects.iter().map(|project| {
        let url = project
            .site
            .as_ref()
            .and_then(site::url)
            .unwrap_or_default();
        [project.name(), project.preview_of(), &expiry(project), &url].map(cell)
    });
    grid(["PROJECT", "PREVIEW OF", "EXPIRES", "URL"], rows)
}

fn expiry(project: &Project) -> String {
    time(
        project
            .expires_at_ms
            .and_then(|at| u32::try_from(at / 1000).ok())
            .map(f64::from),
    )
}

fn cell(text: &str) -> String {
    terminal::line(if text.is_empty() { "-" } else { text }).into_owned()
}

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Compose {
    /// Print the Compose files as JSON, merged and with their variables filled in.
    Config(Files),
}

pub(in crate::command) fn compose(Compose::Config(files): &Compose) -> Result<(), Error> {
    let Source::Compose(sources) = files.require()? else {
        return Err(Error::Unfit(
            "no Compose file was found; `ctl up --dry-run` shows what other projects deploy"
                .to_owned(),
        ));
    };
    let model = sources.load(&Default::default(), &Default::default())?;
    for warning in &model.warnings {
        eprintln!("warning: {}", terminal::line(warning));
    }
    output::write_json(&model.document)
}

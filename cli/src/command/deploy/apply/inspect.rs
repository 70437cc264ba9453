//! `ctl ps`.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::{grid, time};
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    GetProjectResponse, ListProjectsRequest, ListReleasesRequest, Project, Release, projects_rpc,
    releases_rpc,
};

use super::prepare::preview_name;
use super::{Files, record, site, submit, view};

/// Names a deployed project.
#[derive(Debug, Default, clap::Args)]
pub(crate) struct Selection {
    #[command(flatten)]
    pub(super) files: Files,
    /// Use this preview of the project.
    #[arg(long, value_name = "NAME", value_parser = super::up::preview_label)]
    pub(super) preview: Option<String>,
}

impl Selection {
    pub(super) fn is_preview(&self) -> bool {
        self.preview.is_some()
    }

    pub(super) fn require(&self, connection: &Connection) -> Result<(Connection, String), Error> {
        let missing = || {
            Error::InvalidInput(
                "this folder has no project; name one from `ctl ps` with --project".to_owned(),
            )
        };
        self.resolve(connection)?.ok_or_else(missing)
    }

    /// Returns the connection to the project's cluster and the project's name, unless the folder has no project.
    pub(crate) fn resolve(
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
    /// List the project's releases, with their authors, images and changes.
    #[arg(long, conflicts_with = "all")]
    releases: bool,
}

pub(in crate::command) async fn ps(connection: &Connection, ps: Ps) -> Result<(), Error> {
    if ps.releases {
        let (connection, name) = ps.selection.require(connection)?;
        let request = ListReleasesRequest {
            cluster: connection.cluster.clone(),
            project: Some(name),
        };
        let response = connection
            .call(releases_rpc::ListReleases, &request)
            .await
            .map_err(submit::needs_upgrade)?;
        return connection.show(&response, |response| releases(&response.releases));
    }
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
    let mut table = grid(["NAME", "KIND", "STATUS", "TASKS", "HOSTS", "URLS"], rows);
    for workload in status
        .workloads
        .iter()
        .filter(|workload| workload.problem.is_some())
    {
        table += &format!("\n{}: {}", cell(workload.name()), cell(workload.problem()));
    }
    match status
        .project
        .as_ref()
        .filter(|project| project.expires_at_ms.is_some())
    {
        Some(preview) => format!("{table}\nthis preview expires at {}", expiry(preview)),
        None => table,
    }
}

fn releases(releases: &[Release]) -> String {
    let Some(newest) = releases.first() else {
        return "the project has no releases; the next change with `ctl up` creates one".to_owned();
    };
    let rows = releases.iter().map(|release| {
        let changed = release
            .services
            .iter()
            .filter(|service| release.steps.iter().any(|step| step.name == service.name));
        let afterwards = if release.crash_loop.is_some() {
            ", then crashed"
        } else {
            ""
        };
        [
            &release.number().to_string(),
            &(release.status().to_lowercase().replace('_', " ") + afterwards),
            release.author(),
            &time(release.created_at),
            &view::images(changed.flat_map(|service| &service.images)),
            &view::summary(release),
        ]
        .map(cell)
    });
    let mut lines = vec![grid(
        [
            "RELEASE", "STATUS", "AUTHOR", "STARTED", "IMAGES", "CHANGES",
        ],
        rows,
    )];
    let number = newest.number();
    lines.extend(
        newest
            .failures
            .iter()
            .chain(&newest.crash_loop)
            .map(|failure| {
                cell(&format!(
                    "release {number}: {} {} failed: {}",
                    failure.kind(),
                    failure.name(),
                    failure.reason()
                ))
            }),
    );
    lines.extend(
        newest
            .waiting_for
            .iter()
            .map(|reason| format!("release {number} is waiting for {reason}")),
    );
    lines.join("\n")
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

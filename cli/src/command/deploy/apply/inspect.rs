//! `ctl ps` and `ctl releases`.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::{grid, time};
use roadstead_base::output::terminal;
use roadstead_client::proto::console::{
    GetProjectResponse, ListProjectsResponse, ListReleasesRequest, Project, Release, releases_rpc,
};

use super::target::Selection;
use super::{record, site, view};

#[derive(Debug, clap::Args)]
pub(crate) struct Ps {
    #[command(flatten)]
    selection: Selection,
    /// List the cluster's projects and previews. This is the default outside a project's folder.
    #[arg(short, long, conflicts_with_all = ["files", "project", "environment_name", "preview"])]
    all: bool,
    /// List the project's releases, as `ctl releases` does.
    #[arg(long, conflicts_with = "all")]
    releases: bool,
}

pub(in crate::command) async fn list_releases(
    connection: &Connection,
    selection: Selection,
) -> Result<(), Error> {
    let target = selection.require(connection).await?;
    let request = ListReleasesRequest {
        cluster: target.connection.cluster.clone(),
        project: Some(target.name.clone()),
    };
    let response = connection
        .call(releases_rpc::ListReleases, &request)
        .await?;

    let is_missing = response.releases.is_empty() && target.describe().await?.workloads.is_empty();
    let missing = if is_missing {
        Some(target.not_running().await)
    } else {
        None
    };
    connection.show(&response, |response| {
        missing.map_or_else(|| releases(&response.releases), |text| cell(&text))
    })
}

pub(in crate::command) async fn ps(connection: &Connection, ps: Ps) -> Result<(), Error> {
    if ps.releases {
        return list_releases(connection, ps.selection).await;
    }
    let selected = match (ps.all, ps.selection.is_explicit()) {
        (true, _) => None,
        (false, true) => Some(ps.selection.require(connection).await?),
        (false, false) => ps.selection.resolve(connection).await?,
    };
    let Some(target) = selected else {
        return connection.show(&record::list(connection).await?, projects);
    };
    let mut status = target.describe().await?;
    if let Some(project) = &mut status.project {
        project.salt = None;
    }
    let missing = if status.workloads.is_empty() {
        Some(target.not_running().await)
    } else {
        None
    };
    connection.show(&status, |status| {
        missing.map_or_else(|| table(status), |text| cell(&text))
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
        let commit =
            Some(view::commit(release.source.as_ref())).filter(|commit| !commit.is_empty());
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
            &commit.unwrap_or_else(|| view::images(changed.flat_map(|service| &service.images))),
            &view::summary(release),
        ]
        .map(cell)
    });
    let has_commits = releases
        .iter()
        .flat_map(|release| &release.source)
        .any(|source| source.commit.is_some());
    let mut lines = vec![grid(
        [
            "RELEASE",
            "STATUS",
            "AUTHOR",
            "STARTED",
            if has_commits { "COMMIT" } else { "IMAGES" },
            "CHANGES",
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

fn projects(response: &ListProjectsResponse) -> String {
    if response.projects.is_empty() {
        return "no projects; `ctl up` deploys one, and `ctl service list` shows all services"
            .to_owned();
    }
    let rows = response
        .projects
        .iter()
        .enumerate()
        .map(|(index, project)| {
            let summary = response.summaries.get(index).cloned().unwrap_or_default();
            let url = project
                .site
                .as_ref()
                .and_then(site::url)
                .or(summary.urls.first().cloned());
            let commit = summary
                .source
                .as_ref()
                .map(|source| format!("{:.7}", source.commit()));
            [
                project.name(),
                project.preview_of(),
                &expiry(project),
                &url.unwrap_or_default(),
                summary.health(),
                &commit.unwrap_or_default(),
                project.environment_of(),
            ]
            .map(cell)
        });
    grid(
        [
            "PROJECT",
            "PREVIEW OF",
            "EXPIRES",
            "URL",
            "HEALTH",
            "COMMIT",
            "ENVIRONMENT OF",
        ],
        rows,
    )
}

fn expiry(project: &Project) -> String {
    time(
        project
            .expires_at_ms
            .and_then(|at| u32::try_from(at / 1000).ok())
            .map(f64::from),
    )
}

pub(super) fn cell(text: &str) -> String {
    terminal::line(if text.is_empty() { "-" } else { text }).into_owned()
}

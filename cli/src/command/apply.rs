//! `ctl apply`: has everything be as a file says.
//!
//! file → `source` → `document` or `compose` → `project`, which with what is `found` gives a `plan` → `carry_out` → the
//! rollouts

mod carry_out;
mod compose;
mod difference;
mod document;
mod found;
mod plan;
mod project;
pub(super) mod regions;
mod rollouts;
pub(super) mod scaling;
mod short;
mod source;
mod view;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};

use serde::Serialize;

use crate::command::{name, secret};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::{self, Format};
use crate::rollout::Follow;
use carry_out::carry_out;
use found::Found;
use plan::{Action, Change};
use project::{Project, Secret};
use rollouts::{Followed, Rollouts};
use view::View;

#[derive(Debug, clap::Args)]
pub(crate) struct Apply {
    /// Project or Compose file (YAML or JSON), or `-` for standard input.
    #[arg(required_unless_present = "named")]
    file: Option<String>,
    /// File to apply, as an alternative to the FILE argument.
    #[arg(
        short = 'f',
        long = "file",
        value_name = "FILE",
        conflicts_with = "file"
    )]
    named: Option<String>,
    /// Show the changes without applying them.
    #[arg(long)]
    dry_run: bool,
    /// Also delete the services, listeners and rules that the file omits.
    ///
    /// Requires a project `name` in the file. Task definitions, target groups, load balancers and services created in other ways are never
    /// deleted.
    #[arg(long)]
    prune: bool,
    /// Do not ask for confirmation before deleting.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    follow: Follow,
    /// Apply the file to these comma-separated regions, one at a time.
    ///
    /// Stops at the first region in which a deployment fails, the new revision performs worse, or an alarm fires.
    #[arg(
        long,
        value_name = "REGION",
        value_delimiter = ',',
        conflicts_with = "no_wait"
    )]
    regions: Vec<String>,
    /// Time to watch each region's alarms after its rollouts [default: 0s].
    #[arg(long, value_name = "DURATION", requires = "regions")]
    bake: Option<String>,
}

impl Apply {
    pub(super) fn has_regions(&self) -> bool {
        !self.regions.is_empty()
    }
}

/// What `-o json` prints.
#[derive(Debug, Serialize)]
struct Report<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    region: Option<&'a str>,
    changes: Vec<View<'a>>,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    rollouts: &'a [Followed],
}

pub(super) async fn run(connection: &Connection, apply: Apply) -> Result<(), Error> {
    apply_in(connection, None, &apply, read(&apply)?)
        .await
        .map(drop)
}

fn read(apply: &Apply) -> Result<Project, Error> {
    let file = apply
        .file
        .as_deref()
        .or(apply.named.as_deref())
        .unwrap_or_default();
    let (project, left_out) = source::read(file)?;
    for problem in &left_out {
        eprintln!("left out: {problem}");
    }
    if apply.prune && !project.is_named {
        let name = project.name.as_deref().unwrap_or("PROJECT");
        return Err(Error::Unfit(format!(
            "--prune requires a project name, and {file} has none; add `name: {name}` at the top of the file"
        )));
    }
    Ok(project)
}

/// Returns the way to the project's cluster, and what is there; it changes nothing.
async fn survey(
    connection: &Connection,
    project: &mut Project,
    prune: bool,
) -> Result<(Connection, Found), Error> {
    // The file says which cluster only where neither flag, environment nor context does.
    if connection.cluster.is_some() && connection.cluster != project.cluster {
        project.cluster = None;
    }
    let cluster = connection.cluster.clone().or(project.cluster.clone());
    let connection = connection.to_cluster(cluster);
    resolve_certificates(&connection, project).await?;
    let found = found::find(&connection, project, prune).await?;
    if !found.has_cluster && project.cluster.is_none() {
        return Err(Error::Refused {
            message: format!(
                "cluster {} not found; see `ctl cluster list`",
                connection.cluster.as_deref().unwrap_or("default")
            ),
            exception: "ClusterNotFoundException".to_owned(),
        });
    }
    expect_secrets(&connection, project).await?;
    Ok((connection, found))
}

/// Applies the project to one control plane, and returns the rollouts that it has followed.
async fn apply_in(
    connection: &Connection,
    region: Option<&str>,
    apply: &Apply,
    mut project: Project,
) -> Result<Vec<Followed>, Error> {
    let watch = apply.follow.watch()?;
    let (connection, found) = survey(connection, &mut project, apply.prune).await?;
    let connection = &connection;
    let mut changes = plan::plan(&project, &found, apply.prune);
    changes.extend(Box::pin(scaling::plan(connection, &project.scaling)).await?);
    let json = connection.format == Format::Json;
    if !json {
        output::write_line(&view::text(&changes))?;
    }
    check(&changes)?;
    if !apply.prune {
        for (name, _) in plan::prune::listeners(&project, &found) {
            eprintln!(
                "listener {name} is not in the file and was kept; use `--prune` to delete it"
            );
        }
    }
    let views: Vec<_> = changes.iter().map(View::from).collect();
    let mut rollouts = Vec::new();
    let mut outcome = Ok(());
    if !apply.dry_run {
        confirm(&changes, apply.yes)?;
        let mut begun = Rollouts::new(connection, watch, &changes, &found);
        let mut needed = Ok(());
        for change in &changes {
            if let Some(awaited) = awaited(change, &project) {
                needed = begun.follow(awaited).await;
                if needed.is_err() {
                    let awaited: Vec<&str> = awaited.iter().map(String::as_str).collect();
                    eprintln!(
                        "service {} depends on {}, so it and the remaining changes were not applied",
                        change.name,
                        awaited.join(", ")
                    );
                    break;
                }
            }
            let before = found.services.get(&change.name).cloned();
            let carried_out = Box::pin(carry_out(connection, change.clone(), before)).await;
            begun.add(carried_out.map_err(|error| about(change, error))?);
        }
        (rollouts, outcome) = begun.finish(needed).await;
    }
    if json {
        let report = Report {
            region,
            changes: views,
            rollouts: &rollouts,
        };
        output::write_line(&output::json(&report)?)?;
    }
    outcome.map(|()| rollouts)
}

/// Refuses a project whose secrets are not there: its tasks could not start.
async fn expect_secrets(connection: &Connection, project: &Project) -> Result<(), Error> {
    let mut missing = Vec::new();
    for Secret { name, file } in &project.secrets {
        if !secret::exists(connection, name).await? {
            let file = file.as_ref().map(|file| format!(" --file {file}"));
            let command = format!("ctl secret set {name}{}", file.unwrap_or_default());
            missing.push(format!(
                "secret {name} not found; create it with `{command}`"
            ));
        }
    }
    if missing.is_empty() {
        return Ok(());
    }
    Err(Error::Unfit(missing.join("\n  ")))
}

/// Certificates are imported before; their names become ARNs here.
async fn resolve_certificates(connection: &Connection, project: &mut Project) -> Result<(), Error> {
    let listeners = project.load_balancers.iter_mut();
    for listener in listeners.flat_map(|one| &mut one.listeners) {
        for certificate in &mut listener.request.certificates {
            if let Some(named) = certificate.certificate_arn.take() {
                certificate.certificate_arn = Some(name::certificate(connection, &named).await?);
            }
        }
    }
    Ok(())
}

/// Refuses a plan with something that cannot be done, before anything is.
fn check(changes: &[Change]) -> Result<(), Error> {
    let impossible = changes.iter().filter_map(|change| match &change.action {
        Action::Impossible(what) => Some(format!("{} {}: {what}", change.kind, change.name)),
        _ => None,
    });
    let mut seen = BTreeSet::new();
    let twice = changes
        .iter()
        .filter(|one| !seen.insert((one.kind, &one.name)));
    let twice = twice.map(|one| format!("{} {} is defined twice in the file", one.kind, one.name));
    let impossible: Vec<_> = impossible.chain(twice).collect();
    if impossible.is_empty() {
        return Ok(());
    }
    Err(Error::Unfit(format!(
        "nothing was changed, because of these problems:\n  {}",
        impossible.join("\n  ")
    )))
}

/// Asks before anything is deleted.
fn confirm(changes: &[Change], yes: bool) -> Result<(), Error> {
    let deletes = |change: &&Change| {
        matches!(
            change.action,
            Action::DeleteService | Action::DeleteListener(_) | Action::DeleteRule(_)
        )
    };
    let deleted: Vec<_> = changes.iter().filter(deletes).collect();
    if deleted.is_empty() || yes {
        return Ok(());
    }
    let names: Vec<_> = deleted
        .iter()
        .map(|one| format!("{} {}", one.kind, one.name))
        .collect();
    let names = names.join(", ");
    if !io::stdin().is_terminal() {
        return Err(Error::Unfit(format!(
            "nothing was changed: --prune would delete {names}; pass --yes to confirm"
        )));
    }
    eprint!("Delete {names}? [y/N] ");
    io::stderr().flush()?;
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    if ["y", "yes"].contains(&answer.trim().to_lowercase().as_str()) {
        return Ok(());
    }
    Err(Error::Unfit("nothing was changed".to_owned()))
}

/// Returns the services that have to be healthy before a change of another one.
fn awaited<'a>(change: &Change, project: &'a Project) -> Option<&'a BTreeSet<String>> {
    let deploys = matches!(
        change.action,
        Action::CreateService(_) | Action::UpdateService(_)
    );
    project.waits_for.get(&change.name).filter(|_| deploys)
}

/// Says which resource a refusal is about; the others before it are changed.
fn about(change: &Change, error: Error) -> Error {
    match error {
        Error::Refused { message, exception } => Error::Refused {
            message: format!("{} {}: {message}", change.kind, change.name),
            exception,
        },
        other => other,
    }
}

#[cfg(test)]
mod tests;

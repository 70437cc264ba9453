//! `ctl apply`, and the commands that act on a whole project: `up`, `ps`, `down` and `compose`.
//!
//! ```text
//! source → prepare (document or compose, site, images, colocation) → build → found + plan → dry_run → execute → rollouts
//! ```

mod build;
mod carry_out;
mod colocation;
mod compose;
mod difference;
mod dockerfile;
mod document;
pub(super) mod down;
mod dry_run;
mod execute;
mod found;
mod images;
pub(super) mod inspect;
mod plan;
mod prepare;
mod preview;
mod project;
mod record;
pub(super) mod regions;
mod remarks;
mod revisions;
mod rollouts;
pub(super) mod scaling;
mod short;
mod site;
mod source;
pub(super) mod up;
mod variables;
mod view;
mod writers;

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _, Write as _};

use serde::Serialize;

use crate::command::{name, secret};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::{self, Format};
use crate::rollout::Follow;

use found::Found;
use plan::{Action, Change};
use project::{Project, Secret};
use rollouts::{Followed, Rollouts};
use source::{Files, Source};
use view::View;

/// The flags that `ctl apply` and `ctl up` share.
#[derive(Debug, clap::Args)]
struct Flags {
    /// Check the changes and show the resulting definitions, without applying them.
    #[arg(long)]
    dry_run: bool,
    /// Also delete the services, schedules, listeners and rules that the file omits.
    ///
    /// Requires a project `name` in the file. Task definitions, target groups, load balancers and services created in other ways are never
    /// deleted.
    #[arg(long, alias = "remove-orphans")]
    prune: bool,
    /// Do not ask for confirmation before deleting.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    follow: Follow,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Apply {
    /// Project or Compose file (YAML or JSON), or `-` for standard input.
    #[arg(conflicts_with = "files")]
    file: Option<String>,
    #[command(flatten)]
    files: Files,
    #[command(flatten)]
    flags: Flags,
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

    fn source(&self) -> Result<Source, Error> {
        let mut files = self.files.clone();
        files.files.extend(self.file.clone());
        files.require()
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
    /// Only in a dry run.
    #[serde(skip_serializing_if = "Option::is_none")]
    definitions: Option<serde_json::Value>,
    /// Only from `ctl up`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    urls: Vec<String>,
}

struct Plan {
    found: Found,
    changes: Vec<Change>,
    prunes: bool,
    /// The record that `ctl up` must be able to write.
    record: Option<roadstead_client::proto::console::Project>,
}

impl Plan {
    async fn verify(&self, connection: &Connection, flags: &Flags) -> Result<(), Error> {
        check(&self.changes)?;
        Box::pin(dry_run::check(connection, self, flags.dry_run)).await
    }
}

pub(super) async fn run(connection: &Connection, apply: Apply) -> Result<(), Error> {
    let (connection, project) = Box::pin(prepare::project(
        connection,
        &apply.source()?,
        &Default::default(),
    ))
    .await?;
    Box::pin(apply_in(&connection, None, &apply.flags, project))
        .await
        .map(drop)
}

/// Compares the project with the cluster. It changes nothing.
async fn survey(
    connection: &Connection,
    project: &mut Project,
    flags: &Flags,
) -> Result<Plan, Error> {
    if flags.prune && !project.is_named {
        let name = project.name.as_deref().unwrap_or("PROJECT");
        return Err(Error::Unfit(format!(
            "--prune requires a project name; add `name: {name}` at the top of the file, or pass `--project {name}`"
        )));
    }
    resolve_certificates(connection, project).await?;
    let found = Box::pin(found::find(connection, project, flags.prune)).await?;
    if !found.has_cluster && project.cluster.is_none() {
        return Err(Error::Refused {
            message: format!(
                "cluster {} not found; see `ctl cluster list`",
                connection.cluster.as_deref().unwrap_or("default")
            ),
            exception: "ClusterNotFoundException".to_owned(),
        });
    }
    expect_secrets(connection, project).await?;
    let mut changes = plan::plan(project, &found, flags.prune);
    changes.extend(Box::pin(scaling::plan(connection, &project.scaling)).await?);
    let mut record = project.record.clone();
    record.add_planned(project, &changes);
    let record = (project.is_up && found.has_cluster).then_some(record.project);
    Ok(Plan {
        found,
        changes,
        prunes: flags.prune,
        record,
    })
}

/// Applies the project to one control plane, and returns the rollouts that it has followed.
async fn apply_in(
    connection: &Connection,
    region: Option<&str>,
    flags: &Flags,
    mut project: Project,
) -> Result<Vec<Followed>, Error> {
    let watch = flags.follow.watch()?;
    let plan = Box::pin(survey(connection, &mut project, flags)).await?;
    let definitions = flags.dry_run.then(|| view::definitions(&project));
    if connection.format == Format::Table {
        definitions.iter().try_for_each(output::write_json)?;
        output::write_line(&view::text(&plan.changes))?;
    }
    plan.verify(connection, flags).await?;
    remarks::print(&project, &plan);

    let (mut rollouts, mut outcome, mut urls) = (Vec::new(), Ok(()), Vec::new());
    if !flags.dry_run {
        confirm(&plan.changes, flags.yes || !flags.prune)?;
        let mut begun = Rollouts::new(connection, watch, &plan.changes, &plan.found);
        let executed = Box::pin(execute::run(connection, &project, &plan, &mut begun)).await;
        (rollouts, outcome) = Box::pin(begun.finish(executed)).await;
        if outcome.is_ok() && project.is_compose && watch.is_some() {
            outcome = execute::check_no_failed_service(connection, &project).await;
        }
        if outcome.is_ok() && project.is_up {
            outcome = Box::pin(up::conclude(connection, &project, watch.is_some()))
                .await
                .map(|found| urls = found);
        }
    }
    if connection.format == Format::Json {
        let report = Report {
            region,
            changes: plan.changes.iter().map(View::from).collect(),
            rollouts: &rollouts,
            definitions,
            urls,
        };
        output::write_json(&report)?;
    }
    outcome.map(|()| rollouts)
}

/// Refuses a project whose secrets are not there: its tasks could not start.
async fn expect_secrets(connection: &Connection, project: &Project) -> Result<(), Error> {
    let mut missing = Vec::new();
    for Secret { name } in &project.secrets {
        if !secret::exists(connection, name).await? {
            missing.push(format!(
                "secret {name} not found; create it with `ctl secret set {name}`"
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
    let requested = project
        .new_certificate
        .as_ref()
        .and_then(|request| request.domain_name.as_ref());
    let listeners = project.load_balancers.iter_mut();
    for listener in listeners.flat_map(|one| &mut one.listeners) {
        for certificate in &mut listener.request.certificates {
            if let Some(named) = certificate
                .certificate_arn
                .take_if(|name| Some(&*name) != requested)
            {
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
            Action::DeleteService
                | Action::DeleteSchedule
                | Action::DeleteListener(_)
                | Action::DeleteRule(_)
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

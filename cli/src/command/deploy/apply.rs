//! `ctl apply`, and the commands that act on a whole project: `up`, `promote`, `rollback`, `env`, `ps`, `down` and others.
//!
//! ```text
//! source → target → prepare (configuration, document or compose, site, images, colocation) → build → submit → follow → outcome
//! ```
//!
//! The control plane plans and runs the release.

mod build;
mod colocation;
pub(crate) mod compose;
mod configuration;
mod deployed;
pub(crate) mod down;
mod follow;
mod git;
mod images;
pub(crate) mod inspect;
mod outcome;
mod prepare;
mod preview;
pub(crate) mod promote;
mod record;
pub(crate) mod regions;
pub(crate) mod rollback;
pub(crate) mod services;
mod site;
mod submit;
mod subset;
pub(crate) mod target;
pub(crate) mod up;
mod values;
pub(crate) mod variables;
mod view;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{Release, ReleasePlan, ReleaseRequest};
use roadstead_compose::project::{Project, Secret};
use roadstead_compose::source::{Files, Source};
use serde::Serialize;
use std::io::IsTerminal as _;

use crate::command::data::secret;
use crate::command::lookup::name;
use crate::rollout::{Follow, Overrule};
use follow::{Followed, Follower};
use view::View;

/// The flags that `ctl apply` and `ctl up` share.
#[derive(Debug, Default, Clone, clap::Args)]
struct Flags {
    /// Check and show the changes, without applying them. With --verbose, also show the resulting definitions.
    #[arg(long)]
    dry_run: bool,
    /// Also delete the services, schedules, listeners and rules that the file omits.
    ///
    /// A project file needs a `name`. Task definitions, target groups, load balancers and services created in other ways are never
    /// deleted.
    #[arg(long, visible_alias = "remove-orphans")]
    prune: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Deploy even from an older commit, another repository or other files, or without a variable of the last release.
    #[arg(long)]
    force: bool,
    /// The user has seen the plan's concerns, and has gone on.
    #[arg(skip)]
    has_seen_concerns: bool,
    #[command(flatten)]
    follow: Follow,
    #[command(flatten)]
    overrule: Overrule,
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
    pub(crate) fn has_regions(&self) -> bool {
        !self.regions.is_empty()
    }

    fn settings(&self) -> prepare::Settings {
        prepare::Settings {
            project: self.files.project.clone(),
            environment: self.files.environment.clone(),
            ..Default::default()
        }
    }

    fn source(&self) -> Result<Source, Error> {
        let mut files = self.files.clone();
        files.files.extend(self.file.clone());
        files.require()
    }
}

/// The output of `-o json`.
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
    #[serde(skip_serializing_if = "Option::is_none")]
    release: Option<Release>,
}

impl Flags {
    fn request(&self, connection: &Connection) -> Result<ReleaseRequest, Error> {
        Ok(ReleaseRequest {
            cluster: connection.cluster.clone(),
            progress_timeout_ms: self.follow.progress_timeout_ms()?,
            ignore_errors: self.overrule.to_field(),
            skip_waits: Some(self.follow.watch()?.is_none()),
            force: Some(self.force),
            ..Default::default()
        })
    }
}

pub(crate) async fn run(connection: &Connection, apply: Apply) -> Result<(), Error> {
    let (connection, project) = Box::pin(prepare::project(
        connection,
        &apply.source()?,
        &apply.settings(),
    ))
    .await?;
    Box::pin(apply_in(&connection, None, &apply.flags, project))
        .await
        .map(drop)
}

async fn request(
    connection: &Connection,
    project: &mut Project,
    flags: &Flags,
) -> Result<ReleaseRequest, Error> {
    if flags.prune && project.name.is_none() {
        return Err(Error::InvalidInput(
            "--prune requires a project name; add `name: PROJECT` at the top of the file, or pass `--project PROJECT`".to_owned(),
        ));
    }
    if !project.is_up && !flags.prune && project.routes.iter().any(|route| route.access.restricts())
    {
        return Err(Error::InvalidInput(
            "the file restricts access, and `ctl apply` would keep earlier routes that bypass that; pass --prune, or use `ctl up`".to_owned(),
        ));
    }
    resolve_certificates(connection, project).await?;
    expect_secrets(connection, project).await?;
    Ok(ReleaseRequest {
        spec: Some(project.to_spec(flags.prune)),
        ..flags.request(connection)?
    })
}

/// Fails if the control plane would reject the project. It changes nothing.
async fn check(
    connection: &Connection,
    project: &mut Project,
    flags: &mut Flags,
) -> Result<(), Error> {
    let request = request(connection, project, flags).await?;
    let plan = submit::plan(connection, &request).await?;
    submit::verify(&plan, flags)?;
    submit::raise_concerns(&plan, flags)?;
    flags.has_seen_concerns = !plan.concerns.is_empty();

    // Without a terminal, an unconfirmed deletion is certain to fail, so it must fail before any image is pushed.
    if flags.prune && !flags.yes && !flags.dry_run && !std::io::stdin().is_terminal() {
        submit::confirm(&plan.changes, "--prune")?;
    }
    Ok(())
}

/// Applies the project to one control plane, and returns the rollouts that it has followed.
async fn apply_in(
    connection: &Connection,
    region: Option<&str>,
    flags: &Flags,
    mut project: Project,
) -> Result<Vec<Followed>, Error> {
    let request = request(connection, &mut project, flags).await?;
    Box::pin(release(connection, region, flags, &project, request)).await
}

/// Submits a release that needs no files.
async fn release_deployed(
    target: &target::Target,
    flags: &Flags,
    request: ReleaseRequest,
) -> Result<(), Error> {
    let mut project = Project {
        is_up: true,
        ..Project::default()
    };
    project.record.project.name = Some(target.name.clone());
    Box::pin(release(&target.connection, None, flags, &project, request))
        .await
        .map(drop)
}

async fn release(
    connection: &Connection,
    region: Option<&str>,
    flags: &Flags,
    project: &Project,
    request: ReleaseRequest,
) -> Result<Vec<Followed>, Error> {
    let mut definitions = None;
    if flags.dry_run && request.spec.is_some() {
        definitions = Some(Box::pin(planned_definitions(connection, project, &request)).await?);
    }
    if connection.format == Format::Table && flags.follow.verbose {
        definitions.iter().try_for_each(output::write_json)?;
    }
    let is_brief = project.is_up && !flags.follow.verbose && !flags.dry_run;
    let only_stores = request.variables.is_some();
    let (plan, mut release) = Box::pin(submit::run(connection, request, flags, is_brief)).await?;
    let watch = flags.follow.watch()?.map(|watch| watch.brief(is_brief));
    let mut follower = Follower::new(connection, watch);
    let outcome = if flags.dry_run || only_stores && release.is_none() {
        Ok(Vec::new())
    } else {
        Box::pin(follow(
            &mut follower,
            project,
            &plan,
            release.as_mut(),
            flags,
        ))
        .await
    };
    if connection.format == Format::Json {
        output::write_json(&Report {
            region,
            changes: plan.changes.iter().map(View::from).collect(),
            rollouts: &follower.rollouts,
            definitions,
            urls: outcome.iter().flatten().cloned().collect(),
            release,
        })?;
    }
    outcome.map(|_| follower.rollouts)
}

/// Returns the project's definitions, with the routes that the control plane adds.
async fn planned_definitions(
    connection: &Connection,
    project: &Project,
    request: &ReleaseRequest,
) -> Result<serde_json::Value, Error> {
    if project.site.is_none() {
        return Ok(view::definitions(project));
    }
    let request = ReleaseRequest {
        include_definitions: Some(true),
        ..request.clone()
    };
    let planned = submit::plan(connection, &request).await?.definitions;
    Ok(view::definitions(&site::with_routes(
        project,
        planned.unwrap_or_default(),
    )))
}

/// Returns the URLs that `ctl up` prints.
async fn follow(
    follower: &mut Follower<'_>,
    project: &Project,
    plan: &ReleasePlan,
    mut release: Option<&mut Release>,
    flags: &Flags,
) -> Result<Vec<String>, Error> {
    if let Some(release) = &mut release {
        follower.release(release).await?;
    }
    follower.unchanged(&plan.changes).await?;
    if !project.is_up {
        return Ok(Vec::new());
    }
    up::conclude(
        follower.connection,
        project,
        plan,
        release.as_deref(),
        flags,
    )
    .await
}

/// Rejects a project that refers to missing secrets, because its tasks could not start.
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
    Err(Error::InvalidInput(missing.join("\n  ")))
}

/// Resolves the names of previously imported certificates to ARNs.
async fn resolve_certificates(connection: &Connection, project: &mut Project) -> Result<(), Error> {
    let listeners = project.load_balancers.iter_mut();
    for listener in listeners.flat_map(|balancer| &mut balancer.listeners) {
        for certificate in &mut listener.request.certificates {
            if let Some(named) = certificate.certificate_arn.take() {
                certificate.certificate_arn = Some(name::certificate(connection, &named).await?);
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;

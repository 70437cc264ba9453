//! `ctl import`: writes a project file from a live ECS cluster.
//!
//! `aws` → `snapshot` → `convert` (pure) → `secrets` and `images` (on request) → `yaml`

mod convert;
mod images;
mod secrets;
mod snapshot;
mod yaml;

use std::fmt::Display;
use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, ensure};
use roadstead_aws::{Client as Aws, Settings, camel_case};
use roadstead_base::connection::Connection;
use roadstead_base::context::{Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::output::terminal::plain;
use roadstead_base::output::{self, Format};
use roadstead_base::runtime;
use roadstead_core::difference::Difference;
use serde_json::{Value as Json, json};

use crate::views::arn::last_part;
use convert::Project;

/// The size limit of `ctl apply`.
const MAX_FILE_BYTES: usize = 1 << 20;

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Write a project file from a live Amazon ECS cluster.
    ///
    /// Reads services, task definitions, routing and scaling through the AWS API, and lists everything that it cannot import. It changes
    /// nothing in AWS.
    ///
    /// For this command, --region is the AWS region of the source. --cluster sets the cluster name in the file.
    #[command(after_help = "\
Examples:
  ctl import ecs shop --profile production --region eu-west-1
  ctl import ecs shop --copy-images --copy-secrets --force")]
    Ecs(Ecs),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Ecs {
    /// Name or ARN of the ECS cluster.
    #[arg(value_name = "CLUSTER")]
    source: String,
    /// Project file to write [default: CLUSTER.yaml].
    #[arg(short, long, value_name = "FILE")]
    file: Option<PathBuf>,
    /// Overwrite the file if it exists.
    #[arg(long)]
    force: bool,
    /// AWS profile to use instead of the credentials in the environment.
    #[arg(long, value_name = "PROFILE")]
    profile: Option<String>,
    /// AWS API endpoint of the source [env: AWS_ENDPOINT_URL].
    #[arg(long, value_name = "URL")]
    source_endpoint: Option<String>,
    /// Copy ECR images to the cluster's registry, and use the copies in the file.
    #[arg(long)]
    copy_images: bool,
    /// Copy the secrets and parameters that the task definitions use.
    #[arg(long)]
    copy_secrets: bool,
    /// Import services without the security groups of their tasks and hosts.
    ///
    /// Tasks can then reach each other, and host ports are open to every client that reaches the host. Load balancer restrictions still
    /// apply.
    #[arg(long)]
    ignore_task_security_groups: bool,
}

/// The differences between the source and the project.
#[derive(Debug, Default)]
struct Report {
    notes: Vec<String>,
    failed_copies: usize,
}

impl Report {
    fn note(&mut self, resource: &str, message: impl Display) {
        let note = plain(&format!("{resource}: {message}"));
        if !self.notes.contains(&note) {
            self.notes.push(note);
        }
    }

    fn left_out(&mut self, resource: &str, fields: &[String]) {
        if !fields.is_empty() {
            self.note(resource, format!("left out {}", fields.join(", ")));
        }
    }

    fn difference(&mut self, resource: &str, difference: &Difference) {
        let (subject, explanation) = (difference.subject, difference.explanation());
        self.note(resource, format!("{subject}: {explanation}"));
    }

    /// Returns a converted resource, or records why it was left out.
    fn keep<T>(&mut self, resource: &str, result: anyhow::Result<T>) -> Option<T> {
        result
            .inspect_err(|error| self.note(resource, format!("left out: {error:#}")))
            .ok()
    }

    fn copy_failed(&mut self, resource: &str, error: &anyhow::Error) {
        self.failed_copies += 1;
        self.note(resource, format!("copy failed: {error:#}"));
    }
}

/// Imports a cluster. It needs a control plane only to copy images or secrets.
///
/// # Errors
/// Fails if the source cannot be read, the file cannot be written, or a copy fails.
pub(crate) fn run(
    command: &Command,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    let Command::Ecs(flags) = command;
    let default_file = || PathBuf::from(format!("{}.yaml", last_part(&flags.source)));
    let file = flags.file.clone().unwrap_or_else(default_file);
    if !flags.force && file.symlink_metadata().is_ok() {
        return Err(anyhow!(
            "{} already exists; use --force to overwrite it, or --file to choose another name",
            file.display()
        )
        .into());
    }
    let aws = source(
        flags.profile.as_deref(),
        flags.source_endpoint.as_deref(),
        globals.region.clone(),
    )?;
    runtime::block_on(Box::pin(async {
        let mut destination = None;
        if flags.copy_images || flags.copy_secrets {
            let connection = Connection::new(
                roadstead_base::context::find(globals, environment)?,
                globals.output,
            );
            // Fail once and early if the control plane is unreachable.
            Box::pin(crate::command::hosts::cluster::describe(
                &connection,
                Vec::new(),
            ))
            .await?;
            destination = Some(connection);
        }
        let snapshot = Box::pin(snapshot::read(&aws, &flags.source)).await?;
        let mut report = Report::default();
        let mut project =
            convert::project(&snapshot, flags.ignore_task_security_groups, &mut report);
        if let Some(cluster) = &globals.cluster {
            project.cluster.clone_from(cluster);
        }
        let copy_to = |requested: bool| destination.as_ref().filter(|_| requested);
        Box::pin(secrets::import(
            &aws,
            copy_to(flags.copy_secrets),
            &mut project,
            &mut report,
        ))
        .await;
        Box::pin(images::import(
            &aws,
            copy_to(flags.copy_images),
            &mut project,
            &mut report,
        ))
        .await;
        let content = yaml::render(&project, &report.notes)?;
        if content.len() > MAX_FILE_BYTES {
            report.note(
                "project file",
                "larger than 1 MiB; split it before you apply it",
            );
        }
        write(&file, &content, flags.force)
            .with_context(|| format!("cannot write {}", file.display()))?;
        print(&file, &project, &report, globals.output)
    }))
}

/// Writes atomically, with mode 0600: environment variables are often sensitive.
fn write(path: &Path, content: &str, overwrite: bool) -> anyhow::Result<()> {
    let is_special = path
        .symlink_metadata()
        .is_ok_and(|metadata| !metadata.is_file());
    ensure!(!is_special, "it is not a regular file");
    let path = std::path::absolute(path)?;
    let mut file =
        tempfile::NamedTempFile::new_in(path.parent().context("it is not a file name")?)?;
    file.write_all(content.as_bytes())?;
    let persisted = if overwrite {
        file.persist(path)
    } else {
        file.persist_noclobber(path)
    };
    persisted.map_err(io::Error::from)?;
    Ok(())
}

fn print(file: &Path, project: &Project, report: &Report, format: Format) -> Result<(), Error> {
    let file = file.display().to_string();
    let (services, held) = (project.active.services.len(), project.held.services.len());
    match format {
        Format::Json => {
            let summary = json!({"file": file, "services": services, "heldServices": held, "notes": report.notes});
            output::write_json(&summary)?;
        }
        Format::Table => {
            let plural = if services == 1 { "" } else { "s" };
            output::write_line(&format!(
                "Review these differences:\n  {}",
                report.notes.join("\n  ")
            ))?;
            output::write_line(&format!(
                "wrote {file} with {services} service{plural}, and {held} more held back"
            ))?;
            output::write_line(&format!("preview it with `ctl apply {file} --dry-run`"))?;
        }
    }
    match report.failed_copies {
        0 => Ok(()),
        count => Err(anyhow!(
            "{count} of the copies failed; fix the cause, and run the command again with --force"
        )
        .into()),
    }
}

/// Returns whether a request created its resource, or `false` if the resource already existed.
fn created<T>(result: Result<T, Error>) -> anyhow::Result<bool> {
    match result {
        Ok(_) => Ok(true),
        Err(Error::Rejected { exception, .. }) if exception.contains("Exists") => Ok(false),
        // The registry's errors have no exception name.
        Err(Error::Rejected { message, .. }) if message.contains("already exists") => Ok(false),
        Err(error) => Err(anyhow!("{error}")),
    }
}

/// AWS omits empty strings and lists, so this function and `items` treat a missing field as empty.
fn text(value: &Json) -> &str {
    value.as_str().unwrap_or_default()
}

fn items(value: &Json) -> &[Json] {
    match value {
        Json::Array(values) => values,
        _ => &[],
    }
}

/// Returns a client for the source. The environment may point to the destination, so --profile replaces it.
pub(super) fn source(
    profile: Option<&str>,
    endpoint: Option<&str>,
    region: Option<String>,
) -> anyhow::Result<Aws> {
    let mut settings = Settings::from_environment(None);
    if let Some(profile) = profile {
        settings = settings.with_profile(profile);
    }
    if let Some(endpoint) = endpoint {
        settings = settings.with_endpoint(endpoint);
    }
    let aws = Aws::new(settings);
    anyhow::ensure!(
        aws.has_credentials()?,
        "no AWS access key found; use --profile, or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
    );
    let Some(region) = region.or(aws.settings().region()?) else {
        anyhow::bail!("no AWS region is set; use --region with `ctl import`, or set AWS_REGION");
    };
    Ok(aws.in_region(&region))
}

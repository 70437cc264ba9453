//! `ctl context`

use std::collections::BTreeMap;
use std::{fs, io};

use clap::Subcommand;
use roadstead_base::config::{self, ConfigError};
use roadstead_base::context::{self, Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use serde::Serialize;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the context file, endpoints and cluster in use.
    ///
    /// Flags override environment variables, which override the context file.
    Show,
    /// Save --endpoint and --cluster in the context file.
    ///
    /// Settings that you omit keep their values. The file is roadstead/context.toml in `XDG_CONFIG_HOME` or ~/.config,
    /// unless `ROADSTEAD_CONTEXT` is set.
    ///
    /// With --region, the settings are saved in that region's own context file.
    #[command(after_help = "\
Examples:
  ctl context set --cluster staging
  ctl context set --endpoint unix:/var/lib/roadstead/server/server.sock")]
    Set,
    /// List the regions that you can select with --region.
    List,
}

/// The effective context.
#[derive(Debug, Serialize)]
struct EffectiveContext {
    file: String,
    endpoints: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cluster: Option<String>,
}

/// Shows or changes the context.
///
/// # Errors
/// Fails when the context file cannot be read or written, or a value is wrong.
pub(crate) fn run(
    command: &Command,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    match command {
        Command::Show => show(globals, environment),
        Command::List => list(globals.output, environment),
        Command::Set => {
            let (path, _) = context::file_path(environment)?;
            let file: context::ContextFile = config::read_file_if_any(&path)?;
            let file = file.overlaid(context::flags(globals));
            context::resolve(file.clone())?;
            config::write_file(&path, &file)?;
            show(globals, environment)
        }
    }
}

fn list(format: Format, environment: &Environment) -> Result<(), Error> {
    let path = context::regions_directory(environment)?;
    let files: Vec<_> = match fs::read_dir(&path).and_then(Iterator::collect) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
        files => files.map_err(|cause| ConfigError::Read { path, cause })?,
    };
    let mut regions = BTreeMap::<_, context::ContextFile>::new();
    for file in files {
        if let Some(region) = file.file_name().to_string_lossy().strip_suffix(".toml") {
            regions.insert(region.to_owned(), config::read_file(&file.path())?);
        }
    }
    let rows = regions
        .iter()
        .map(|(region, file)| [region.clone(), file.endpoints.join(", ")]);
    match format {
        Format::Json => output::write_json(&regions),
        Format::Table => output::write_line(&output::grid::grid(["REGION", "ENDPOINTS"], rows)),
    }
}

fn show(globals: &Globals, environment: &Environment) -> Result<(), Error> {
    let (path, _) = context::file_path(environment)?;
    let context = context::find(globals, environment)?;
    let shown = EffectiveContext {
        file: path.display().to_string(),
        endpoints: context.endpoints.iter().map(ToString::to_string).collect(),
        cluster: context.cluster,
    };
    match globals.output {
        Format::Json => output::write_json(&shown),
        Format::Table => output::write_line(&view(&shown)),
    }
}

fn view(shown: &EffectiveContext) -> String {
    let cluster = shown.cluster.as_deref().unwrap_or("default");
    let endpoints = shown.endpoints.join(", ");
    format!(
        "File:       {}\nEndpoints:  {endpoints}\nCluster:    {cluster}",
        shown.file
    )
}

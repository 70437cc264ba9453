//! `ctl load-balancer run`: a load balancer, told by the control plane or by a table file.

pub mod settings;

use std::net::TcpListener;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use roadstead_base::config::{self, ConfigError};
use roadstead_base::context::{self, Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::{join, logging, output, stop};
use roadstead_client::join::Applicant;
use roadstead_client::{ControlPlane, Credentials};
use roadstead_lb::{Config, Source};
use tokio::sync::watch;

use super::address::AddressWatch;
use super::data_dir::{self, Claim};
use super::handover::{Handover, Inheritance, Limits, Predecessor};
use super::maintenance::{Maintenance, Role};
use super::program::Programs;
use super::systemd::Store;
use super::{absolute, invalid, open_files};
use settings::{DEFAULT_DATA_DIR, Settings, data_dir, resolve};

#[derive(Debug, clap::Args)]
pub struct Args {
    /// TOML configuration file.
    ///
    /// Its keys are the flag names, with `_` in place of `-`. A repeatable flag becomes a list with a plural name.
    ///
    /// Environment variables and flags override the file.
    #[arg(long, env = "ROADSTEAD_CONFIG")]
    config: Option<PathBuf>,
    /// Validate the settings and any table file, then exit.
    ///
    /// Exits with code 64 if they are invalid.
    #[arg(long)]
    check: bool,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a load balancer node on this host.
    ///
    /// Every node serves the listeners of all load balancers.
    #[command(after_help = "\
Examples:
  ctl load-balancer run --config /etc/roadstead/lb.toml
  ctl load-balancer run --check --config /etc/roadstead/lb.toml")]
    Run(Box<Args>),
    /// Join this load balancer node to a control plane.
    ///
    /// Exchanges a token from `ctl token create --role load-balancer` for the node's certificate.
    #[command(
        after_help = "Examples:\n  ctl load-balancer join --server https://10.0.0.11:7443 --token-file token"
    )]
    Join {
        #[command(flatten)]
        join: join::Invitation,
        /// Data directory of the load balancer.
        #[arg(long, env = "ROADSTEAD_DATA_DIR", default_value = DEFAULT_DATA_DIR)]
        data_dir: PathBuf,
    },
}

/// Runs a command of a load balancer node.
///
/// # Errors
/// Fails if a setting or the table file is invalid, the data directory is in use, or the node fails.
pub fn run(command: Command, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    match command {
        Command::Run(args) => run_node(*args, globals, environment),
        Command::Join { join, data_dir } => {
            logging::start(logging::Level::INFO)?;
            join_as_load_balancer(&join, &data_dir)
        }
    }
}

fn run_node(args: Args, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    logging::start(logging::Level::INFO)?;
    let mut settings = config::layered(args.config.as_deref(), args.settings)?;
    let given = context::given(globals, environment);
    if !given.endpoints.is_empty() {
        settings.endpoints = given.endpoints;
    }
    let data_dir = data_dir(&settings)?;
    join::add_servers(&data_dir, &mut settings.endpoints)?;
    let source = source(&settings, join::credentials(&data_dir)?)?;
    let config = resolve(settings)?;
    if args.check {
        return output::write_line("the settings are valid");
    }
    let programs = Programs::launch(&config.data_dir)?;
    let inheritance = Inheritance::take().map_err(anyhow::Error::from)?;
    let kept = Store::take().map_err(anyhow::Error::from)?;
    open_files::raise_for(config.max_connections);
    let (predecessor, lock) = match inheritance {
        Some(inheritance) => (Some(inheritance.predecessor), inheritance.lock),
        None => (None, None),
    };
    // Serving from a table file needs no state on disk, so any number of load balancers can share one.
    let claim = match (&source, lock) {
        (Source::File(_), _) => Ok(None),
        (Source::ControlPlane(_), None) => data_dir::claim(&config.data_dir).map(Some),
        (Source::ControlPlane(_), Some(lock)) => {
            data_dir::inherit(&config.data_dir, lock).map(Some)
        }
    };
    let claim = claim.map_err(anyhow::Error::from)?;
    crate::binary_pages::run_role(serve(config, source, claim, predecessor, kept, programs))
}

fn join_as_load_balancer(join: &join::Invitation, data_dir: &Path) -> Result<(), Error> {
    let data_dir = absolute("data_dir", data_dir)?;
    let _claim = data_dir::claim(&data_dir).map_err(anyhow::Error::from)?;
    let id = roadstead_lb::node_id(&data_dir).map_err(anyhow::Error::from)?;
    let joined = join.join(Applicant::LoadBalancer(id.clone()))?;
    join::keep(&data_dir, &joined, None)?;
    output::write_line(&format!(
        "joined as load balancer {id}; start it with `ctl load-balancer run`"
    ))
}

async fn serve(
    config: Config,
    source: Source,
    claim: Option<Claim>,
    predecessor: Option<Predecessor>,
    kept: (Store, Vec<TcpListener>),
    programs: Programs,
) -> Result<(), Error> {
    let stop = stop::on_signal()?;
    let limits = Limits {
        handover: config.handover_timeout,
        stop: config.stop_timeout,
    };
    let (handover, supervised) = Handover::new(claim, predecessor, kept, limits, stop.clone())
        .map_err(anyhow::Error::from)?;
    if let Source::ControlPlane(control_plane) = &source {
        let named = control_plane.named_servers();
        roadstead_client::spawn(join::keep_servers(config.data_dir.clone(), named));
        let id = roadstead_lb::node_id(&config.data_dir).map_err(anyhow::Error::from)?;
        let maintenance = Maintenance::new(
            Role::LoadBalancer,
            id,
            config.data_dir.clone(),
            control_plane.clone(),
            Some(programs),
        );
        maintenance.watch_address(AddressWatch::new(&config.data_dir, config.bind));
        maintenance.begin(&stop);
    }
    let handover = roadstead_client::spawn(handover.keep());
    let reports = watch::Sender::default();
    Box::pin(roadstead_lb::run_supervised(
        config, source, reports, supervised, stop,
    ))
    .await
    .map_err(anyhow::Error::from)?;
    // Finish the handover only now, because a closed link tells the successor that no requests remain here.
    let outcome = handover.await.map_err(anyhow::Error::from)?;
    outcome
        .map(drop)
        .map_err(|error| anyhow::Error::from(error).into())
}

fn source(settings: &Settings, credentials: Option<Credentials>) -> Result<Source, ConfigError> {
    if let Some(table) = &settings.table {
        roadstead_lb::check_table_file(table)
            .map_err(|cause| invalid("table", table.display(), cause))?;
        return Ok(Source::File(table.clone()));
    }
    let endpoints = context::endpoints(&settings.endpoints)?;
    if endpoints.is_empty() {
        let by = "`ctl load-balancer join`, --endpoint, ROADSTEAD_ENDPOINT or the configuration file; or serve from a --table";
        return Err(ConfigError::Missing {
            key: "endpoints",
            by,
        });
    }
    let control_plane = ControlPlane::with_credentials(endpoints, credentials);
    Ok(Source::ControlPlane(control_plane))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_a_table_an_endpoint_is_needed() {
        let error = source(&Settings::default(), None).unwrap_err();
        assert!(
            error.to_string().starts_with("endpoints is missing"),
            "{error}"
        );
    }

    #[test]
    fn a_table_file_is_checked_before_anything_is_bound() {
        let settings = Settings {
            table: Some("/nonexistent/table.toml".into()),
            ..Settings::default()
        };
        let error = source(&settings, None).unwrap_err();
        assert_eq!(
            error.to_string(),
            "table: `/nonexistent/table.toml` is not valid"
        );
    }
}

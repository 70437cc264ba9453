//! `ctl agent`: runs or removes this host's agent.
//!
//! The effective settings are saved as `agent.toml` in the data directory, so that `ctl agent delete` and `ctl image
//! import` later use the same containerd and agent name.

pub mod settings;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Subcommand;
use roadstead_agent::{AgentError, Config, NameError, SubnetTaken};
use roadstead_base::config::{self, ConfigError};
use roadstead_base::context::{self, Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::{join, logging, output, runtime, stop};
use roadstead_client::{ControlPlane, Endpoint};

pub(crate) use self::settings::DEFAULT_DATA_DIR;
pub(super) use self::settings::Settings;
use super::address::AddressWatch;
use super::maintenance::{Maintenance, Role};
use super::program::Programs;
use super::{absolute, data_dir, open_files};

/// Defaults that `ctl agent join` leaves in the data directory.
const JOIN_SETTINGS: &str = "join-settings.toml";

#[derive(Debug, clap::Args)]
pub struct Args {
    /// TOML configuration file.
    ///
    /// Its keys are the flag names, with `_` in place of `-`. A repeatable flag becomes a list with a plural name.
    ///
    /// Environment variables and flags override the file.
    #[arg(long, env = "ROADSTEAD_CONFIG")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run the agent on this host.
    ///
    /// Containers keep running when the agent stops.
    #[command(after_help = "Examples:\n  ctl agent run --address 10.0.0.21")]
    Run(Box<Args>),
    /// Join this agent to a control plane.
    ///
    /// Exchanges a token from `ctl token create --role agent` for the agent's certificate.
    #[command(
        after_help = "Examples:\n  ctl agent join --server https://10.0.0.11:7443 --token-file token"
    )]
    Join {
        #[command(flatten)]
        join: join::Invitation,
        #[command(flatten)]
        identity: join::InstanceIdentity,
        /// Data directory of the agent.
        #[arg(long, env = "ROADSTEAD_DATA_DIR", default_value = settings::DEFAULT_DATA_DIR)]
        data_dir: PathBuf,
    },
    /// Delete an agent's containers, networks and data from this host.
    ///
    /// Also removes the agent's own containerd. Stop the agent first.
    Delete {
        /// Data directory of the agent.
        #[arg(long, env = "ROADSTEAD_DATA_DIR", default_value = settings::DEFAULT_DATA_DIR)]
        data_dir: PathBuf,
        /// Name of the agent to remove, if its data directory is lost.
        #[arg(long, env = "ROADSTEAD_NAME")]
        name: Option<String>,
        /// Also delete volumes that outlive their tasks, and all their files.
        #[arg(long)]
        with_volumes: bool,
    },
    /// Run the DNS resolver for containers.
    ///
    /// The agent starts the resolver, which keeps running when the agent stops.
    #[command(hide = true)]
    Resolver {
        /// Directory that holds the agent's view of the task network.
        directory: PathBuf,
    },
}

/// Runs the agent until it is told to stop. Its containers keep running.
///
/// # Errors
/// Fails if a setting is invalid, the data directory is in use, or the agent fails.
pub fn run(command: Command, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    logging::start(logging::Level::INFO)?;
    let args = match command {
        Command::Run(args) => *args,
        Command::Join {
            join,
            identity,
            data_dir,
        } => return join_as_agent(&join, &identity, &data_dir),
        Command::Delete {
            data_dir,
            name,
            with_volumes,
        } => return remove(&data_dir, name, with_volumes),
        Command::Resolver { directory } => {
            let resolver = roadstead_agent::resolver(&directory);
            return crate::binary_pages::run_role(async {
                resolver.await.map_err(|error| Error::Daemon(error.into()))
            });
        }
    };
    let mut settings = config::layered(args.config.as_deref(), args.settings)?;
    settings.address_control_plane(context::given(globals, environment));
    add_join_settings(&mut settings)?;
    let mut config = settings.resolve()?;
    let address_watch = AddressWatch::for_agent(&mut config);
    let programs = Programs::launch(&config.data_dir)?;
    join::add_servers(&config.data_dir, &mut settings.endpoints)?;
    let endpoints = endpoints(&settings)?;
    let credentials = join::credentials(&config.data_dir)?;
    open_files::raise();
    let claim = data_dir::claim(&config.data_dir).map_err(anyhow::Error::from)?;
    record(&config.data_dir, &settings)?;
    let control_plane = ControlPlane::with_credentials(endpoints, credentials);
    let id =
        roadstead_agent::container_instance_id(&config.data_dir).map_err(anyhow::Error::from)?;
    let role = Role::Agent(Box::new(config.clone()));
    let maintenance = Maintenance::new(
        role,
        id,
        config.data_dir.clone(),
        control_plane.clone(),
        Some(programs),
    );
    maintenance.watch_address(address_watch);
    crate::binary_pages::run_role(work(config, control_plane, &maintenance))?;
    drop(claim);
    maintenance.end()
}

fn join_as_agent(
    join: &join::Invitation,
    identity: &join::InstanceIdentity,
    data_dir: &Path,
) -> Result<(), Error> {
    let data_dir = absolute("data_dir", data_dir)?;
    let _claim = data_dir::claim(&data_dir).map_err(anyhow::Error::from)?;
    let id = roadstead_agent::container_instance_id(&data_dir).map_err(anyhow::Error::from)?;
    let joined = join.join_agent(id.clone(), identity)?;
    if let Some(address) = &identity.ec2_metadata {
        let settings = Settings {
            ec2_metadata: Some(address.clone()),
            ..Settings::default()
        };
        config::write_file(&data_dir.join(JOIN_SETTINGS), &settings)?;
    }
    join::keep(&data_dir, &joined, None)?;
    output::write_line(&format!(
        "joined as container instance {id}; start it with `ctl agent run --address ADDRESS`, where others reach this host's tasks"
    ))
}

/// An agent that has joined by instance identity keeps using that metadata service, and keeps tasks away from it.
fn add_join_settings(settings: &mut Settings) -> Result<(), ConfigError> {
    let data_dir = settings
        .data_dir
        .as_deref()
        .unwrap_or(Path::new(settings::DEFAULT_DATA_DIR));
    let file = data_dir.join(JOIN_SETTINGS);
    if settings.ec2_metadata.is_none() && file.exists() {
        settings.ec2_metadata = config::read_file::<Settings>(&file)?.ec2_metadata;
    }
    Ok(())
}

async fn work(
    config: Config,
    control_plane: ControlPlane,
    maintenance: &Arc<Maintenance>,
) -> Result<(), Error> {
    let stop = stop::on_signal()?;
    maintenance.begin(&stop);
    let named = control_plane.named_servers();
    roadstead_client::spawn(join::keep_servers(config.data_dir.clone(), named));
    let worked = Box::pin(roadstead_agent::run(config, control_plane, stop)).await;
    worked.map_err(failed)
}

/// Converts an agent error, mapping configuration problems to `ConfigError`.
pub(super) fn failed(error: AgentError) -> Error {
    match error {
        AgentError::Config(cause) => ConfigError::Role(cause.into()).into(),
        AgentError::Name(cause @ NameError::Taken { .. }) => ConfigError::Host(cause.into()).into(),
        AgentError::Subnet(cause @ (SubnetTaken::Given { .. } | SubnetTaken::All)) => {
            ConfigError::Host(cause.into()).into()
        }
        other => Error::Daemon(other.into()),
    }
}

fn endpoints(settings: &Settings) -> Result<Vec<Endpoint>, ConfigError> {
    let endpoints = context::endpoints(&settings.endpoints)?;
    if endpoints.is_empty() {
        let by = "`ctl agent join`, --endpoint, ROADSTEAD_ENDPOINT or the configuration file";
        return Err(ConfigError::Missing {
            key: "endpoints",
            by,
        });
    }
    Ok(endpoints)
}

/// Saves the effective settings.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub(super) fn record(data_dir: &Path, settings: &Settings) -> Result<(), ConfigError> {
    config::write_file(&record_path(data_dir), settings)
}

/// Returns the path of the saved settings.
pub(super) fn record_path(data_dir: &Path) -> PathBuf {
    data_dir.join("agent.toml")
}

fn remove(data_dir: &Path, name: Option<String>, with_volumes: bool) -> Result<(), Error> {
    let config = removable(data_dir, name)?.resolve()?;
    let volumes = roadstead_agent::kept_volumes(&config);
    if !volumes.is_empty() && !with_volumes {
        return Err(Error::InvalidInput(format!(
            "agent {} has volumes that outlive their tasks: {}. Copy what you need from {}/volumes/shared, then remove \
             it with --with-volumes",
            config.name,
            volumes.join(", "),
            config.data_dir.display()
        )));
    }
    // Do not recreate a missing directory. Networks under the agent's name may still need cleanup.
    let claim = if config.data_dir.exists() {
        Some(data_dir::claim(&config.data_dir).map_err(anyhow::Error::from)?)
    } else {
        None
    };
    erase(&config)?;
    drop(claim);
    output::write_line(&format!("agent {} was removed completely", config.name))
}

/// Returns the settings of the agent to remove.
///
/// Removal deletes directories and kills containers, so it never guesses. An existing directory must contain saved
/// settings. If the directory is missing, the agent must be identified by name.
///
/// # Errors
/// Fails if the agent cannot be identified with certainty.
fn removable(data_dir: &Path, name: Option<String>) -> Result<Settings, Error> {
    let record = record_path(data_dir);
    let settings = if record.exists() {
        let recorded: Settings = config::read_file(&record)?;
        let owner = recorded.name.as_deref().unwrap_or(settings::DEFAULT_NAME);
        if name.is_some_and(|name| name != owner) {
            return Err(Error::InvalidInput(format!(
                "{} belongs to agent {owner}: leave --name out to remove that one",
                data_dir.display(),
            )));
        }
        recorded
    } else if data_dir.exists() {
        return Err(Error::InvalidInput(format!(
            "{} is not an agent's data directory: {} is missing",
            data_dir.display(),
            record.display()
        )));
    } else if name.is_some() {
        Settings {
            name,
            ..Settings::default()
        }
    } else {
        return Err(Error::InvalidInput(format!(
            "{} does not exist: use --name to choose which agent's network to remove, or specify its data directory",
            data_dir.display()
        )));
    };
    Ok(Settings {
        data_dir: Some(data_dir.to_owned()),
        ..settings
    })
}

/// Removes everything that the agent created on this host, including its data directory.
///
/// # Errors
/// Fails if `roadstead_agent::remove` fails.
pub(super) fn erase(config: &Config) -> Result<(), Error> {
    runtime::block_on(async {
        Box::pin(roadstead_agent::remove(config))
            .await
            .map_err(failed)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(data_dir: &Path, name: Option<&str>) -> String {
        let error = removable(data_dir, name.map(str::to_owned)).unwrap_err();
        assert_eq!(error.exit_code(), 1);
        error.to_string()
    }

    #[test]
    fn a_directory_that_is_no_agents_is_not_removed() {
        let folder = tempfile::tempdir().unwrap();
        for name in [None, Some("roadstead")] {
            let text = refused(folder.path(), name);
            assert!(text.contains("is not an agent's data directory"), "{text}");
        }
        let error = remove(folder.path(), None, false).unwrap_err();
        assert_eq!(error.exit_code(), 1);
        assert!(folder.path().exists());
    }

    #[test]
    fn without_its_directory_an_agent_is_removed_only_by_its_name() {
        let lost = Path::new("/nonexistent/agent");
        assert!(refused(lost, None).contains("--name"));
        let settings = removable(lost, Some("web".into())).unwrap();
        assert_eq!(settings.name.as_deref(), Some("web"));
    }

    #[test]
    fn the_record_selects_the_agent_to_delete() {
        let folder = tempfile::tempdir().unwrap();
        let settings = Settings {
            name: Some("one".into()),
            ..Settings::default()
        };
        record(folder.path(), &settings).unwrap();
        assert!(refused(folder.path(), Some("two")).contains("belongs to agent one"));
        for name in [None, Some("one".to_owned())] {
            let found = removable(folder.path(), name).unwrap();
            assert_eq!(found.name.as_deref(), Some("one"));
            assert_eq!(found.data_dir.as_deref(), Some(folder.path()));
        }
    }
}

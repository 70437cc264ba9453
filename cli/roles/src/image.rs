//! `ctl image`: manages the images of this host's agent. Imported images need no registry.

use std::fs::File;
use std::path::{Path, PathBuf};

use clap::Subcommand;
use roadstead_agent::{Config, StoredImage};
use roadstead_base::error::Error;
use roadstead_base::input::InputError;
use roadstead_base::output::grid::grid;
use roadstead_base::output::{self, Format};
use roadstead_base::{config, logging, runtime};
use serde::Serialize;

use super::{agent, dev};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Import images from an archive into this host's agent.
    ///
    /// Tasks on this host can then use the images by name, without a registry.
    #[command(after_help = "\
Examples:
  ctl image import web.tar
  docker save web:7 | ctl image import -")]
    Import {
        /// Archive to import, or `-` for standard input.
        ///
        /// Use the output of `docker save`, or a tar file with an OCI image layout. The archive can be gzipped.
        file: PathBuf,
        #[command(flatten)]
        host: Host,
    },
    /// List this host's images, and whether tasks use them.
    List {
        #[command(flatten)]
        host: Host,
    },
    /// Remove unused images from this host.
    ///
    /// The agent eventually removes unused images automatically, unless they were imported.
    #[command(after_help = "Examples:\n  ctl image delete web:7")]
    Delete {
        /// Image names, such as `nginx` or `registry.example.com/web:7`.
        #[arg(required = true)]
        images: Vec<String>,
        #[command(flatten)]
        host: Host,
    },
}

/// Flags that select an agent on this host.
#[derive(Debug, clap::Args)]
pub struct Host {
    /// Data directory of the agent or of `ctl dev`.
    ///
    /// By default, the command tries /var/lib/roadstead-dev and then /var/lib/roadstead/agent.
    #[arg(long, env = "ROADSTEAD_DATA_DIR")]
    data_dir: Option<PathBuf>,
    /// Name of the agent [default: read from its data directory].
    #[arg(long, env = "ROADSTEAD_NAME")]
    name: Option<String>,
    /// Socket of the agent's containerd [default: read from its data directory].
    #[arg(long, env = "ROADSTEAD_CONTAINERD", value_name = "SOCKET")]
    containerd: Option<PathBuf>,
}

impl Host {
    fn config(self) -> Result<Config, Error> {
        let usual = [
            roadstead_base::context::dev::DEFAULT_DATA_DIR,
            agent::DEFAULT_DATA_DIR,
        ]
        .map(PathBuf::from);
        let places = self
            .data_dir
            .map_or(usual.to_vec(), |directory| vec![directory]);
        let settings = meant(&places, self.name, self.containerd)?;
        Ok(settings.resolve()?)
    }
}

/// The names of the images that were imported or removed.
#[derive(Debug, Serialize)]
struct Names {
    images: Vec<String>,
}

/// The images of a host.
#[derive(Debug, Serialize)]
struct Images {
    images: Vec<StoredImage>,
}

/// Imports, lists or removes images.
///
/// # Errors
/// Fails when the archive cannot be read, an image is in use, or containerd does not answer.
pub fn run(command: Command, format: Format) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    match command {
        Command::Import { file, host } => {
            let file = match file.to_str() {
                Some("-") => PathBuf::from("/dev/stdin"),
                _ => file,
            };
            // Check the path before contacting containerd, because a wrong path is the likeliest mistake.
            File::open(&file).map_err(|cause| InputError::Read {
                file: file.display().to_string(),
                cause,
            })?;
            let images = runtime::block_on(import(&host.config()?, &file))?;
            named(images, format)
        }
        Command::List { host } => {
            let images = runtime::block_on(list(&host.config()?))?;
            match format {
                Format::Table => output::write_line(&table(&images)),
                Format::Json => output::write_json(&Images { images }),
            }
        }
        Command::Delete { images, host } => {
            runtime::block_on(remove(&host.config()?, &images))?;
            named(images, format)
        }
    }
}

async fn import(config: &Config, file: &Path) -> Result<Vec<String>, Error> {
    let imported = Box::pin(roadstead_agent::import_image(config, file)).await;
    imported.map_err(agent::failed)
}

async fn list(config: &Config) -> Result<Vec<StoredImage>, Error> {
    let listed = Box::pin(roadstead_agent::list_images(config)).await;
    listed.map_err(agent::failed)
}

async fn remove(config: &Config, images: &[String]) -> Result<(), Error> {
    for image in images {
        let removed = Box::pin(roadstead_agent::remove_image(config, image)).await;
        removed.map_err(agent::failed)?;
    }
    Ok(())
}

fn named(images: Vec<String>, format: Format) -> Result<(), Error> {
    match format {
        Format::Table => output::write_line(&images.join("\n")),
        Format::Json => output::write_json(&Names { images }),
    }
}

fn table(images: &[StoredImage]) -> String {
    let yes = |is: bool| if is { "yes" } else { "no" }.to_owned();
    let rows = images.iter().map(|image| {
        [
            image.name.clone(),
            output::grid::short_digest(&image.digest),
            output::grid::size(image.size),
            yes(image.used),
            yes(image.imported),
        ]
    });
    grid(["IMAGE", "DIGEST", "SIZE", "USED", "IMPORTED"], rows)
}

/// Returns the selected agent's settings, from its saved record or the flags.
///
/// # Errors
/// Fails if neither identifies an agent, because an import would then start a containerd that no agent uses.
fn meant(
    places: &[PathBuf],
    name: Option<String>,
    containerd: Option<PathBuf>,
) -> Result<agent::Settings, Error> {
    let (owner, settings) = match recorded(places)? {
        Some(recorded) => recorded,
        None if name.is_some() || containerd.is_some() => (
            places.first().cloned().unwrap_or_default(),
            agent::Settings::default(),
        ),
        None => {
            let places: Vec<_> = places
                .iter()
                .map(|path| path.display().to_string())
                .collect();
            return Err(Error::InvalidInput(format!(
                "no agent has been started in {}: start one first (`ctl dev` or `ctl agent run`), or select one with --data-dir, or \
                 with --name and --containerd",
                places.join(" or ")
            )));
        }
    };
    Ok(agent::Settings {
        data_dir: Some(owner),
        name: name.or(settings.name),
        containerd: containerd.or(settings.containerd),
        ..settings
    })
}

/// Returns the directory and saved settings of the first agent found in `places`, including `ctl dev` subdirectories.
fn recorded(places: &[PathBuf]) -> Result<Option<(PathBuf, agent::Settings)>, Error> {
    let candidates = places
        .iter()
        .flat_map(|place| [dev::agent_dir(place), place.clone()]);
    for candidate in candidates {
        let record = agent::record_path(&candidate);
        if record.exists() {
            return Ok(Some((candidate, config::read_file(&record)?)));
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_an_agent_nothing_is_imported() {
        let folder = tempfile::tempdir().unwrap();
        let error = meant(&[folder.path().to_owned()], None, None).unwrap_err();
        assert_eq!(error.exit_code(), 1);
        assert!(error.to_string().contains("start one first"), "{error}");
    }

    #[test]
    fn an_agent_is_known_by_its_record_or_by_the_flags() {
        let folder = tempfile::tempdir().unwrap();
        let flags = meant(&[folder.path().to_owned()], Some("web".into()), None).unwrap();
        assert_eq!(flags.name.as_deref(), Some("web"));
        let dev = agent::Settings {
            name: Some("dev".into()),
            ..agent::Settings::default()
        };
        agent::record(&dev::agent_dir(folder.path()), &dev).unwrap();
        let found = meant(&[folder.path().to_owned()], None, None).unwrap();
        assert_eq!(found.name.as_deref(), Some("dev"));
        assert_eq!(found.data_dir, Some(dev::agent_dir(folder.path())));
    }

    #[test]
    fn without_a_dev_agent_the_provisioned_one_is_meant() {
        let folder = tempfile::tempdir().unwrap();
        let places = ["dev", "agent"].map(|name| folder.path().join(name));
        std::fs::create_dir(&places[1]).unwrap();
        agent::record(&places[1], &agent::Settings::default()).unwrap();
        let found = meant(&places, None, None).unwrap();
        assert_eq!(found.data_dir.as_ref(), Some(&places[1]));
    }
}

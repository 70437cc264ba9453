//! Restores the data directory of a server or of `ctl dev` from a backup.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use anyhow::Context as _;
use roadstead_base::backup_file::Opened;
use roadstead_base::error::Error;
use roadstead_base::join::{Member, Record};
use roadstead_base::{config, output, runtime};
use roadstead_client::{Endpoint, durable};
use roadstead_server::backup::{self, Contents};

use super::controlplane::{DEFAULT_DATA_DIR, saved_settings};
use super::{absolute, agent, data_dir, dev};

/// Directory entries that are not control plane state, and are left in place.
const KEPT: [&str; 3] = ["ctl.pid", "lost+found", backup::REPLACED_PREFIX];

/// Where a backup is restored to.
#[derive(Debug, clap::Args)]
pub struct Target {
    /// Address at which other hosts reach the restored server.
    ///
    /// To restore `ctl dev`, omit this flag and pass --data-dir.
    #[arg(long, value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// Data directory to restore into.
    ///
    /// With --address, the default is /var/lib/roadstead/server. Required when you restore `ctl dev`.
    #[arg(long)]
    data_dir: Option<PathBuf>,
    /// Grace period before tasks that are not in the backup are stopped.
    ///
    /// `ctl status` lists those tasks during this time. There is no grace period when you restore `ctl dev`.
    #[arg(long, default_value = "5m", value_name = "DURATION")]
    grace: String,
    /// Replace an existing control plane in the data directory.
    ///
    /// Its files are moved to a before-restore-TIME subdirectory.
    #[arg(long)]
    replace: bool,
    /// Restore a copy that contacts no host, changes no bucket and notifies no one.
    ///
    /// Use this to check a backup while the original control plane runs.
    #[arg(long, requires = "address", conflicts_with = "take_over")]
    rehearse: bool,
    /// Replace the original control plane, even if it still has a leader.
    ///
    /// Shut the original down permanently before you start the restored server.
    #[arg(long)]
    take_over: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    Real,
    Rehearsal,
}

/// Restores a backup and prints the next steps.
///
/// # Errors
/// Fails without making changes if the backup cannot be opened, or the directory is in use or not empty.
pub fn run(backup: &Opened, target: &Target) -> Result<(), Error> {
    let next = match (&target.address, &target.data_dir) {
        (Some(address), directory) => {
            let directory = directory.as_deref().unwrap_or(Path::new(DEFAULT_DATA_DIR));
            for_server(backup, target, &absolute("data_dir", directory)?, address)?
        }
        (None, Some(directory)) => for_dev(backup, target, &absolute("data_dir", directory)?)?,
        (None, None) => {
            return Err(Error::InvalidInput(format!(
                "specify the restore target: --address HOST for a server that other hosts connect to, or --data-dir {} for `ctl dev`",
                roadstead_base::context::dev::DEFAULT_DATA_DIR
            )));
        }
    };
    output::write_line(&next)
}

/// Returns a server of the backup's control plane that has a leader. It does not search if a flag has chosen the mode.
fn running_original(backup: &Opened, target: &Target) -> Result<Option<Endpoint>, Error> {
    if target.rehearse || target.take_over {
        return Ok(None);
    }

    let original = backup.read(backup::original)?;
    runtime::block_on(async { Ok(original.find().await) })
}

fn for_server(
    backup: &Opened,
    target: &Target,
    directory: &Path,
    address: &str,
) -> Result<String, Error> {
    let endpoint: Endpoint = config::parse("address", &format!("https://{address}"))?;
    let grace = config::duration("grace", &target.grace)?;
    data_dir::become_owner(directory)?;
    let _claim = data_dir::claim(directory).context("stop the server first")?;

    let original = running_original(backup, target)?;
    if let Some(original) = &original {
        eprintln!(
            "warning: the original control plane still runs at {original}, so this restore is a rehearsal"
        );
    }
    let mode = if target.rehearse || original.is_some() {
        Mode::Rehearsal
    } else {
        Mode::Real
    };

    let restored = fill(backup, target, directory, &endpoint, grace, mode)?;
    let member = Member {
        id: restored.id,
        endpoint: endpoint.to_string(),
        first: false,
        started: true,
    };
    Record {
        servers: vec![endpoint.to_string()],
        member: Some(member),
    }
    .save(directory)?;
    let settings = match &restored.contents.settings {
        Some(saved) => saved_settings::restore(saved, directory)
            .context("the control plane was restored, but its settings file cannot be written")?,
        None => {
            "The backup has no server settings. Set them again in /etc/roadstead/controlplane.toml."
                .to_owned()
        }
    };
    if mode == Mode::Rehearsal {
        return Ok(format!(
            "{}\n\n{settings}\n\nRestored as a REHEARSAL, which contacts no host, changes no bucket and notifies no one. Start it with \
             `ctl server run --data-dir {directory}`. To inspect it instead of production, run `export ROADSTEAD_ENDPOINT={socket}` \
             in another terminal on this machine.\nTo replace the original instead, shut that down \
             permanently, and restore again with --replace.",
            crate::backup::contents(&restored.contents),
            directory = directory.display(),
            socket = Endpoint::Unix(directory.join("server.sock"))
        ));
    }

    Ok(format!(
        "{}\n\n{settings}\n\nRestored as server {} at {endpoint}; the previous servers are revoked. Start it with `roadstead-provision server` or \
         `ctl server run`.\nAgents and load balancers reconnect automatically. `ctl status` lists the tasks that cannot be kept; \
         they stop {} later, or when you run `ctl restore --finish`.",
        crate::backup::contents(&restored.contents),
        restored.id,
        target.grace
    ))
}

fn for_dev(backup: &Opened, target: &Target, directory: &Path) -> Result<String, Error> {
    let endpoint: Endpoint = config::parse(
        "data_dir",
        &Endpoint::Unix(roadstead_base::context::dev::socket(directory)).to_string(),
    )?;
    let server = directory.join("server");
    let _claims = (
        data_dir::claim(directory).context("stop `ctl dev` first")?,
        data_dir::claim(&server).map_err(anyhow::Error::from)?,
    );
    if let Some(original) = running_original(backup, target)? {
        return Err(Error::InvalidInput(format!(
            "the original control plane still runs at {original}, and `ctl dev` would act in its name; to check the backup, \
             pass --address HOST --rehearse"
        )));
    }

    // No grace period is needed, because this command lists the only agent's unknown tasks itself.
    let restored = fill(
        backup,
        target,
        &server,
        &endpoint,
        Duration::ZERO,
        Mode::Real,
    )?;
    let unknown = unknown_tasks(directory, &restored.contents)?;
    let summary = crate::backup::contents(&restored.contents);
    Ok(format!(
        "{summary}\n\nRestored. Start it with `ctl dev --data-dir {}`.{unknown}",
        directory.display()
    ))
}

fn unknown_tasks(directory: &Path, contents: &Contents) -> Result<String, Error> {
    let record = agent::record_path(&dev::agent_dir(directory));
    if !record.exists() {
        return Ok(String::new());
    }
    let settings = agent::Settings {
        data_dir: Some(dev::agent_dir(directory)),
        ..config::read_file(&record)?
    };
    let tasks = roadstead_agent::diagnostics::tasks(&settings.resolve()?)
        .map_err(|error| anyhow::anyhow!(error))?;
    let unknown = tasks
        .iter()
        .filter(|task| !contents.tasks.contains(task.id()));
    let lines = String::from_iter(
        unknown.map(|task| format!("\n  {} of {}", task.id(), task.task_definition())),
    );
    Ok(if lines.is_empty() {
        lines
    } else {
        format!("\nThese tasks are not in the backup and will be stopped:{lines}")
    })
}

fn fill(
    backup: &Opened,
    target: &Target,
    directory: &Path,
    endpoint: &Endpoint,
    grace: Duration,
    mode: Mode,
) -> Result<backup::Restored, Error> {
    let before = entries(directory)?;
    if !before.is_empty() && !target.replace {
        return Err(Error::InvalidInput(format!(
            "{} already contains a control plane; pass --replace to move it aside",
            directory.display()
        )));
    }
    if !before.is_empty() {
        // Verify the backup before moving anything.
        backup.read(backup::verify)?;
        let named = |time| directory.join(format!("{}{time}", backup::REPLACED_PREFIX));
        let mut aside = named(humantime::format_rfc3339_seconds(SystemTime::now()));
        if aside.exists() {
            aside = named(humantime::format_rfc3339_micros(SystemTime::now()));
        }

        let moved = fs::create_dir(&aside).and_then(|()| {
            before
                .iter()
                .try_for_each(|name| fs::rename(directory.join(name), aside.join(name)))
        });
        moved.with_context(|| format!("cannot move the control plane to {}", aside.display()))?;
        eprintln!(
            "The previous control plane was moved to {}.",
            aside.display()
        );
    }

    // The marker comes first, so that an interrupted rehearsal never leaves a real server.
    if mode == Mode::Rehearsal {
        durable::replace(&directory.join(backup::REHEARSAL_MARKER), b"")
            .with_context(|| format!("cannot write to {}", directory.display()))?;
    }
    let restored = backup.read(|file, key| backup::restore(file, key, directory, endpoint, grace));
    if restored.is_err() {
        for path in entries(directory)?.iter().map(|name| directory.join(name)) {
            let removed = if path.is_dir() {
                fs::remove_dir_all(&path)
            } else {
                fs::remove_file(&path)
            };
            removed.with_context(|| {
                format!(
                    "cannot remove {} after a restore that failed",
                    path.display()
                )
            })?;
        }
    }
    restored
}

fn entries(directory: &Path) -> Result<Vec<String>, Error> {
    let entries =
        fs::read_dir(directory).with_context(|| format!("cannot read {}", directory.display()))?;
    let names = entries
        .flatten()
        .map(|entry| entry.file_name().to_string_lossy().into_owned());
    Ok(names
        .filter(|name| !KEPT.iter().any(|kept| name.starts_with(kept)))
        .collect())
}

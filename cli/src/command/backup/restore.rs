//! `ctl restore`: its first step needs no control plane (`daemon::restore`), and the two others need the restored one.

use std::io::Write as _;
use std::path::PathBuf;

use roadstead_client::proto::console::FinishRestoreRequest;
use roadstead_client::proto::console::backups_client::BackupsClient;
use tempfile::NamedTempFile;

use super::{KeyArgs, Opened};
use crate::command::{confirm, volume};
use crate::connection::Connection;
use crate::daemon::restore;
use crate::error::Error;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Shut down the old servers permanently first. A restore undoes every change made after the backup.

Set ROADSTEAD_BACKUP_PASSPHRASE, or pass --passphrase-file or --key-file.

Examples:
  ctl restore monday.backup --address 10.0.1.11
  ctl restore monday.backup --data-dir /var/lib/roadstead-dev --replace
  ctl restore monday.backup --volumes --only default/data")]
pub(crate) struct Restore {
    /// Backup file to restore.
    #[arg(required_unless_present = "finish")]
    file: Option<PathBuf>,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    target: restore::Target,
    /// End the grace period on a restored control plane now.
    ///
    /// Stops the tasks that `ctl status` lists as unknown.
    #[arg(long, conflicts_with_all = ["file", "address", "data_dir"])]
    finish: bool,
    /// Restore the backup's volumes to a running control plane.
    ///
    /// Replaces the files in each volume. Stop the services that use the volumes first.
    #[arg(long, conflicts_with_all = ["finish", "address", "data_dir"])]
    volumes: bool,
    /// Container instance to restore the volumes to (with --volumes).
    #[arg(long, requires = "volumes")]
    instance: Option<String>,
    /// Restore only this volume (with --volumes).
    ///
    /// Can be repeated.
    #[arg(long, requires = "volumes", value_name = "CLUSTER/NAME")]
    only: Vec<String>,
    /// Do not ask for confirmation (with --volumes).
    #[arg(long, requires = "volumes")]
    yes: bool,
}

impl Restore {
    fn open(&self) -> Result<Opened, Error> {
        Opened::new(&self.file.clone().unwrap_or_default(), &self.key)
    }
}

/// Carries out what needs no control plane; `None` for the rest.
pub(in crate::command) fn run_alone(args: &Restore) -> Option<Result<(), Error>> {
    (!args.finish && !args.volumes).then(|| restore::run(&args.open()?, &args.target))
}

pub(in crate::command) async fn run(connection: &Connection, args: Restore) -> Result<(), Error> {
    if args.finish {
        let finished = connection
            .call(async |to| {
                BackupsClient::new(to)
                    .finish_restore(FinishRestoreRequest {})
                    .await
            })
            .await?;
        return connection.show(&finished, |_| "the restore is finished".to_owned());
    }
    // All of them first: only the end of the file says that it is whole.
    let mut archives: Vec<(String, NamedTempFile)> = Vec::new();
    args.open()?.read(|file, key| {
        roadstead_store::backup::read(file, key, |name, data| {
            let volume = name.strip_prefix("volumes/");
            let is_wanted =
                |volume: &&str| args.only.is_empty() || args.only.iter().any(|one| one == volume);
            let Some(volume) = volume.filter(is_wanted) else {
                return Ok(());
            };
            if archives.last().is_none_or(|(last, _)| last != volume) {
                archives.push((volume.to_owned(), NamedTempFile::new()?));
            }
            archives
                .last_mut()
                .map_or(Ok(()), |(_, archive)| archive.write_all(data))
        })
    })?;
    let names = Vec::from_iter(archives.iter().map(|(name, _)| name.as_str()));
    if let Some(lacking) = args.only.iter().find(|one| !names.contains(&one.as_str())) {
        return Err(Error::Unfit(format!(
            "the backup has no volume {lacking}; list its volumes with `ctl backup verify`"
        )));
    }
    if archives.is_empty() {
        return Err(Error::Unfit(
            "the backup has no volumes; use `ctl backup --volumes` to include them".to_owned(),
        ));
    }
    eprintln!(
        "The files in these volumes will be replaced with those in the backup (use --only to select volumes):\n  {}",
        names.join("\n  ")
    );
    confirm::ask("Replace", args.yes)?;
    for (volume, archive) in archives {
        let (cluster, name) = volume.split_once('/').unwrap_or_default();
        let connection = connection.to_cluster(Some(cluster.to_owned()));
        let source = Box::new(archive.reopen().map_err(anyhow::Error::from)?);
        Box::pin(volume::restore::send(
            &connection,
            name.to_owned(),
            args.instance.clone(),
            source,
            "the backup".to_owned(),
        ))
        .await?;
    }
    Ok(())
}

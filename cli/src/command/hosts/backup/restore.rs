//! `ctl restore`. Restoring a control plane is offline work (`roadstead_roles::restore`); the other modes need a running one.

mod images;
mod selection;
mod spool;
mod volumes;

use std::path::PathBuf;

use roadstead_base::backup_file::Opened;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{FinishRestoreRequest, backups_rpc};
use roadstead_roles::restore;

use super::KeyArgs;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Before you restore a control plane, shut down the old servers permanently. The restore undoes every
change made after the backup. --volumes and --images restore only that data, into a running cluster.

If the original control plane still has a leader, the restore becomes a rehearsal, as with --rehearse.

Set ROADSTEAD_BACKUP_PASSPHRASE, or pass --passphrase-file or --key-file.

Examples:
  ctl restore monday.backup --address 10.0.1.11
  ctl restore monday.backup --address 10.0.9.9 --rehearse
  ctl restore monday.backup --data-dir /var/lib/roadstead-dev --replace
  ctl restore monday.backup --volumes --only default/data
  ctl restore monday.backup --volumes --only default/data --as staging/data
  ctl restore monday.backup --images --only shop/web:1")]
#[command(mut_arg("recipient", |arg| arg.hide(true)))]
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
    #[arg(long, conflicts_with_all = ["file", "address", "data_dir", "rehearse", "take_over"])]
    finish: bool,
    /// Restore the backup's volumes to a running control plane.
    ///
    /// Replaces the files in each volume. Stop the services that use the volumes first.
    #[arg(long, group = "part", conflicts_with_all = ["finish", "address", "data_dir", "rehearse", "take_over"])]
    volumes: bool,
    /// Restore the backup's images to the registry of a running control plane.
    #[arg(long, group = "part", conflicts_with_all = ["finish", "address", "data_dir", "replace", "rehearse", "take_over"])]
    images: bool,
    /// Container instance to restore the volumes to (with --volumes).
    #[arg(long, requires = "volumes", conflicts_with = "images")]
    instance: Option<String>,
    /// Restore only this volume, repository or image.
    ///
    /// With --volumes, use CLUSTER/NAME. With --images, use REPOSITORY, REPOSITORY:TAG or REPOSITORY@DIGEST.
    /// Can be repeated.
    #[arg(long, requires = "part", value_name = "NAME")]
    only: Vec<String>,
    /// Restore one volume under another name or into another cluster (with --volumes).
    #[arg(long = "as", requires = "volumes", value_name = "[CLUSTER/]NAME")]
    #[arg(conflicts_with_all = ["images", "finish", "address", "data_dir"])]
    new_name: Option<String>,
    /// Move tags that now point to other images (with --images).
    #[arg(long, requires = "images", conflicts_with_all = ["volumes", "finish", "address", "data_dir"])]
    overwrite_tags: bool,
    /// Do not ask for confirmation (with --volumes).
    #[arg(long, requires = "volumes")]
    yes: bool,
}

impl Restore {
    fn open(&self) -> Result<Opened, Error> {
        Opened::new(&self.file.clone().unwrap_or_default(), || {
            self.key.read_private()
        })
    }
}

/// Runs a restore that needs no control plane. Returns `None` otherwise.
pub(crate) fn run_alone(args: &Restore) -> Option<Result<(), Error>> {
    (!args.finish && !args.volumes && !args.images)
        .then(|| restore::run(&args.open()?, &args.target))
}

pub(in crate::command) async fn run(connection: &Connection, args: Restore) -> Result<(), Error> {
    if args.finish {
        let finished = connection
            .call(backups_rpc::FinishRestore, &FinishRestoreRequest {})
            .await?;
        return connection.show(&finished, |_| "the restore is finished".to_owned());
    }
    if args.images {
        Box::pin(images::run(connection, &args)).await
    } else {
        Box::pin(volumes::run(connection, &args)).await
    }
}

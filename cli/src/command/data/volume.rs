//! `ctl volume`

mod backup;
mod bucket;
mod configure;
mod copies;
mod delete;
pub(crate) mod drain;
mod free;
pub(crate) mod job;
mod relocate;
pub(crate) mod restore;
mod snapshot;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output;
use roadstead_client::proto::console::{
    ListVolumesRequest, ListVolumesResponse, VolumeProtection, VolumeRequest, console_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List shared volumes, with their hosts, their tasks and the age of their newest off-host snapshot.
    List,
    /// Take a snapshot of a volume while its tasks run.
    ///
    /// A manual snapshot is kept until you delete it.
    Snapshot(Name),
    /// List a volume's snapshots.
    Snapshots(Name),
    /// Show or change a volume's snapshot and failover settings.
    Configure(configure::Configure),
    /// Move a volume and its tasks to another host.
    Move(relocate::Move),
    /// Start a volume's tasks from a snapshot after its host is lost.
    Failover(relocate::Failover),
    /// Cancel a volume's running snapshot, move, restore or failover.
    ///
    /// The volume keeps its files and its host.
    Cancel(Name),
    /// Show or set the S3 bucket that stores new snapshots of all clusters.
    Bucket(bucket::Bucket),
    /// Print the locations and passwords with which restic reads a volume's snapshots.
    Repositories(Name),
    /// List the copies of volumes that hosts have on disk, with their size and age.
    ///
    /// A volume can have more than one copy after a failover, a snapshot restore, or a restore of the control plane.
    Copies,
    /// Make a volume use another of its copies, or recover a deleted volume.
    ///
    /// No task may be running with the volume. The previous copy is kept.
    Use {
        /// Name of the volume.
        #[arg(value_name = "VOLUME")]
        name: String,
        /// ID of the copy, from `ctl volume copies`.
        copy: String,
    },
    /// Back up a volume to a tar archive.
    Backup(backup::Backup),
    /// Replace a volume's files with a snapshot or a tar archive.
    Restore(restore::Restore),
    /// Delete a volume. Its files and snapshots can be recovered for 7 days.
    ///
    /// The volume must not be in use by any task. Its name is free at once. To recover it, run `ctl volume use`.
    #[command(
        after_help = "Examples:\n  ctl volume delete shop-data\n  ctl volume delete shop-data --purge"
    )]
    Delete {
        /// Name of the volume.
        #[arg(value_name = "VOLUME")]
        name: String,
        /// Delete only this unused copy, from `ctl volume copies`.
        #[arg(long, value_name = "ID")]
        copy: Option<String>,
        /// Delete only this snapshot, from `ctl volume snapshots`.
        #[arg(long, value_name = "ID", conflicts_with = "copy")]
        snapshot: Option<String>,
        /// Destroy the deleted volumes of this name now, to free their space. The current volume is never touched.
        #[arg(long, conflicts_with_all = ["copy", "snapshot"])]
        purge: bool,
        /// Do not ask for confirmation (with --purge).
        #[arg(short, long)]
        yes: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Name {
    /// Name of the volume.
    #[arg(value_name = "VOLUME")]
    name: String,
}

impl Name {
    fn request(&self, connection: &Connection) -> VolumeRequest {
        VolumeRequest {
            cluster: connection.cluster.clone(),
            name: Some(self.name.clone()),
        }
    }
}

pub(crate) async fn list(connection: &Connection) -> Result<ListVolumesResponse, Error> {
    let request = ListVolumesRequest {
        cluster: connection.cluster.clone(),
    };
    connection.call(console_rpc::ListVolumes, &request).await
}

/// Prints a volume's problem, or why it has no snapshots. JSON output already includes that.
fn warn(connection: &Connection, volume: &str, protection: Option<&VolumeProtection>) {
    if let Some(protection) = protection.filter(|protection| {
        protection.reason.is_some() && !matches!(connection.format, output::Format::Json)
    }) {
        let level = if ["down", "degraded"].contains(&protection.health()) {
            "warning"
        } else {
            "note"
        };
        eprintln!("{level}: volume {volume}: {}", protection.reason());
    }
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List => {
            let response = list(connection).await?;
            connection.show(&response, |response| {
                views::volume::volumes(&response.volumes)
            })?;
            for volume in &response.volumes {
                warn(connection, volume.name(), volume.protection.as_ref());
            }
            if connection.format == output::Format::Table {
                for deleted in &response.deleted_volumes {
                    eprintln!("note: {}", delete::describe(deleted));
                }
            }
            Ok(())
        }
        Command::Snapshot(volume) => snapshot::take(connection, &volume).await,
        Command::Snapshots(volume) => snapshot::list(connection, &volume).await,
        Command::Repositories(volume) => snapshot::repositories(connection, &volume).await,
        Command::Delete {
            name,
            snapshot: Some(id),
            ..
        } => snapshot::delete(connection, name, id).await,
        Command::Configure(settings) => configure::run(connection, settings).await,
        Command::Move(arguments) => relocate::move_volume(connection, arguments).await,
        Command::Failover(arguments) => relocate::fail_over(connection, arguments).await,
        Command::Cancel(volume) => job::cancel(connection, &volume).await,
        Command::Bucket(arguments) => bucket::run(connection, arguments).await,
        Command::Backup(backup) => backup::run(connection, backup).await,
        Command::Restore(restore) => restore::run(connection, restore).await,
        Command::Copies => copies::list(connection).await,
        Command::Use { name, copy } => copies::use_copy(connection, name, copy).await,
        Command::Delete {
            name,
            copy: Some(copy),
            ..
        } => copies::delete(connection, name, copy).await,
        Command::Delete {
            name,
            purge: true,
            yes,
            ..
        } => delete::purge(connection, &name, yes).await,
        Command::Delete { name, .. } => delete::run(connection, &name).await,
    }
}

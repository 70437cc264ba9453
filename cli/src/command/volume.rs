//! `ctl volume`

mod backup;
mod copies;
mod free;
pub(super) mod restore;

use clap::Subcommand;
use roadstead_client::proto::console::{ListVolumesRequest, RemoveVolumeRequest};

use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List shared volumes, with their hosts and the tasks that use them.
    List,
    /// List the copies of volumes that hosts have on disk, with their size and age.
    ///
    /// A volume can have more than one copy after you restore the control plane from a backup.
    Copies,
    /// Make a volume use another of its copies.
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
    /// Replace a volume's files with the contents of a tar archive.
    Restore(restore::Restore),
    /// Permanently delete a volume and all its files.
    ///
    /// The volume must not be in use by any task.
    #[command(after_help = "Examples:\n  ctl volume delete shop-data")]
    #[command(alias = "remove")]
    Delete {
        /// Name of the volume.
        #[arg(value_name = "VOLUME")]
        name: String,
        /// Delete only this unused copy, from `ctl volume copies`.
        #[arg(long, value_name = "ID")]
        copy: Option<String>,
    },
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List => {
            let request = ListVolumesRequest {
                cluster: connection.cluster.clone(),
            };
            let response = connection
                .console(async |mut console| console.list_volumes(request.clone()).await)
                .await?;
            connection.show(&response, |response| {
                output::volume::volumes(&response.volumes)
            })
        }
        Command::Backup(backup) => backup::run(connection, backup).await,
        Command::Restore(restore) => restore::run(connection, restore).await,
        Command::Copies => copies::list(connection).await,
        Command::Use { name, copy } => copies::use_copy(connection, name, copy).await,
        Command::Delete {
            name,
            copy: Some(copy),
        } => copies::delete(connection, name, copy).await,
        Command::Delete { name, copy: None } => {
            let request = RemoveVolumeRequest {
                cluster: connection.cluster.clone(),
                name: Some(name.clone()),
            };
            let response = connection
                .console(async |mut console| console.remove_volume(request.clone()).await)
                .await?;
            connection.show(&response, |_| {
                format!("volume {name} is deleted; its host will delete the files")
            })
        }
    }
}

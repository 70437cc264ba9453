//! `ctl volume`

mod backup;
mod free;
pub(super) mod restore;

use clap::Subcommand;
use roadstead_client::proto::console::{ListVolumesRequest, RemoveVolumeRequest};

use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the volumes that outlive their tasks, and the host of each.
    List,
    /// Write all files of a volume to a tar archive.
    Backup(backup::Backup),
    /// Give a volume the files of an archive, in place of those it has.
    Restore(restore::Restore),
    /// Remove a volume with all its files, for good.
    Remove {
        /// Name of the volume; no task may have it.
        #[arg(value_name = "VOLUME")]
        name: String,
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
        Command::Remove { name } => {
            let request = RemoveVolumeRequest {
                cluster: connection.cluster.clone(),
                name: Some(name.clone()),
            };
            let response = connection
                .console(async |mut console| console.remove_volume(request.clone()).await)
                .await?;
            connection.show(&response, |_| {
                format!("volume {name} is removed; its host deletes the files")
            })
        }
    }
}

//! `ctl server`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{RemoveMemberRequest, membership_rpc};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Permanently delete a server from the control plane.
    ///
    /// Use this command for a server that will not return. Its certificate is revoked, and its number is never reused.
    #[command(after_help = "Examples:\n  ctl server delete 3")]
    Delete {
        /// Number of the server, as shown by `ctl status`.
        #[arg(value_name = "SERVER")]
        id: i64,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let Command::Delete { id } = command;
    let request = RemoveMemberRequest { id: Some(id) };
    let response = connection
        .call(membership_rpc::RemoveMember, &request)
        .await?;
    connection.show(&response, |_| format!("server {id} is no longer a member"))
}

//! `ctl server`

use clap::Subcommand;
use roadstead_client::proto::console::{RemoveMemberRequest, membership_rpc};

use crate::connection::Connection;
use crate::error::Error;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Permanently delete a server from the control plane.
    ///
    /// Use this command for a server that will not return. Its certificate is revoked, and its number is never reused.
    #[command(after_help = "Examples:\n  ctl server delete 3")]
    #[command(alias = "remove")]
    Delete {
        /// Number of the server, as shown by `ctl status`.
        #[arg(value_name = "SERVER")]
        id: i64,
    },
    /// Recover the control plane after the permanent loss of its quorum.
    ///
    /// Makes this host's server the only member. The command lists what may be lost and asks for confirmation first.
    Recover(crate::daemon::recover::Args),
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let Command::Delete { id } = command else {
        unreachable!("a recovery needs no connection");
    };
    let request = RemoveMemberRequest { id: Some(id) };
    let response = connection
        .call(membership_rpc::RemoveMember, &request)
        .await?;
    connection.show(&response, |_| format!("server {id} is no longer a member"))
}

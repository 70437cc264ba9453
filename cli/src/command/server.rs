//! `ctl server`

use clap::Subcommand;
use roadstead_client::proto::console::RemoveMemberRequest;

use crate::connection::Connection;
use crate::error::Error;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Take a server that is gone for good out of the control plane; its certificate is revoked, and its number never used again.
    Remove {
        /// Its number, as `ctl status` shows it.
        #[arg(value_name = "SERVER")]
        id: i64,
    },
    /// Make this host's server the only member, when a majority is gone for good; says first what may be lost.
    Recover(crate::daemon::recover::Args),
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let Command::Remove { id } = command else {
        unreachable!("a recovery needs no connection");
    };
    let request = RemoveMemberRequest { id: Some(id) };
    let response = connection
        .membership(async |mut membership| membership.remove_member(request).await)
        .await?;
    connection.show(&response, |_| format!("server {id} is no member any more"))
}

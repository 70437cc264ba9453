//! `ctl authority`

use std::time::Duration;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    ReadmitRequest, RetireAuthorityRequest, RevokeRequest, RotateAuthorityRequest,
    RotateSealingKeyRequest, authority_rpc,
};

use crate::command::hosts::role_reports;
use crate::views;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
const AFTER_KEY_ROTATION: &str = "\
Temporary credentials and registry logins from before the rotation are invalid. Redeploy services that call this cluster's API with a task role.
Older backups and volume snapshots still open. Take a new backup now, because older ones cannot open new volume snapshots.";

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the current certificate authority and the revoked certificates.
    Describe,
    /// Revoke the certificate of an agent, load balancer or server.
    ///
    /// Closes its connections immediately. Revoking an agent also deregisters its container instance, so services replace its tasks.
    #[command(
        after_help = "Examples:\n  ctl authority revoke agent 0af1c2d3e4f5061728394a5b6c7d8e9f"
    )]
    Revoke {
        /// Role of the certificate's holder.
        #[arg(value_parser = ["agent", "load-balancer", "server"])]
        role: String,
        /// Full ID of the container instance or load balancer, or the server's number.
        id: String,
    },
    /// Temporarily allow hosts and users to renew expired certificates.
    ///
    /// Use this after a long shutdown. Revoked certificates stay revoked.
    #[command(after_help = "Examples:\n  ctl authority readmit --for 2h")]
    Readmit {
        /// How long to allow renewals, up to 7d, or 0 to stop allowing them.
        #[arg(long = "for", default_value = "1h", value_name = "DURATION")]
        time: String,
    },
    /// Create a new certificate authority.
    ///
    /// Connected hosts switch to it automatically. The old authority stays trusted until it expires or you run `ctl authority retire`.
    Rotate,
    /// Stop trusting the old certificate authority.
    ///
    /// Hosts and users that have not switched to the new authority must join again.
    Retire {
        /// Retire the authority even if some hosts have not switched.
        #[arg(long)]
        force: bool,
    },
    /// Replace the key that encrypts secrets, and re-encrypt all stored values.
    ///
    /// The servers finish the rotation even if you interrupt the command. If a rotation is running, the command waits for that one.
    ///
    /// Running tasks are not restarted, and older backups and volume snapshots still open. Temporary credentials, including those of task
    /// roles, and registry logins become invalid immediately.
    RotateSealingKey,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let described = match command {
        Command::Describe => connection.get(authority_rpc::DescribeAuthority).await,
        Command::Rotate => {
            connection
                .call(authority_rpc::RotateAuthority, &RotateAuthorityRequest {})
                .await
        }
        Command::RotateSealingKey => return rotate_sealing_key(connection).await,
        Command::Retire { force } => {
            if !force {
                check_all_have_moved(connection).await?;
            }
            connection
                .call(authority_rpc::RetireAuthority, &RetireAuthorityRequest {})
                .await
        }
        Command::Readmit { time } => {
            let request = ReadmitRequest {
                seconds: Some(config::duration("for", &time)?.as_secs()),
            };
            connection.call(authority_rpc::Readmit, &request).await
        }
        Command::Revoke { role, id } => {
            let request = RevokeRequest {
                role: Some(role),
                id: Some(id),
            };
            let revoked = connection.call(authority_rpc::Revoke, &request).await?;
            return connection.show(&revoked, |revoked| format!("revoked {}", revoked.holder()));
        }
    };
    connection.show(&described?, views::people::authority)
}

async fn rotate_sealing_key(connection: &Connection) -> Result<(), Error> {
    let mut authority = connection
        .call(authority_rpc::RotateSealingKey, &RotateSealingKeyRequest {})
        .await?;
    let mut shown = String::new();
    loop {
        let Some(rotation) = &authority.sealing_key_rotation else {
            return Err(Error::InvalidInput(
                "the rotation has ended because no server has the new key; restore a backup"
                    .to_owned(),
            ));
        };
        let status = views::people::key_rotation(rotation);
        if rotation.finished_at.is_some() {
            connection.show(rotation, |_| format!("sealing key {status}"))?;
            eprintln!("{AFTER_KEY_ROTATION}");
            return Ok(());
        }
        if status != shown {
            eprintln!("sealing key {status}");
            shown = status;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
        authority = connection.get(authority_rpc::DescribeAuthority).await?;
    }
}

async fn check_all_have_moved(connection: &Connection) -> Result<(), Error> {
    let mut roles = role_reports::all(connection).await?;
    roles.retain(|role| role.facts.is_none() || role.certificate_is_of_predecessor());
    if roles.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(roles.iter().map(role_reports::name)).join(", ");
    Err(Error::InvalidInput(format!(
        "these have not confirmed that they use the new certificate authority: {names}. Try again, or pass --force to lock them out"
    )))
}

//! `ctl authority`

use clap::Subcommand;
use roadstead_client::proto::console::authority_client::AuthorityClient;
use roadstead_client::proto::console::{
    DescribeAuthorityRequest, InspectHostsRequest, ReadmitRequest, RetireAuthorityRequest,
    RevokeRequest, RotateAuthorityRequest,
};

use super::hosts;
use crate::connection::Connection;
use crate::error::Error;
use crate::{config, output};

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
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let described = match command {
        Command::Describe => {
            connection
                .call(async |to| {
                    AuthorityClient::new(to)
                        .describe_authority(DescribeAuthorityRequest {})
                        .await
                })
                .await
        }
        Command::Rotate => {
            connection
                .call(async |to| {
                    AuthorityClient::new(to)
                        .rotate_authority(RotateAuthorityRequest {})
                        .await
                })
                .await
        }
        Command::Retire { force } => {
            if !force {
                check_all_have_moved(connection).await?;
            }
            connection
                .call(async |to| {
                    AuthorityClient::new(to)
                        .retire_authority(RetireAuthorityRequest {})
                        .await
                })
                .await
        }
        Command::Readmit { time } => {
            let request = ReadmitRequest {
                seconds: Some(config::duration("for", &time)?.as_secs()),
            };
            connection
                .call(async |to| AuthorityClient::new(to).readmit(request).await)
                .await
        }
        Command::Revoke { role, id } => {
            let request = RevokeRequest {
                role: Some(role),
                id: Some(id),
            };
            let revoked = connection
                .call(async |to| AuthorityClient::new(to).revoke(request.clone()).await)
                .await?;
            return connection.show(&revoked, |revoked| format!("revoked {}", revoked.holder()));
        }
    };
    connection.show(&described?, output::people::authority)
}

async fn check_all_have_moved(connection: &Connection) -> Result<(), Error> {
    let mut roles = hosts::inspect(connection, InspectHostsRequest::default()).await?;
    roles.retain(|role| role.facts.is_none() || role.certificate_is_of_predecessor());
    if roles.is_empty() {
        return Ok(());
    }
    let names = Vec::from_iter(roles.iter().map(hosts::name)).join(", ");
    Err(Error::Unfit(format!(
        "these have not confirmed that they use the new certificate authority: {names}. Try again, or pass --force to lock them out"
    )))
}

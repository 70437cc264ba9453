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
    /// Show the authority that signs, and who is revoked.
    Describe,
    /// End the certificate and the connections of a host's role at once; an agent's tasks are replaced elsewhere.
    Revoke {
        /// Its role.
        #[arg(value_parser = ["agent", "load-balancer", "server"])]
        role: String,
        /// The whole id of its container instance or load balancer, or a server's number.
        id: String,
    },
    /// Let hosts and people renew certificates that have expired, as after a year without power.
    Readmit {
        /// For how long, at most 7d; 0 ends it.
        #[arg(long = "for", default_value = "1h", value_name = "DURATION")]
        time: String,
    },
    /// Make a new authority sign; hosts move to it by themselves, and the old one stays trusted.
    Rotate,
    /// End the trust in the old authority; who has not moved to the new one must join again.
    Retire {
        /// Also while hosts have not moved.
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
            return connection.show(&revoked, |revoked| {
                format!("{} is revoked", revoked.holder())
            });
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
        "these are not known to have moved to the new authority: {names}. Try again, or lock them out with --force"
    )))
}

//! `ctl token`

use std::time::Duration;

use clap::Subcommand;
use roadstead_base::config::{self, ConfigError};
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    CreateJoinTokenRequest, DeleteJoinTokenRequest, membership_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a join token.
    ///
    /// The token is printed only once, with no other output, so you can pipe it or save it to a file.
    #[command(after_help = "\
Examples:
  ctl token create --role agent > token
  ctl token create --role agent --cluster prod > token
  ctl token create --role server --valid 10m > token")]
    Create {
        /// Role to join as: server, agent, load-balancer or operator.
        ///
        /// A server or operator token gives full access. To give a user limited access, use `ctl operator create`.
        /// An agent token joins only the cluster of --cluster, or `default`.
        #[arg(long)]
        role: String,
        /// How long the token is valid, up to 24h.
        #[arg(long, default_value = "1h", value_name = "DURATION")]
        valid: String,
    },
    /// List unexpired join tokens.
    List,
    /// Delete a join token.
    ///
    /// Certificates that were already issued with the token stay valid.
    Delete {
        /// ID of the token, as shown by `ctl token list`.
        #[arg(value_name = "TOKEN_ID")]
        id: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create { role, valid } => {
            if role != "agent" && connection.cluster.is_some() {
                eprintln!(
                    "warning: --cluster limits only agent tokens; this token is valid for the whole control plane"
                );
            }
            let request = CreateJoinTokenRequest {
                role: Some(role),
                cluster: connection.cluster.clone(),
                valid_seconds: Some(seconds(&valid)?),
            };
            let response = connection
                .call(membership_rpc::CreateJoinToken, &request)
                .await?;
            connection.show(&response, |response| {
                response.token.clone().unwrap_or_default()
            })
        }
        Command::List => {
            let response = connection.get(membership_rpc::ListJoinTokens).await?;
            connection.show(&response, |response| {
                views::token::tokens(&response.join_tokens)
            })
        }
        Command::Delete { id } => {
            let request = DeleteJoinTokenRequest {
                id: Some(id.clone()),
            };
            let response = connection
                .call(membership_rpc::DeleteJoinToken, &request)
                .await?;
            connection.show(&response, |_| format!("token {id} is deleted"))
        }
    }
}

fn seconds(text: &str) -> Result<i32, ConfigError> {
    let valid: Duration = config::duration("valid", text)?;
    i32::try_from(valid.as_secs()).map_err(|cause| config::invalid("valid", text, cause))
}

//! Creates a join token for one step of an installation, and deletes it afterwards.

use anyhow::Context as _;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::join::Token;
use roadstead_client::proto::console::{
    CreateJoinTokenRequest, DeleteJoinTokenRequest, membership_rpc,
};

use super::ssh::Ssh;

/// Long enough for the host to install packages before it joins.
const VALID_MINUTES: i32 = 30;

#[derive(Debug, Clone, Copy)]
pub(super) enum Issuer<'a> {
    /// The local socket of a host's server, for a user who is not logged in yet.
    Host(&'a Ssh),
    Api(&'a Connection),
}

impl Issuer<'_> {
    pub(super) async fn create(self, role: &str) -> Result<Token, Error> {
        let text = match self {
            Self::Host(ssh) => {
                let call = [
                    "create_token".to_owned(),
                    role.to_owned(),
                    format!("{VALID_MINUTES}m"),
                ];
                let tokens = ssh.query(&call, "token").await;
                tokens
                    .with_context(|| format!("cannot create a join token on {}", ssh.destination))?
                    .pop()
            }
            Self::Api(connection) => {
                let request = CreateJoinTokenRequest {
                    role: Some(role.to_owned()),
                    cluster: connection.cluster.clone(),
                    valid_seconds: Some(VALID_MINUTES * 60),
                };
                let response = connection
                    .call(membership_rpc::CreateJoinToken, &request)
                    .await?;
                response.token
            }
        };
        let token = text.and_then(|text| text.parse::<Token>().ok());
        Ok(token.context("the server returned no join token")?)
    }

    pub(super) async fn delete(self, token: &Token) {
        let deleted = match self {
            Self::Host(ssh) => {
                let call = ["delete_token".to_owned(), token.id.clone()];
                ssh.run(&call, &[], &mut |_| {}).await.is_ok()
            }
            Self::Api(connection) => {
                let request = DeleteJoinTokenRequest {
                    id: Some(token.id.clone()),
                };
                connection
                    .call(membership_rpc::DeleteJoinToken, &request)
                    .await
                    .is_ok()
            }
        };
        if !deleted {
            eprintln!(
                "warning: cannot delete join token {}; it expires within {VALID_MINUTES} minutes",
                token.id
            );
        }
    }
}

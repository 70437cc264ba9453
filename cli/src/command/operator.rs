//! `ctl operator`

use clap::Subcommand;
use roadstead_client::proto::console::operators_client::OperatorsClient;
use roadstead_client::proto::console::{
    DeleteOperatorRequest, DescribeLoginProviderRequest, ListOperatorsRequest,
    PutLoginProviderRequest, PutOperatorRequest,
};

use crate::connection::Connection;
use crate::error::Error;
use crate::{config, input, output};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Grant a user a role and print a join token.
    ///
    /// The user passes the token to `ctl join` on their own machine.
    #[command(after_help = "\
Examples:
  ctl operator create alice --role operator --cluster prod > token
  ctl operator create bob --role viewer --valid 8h > token")]
    #[command(alias = "add")]
    Create {
        #[command(flatten)]
        grant: Grant,
        /// How long the token is valid, up to 24h.
        #[arg(long, default_value = "1h", value_name = "DURATION")]
        valid: String,
    },
    /// Grant or remove a role without creating a join token.
    ///
    /// Use this command for users who have already joined, or who log in with `ctl login`.
    #[command(after_help = "\
Examples:
  ctl operator grant alice@example.com --role admin
  ctl operator grant alice --role none --cluster prod")]
    Grant(Grant),
    /// List users and their roles.
    List,
    /// Remove a user and revoke their access immediately.
    ///
    /// Ends the user's certificates, connections, console sessions and access keys. Tokens and access keys that the
    /// user created under other names stay valid.
    #[command(after_help = "Examples:\n  ctl operator delete alice")]
    #[command(alias = "remove")]
    Delete {
        /// Name of the user.
        ///
        /// For a user who joined with a token from `ctl token create`, use the name from `ctl join --name`.
        name: String,
    },
    /// Show or set the OpenID Connect provider for `ctl login`.
    ///
    /// Without flags, shows the current provider.
    #[command(after_help = "\
Examples:
  ctl operator provider
  ctl operator provider --issuer https://login.example.com --client-id roadstead")]
    Provider(Provider),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Grant {
    /// Name of the user; for `ctl login`, normally their email address.
    name: String,
    /// Role to grant: admin, operator or viewer, or `none` to remove the role.
    ///
    /// With --cluster, the role applies only in that cluster. Otherwise it is global, regardless of your current
    /// context.
    #[arg(long)]
    role: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Provider {
    /// Issuer URL of the provider, such as `https://accounts.google.com`.
    #[arg(long, value_name = "URL", requires = "client_id")]
    issuer: Option<String>,
    /// ID of a client at the provider that is allowed to use the device flow.
    #[arg(long, value_name = "ID", requires = "issuer")]
    client_id: Option<String>,
    /// File that contains the client secret, if any (`-` for standard input).
    #[arg(long, value_name = "FILE", requires = "issuer")]
    client_secret_file: Option<String>,
    /// Claim to use as the user name [default: email].
    #[arg(long, requires = "issuer")]
    claim: Option<String>,
    /// Disable `ctl login`.
    ///
    /// Users who are already logged in keep their access for up to 12 hours.
    #[arg(long, conflicts_with = "issuer")]
    off: bool,
}

/// The connection's cluster is that of the flag alone: the context's must not narrow a role unseen.
pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create { grant, valid } => {
            put(
                connection,
                grant,
                Some(config::whole_seconds("valid", &valid)?),
            )
            .await
        }
        Command::Grant(grant) => put(connection, grant, None).await,
        Command::List => {
            let listed = connection
                .call(async |to| {
                    OperatorsClient::new(to)
                        .list_operators(ListOperatorsRequest {})
                        .await
                })
                .await?;
            connection.show(&listed, |listed| {
                output::people::operators(&listed.operators)
            })
        }
        Command::Delete { name } => {
            let request = DeleteOperatorRequest {
                name: Some(name.clone()),
            };
            let removed = connection
                .call(async |to| {
                    OperatorsClient::new(to)
                        .delete_operator(request.clone())
                        .await
                })
                .await?;
            connection.show(&removed, |removed| {
                let who = if removed.had_user() {
                    format!("revoked the access of {name}")
                } else {
                    format!(
                        "{name} has no role; revoked the access of anyone who joined under that name"
                    )
                };
                format!("{who}; access keys deleted: {}", removed.access_keys())
            })
        }
        Command::Provider(provider) => name_provider(connection, provider).await,
    }
}

async fn put(
    connection: &Connection,
    grant: Grant,
    token_valid_seconds: Option<i32>,
) -> Result<(), Error> {
    let request = PutOperatorRequest {
        name: Some(grant.name),
        role: Some(grant.role),
        cluster: connection.cluster.clone(),
        token_valid_seconds,
    };
    let put = connection
        .call(async |to| OperatorsClient::new(to).put_operator(request.clone()).await)
        .await?;
    connection.show(&put, |put| {
        put.token
            .clone()
            .unwrap_or_else(|| output::people::operators(put.operator.as_slice()))
    })
}

async fn name_provider(connection: &Connection, provider: Provider) -> Result<(), Error> {
    let described = if provider.issuer.is_none() && !provider.off {
        connection
            .call(async |to| {
                OperatorsClient::new(to)
                    .describe_login_provider(DescribeLoginProviderRequest {})
                    .await
            })
            .await
    } else {
        let secret = provider
            .client_secret_file
            .as_deref()
            .map(input::read_text)
            .transpose()?;
        let request = PutLoginProviderRequest {
            issuer: provider.issuer,
            client_id: provider.client_id,
            client_secret: secret.map(|text| text.trim().to_owned()),
            claim: provider.claim,
        };
        connection
            .call(async |to| {
                OperatorsClient::new(to)
                    .put_login_provider(request.clone())
                    .await
            })
            .await
    };
    connection.show(&described?, output::people::provider)
}

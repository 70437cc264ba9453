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
    /// Give a person a role, and print a token with which they run `ctl join`.
    Add {
        #[command(flatten)]
        grant: Grant,
        /// How long the token can be used, at most a day.
        #[arg(long, default_value = "1h", value_name = "DURATION")]
        valid: String,
    },
    /// Give a person a role without a token: one more, or one for `ctl login`.
    Grant(Grant),
    /// List the people who have a role.
    List,
    /// End a person's certificates, connections, console sessions and access keys at once.
    Remove {
        /// Their name; for who has joined with all rights, that of `ctl join --name`.
        name: String,
    },
    /// Show or name the provider of OpenID Connect at which `ctl login` asks who somebody is.
    Provider(Provider),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Grant {
    /// Their name; for `ctl login`, their email address.
    name: String,
    /// admin, operator or viewer; none takes it away. With --cluster it holds in that cluster alone.
    #[arg(long)]
    role: String,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Provider {
    /// Its URL, such as `https://accounts.google.com`.
    #[arg(long, value_name = "URL", requires = "client_id")]
    issuer: Option<String>,
    /// A client there that may use the device flow.
    #[arg(long, value_name = "ID", requires = "issuer")]
    client_id: Option<String>,
    /// File with the client's secret, where it has one; `-` is standard input.
    #[arg(long, value_name = "FILE", requires = "issuer")]
    client_secret_file: Option<String>,
    /// The claim that is a person's name here [default: email].
    #[arg(long, requires = "issuer")]
    claim: Option<String>,
    /// End logins; who is logged in stays so for 12 hours at most.
    #[arg(long, conflicts_with = "issuer")]
    off: bool,
}

/// The connection's cluster is that of the flag alone: the context's must not narrow a role unseen.
pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Add { grant, valid } => {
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
        Command::Remove { name } => {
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
                    format!("{name} is out")
                } else {
                    format!(
                        "nobody named {name} has a role; whoever has joined under that name is out"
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

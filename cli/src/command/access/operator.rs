//! `ctl operator`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::{config, input};
use roadstead_client::proto::console::{
    DeleteOperatorRequest, PutLoginProviderRequest, PutOperatorRequest, TakeOverRequest,
    operators_rpc,
};
use roadstead_core::state::document::user::shell_word;

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Grant a user a role and print a join token.
    ///
    /// The user passes the token to `ctl join` on their own machine.
    #[command(after_help = "\
Examples:
  ctl operator create alice --role operator --cluster prod > token
  ctl operator create bob --role viewer --valid 8h > token")]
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
  ctl operator grant alice --role none --cluster prod
  ctl operator grant --group platform --role operator")]
    Grant {
        #[command(flatten)]
        grant: Grant,
        /// Treat NAME as a group of the OpenID Connect provider.
        ///
        /// Members of the group get the role when they run `ctl login`.
        #[arg(long)]
        group: bool,
    },
    /// List users, groups and their roles.
    List,
    /// Remove a user and revoke their access immediately.
    ///
    /// Ends the user's certificates, connections, console sessions and access keys. Tokens and access keys that the
    /// user created under other names stay valid.
    ///
    /// The user's schedules, rules and other automations stop until you run `ctl operator take-over`.
    #[command(after_help = "Examples:\n  ctl operator delete alice")]
    Delete {
        /// Name of the user.
        ///
        /// For a user who joined with a token from `ctl token create`, use the name from `ctl join --name`.
        name: String,
    },
    /// Give a user's schedules, rules and other automations a new author.
    ///
    /// An automation runs with its author's permissions. Review it first: it runs with the new author's from now on.
    #[command(after_help = "\
Examples:
  ctl operator take-over alice --dry-run
  ctl operator take-over alice --to bob
  ctl operator take-over role/ci --only prod/nightly
  ctl operator take-over --unowned --to bob")]
    TakeOver(TakeOver),
    /// Show or set the OpenID Connect provider for `ctl login`.
    ///
    /// Without flags, shows the current provider.
    #[command(after_help = "\
Examples:
  ctl operator provider
  ctl operator provider --issuer https://login.example.com --client-id roadstead --flow browser")]
    Provider(Provider),
}

#[derive(Debug, clap::Args)]
#[group(skip)]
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
pub(crate) struct TakeOver {
    /// The current author: a user, or `role/NAME` for temporary credentials.
    #[arg(required_unless_present = "unowned")]
    name: Option<String>,
    /// Select the automations without an author, which versions before 0.4.0 stored.
    #[arg(long, conflicts_with = "name")]
    unowned: bool,
    /// The new author [default: you].
    #[arg(long, value_name = "USER")]
    to: Option<String>,
    /// Select only the automations whose name contains this text.
    #[arg(long, value_name = "TEXT")]
    only: Option<String>,
    /// List the automations, and change nothing.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct Provider {
    /// Issuer URL of the provider, such as `https://accounts.google.com`.
    #[arg(long, value_name = "URL", requires = "client_id")]
    issuer: Option<String>,
    /// ID of the client that you have registered at the provider.
    #[arg(long, value_name = "ID", requires = "issuer")]
    client_id: Option<String>,
    /// File that contains the client secret, if any (`-` for standard input).
    #[arg(long, value_name = "FILE", requires = "issuer")]
    client_secret_file: Option<String>,
    /// Claim to use as the user name [default: email].
    #[arg(long, requires = "issuer")]
    claim: Option<String>,
    /// Claim that lists a user's groups [default: groups].
    #[arg(long, value_name = "CLAIM", requires = "issuer")]
    groups_claim: Option<String>,
    /// Scope to request in addition to openid, email and profile (repeatable).
    #[arg(long, requires = "issuer")]
    scope: Vec<String>,
    /// Default flow of `ctl login` [default: device, or browser if the provider rejects that].
    ///
    /// The browser flow needs the redirect URI `http://localhost:7482/callback` at the provider.
    #[arg(long, requires = "issuer", value_parser = ["browser", "device"])]
    flow: Option<String>,
    /// Disable `ctl login`, and remove the roles of all groups.
    ///
    /// Users who are already logged in keep their own roles for up to 12 hours.
    #[arg(long, conflicts_with = "issuer")]
    off: bool,
}

/// The connection's cluster comes only from `--cluster`, so that the context's cluster cannot silently narrow a role.
pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create { grant, valid } => {
            let request = PutOperatorRequest {
                token_valid_seconds: Some(config::whole_seconds("valid", &valid)?),
                ..grant_request(connection, grant)
            };
            put(connection, request).await
        }
        Command::Grant { grant, group } => {
            let mut request = grant_request(connection, grant);
            if group {
                request.group = request.name.take();
            }
            put(connection, request).await
        }
        Command::List => {
            let listed = connection.get(operators_rpc::ListOperators).await?;
            connection.show(&listed, |listed| {
                views::people::operators(&listed.operators)
            })
        }
        Command::Delete { name } => {
            let request = DeleteOperatorRequest {
                name: Some(name.clone()),
            };
            let removed = connection
                .call(operators_rpc::DeleteOperator, &request)
                .await?;
            connection.show(&removed, |removed| {
                let who = if removed.had_user() {
                    format!("revoked the access of {name}")
                } else {
                    format!(
                        "{name} has no role; revoked the access of anyone who joined under that name"
                    )
                };
                let mut lines = vec![format!("{who}; access keys deleted: {}", removed.access_keys())];
                for (automations, heading) in [
                    (&removed.stopped, "these automations have stopped:"),
                    (&removed.continuing, "these automations keep running with full access:"),
                ] {
                    lines.extend(automations.first().map(|_| heading.to_owned()));
                    lines.extend(automations.iter().map(|automation| format!("  {}", automation.name())));
                }
                if lines.len() > 1 {
                    lines.push(format!("hint: to give them a new author, run `ctl operator take-over {} --to USER`", shell_word(&name)));
                }
                lines.join("\n")
            })
        }
        Command::TakeOver(args) => take_over(connection, args).await,
        Command::Provider(provider) => name_provider(connection, provider).await,
    }
}

async fn take_over(connection: &Connection, args: TakeOver) -> Result<(), Error> {
    if connection.cluster.is_some() {
        let message = "--cluster does not select automations; use --only CLUSTER/";
        return Err(Error::InvalidInput(message.to_owned()));
    }
    let request = TakeOverRequest {
        name: args.name,
        to: args.to,
        only: args.only,
        dry_run: Some(args.dry_run),
    };
    let response = connection.call(operators_rpc::TakeOver, &request).await?;
    connection.show(&response, |response| {
        views::people::automations(&response.automations)
    })
}

fn grant_request(connection: &Connection, grant: Grant) -> PutOperatorRequest {
    PutOperatorRequest {
        name: Some(grant.name),
        role: Some(grant.role),
        cluster: connection.cluster.clone(),
        ..PutOperatorRequest::default()
    }
}

async fn put(connection: &Connection, request: PutOperatorRequest) -> Result<(), Error> {
    let put = connection
        .call(operators_rpc::PutOperator, &request)
        .await?;
    connection.show(&put, |put| {
        put.token
            .clone()
            .unwrap_or_else(|| views::people::operators(put.operator.as_slice()))
    })
}

async fn name_provider(connection: &Connection, provider: Provider) -> Result<(), Error> {
    let described = if provider.issuer.is_none() && !provider.off {
        connection.get(operators_rpc::DescribeLoginProvider).await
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
            groups_claim: provider.groups_claim,
            scopes: provider.scope,
            flow: provider.flow,
        };
        connection
            .call(operators_rpc::PutLoginProvider, &request)
            .await
    };
    connection.show(&described?, views::people::provider)
}

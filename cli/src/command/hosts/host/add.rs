//! `ctl host add`

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::Endpoint;
use roadstead_client::proto::console::console_rpc;

use super::facts::Authorities;
use super::install::Installer;
use super::tokens::Issuer;
use super::{Options, Role, Target, binary, requirements, show, survey};
use crate::command::hosts::{cluster, role_reports};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
    /// Roles to install, separated by commas.
    #[arg(
        long = "role",
        value_name = "ROLE",
        value_enum,
        value_delimiter = ',',
        default_value = "agent"
    )]
    roles: Vec<Role>,
}

pub(super) async fn run(args: &Args, connection: &Connection) -> Result<(), Error> {
    let options = &args.options;
    let mut binaries = binary::load(&options.binaries)?;
    let target = Box::pin(describe_target(connection)).await?;
    let mut hosts = Box::pin(survey::inspect(options)).await?;
    for host in &mut hosts {
        host.roles.extend(&args.roles);
    }
    binary::download_missing(&mut binaries, &hosts, &target.version).await?;
    let mut problems = requirements::check(&hosts, &target, &binaries);
    problems.extend(survey::check_network(&hosts, &target).await);
    survey::reject(&problems)?;
    if options.dry_run {
        return show(&hosts, connection.format, super::DRY_RUN_PASSED);
    }
    // A user who may not create tokens must find out before any host changes.
    let issuer = Issuer::Api(connection);
    let token = issuer.create(Role::Agent.name()).await?;
    issuer.delete(&token).await;

    let installer = Installer {
        target: &target,
        binaries: &binaries,
        issuer,
        timeout_seconds: options.timeout,
        account: None,
    };
    installer.run(&hosts, &mut None).await?;
    show(
        &hosts,
        connection.format,
        "All roles have joined and are healthy.",
    )
}

async fn describe_target(connection: &Connection) -> Result<Target, Error> {
    let status = connection.get(console_rpc::DescribeControlPlane).await?;
    // A server that is down must not prevent you from adding its replacement.
    let healthy = status
        .members
        .iter()
        .filter(|member| member.voter() && member.trouble.is_none());
    let endpoints = healthy.filter_map(|member| member.endpoint().parse::<Endpoint>().ok());
    let servers = Vec::from_iter(endpoints.filter(|endpoint| endpoint.host().is_some()));
    let authority = status.aws.and_then(|aws| aws.authority);
    let Some(authority) = authority.filter(|_| !servers.is_empty()) else {
        return Err(Error::InvalidInput(
            "this control plane has no server that other hosts can reach; create one with `ctl cluster bootstrap`".to_owned(),
        ));
    };
    let roles = role_reports::all(connection).await?;
    let version = roles
        .into_iter()
        .filter(|role| role.role() == "server")
        .find_map(|role| role.facts?.version);
    Ok(Target {
        servers,
        authorities: Authorities::from_pem(&authority),
        version: version.ok_or_else(|| {
            Error::NotReady("no server reported its version; try again".to_owned())
        })?,
        cluster: cluster_name(connection).await?,
    })
}

/// Returns the name of the selected cluster, which may have been given as an ARN.
async fn cluster_name(connection: &Connection) -> Result<Option<String>, Error> {
    let Some(selected) = &connection.cluster else {
        return Ok(None);
    };
    let response = cluster::describe(connection, vec![selected.clone()]).await?;
    match response
        .clusters
        .into_iter()
        .find(|cluster| cluster.status() == "ACTIVE")
    {
        Some(cluster) => Ok(cluster.cluster_name),
        None => Err(Error::InvalidInput(format!(
            "cluster {selected} does not exist; create it with `ctl cluster create`"
        ))),
    }
}

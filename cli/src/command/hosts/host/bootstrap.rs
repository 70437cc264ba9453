//! `ctl cluster bootstrap`

use roadstead_base::backup_file::RecoveryKey;
use roadstead_base::config::AccountFlag;
use roadstead_base::context::{self, ContextFile, Environment, Globals};
use roadstead_base::error::Error;

use super::install::Installer;
use super::login::Login;
use super::tokens::Issuer;
use super::{Host, Options, Role, Target, binary, requirements, show, survey};

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    options: Options,
    /// Number of hosts that run a server, counted from the first [default: 3, or 1 with fewer hosts].
    #[arg(long, value_name = "COUNT")]
    servers: Option<usize>,
    /// Host that runs a load balancer [default: the server hosts].
    ///
    /// Can be repeated.
    #[arg(long = "load-balancer", value_name = "HOST")]
    load_balancers: Vec<String>,
    /// Your user name in the new cluster, as used in the audit log.
    #[arg(long, default_value = "operator", value_parser = user_name)]
    name: String,
    /// Do not log this machine in to the new cluster.
    #[arg(long, conflicts_with = "name")]
    no_login: bool,
    #[command(flatten)]
    account: AccountFlag,
}

/// The server applies the same rule, but only after the installation.
fn user_name(text: &str) -> Result<String, String> {
    let allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
    if (1..=63).contains(&text.len()) && text.bytes().all(allowed) {
        return Ok(text.to_owned());
    }
    Err("expected 1 to 63 lower-case letters, digits or hyphens".to_owned())
}

fn server_count(requested: Option<usize>, hosts: usize) -> Result<usize, Error> {
    let count = requested.unwrap_or(if hosts < 3 { 1 } else { 3 });
    if count > hosts || ![1, 3, 5, 7].contains(&count) {
        return Err(Error::InvalidInput(format!(
            "--servers must be 1, 3, 5 or 7, and at most the number of hosts ({hosts})"
        )));
    }
    Ok(count)
}

pub(crate) async fn run(
    args: &Args,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    if globals.region.is_some() || context::given(globals, environment) != ContextFile::default() {
        return Err(Error::InvalidInput(
            "this command creates a new control plane; omit --endpoint, --cluster and --region, and unset ROADSTEAD_ENDPOINT and ROADSTEAD_CLUSTER".to_owned(),
        ));
    }
    let account = args.account.twelve_digits()?;
    let options = &args.options;
    let servers = server_count(args.servers, options.hosts.len())?;
    let mut binaries = binary::load(&options.binaries)?;
    let hosts = Box::pin(plan(args, servers)).await?;
    let first = &hosts[0];
    let target = Target {
        servers: hosts[..servers].iter().map(Host::endpoint).collect(),
        // A cluster that does not exist yet has no authority, so no host matches it.
        authorities: first
            .facts
            .joined
            .get(&Role::Server)
            .cloned()
            .unwrap_or_default(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        cluster: None,
    };
    let login = (!args.no_login)
        .then(|| Login::new(&hosts[..servers], environment))
        .transpose()?;

    binary::download_missing(&mut binaries, &hosts, &target.version).await?;
    let mut problems = requirements::check(&hosts, &target, &binaries);
    problems.extend(survey::check_network(&hosts, &target).await);
    if let Some(login) = &login {
        problems.extend(login.check(&target).await?);
    }
    survey::reject(&problems)?;
    if options.dry_run {
        return show(&hosts, globals.output, super::DRY_RUN_PASSED);
    }

    let issuer = Issuer::Host(&first.ssh);
    let installer = Installer {
        target: &target,
        binaries: &binaries,
        issuer,
        timeout_seconds: options.timeout,
        account,
    };
    let mut recovery_key = None;
    let installed = installer.run(&hosts, &mut recovery_key).await;
    match recovery_key {
        Some(key) => eprintln!("{}\n", RecoveryKey::notice(&key)),
        None if installed.is_ok() => eprintln!(
            "The cluster existed already. If you do not have its recovery key, `ctl backup key` creates a new one.\n"
        ),
        None => {}
    }
    installed?;

    let Some(login) = login else {
        return show(
            &hosts,
            globals.output,
            "The cluster is ready. Run `ctl status` as root on a server host.",
        );
    };
    Box::pin(login.run(issuer, &args.name)).await.inspect_err(|_| {
        eprintln!("The cluster is ready, but the login failed. Fix the cause, then run the same command again.");
    })?;
    let summary = format!(
        "The cluster is ready, and you are logged in as {}. Run `ctl doctor` to check it.",
        args.name
    );
    show(&hosts, globals.output, &summary)
}

/// Inspects the hosts, and assigns their roles.
async fn plan(args: &Args, servers: usize) -> Result<Vec<Host>, Error> {
    let named = args
        .load_balancers
        .iter()
        .map(|name| args.options.position("--load-balancer", name));
    let mut load_balancers = named.collect::<Result<Vec<_>, _>>()?;
    if load_balancers.is_empty() {
        load_balancers.extend(0..servers);
    }
    let mut hosts = survey::inspect(&args.options).await?;
    for (index, host) in hosts.iter_mut().enumerate() {
        host.is_first = index == 0;
        host.roles.insert(Role::Agent);
        host.roles.extend((index < servers).then_some(Role::Server));
        host.roles.extend(
            load_balancers
                .contains(&index)
                .then_some(Role::LoadBalancer),
        );
    }
    Ok(hosts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_number_of_servers_is_odd_and_fits_the_hosts() {
        assert_eq!(
            [1, 2, 3, 9].map(|hosts| server_count(None, hosts).unwrap()),
            [1, 1, 3, 3]
        );
        assert_eq!(server_count(Some(5), 6).unwrap(), 5);
        for invalid in [0, 2, 5] {
            assert!(server_count(Some(invalid), 4).is_err());
        }
    }
}

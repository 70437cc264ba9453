//! `ctl host add` and `ctl cluster bootstrap`: install hosts over SSH.
//!
//! survey → requirements → install → login
//!
//! No progress is stored. Every run reads the state of the hosts, so the same command continues after a failure.

mod add;
pub(crate) mod binary;
pub(crate) mod bootstrap;
mod facts;
mod install;
mod login;
mod requirements;
mod ssh;
mod survey;
mod tokens;

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::PathBuf;

use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::Columns;
use roadstead_base::output::{self, Format};
use roadstead_client::Endpoint;
use serde_json::json;

use self::facts::{Authorities, Facts};
use self::ssh::Ssh;

const DRY_RUN_PASSED: &str = "All requirements are met. No host was changed.";

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Install Roadstead on hosts over SSH, and join them to the cluster.
    ///
    /// Checks all hosts before it changes any. If a step fails, run the same command again to continue.
    #[command(after_help = "\
Examples:
  ctl host add admin@10.0.0.21 admin@10.0.0.22
  ctl host add admin@10.0.0.14 --role server,agent
  ctl host add admin@10.0.0.31 --binary arm64/bin/ctl --cluster staging")]
    Add(add::Args),
    /// Drain, update and reboot hosts, one at a time.
    Patch(super::patch::Args),
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Add(args) => Box::pin(add::run(&args, connection)).await,
        Command::Patch(args) => Box::pin(super::patch::run(args, connection)).await,
    }
}

#[derive(Debug, clap::Args)]
struct Options {
    /// SSH destinations, such as admin@10.0.0.11 or a name from your SSH configuration.
    ///
    /// The user must be root, or be allowed to run sudo without a password.
    #[arg(required = true, num_args = 1..=100, value_name = "HOST", value_parser = ssh::destination)]
    hosts: Vec<String>,
    /// IPv4 address at which other hosts reach HOST [default: the address at which it accepts your SSH connection].
    ///
    /// Can be repeated.
    #[arg(long = "address", value_name = "HOST=ADDRESS", value_parser = host_address)]
    addresses: Vec<(String, Ipv4Addr)>,
    /// Static binary to install on new hosts of its CPU architecture [default: this binary, or a verified download].
    ///
    /// Can be repeated. A host that has the package or already runs a role keeps its binary.
    #[arg(long = "binary", value_name = "FILE")]
    binaries: Vec<PathBuf>,
    /// SSH configuration file to use instead of ~/.ssh/config.
    #[arg(long, value_name = "FILE")]
    ssh_config: Option<PathBuf>,
    /// How long to wait for each role to become healthy.
    #[arg(long, default_value = "2m", value_name = "DURATION", value_parser = positive_seconds)]
    timeout: i32,
    /// Check the requirements and show the plan, without changing any host.
    #[arg(long)]
    dry_run: bool,
}

impl Options {
    /// Finds the host that a flag names, with or without its user.
    fn position(&self, flag: &str, name: &str) -> Result<usize, Error> {
        let position = self
            .hosts
            .iter()
            .position(|host| host == name || host.rsplit('@').next() == Some(name));
        position.ok_or_else(|| {
            Error::InvalidInput(format!(
                "{flag} names {name}, which is not one of the hosts: {}",
                self.hosts.join(", ")
            ))
        })
    }
}

fn host_address(text: &str) -> Result<(String, Ipv4Addr), String> {
    let parsed = text
        .split_once('=')
        .and_then(|(host, address)| Some((host.to_owned(), address.parse().ok()?)));
    parsed.ok_or_else(|| "expected a host and an IPv4 address, such as web-1=10.0.0.11".to_owned())
}

fn positive_seconds(text: &str) -> Result<i32, String> {
    match config::seconds(text)? {
        seconds @ 1..=3000 => Ok(seconds),
        _ => Err("expected a duration from 1s to 50m".to_owned()),
    }
}

/// In the order of installation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
enum Role {
    Server,
    Agent,
    LoadBalancer,
}

impl Role {
    fn name(self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Agent => "agent",
            Self::LoadBalancer => "load-balancer",
        }
    }

    /// The name in `provision.sh`.
    fn script_name(self) -> &'static str {
        match self {
            Self::Server | Self::Agent => self.name(),
            Self::LoadBalancer => "lb",
        }
    }
}

/// The control plane that the hosts join.
#[derive(Debug)]
struct Target {
    /// Never empty. Hosts join through the first.
    servers: Vec<Endpoint>,
    authorities: Authorities,
    version: String,
    /// The cluster for new agents, if the user selected one.
    cluster: Option<String>,
}

#[derive(Debug)]
struct Host {
    ssh: Ssh,
    facts: Facts,
    address: Ipv4Addr,
    roles: BTreeSet<Role>,
    /// Its server creates the control plane.
    is_first: bool,
}

impl Host {
    /// Returns the endpoint that its server has, or will have.
    fn endpoint(&self) -> Endpoint {
        self.facts.server_endpoint.clone().unwrap_or_else(|| {
            format!("https://{}", self.address)
                .parse()
                .expect("an IPv4 address is a valid host")
        })
    }

    fn new_roles(&self) -> impl Iterator<Item = Role> {
        self.roles
            .iter()
            .copied()
            .filter(|role| !self.facts.joined.contains_key(role))
    }

    fn message(&self, text: &str) -> String {
        format!("{}: {text}", self.ssh.destination)
    }
}

fn show(hosts: &[Host], format: Format, summary: &str) -> Result<(), Error> {
    let roles = |host: &Host| Vec::from_iter(host.roles.iter().copied().map(Role::name));
    match format {
        Format::Json => {
            let hosts = hosts.iter().map(|host| json!({"host": host.ssh.destination, "address": host.address, "roles": roles(host)}));
            output::write_json(&json!({"hosts": Vec::from_iter(hosts)}))
        }
        Format::Table => {
            let table = Columns::new(hosts)
                .column("HOST", |host| host.ssh.destination.clone())
                .column("ADDRESS", |host| host.address.to_string())
                .column("ROLES", |host| roles(host).join(", "))
                .render();
            output::write_line(&format!("{table}\n\n{summary}"))
        }
    }
}

//! The client commands, one file per resource: flags → request → answer → view.
//!
//! A command holds no rule: what may be done is decided by the control plane, and its refusal is
//! shown as it comes.

mod access_key;
mod action;
mod alarm;
pub(crate) mod apply;
mod audit;
mod authority;
mod aws;
pub(crate) mod backup;
pub(crate) mod certificate;
pub(crate) mod cluster;
mod condition;
pub(crate) mod confirm;
mod console;
pub(crate) mod context;
mod cost;
mod cp;
mod daemon;
mod dns;
mod doctor;
mod drill;
pub(crate) mod environment_file;
mod exec;
mod hosts;
pub(crate) mod instance;
pub(crate) mod join;
pub(crate) mod limits;
mod listener;
pub(crate) mod load_balancer;
mod log_group;
pub(crate) mod logs;
mod metrics;
mod name;
mod network;
mod operator;
pub(crate) mod parameter;
mod placement;
mod plan;
mod port_forward;
mod protocol;
mod registry;
mod repository;
pub(crate) mod rule;
mod scaling;
pub(crate) mod scan;
mod schedule;
pub(crate) mod secret;
pub(crate) mod server;
pub(crate) mod service;
mod short_id;
mod status;
mod target;
pub(crate) mod target_group;
pub(crate) mod task;
pub(crate) mod task_definition;
pub(crate) mod token;
mod top;
mod upgrade;
mod volume;
mod why;
mod words;

use std::path::Path;

use clap::{CommandFactory as _, Subcommand};
use clap_complete::Shell;
use roadstead_client::proto::ecs::Failure;
use serde::Serialize;

use crate::args::{Cli, Globals};
use crate::connection::Connection;
use crate::context::Environment;
use crate::error::Error;
use crate::{logging, runtime};

/// The commands that ask the control plane.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Have task definitions, services and what leads to them be as a file says.
    Apply(apply::Apply),
    /// Say what an update, a drain or the loss of a host would do, and change nothing.
    #[command(subcommand)]
    Plan(plan::Command),
    /// Print a link that logs a browser in to the console.
    Console(console::Console),
    /// Create, list, describe and delete clusters.
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Log in to the cluster's registry, and set its storage, caches and advisories.
    #[command(subcommand)]
    Registry(registry::Command),
    /// Create, list and delete the repositories of the registry, and see who uses their images.
    #[command(subcommand)]
    Repository(repository::Command),
    /// Typed as `ctl image scan`.
    #[command(skip)]
    Scan(scan::Scan),
    /// Register, list, describe and deregister task definitions.
    #[command(subcommand)]
    TaskDefinition(task_definition::Command),
    /// Create, update, roll back and describe services.
    #[command(subcommand)]
    Service(service::Command),
    /// Run, stop and describe tasks, and read their logs.
    #[command(subcommand)]
    Task(task::Command),
    /// Have services grow and shrink with their load, or at certain times.
    #[command(subcommand)]
    Scaling(scaling::Command),
    /// Watch a metric, and call a URL or roll a deployment back when it passes a threshold.
    #[command(subcommand)]
    Alarm(alarm::Command),
    /// Run tasks at certain times.
    #[command(subcommand)]
    Schedule(schedule::Command),
    /// Print what all containers of a service, a log group or a family have written, by time.
    Logs(logs::Logs),
    /// Tell how a task, a service or a container instance came to be as it is.
    Why(why::Why),
    /// Print what was decided and done in the cluster, and by whom.
    Events(why::Events),
    /// Run a command in a container, or a shell.
    Exec(exec::Exec),
    /// Copy files between this host and a container.
    Cp(cp::Cp),
    /// Reach ports of a container from this host, also those that are not published.
    PortForward(port_forward::PortForward),
    /// Show what tasks and hosts use of CPU, memory, network and disk.
    #[command(subcommand)]
    Top(top::Command),
    /// Show the history of what services and hosts use, and of their requests.
    #[command(subcommand)]
    Metrics(metrics::Command),
    /// Show what each service costs a month, and what could be saved.
    Cost(cost::Cost),
    /// List log groups, and say how long their logs are kept.
    #[command(subcommand)]
    LogGroup(log_group::Command),
    /// List, back up, restore and remove the volumes that outlive their tasks.
    #[command(subcommand)]
    Volume(volume::Command),
    /// Keep passwords and keys for containers, encrypted: set, list, describe and delete secrets.
    #[command(subcommand)]
    Secret(secret::Command),
    /// Keep settings for containers, encrypted too: set, list and delete parameters.
    #[command(subcommand)]
    Parameter(parameter::Command),
    /// Keep the files with variables that task definitions have in S3.
    #[command(subcommand)]
    EnvironmentFile(environment_file::Command),
    /// Create, list and delete the access keys of AWS's tools.
    #[command(subcommand)]
    AccessKey(access_key::Command),
    /// Use the AWS CLI, Terraform and the SDKs with this control plane.
    #[command(subcommand)]
    Aws(aws::Command),
    /// List, drain and deregister container instances.
    #[command(subcommand)]
    Instance(instance::Command),
    /// Show how hosts reach each other's tasks, and choose routes, VXLAN or WireGuard.
    #[command(subcommand)]
    Network(network::Command),
    /// Create, update, list and delete managed daemons: one task on each host, first to start and last to stop.
    #[command(subcommand)]
    Daemon(daemon::Command),
    /// Create, list and delete load balancers.
    #[command(subcommand)]
    LoadBalancer(load_balancer::Command),
    /// Request, import, list and delete the certificates of listeners.
    #[command(subcommand)]
    Certificate(certificate::Command),
    /// Keep the zones for which load balancers answer as name servers.
    #[command(subcommand)]
    Dns(dns::Command),
    /// Create, modify, list and delete listeners.
    #[command(subcommand)]
    Listener(listener::Command),
    /// Create, modify, list and delete the rules of listeners.
    #[command(subcommand)]
    Rule(rule::Command),
    /// Create, modify, list and delete target groups, and see the health of their targets.
    #[command(subcommand)]
    TargetGroup(target_group::Command),
    /// Create, list and delete the tokens with which hosts and people join.
    #[command(subcommand)]
    Token(token::Command),
    /// Give people roles, take them away, and name the provider at which they log in.
    #[command(subcommand)]
    Operator(operator::Command),
    /// Print who has changed what, when, from where, and what came of it.
    Audit(audit::Audit),
    /// Revoke a host, readmit expired certificates, and rotate the certificate authority.
    #[command(subcommand)]
    Authority(authority::Command),
    /// Write an encrypted backup of the running control plane; verify one, or schedule them.
    Backup(backup::Backup),
    /// Make a server, or `ctl dev`, out of a backup.
    Restore(backup::restore::Restore),
    /// Give every server, load balancer and agent a new program, one after the other; go back if one is not well with it.
    Upgrade(upgrade::Upgrade),
    /// Check clocks, disks, ports, MTU, certificates, firewall and kernel of all hosts, and say what to do.
    Doctor,
    /// Kill a task, an agent, the leader and a host's network, and prove that the cluster survives it.
    Drill(drill::Drill),
    /// Take servers out of the control plane, or recover from the loss of its majority.
    #[command(subcommand)]
    Server(server::Command),
    /// Show how the control plane itself is doing.
    Status,
}

/// Finds the control plane and carries out one command.
///
/// # Errors
/// Fails as the command does.
pub(crate) fn run(
    command: Command,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    if let Command::Apply(apply) = &command
        && apply.has_regions()
    {
        return runtime::block_on(Box::pin(apply::regions::run(apply, globals, environment)));
    }
    let alone = match &command {
        Command::Backup(backup) => backup::run_alone(backup, globals.output),
        Command::Restore(restore) => backup::restore::run_alone(restore),
        Command::Server(server::Command::Recover(args)) => Some(crate::daemon::recover::run(args)),
        _ => None,
    };
    if let Some(outcome) = alone {
        return outcome;
    }
    let context = crate::context::find(globals, environment)?;
    let mut connection = Connection::new(context, globals.output);
    if let Command::Operator(_) = &command {
        connection.cluster.clone_from(&globals.cluster);
    }
    // Who retires an authority must have left it.
    let retires = matches!(
        command,
        Command::Authority(authority::Command::Retire { .. })
    );
    runtime::block_on(async {
        Box::pin(join::renew(&connection, environment, retires)).await;
        dispatch(command, &connection).await
    })
}

async fn dispatch(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Apply(apply) => Box::pin(apply::run(connection, apply)).await,
        Command::Console(console) => Box::pin(console::run(connection, console)).await,
        Command::Cluster(command) => Box::pin(cluster::run(command, connection)).await,
        Command::Registry(command) => Box::pin(registry::run(command, connection)).await,
        Command::Repository(command) => Box::pin(repository::run(command, connection)).await,
        Command::Scan(scan) => Box::pin(scan::run(connection, scan)).await,
        Command::TaskDefinition(command) => {
            Box::pin(task_definition::run(command, connection)).await
        }
        Command::Service(command) => Box::pin(service::run(command, connection)).await,
        Command::Task(command) => Box::pin(task::run(command, connection)).await,
        Command::Scaling(command) => Box::pin(scaling::run(command, connection)).await,
        Command::Alarm(command) => Box::pin(alarm::run(command, connection)).await,
        Command::Schedule(command) => Box::pin(schedule::run(command, connection)).await,
        Command::Logs(logs) => Box::pin(logs::run(connection, logs)).await,
        Command::Why(why) => Box::pin(why::why(connection, why)).await,
        Command::Events(events) => Box::pin(why::events(connection, events)).await,
        Command::Exec(exec) => Box::pin(exec::run(connection, exec)).await,
        Command::Cp(cp) => Box::pin(cp::run(connection, cp)).await,
        Command::PortForward(forward) => Box::pin(port_forward::run(connection, forward)).await,
        Command::Top(command) => Box::pin(top::run(command, connection)).await,
        Command::Metrics(command) => Box::pin(metrics::run(command, connection)).await,
        Command::Cost(cost) => Box::pin(cost::run(connection, cost)).await,
        Command::LogGroup(command) => Box::pin(log_group::run(command, connection)).await,
        Command::Volume(command) => Box::pin(volume::run(command, connection)).await,
        Command::Secret(command) => Box::pin(secret::run(command, connection)).await,
        Command::Parameter(command) => Box::pin(parameter::run(command, connection)).await,
        Command::EnvironmentFile(command) => {
            Box::pin(environment_file::run(command, connection)).await
        }
        Command::AccessKey(command) => Box::pin(access_key::run(command, connection)).await,
        Command::Aws(command) => Box::pin(aws::run(&command, connection)).await,
        Command::Instance(command) => Box::pin(instance::run(command, connection)).await,
        Command::Network(command) => Box::pin(network::run(command, connection)).await,
        Command::Daemon(command) => Box::pin(daemon::run(command, connection)).await,
        Command::Plan(command) => Box::pin(plan::run(command, connection)).await,
        Command::LoadBalancer(command) => Box::pin(load_balancer::run(command, connection)).await,
        Command::Certificate(command) => Box::pin(certificate::run(command, connection)).await,
        Command::Dns(command) => Box::pin(dns::run(command, connection)).await,
        Command::Listener(command) => Box::pin(listener::run(command, connection)).await,
        Command::Rule(command) => Box::pin(rule::run(command, connection)).await,
        Command::TargetGroup(command) => Box::pin(target_group::run(command, connection)).await,
        Command::Token(command) => Box::pin(token::run(command, connection)).await,
        Command::Server(command) => Box::pin(server::run(command, connection)).await,
        Command::Operator(command) => Box::pin(operator::run(command, connection)).await,
        Command::Audit(audit) => Box::pin(audit::run(connection, audit)).await,
        Command::Authority(command) => Box::pin(authority::run(command, connection)).await,
        Command::Backup(backup) => Box::pin(backup::run(connection, backup)).await,
        Command::Restore(restore) => Box::pin(backup::restore::run(connection, restore)).await,
        Command::Upgrade(upgrade) => Box::pin(upgrade::run(connection, upgrade)).await,
        Command::Doctor => Box::pin(doctor::run(connection)).await,
        Command::Drill(drill) => Box::pin(drill::run(connection, drill)).await,
        Command::Status => Box::pin(status::run(connection)).await,
    }
}

/// Prints the completions of a shell.
///
/// # Errors
/// Fails when standard output is closed.
pub(crate) fn completions(shell: Shell) -> Result<(), Error> {
    // Into memory first: the generator panics when its output fails, such as into a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "ctl", &mut script);
    crate::output::write_line(&String::from_utf8_lossy(&script))
}

/// Writes a manual page for each command.
///
/// # Errors
/// Fails when a file cannot be written.
pub(crate) fn man_pages(directory: &Path) -> Result<(), Error> {
    clap_mangen::generate_to(Cli::command(), directory).map_err(|error| {
        let context = format!("cannot write manual pages to {}", directory.display());
        Error::Daemon(anyhow::Error::from(error).context(context))
    })
}

/// Shows an answer that lists failures beside what was found, and fails when there are any.
///
/// An answer of nothing but failures is not shown: an error is no output.
fn show_found<T: Serialize>(
    connection: &Connection,
    response: &T,
    (found, failures): (usize, &[Failure]),
    table: impl FnOnce(&T) -> String,
) -> Result<(), Error> {
    if found > 0 || failures.is_empty() {
        connection.show(response, table)?;
    }
    if failures.is_empty() {
        Ok(())
    } else {
        Err(Error::Failures(failures.to_vec()))
    }
}

//! The client commands, with one folder for each group of `ctl --help`: flags → request → response → view.
//!
//! Commands contain no business rules. The control plane validates each request, and its errors are shown unchanged.

pub(crate) mod access;
pub(crate) mod data;
pub(crate) mod deploy;
pub(crate) mod hosts;
pub(crate) mod inspect;
pub(crate) mod lookup;
pub(crate) mod monitor;
pub(crate) mod route;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::context::Globals;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::Failure;
use serde::Serialize;

use self::access::{access_key, audit, authority, aws, operator, token};
use self::data::{environment_file, parameter, registry, repository, scan, secret, volume};
use self::deploy::{apply, plan, service, stack, task, task_definition};
use self::hosts::{backup, cluster, doctor, drill, host, instance, server, setting, upgrade};
use self::inspect::{console, cp, exec, logs, port_forward, status, top, why};
use self::monitor::{
    alarm, cost, daemon, log_destination, log_group, metrics, notify, scaling, schedule,
};
use self::route::{certificate, dns, listener, load_balancer, network, rule, target_group};

/// The commands that call the control plane.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Make the cluster match a project file or Compose file.
    ///
    /// Shows each field that will change, applies only those changes, and waits for the deployments to finish.
    #[command(after_help = "\
Examples:
  ctl apply shop.yaml
  ctl apply compose.yaml --dry-run
  ctl apply shop.yaml --prune --yes
  ctl apply shop.yaml --regions eu-west-1,us-east-1 --bake 5m")]
    Apply(apply::Apply),
    /// Build and deploy the project in this folder, and print its URL.
    ///
    /// The folder needs a Compose file, a project file named roadstead.yaml, or a Dockerfile.
    #[command(after_help = "\
Examples:
  ctl up
  ctl up worker
  ctl up --host shop.example --secret DB_PASSWORD
  ctl up --environment staging
  ctl up --preview pr-7 --expires 3d")]
    Up(apply::up::Up),
    /// Show a project's services, jobs and URLs.
    #[command(after_help = "Examples:\n  ctl ps\n  ctl ps --environment staging\n  ctl ps --all")]
    Ps(apply::inspect::Ps),
    /// List or change a project's variables and secrets.
    #[command(
        after_help = "Examples:\n  ctl env\n  ctl env set LOG_LEVEL=debug --environment staging\n  ctl env set --secret STRIPE_KEY"
    )]
    Env(apply::variables::Env),
    /// List a project's releases, with their commits and outcomes.
    #[command(after_help = "Examples:\n  ctl releases\n  ctl releases --environment staging")]
    Releases(apply::target::Selection),
    /// Return a project to an earlier release.
    ///
    /// Restores its images, settings and variables. It runs no job, and leaves data as it is.
    #[command(
        after_help = "Examples:\n  ctl rollback\n  ctl rollback 12 --environment staging\n  ctl rollback --restore-secrets"
    )]
    Rollback(apply::rollback::Rollback),
    /// Deploy another environment's images to production, without a build.
    ///
    /// The files come from this checkout, which must have the commit of those images. Variables, secrets and data are not copied.
    #[command(
        after_help = "Examples:\n  ctl promote staging\n  ctl promote testing --environment staging"
    )]
    Promote(apply::promote::Promote),
    /// Run a command once in a new task of a service.
    ///
    /// Streams the task's log, and exits with its exit code. For an interactive shell, use `ctl exec -it`.
    #[command(
        after_help = "Examples:\n  ctl run web rake db:seed\n  ctl run --environment staging report"
    )]
    Run(apply::services::Run),
    /// Replace the tasks of a project's services.
    #[command(after_help = "Examples:\n  ctl restart\n  ctl restart worker --environment staging")]
    Restart(apply::services::Restart),
    /// Change the number of tasks of a project's services.
    #[command(after_help = "Examples:\n  ctl scale web=3 worker=0")]
    Scale(apply::services::Scale),
    /// Delete a project, and keep its volumes.
    #[command(
        after_help = "Examples:\n  ctl down\n  ctl down --preview pr-7\n  ctl down --project shop --volumes --yes"
    )]
    Down(apply::down::Down),
    /// Inspect Compose files, or add a database, cache or bucket to them.
    #[command(subcommand)]
    Compose(apply::compose::Command),
    /// Preview a service update, a drain or the loss of a host.
    ///
    /// Runs the scheduler on a copy of the cluster's state, or checks a Terraform plan. Changes nothing.
    #[command(subcommand)]
    Plan(plan::Command),
    /// Print a login link for the web console.
    ///
    /// The link works once, and expires after 10 minutes.
    #[command(after_help = "\
Examples:
  ctl console
  ctl console --user alice")]
    Console(console::Console),
    /// Bind the resources that a CloudFormation stack leaves in AWS.
    #[command(subcommand)]
    Stack(stack::Command),
    /// Manage clusters.
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Show or change the settings of the whole control plane.
    #[command(subcommand)]
    Setting(setting::Command),
    /// Log in to the cluster's image registry, and configure it.
    #[command(subcommand)]
    Registry(registry::Command),
    /// Manage the registry's repositories and images.
    #[command(subcommand)]
    Repository(repository::Command),
    /// Typed as `ctl image scan`.
    #[command(skip)]
    Scan(scan::Scan),
    /// Manage task definitions.
    #[command(subcommand)]
    TaskDefinition(task_definition::Command),
    /// Manage services and their deployments.
    #[command(subcommand)]
    Service(service::Command),
    /// Run, stop and inspect tasks.
    #[command(subcommand)]
    Task(task::Command),
    /// Scale services automatically, by load or on a schedule.
    #[command(subcommand)]
    Scaling(scaling::Command),
    /// Manage metric alarms.
    ///
    /// When a metric crosses a threshold, an alarm can call a webhook or roll back a deployment.
    #[command(subcommand)]
    Alarm(alarm::Command),
    /// Run tasks on a schedule.
    #[command(subcommand)]
    Schedule(schedule::Command),
    /// Show or search the logs of services, log groups and tasks.
    ///
    /// Merges the logs of all matching containers in time order.
    #[command(after_help = "\
Examples:
  ctl logs web --follow
  ctl logs web --since 10m --filter error
  ctl logs /ecs/web -n 100
  ctl logs web worker --field level=error --field 'ms>500' -C 3
  ctl logs --project shop --since 1d --regex 'time.?out' --histogram
  ctl logs web --query 'stats count(*), pct(ms, 95) by path'")]
    Logs(logs::Logs),
    /// Explain the state of a task, service or container instance.
    ///
    /// Shows the current state, followed by the actions that led to it.
    #[command(after_help = "\
Examples:
  ctl why web
  ctl why f6d11e82
  ctl why instance/web-1")]
    Why(why::Why),
    /// Show recent changes and scheduling decisions in the cluster.
    ///
    /// Reads the action log, which records each change and its author.
    #[command(after_help = "\
Examples:
  ctl events --follow
  ctl events web --since 2h")]
    Events(why::Events),
    /// Run a command in a running container.
    Exec(exec::Exec),
    /// Copy files to or from a container.
    Cp(cp::Cp),
    /// Forward local ports to a container.
    PortForward(port_forward::PortForward),
    /// Show the live resource usage of tasks and hosts.
    #[command(subcommand)]
    Top(top::Command),
    /// Show past resource usage and request metrics.
    #[command(subcommand)]
    Metrics(metrics::Command),
    /// Show each service's monthly cost and possible savings.
    ///
    /// Divides the price of the cluster's hosts among its services. Set the prices first with `ctl cost set-price`.
    #[command(after_help = "\
Examples:
  ctl cost set-price 40
  ctl cost --since 14d
  ctl cost apply web")]
    Cost(cost::Cost),
    /// List log groups, and set their retention and archive.
    #[command(subcommand)]
    LogGroup(log_group::Command),
    /// Forward container logs by OTLP or syslog.
    #[command(subcommand)]
    LogDestination(log_destination::Command),
    /// Send problems to Slack, mail, PagerDuty or a webhook.
    #[command(subcommand)]
    Notify(notify::Command),
    /// Manage volumes that outlive their tasks.
    #[command(subcommand)]
    Volume(volume::Command),
    /// Manage encrypted secrets for containers.
    #[command(subcommand)]
    Secret(secret::Command),
    /// Manage encrypted configuration parameters for containers.
    #[command(subcommand)]
    Parameter(parameter::Command),
    /// Manage the environment files that task definitions refer to.
    ///
    /// Task definitions name these files by S3 ARN, as in ECS, but the control plane stores them.
    #[command(subcommand)]
    EnvironmentFile(environment_file::Command),
    /// Manage access keys for the AWS CLI, Terraform and SDKs.
    #[command(subcommand)]
    AccessKey(access_key::Command),
    /// Configure the AWS CLI, Terraform and SDKs for this control plane.
    #[command(subcommand)]
    Aws(aws::Command),
    /// Add hosts over SSH, and patch their operating system.
    #[command(subcommand)]
    Host(host::Command),
    /// Manage container instances (hosts that run tasks).
    #[command(subcommand)]
    Instance(instance::Command),
    /// Inspect and configure the task network.
    ///
    /// Hosts carry traffic between tasks over direct routes, VXLAN or WireGuard.
    #[command(subcommand)]
    Network(network::Command),
    /// Manage daemons, which run one task on each host.
    ///
    /// A managed daemon starts before a host's other tasks, and stops after them.
    #[command(subcommand)]
    Daemon(daemon::Command),
    /// Parsed as part of `args::LoadBalancer`.
    #[command(skip)]
    LoadBalancer(load_balancer::Command),
    /// Manage TLS certificates for listeners.
    #[command(subcommand)]
    Certificate(certificate::Command),
    /// Manage the DNS zones that load balancers serve.
    #[command(subcommand)]
    Dns(dns::Command),
    /// Manage load balancer listeners.
    #[command(subcommand)]
    Listener(listener::Command),
    /// Manage the routing rules of listeners.
    #[command(subcommand)]
    Rule(rule::Command),
    /// Manage target groups, and check the health of their targets.
    #[command(subcommand)]
    TargetGroup(target_group::Command),
    /// Manage join tokens for hosts and users.
    #[command(subcommand)]
    Token(token::Command),
    /// Manage users, their roles and OpenID Connect login.
    #[command(subcommand)]
    Operator(operator::Command),
    /// Show the audit log.
    ///
    /// Each event lists the time, user, source address, action, resources and outcome.
    #[command(after_help = "\
Examples:
  ctl audit --since 1h --who alice
  ctl audit --action UpdateService --resource web")]
    Audit(audit::Audit),
    /// Manage the control plane's certificate authority.
    #[command(subcommand)]
    Authority(authority::Command),
    /// Create, verify or schedule encrypted control plane backups.
    Backup(backup::Backup),
    /// Restore a server or `ctl dev` from a backup.
    #[cfg(feature = "roles")]
    Restore(backup::restore::Restore),
    /// Upgrade all servers, load balancers and agents to a new binary.
    ///
    /// Upgrades one role at a time, and rolls back if a role is unhealthy with the new binary.
    Upgrade(upgrade::Upgrade),
    /// Check all hosts for problems, and suggest fixes.
    ///
    /// Checks roles, versions, clocks, disks, ports, MTU, certificates, firewalls, kernels and backups.
    ///
    /// Exits with code 1 if it finds a problem, and with 0 if it finds only warnings.
    #[command(after_help = "\
Examples:
  ctl doctor
  ctl doctor -o json")]
    Doctor(doctor::Args),
    /// Inject real faults, and check that the cluster recovers.
    Drill(drill::Drill),
    /// Parsed as part of `args::Server`.
    #[command(skip)]
    Server(server::Command),
    /// Show the health of the control plane.
    #[command(after_help = "\
Examples:
  ctl status
  ctl status --region eu-west-1")]
    Status,
}

pub(crate) async fn dispatch(
    command: Command,
    connection: &Connection,
    globals: &Globals,
) -> Result<(), Error> {
    match command {
        Command::Apply(apply) => Box::pin(apply::run(connection, apply)).await,
        Command::Up(up) => Box::pin(apply::up::run(connection, up)).await,
        Command::Ps(ps) => Box::pin(apply::inspect::ps(connection, ps)).await,
        Command::Env(env) => Box::pin(apply::variables::run(connection, env)).await,
        Command::Releases(selection) => {
            Box::pin(apply::inspect::list_releases(connection, selection)).await
        }
        Command::Rollback(rollback) => Box::pin(apply::rollback::run(connection, rollback)).await,
        Command::Promote(promote) => Box::pin(apply::promote::run(connection, promote)).await,
        Command::Run(run) => Box::pin(apply::services::run(connection, run)).await,
        Command::Restart(restart) => Box::pin(apply::services::restart(connection, restart)).await,
        Command::Scale(scale) => Box::pin(apply::services::scale(connection, scale)).await,
        Command::Down(down) => Box::pin(apply::down::run(connection, down)).await,
        Command::Compose(command) => apply::compose::run(&command),
        Command::Console(console) => Box::pin(console::run(connection, console)).await,
        Command::Stack(command) => Box::pin(stack::run(command, connection)).await,
        Command::Setting(command) => Box::pin(setting::run(command, connection)).await,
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
        Command::LogDestination(command) => {
            Box::pin(log_destination::run(command, connection)).await
        }
        Command::Notify(command) => Box::pin(notify::run(command, connection)).await,
        Command::LogGroup(command) => Box::pin(log_group::run(command, connection)).await,
        Command::Volume(command) => Box::pin(volume::run(command, connection)).await,
        Command::Secret(command) => Box::pin(secret::run(command, connection)).await,
        Command::Parameter(command) => Box::pin(parameter::run(command, connection)).await,
        Command::EnvironmentFile(command) => {
            Box::pin(environment_file::run(command, connection)).await
        }
        Command::AccessKey(command) => Box::pin(access_key::run(command, connection)).await,
        Command::Aws(command) => Box::pin(aws::run(&command, connection)).await,
        Command::Host(command) => Box::pin(host::run(command, connection)).await,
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
        #[cfg(feature = "roles")]
        Command::Restore(restore) => Box::pin(backup::restore::run(connection, restore)).await,
        Command::Upgrade(upgrade) => Box::pin(upgrade::run(connection, upgrade)).await,
        Command::Doctor(args) => Box::pin(doctor::run(connection, args)).await,
        Command::Drill(drill) => Box::pin(drill::run(connection, drill, globals)).await,
        Command::Status => Box::pin(status::run(connection)).await,
    }
}

/// Prints a response that may contain partial failures, and returns an error if it does.
///
/// Nothing is printed if the response contains only failures.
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

//! `ctl`: one binary that asks the control plane (`command`) and that runs each role (`daemon`).
//!
//! args → context → connection → command → output      a client command, from the line to the answer
//! args → daemon                                        a role, from the line to the running process
//! demo                                                 the rollout that a package shows
//! rollout                                              how `service update` follows a deployment
//! stream                                               what `exec`, `cp` and `port-forward` have in common
//! top                                                  what `load-balancer top` makes of the load balancers' counters
//! spelling                                             suggestions for misspelt names
//! error                                                what is said, and the exit code, when it fails

#![warn(clippy::print_stdout)]

// Comes first, because its `eprint!` and `eprintln!` apply only to the modules after it.
#[macro_use]
mod output;

mod args;
#[cfg(target_env = "gnu")]
mod c_heap;
mod command;
mod config;
mod connection;
mod context;
mod daemon;
mod demo;
mod error;
mod input;
mod join;
mod logging;
mod rollout;
mod runtime;
mod spelling;
mod stream;
mod top;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use crate::args::{Cli, Command, Globals, Image, LoadBalancer, Server};
use crate::context::Environment;
use crate::error::Error;

/// docs/design/0016 tells why.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    // For each container: nothing heavier than the logger itself may come before it.
    let line: Vec<OsString> = std::env::args_os().collect();
    if roadstead_agent::is_oci_runtime(&line) {
        return finish(daemon::oci_runtime(&line));
    }
    if let [_, command, directory] = line.as_slice()
        && command == "container-logger"
    {
        return finish(daemon::container_logger(Path::new(directory)));
    }
    // In the container, where nothing of the machine's is.
    if let [_, init, separator, command @ ..] = line.as_slice()
        && init == "container-init"
        && separator == "--"
    {
        return daemon::container_init(command);
    }
    #[cfg(target_env = "gnu")]
    c_heap::share_between_threads();
    finish(run(args::parse(&line)))
}

fn run(cli: Cli) -> Result<(), Error> {
    let Cli { globals, command } = cli;
    let environment = match &globals.region {
        Some(_) if !takes_region(&command) => {
            let why = "this command takes no --region; a new control plane is named by `region` in its servers' configuration";
            return Err(Error::Unfit(why.to_owned()));
        }
        // The flag names the AWS region of the source.
        Some(_) if matches!(command, Command::Import(_)) => Environment::read(),
        Some(region) => Environment::read().in_region(region),
        None => Environment::read(),
    };
    match command {
        Command::Client(command) => command::run(*command, &globals, &environment),
        Command::Import(command) => command::import::run(&command, &globals, &environment),
        Command::Dev(args) => daemon::dev::run(args),
        Command::Server(command) => server(command, &globals, &environment),
        Command::Controlplane(role) => server(role.or_run(Server::Run), &globals, &environment),
        Command::Agent(role) => daemon::agent::run(
            role.or_run(daemon::agent::Command::Run),
            &globals,
            &environment,
        ),
        Command::LoadBalancer(command) => load_balancer(command, &globals, &environment),
        Command::Lb(role) => {
            let command = role.or_run(|args| LoadBalancer::Node(daemon::lb::Command::Run(args)));
            load_balancer(command, &globals, &environment)
        }
        Command::Image(Image::Scan(scan)) => {
            command::run(command::Command::Scan(scan), &globals, &environment)
        }
        Command::Image(Image::OfHost(command)) => daemon::image::run(command, globals.output),
        Command::ContainerLogger { directory } => daemon::container_logger(&directory),
        Command::Completions { shell } => command::completions(shell),
        Command::ManPages { directory } => command::man_pages(&directory),
        Command::Demo(args) => demo::run(&args),
        Command::Context(command) => command::context::run(&command, &globals, &environment),
        Command::Login(args) => command::join::login(&args, &environment),
        Command::Format => output::write_line(&roadstead_server::FORMAT.to_string()),
        Command::Join(args) => command::join::run(&args, &environment),
    }
}

fn server(command: Server, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    match command {
        Server::Run(args) => daemon::controlplane::run(*args),
        Server::SetUp(command) => daemon::controlplane::set_up(&command),
        Server::Client(command) => {
            command::run(command::Command::Server(command), globals, environment)
        }
    }
}

fn load_balancer(
    command: LoadBalancer,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    match command {
        LoadBalancer::Client(command) => command::run(
            command::Command::LoadBalancer(command),
            globals,
            environment,
        ),
        LoadBalancer::Node(command) => daemon::lb::run(command, globals, environment),
    }
}

/// A control plane cannot be renamed, so the flag must not seem to name one where it does not.
fn takes_region(command: &Command) -> bool {
    match command {
        Command::Controlplane(role) => !matches!(role.subcommand(), Some(Server::SetUp(_))),
        other => !matches!(
            other,
            Command::Dev(_)
                | Command::Server(Server::SetUp(_))
                | Command::Agent(_)
                | Command::Image(Image::OfHost(_))
        ),
    }
}

/// The edge: the error's chain is printed here, once.
fn finish(outcome: Result<(), Error>) -> ExitCode {
    match outcome {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            if let Some(report) = error.report() {
                eprintln!("{report}");
            }
            ExitCode::from(error.exit_code())
        }
    }
}

//! `ctl`: the command line and the client commands. With the `roles` feature, which is the default, the same binary also runs the
//! server, the agent and the load balancer.
//!
//! Each module imports only from the rows below its own. `tests/layers` checks the code against this map:
//!
//! ```text
//! client           connects to the control plane, and runs one command
//! args             the tree of commands, its help, and hints for mistakes
//! command          one folder for each group of `ctl --help`: flags to requests
//! rollout          follows a deployment
//! views  stream    responses as text; the streams of `exec`, `cp`, `port-forward` and task logs
//! c_heap           tunes the C library's allocator
//! ```

#![warn(clippy::print_stdout, clippy::print_stderr)]

// Replaces `eprint!` and `eprintln!` with macros that escape control characters.
#[macro_use]
extern crate roadstead_base;

mod args;
#[cfg(target_env = "gnu")]
mod c_heap;
mod client;
mod command;
#[cfg(test)]
mod fake_server;
mod rollout;
mod stream;
mod views;

use std::ffi::OsString;
use std::process::ExitCode;

use roadstead_base::context::{Environment, Globals};
use roadstead_base::error::Error;

use crate::args::{Cli, Command, Image, LoadBalancer, Server};
use crate::command::route::top;

#[cfg(feature = "roles")]
use roadstead_roles as roles;

/// Returns unused memory to the system, which glibc does not. See design note 0016.
#[cfg(target_os = "linux")]
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let line: Vec<OsString> = std::env::args_os().collect();
    #[cfg(feature = "roles")]
    if let Some(code) = container_helper(&line) {
        return code;
    }
    #[cfg(target_env = "gnu")]
    c_heap::share_between_threads();
    finish(run(args::parse(&line)))
}

/// Runs a process that the agent starts for each container. These skip the parser of the command line, which is slow to build.
#[cfg(feature = "roles")]
fn container_helper(line: &[OsString]) -> Option<ExitCode> {
    Some(match line {
        _ if roles::is_oci_runtime(line) => finish(roles::oci_runtime(line)),
        [_, command, directory] if command == "container-logger" => {
            finish(roles::container_logger(directory.as_ref()))
        }
        [_, init, separator, command @ ..] if init == "container-init" && separator == "--" => {
            roles::container_init(command)
        }
        _ => return None,
    })
}

fn run(cli: Cli) -> Result<(), Error> {
    let Cli { globals, command } = cli;
    let environment = match &globals.region {
        #[cfg(feature = "roles")]
        Some(_) if !takes_region(&command) => {
            let why = "this command takes no --region; a new control plane is named by `region` in its servers' configuration";
            return Err(Error::InvalidInput(why.to_owned()));
        }
        // The flag names the AWS region of the source.
        Some(_) if matches!(command, Command::Import(_)) => Environment::read(),
        Some(region) => Environment::read().in_region(region),
        None => Environment::read(),
    };
    match command {
        Command::Client(command) => client::run(*command, &globals, &environment),
        Command::Import(command) => command::deploy::import::run(&command, &globals, &environment),
        #[cfg(feature = "roles")]
        Command::Dev(args) => roles::dev::run(args),
        Command::Server(command) => server(command, &globals, &environment),
        #[cfg(feature = "roles")]
        Command::Controlplane(args) => server(Server::Run(args), &globals, &environment),
        #[cfg(feature = "roles")]
        Command::Agent(role) => roles::agent::run(role.into_command(), &globals, &environment),
        Command::LoadBalancer(command) => load_balancer(command, &globals, &environment),
        #[cfg(feature = "roles")]
        Command::Lb(args) => {
            let command = LoadBalancer::Node(roles::lb::Command::Run(args));
            load_balancer(command, &globals, &environment)
        }
        Command::Image(Image::Scan(scan)) => {
            client::run(command::Command::Scan(scan), &globals, &environment)
        }
        #[cfg(feature = "roles")]
        Command::Image(Image::OfHost(command)) => roles::image::run(command, globals.output),
        #[cfg(feature = "roles")]
        Command::ContainerLogger { directory } => roles::container_logger(&directory),
        Command::Completions { shell } => args::completions(shell),
        Command::ManPages { directory } => args::man_pages(&directory),
        #[cfg(feature = "roles")]
        Command::Demo(args) => roles::demo::run(&args),
        Command::Context(command) => {
            command::access::context::run(&command, &globals, &environment)
        }
        Command::Login(args) => command::access::join::login(&args, &environment),
        #[cfg(feature = "roles")]
        Command::Format => roadstead_base::output::write_line(&roles::FORMAT.to_string()),
        Command::Join(args) => command::access::join::run(&args, &environment),
    }
}

fn server(command: Server, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    match command {
        #[cfg(feature = "roles")]
        Server::Run(args) => roles::controlplane::run(*args),
        #[cfg(feature = "roles")]
        Server::SetUp(command) => roles::controlplane::set_up(&command),
        #[cfg(feature = "roles")]
        Server::Recover(args) => roles::recover::run(&args),
        Server::Client(command) => {
            client::run(command::Command::Server(command), globals, environment)
        }
    }
}

fn load_balancer(
    command: LoadBalancer,
    globals: &Globals,
    environment: &Environment,
) -> Result<(), Error> {
    match command {
        LoadBalancer::Client(command) => client::run(
            command::Command::LoadBalancer(command),
            globals,
            environment,
        ),
        LoadBalancer::Top(args) => top::run(&args, globals, environment),
        #[cfg(feature = "roles")]
        LoadBalancer::Node(command) => roles::lb::run(command, globals, environment),
    }
}

/// A control plane cannot be renamed, so the flag must not seem to name one where it does not.
#[cfg(feature = "roles")]
fn takes_region(command: &Command) -> bool {
    !matches!(
        command,
        Command::Dev(_)
            | Command::Server(Server::SetUp(_))
            | Command::Agent(_)
            | Command::Image(Image::OfHost(_))
    )
}

/// Prints an error with its causes, and returns the exit code.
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

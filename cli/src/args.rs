//! The command line: subcommands and exit codes.
//!
//! This module only parses flags. Values are interpreted and defaulted by `roadstead_base::context` for client
//! commands, and by `roadstead_roles` for the roles.

mod groups;
#[cfg(test)]
mod manual;
mod mistake;
#[cfg(test)]
mod reference;
pub(crate) mod workloads;

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;
use roadstead_base::context::Globals;
use roadstead_base::error::Error;

use crate::command;
use crate::command::access::context;
use crate::command::route::top;

#[cfg(feature = "roles")]
use roadstead_roles::{agent, controlplane, demo, dev, image, lb, recover};

#[cfg(feature = "roles")]
const VERSION: &str = concat!(
    env!("CARGO_PKG_VERSION"),
    " (",
    env!("ROADSTEAD_COMMIT"),
    ")"
);
#[cfg(not(feature = "roles"))]
const VERSION: &str = concat!(
    env!("CARGO_PKG_VERSION"),
    " (",
    env!("ROADSTEAD_COMMIT"),
    ", client only)"
);

const EXIT_CODES: &str = "\
Exit codes:
    0  success
    1  the request was rejected or failed
    2  invalid command line
    3  the control plane is unreachable
    4  the rollout failed
    5  the rollout failed and was rolled back
   64  invalid configuration value
  130  interrupted";

/// Run containers on your own hosts, with the concepts and API of Amazon ECS.
#[derive(Debug, Parser)]
#[command(name = "ctl", version = VERSION, max_term_width = 120, after_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) globals: Globals,
    #[command(subcommand)]
    pub(crate) command: Command,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Client(Box<command::Command>),
    /// Import a cluster from Amazon ECS.
    #[command(subcommand)]
    Import(command::deploy::import::Command),
    /// Show or set the default control plane and cluster.
    #[command(subcommand)]
    Context(context::Command),
    /// Connect to a remote control plane with a join token.
    ///
    /// Exchanges the token for a client certificate, and saves the certificate and the servers' addresses in your context.
    #[command(after_help = "\
Examples:
  ctl join --server https://10.0.0.11:7443 --name alice --token-file token
  ctl join --region eu-west-1 --server https://10.1.0.11:7443 --token-file eu.token")]
    Join(command::access::join::Args),
    /// Log in to a control plane with OpenID Connect.
    ///
    /// Prints a URL and a code to confirm in your browser, then saves a client certificate that is valid for 12 hours.
    Login(command::access::join::Login),
    /// Print the newest data format that this binary supports.
    ///
    /// `ctl upgrade` uses this command to check a new binary.
    #[command(hide = true)]
    #[cfg(feature = "roles")]
    Format,
    /// Generate a shell completion script.
    #[command(after_help = "\
Examples:
  source <(ctl completions bash)
  ctl completions fish > ~/.config/fish/completions/ctl.fish")]
    Completions {
        /// Shell to generate the script for.
        shell: Shell,
    },
    /// Generate man pages for all commands.
    #[command(hide = true)]
    ManPages {
        /// Directory to write the man pages to.
        directory: PathBuf,
    },
    /// Demonstrate a rollout under load on this host.
    ///
    /// Updates a sample service of four tasks from v1 to v2. Requires the Roadstead package; in a source checkout, run `make demo`.
    #[command(after_help = "\
Examples:
  ctl demo
  ctl demo down")]
    #[cfg(feature = "roles")]
    Demo(demo::Args),

    /// Run a single-host cluster for development.
    ///
    /// Runs a server, an agent and a load balancer in one process.
    ///
    /// Ctrl-C stops the process but leaves containers running. `ctl dev down` removes everything.
    #[command(after_help = "\
Examples:
  ctl dev
  ctl dev down")]
    #[cfg(feature = "roles")]
    Dev(dev::Args),
    /// Run, add or delete control plane servers.
    #[command(subcommand)]
    Server(Server),
    /// The earlier name of `ctl server run`.
    #[command(hide = true)]
    #[cfg(feature = "roles")]
    Controlplane(Box<DefaultRun<Server, controlplane::Args>>),
    /// Run the agent, which runs containers on this host.
    #[cfg(feature = "roles")]
    Agent(Box<DefaultRun<agent::Command, agent::Args>>),
    /// Manage load balancers, and run the nodes that serve them.
    #[command(subcommand)]
    LoadBalancer(LoadBalancer),
    /// The earlier name of `ctl load-balancer run`.
    #[command(hide = true)]
    #[cfg(feature = "roles")]
    Lb(Box<DefaultRun<LoadBalancer, lb::Args>>),
    /// Manage this host's images, and scan images in the registry.
    #[command(subcommand)]
    Image(Image),
    /// Write one container's log (started by the containerd shim).
    #[command(hide = true)]
    #[cfg(feature = "roles")]
    ContainerLogger {
        /// Directory to write the log to.
        directory: PathBuf,
    },
}

/// A role whose `run` subcommand may be omitted, as released scripts and systemd units do.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
#[cfg(feature = "roles")]
pub(crate) struct DefaultRun<C: Subcommand, R: clap::Args> {
    #[command(subcommand)]
    command: Option<C>,
    #[command(flatten)]
    run: R,
}

#[cfg(feature = "roles")]
impl<C: Subcommand, R: clap::Args> DefaultRun<C, R> {
    /// Returns the subcommand that was typed, or else the one that `run` makes of the flags.
    pub(crate) fn or_run(self, run: impl FnOnce(Box<R>) -> C) -> C {
        self.command.unwrap_or_else(|| run(Box::new(self.run)))
    }

    pub(crate) fn subcommand(&self) -> Option<&C> {
        self.command.as_ref()
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum Server {
    /// Run a control plane server on this host.
    #[command(after_help = "Examples:\n  ctl server run --config /etc/roadstead/controlplane.toml")]
    #[cfg(feature = "roles")]
    Run(Box<controlplane::Args>),
    #[command(flatten)]
    #[cfg(feature = "roles")]
    SetUp(Box<controlplane::Command>),
    #[command(flatten)]
    Client(command::hosts::server::Command),
    /// Recover the control plane after the permanent loss of its quorum.
    ///
    /// Makes this host's server the only member. The command lists what may be lost and asks for confirmation first.
    #[cfg(feature = "roles")]
    Recover(recover::Args),
}

#[derive(Debug, Subcommand)]
pub(crate) enum LoadBalancer {
    #[command(flatten)]
    Client(command::route::load_balancer::Command),
    #[command(flatten)]
    #[cfg(feature = "roles")]
    Node(lb::Command),
    /// Show live traffic on all load balancers.
    ///
    /// Shows requests, failures and response times by listener, target group and target.
    #[command(after_help = "\
Examples:
  ctl load-balancer top
  ctl load-balancer top --once")]
    Top(top::Args),
}

#[derive(Debug, Subcommand)]
pub(crate) enum Image {
    #[command(flatten)]
    #[cfg(feature = "roles")]
    OfHost(image::Command),
    /// List the known vulnerabilities of an image in the cluster's registry.
    #[command(after_help = "Examples:\n  ctl image scan my-app:1 --fail-on critical")]
    Scan(command::data::scan::Scan),
}

/// Parses the command line. Exits on a usage error or a request for help.
pub(crate) fn parse(line: &[OsString]) -> Cli {
    if line.len() == 1 {
        eprintln!("{}", groups::daily(&tree()));
        std::process::exit(2);
    }
    let matches = tree().try_get_matches_from(line);
    let read = matches.and_then(|matches| Cli::from_arg_matches(&matches));
    read.unwrap_or_else(|error| mistake::end(error, line))
}

/// Returns every command, including the hidden ones.
fn tree() -> clap::Command {
    let tree = Cli::command();
    #[cfg(feature = "roles")]
    let tree = tree.mut_subcommand("agent", |agent| agent.mut_args(|flag| flag.hide(true)));
    groups::with_headings(with_negative_numbers(workloads::with_selection(tree, &[])))
}

/// Returns the commands that completions, man pages and the reference describe.
pub(crate) fn visible_tree() -> clap::Command {
    // clap cannot remove a subcommand, and its completions include hidden ones.
    let all = tree();
    let commands = all
        .get_subcommands()
        .filter(|command| !command.is_hide_set());
    clap::Command::new("ctl")
        .version(VERSION)
        .about(all.get_about().cloned().unwrap_or_default())
        .after_help(EXIT_CODES)
        .subcommand_required(true)
        .args(all.get_arguments().cloned())
        .subcommands(commands.cloned())
}

/// Makes `--desired-count -1` an invalid value rather than an unknown flag.
fn with_negative_numbers(command: clap::Command) -> clap::Command {
    command
        .mut_args(|argument| {
            let takes_value = argument.get_action().takes_values();
            argument.allow_negative_numbers(takes_value)
        })
        .mut_subcommands(with_negative_numbers)
}

/// Prints a shell's completion script.
///
/// # Errors
/// Fails if standard output is closed.
pub(crate) fn completions(shell: Shell) -> Result<(), Error> {
    // Buffer the script, because the generator panics on write errors such as a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut visible_tree(), "ctl", &mut script);
    roadstead_base::output::write_exact(&String::from_utf8_lossy(&script))
}

/// Writes a manual page for each command.
///
/// # Errors
/// Fails when a file cannot be written.
pub(crate) fn man_pages(directory: &Path) -> Result<(), Error> {
    clap_mangen::generate_to(visible_tree(), directory).map_err(|error| {
        let context = format!("cannot write manual pages to {}", directory.display());
        Error::Daemon(anyhow::Error::from(error).context(context))
    })
}

#[cfg(test)]
mod tests {
    use roadstead_base::output::Format;

    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        tree().debug_assert();
    }

    /// Each line of the file is a command and its flags, taken from the help of every release.
    #[test]
    fn every_released_command_and_flag_still_exists() {
        let mut root = tree();
        root.build();
        for line in include_str!("args/released.txt").lines() {
            let mut command = &root;
            for word in line.split(' ') {
                if word.starts_with('-') {
                    assert!(
                        mistake::find_flag(command, word).is_some(),
                        "{word} in {line}"
                    );
                } else {
                    command = command.find_subcommand(word).expect(line);
                }
            }
        }
    }

    #[test]
    fn released_role_commands_still_run_their_role() {
        let parsed = |line: &str| Cli::parse_from(line.split(' ')).command;
        assert!(matches!(
            parsed("ctl controlplane --data-dir d --region eu-west-1"),
            Command::Controlplane(role) if role.subcommand().is_none()
        ));
        assert!(matches!(parsed("ctl agent"), Command::Agent(role) if role.subcommand().is_none()));
        assert!(
            matches!(parsed("ctl lb --check"), Command::Lb(role) if role.subcommand().is_none())
        );
    }

    #[test]
    fn there_is_one_verb_for_update_and_one_for_delete() {
        for group in visible_tree().get_subcommands() {
            for verb in ["modify", "edit", "put", "remove", "rm"] {
                let mut names = group.get_subcommands().map(clap::Command::get_name);
                assert!(names.all(|name| name != verb), "{group} {verb}");
            }
        }
    }

    #[test]
    fn flags_of_every_command_may_stand_after_it() {
        let line = [
            "ctl",
            "cluster",
            "list",
            "-o",
            "json",
            "--endpoint",
            "unix:/a",
            "--cluster",
            "c",
        ];
        let cli = Cli::parse_from(line);
        assert_eq!(cli.globals.output, Format::Json);
        assert_eq!(cli.globals.endpoints, ["unix:/a"]);
        assert_eq!(cli.globals.cluster.as_deref(), Some("c"));
    }

    #[test]
    fn help_tells_the_exit_codes() {
        let help = Cli::command().render_help().to_string();
        assert!(help.contains("64  invalid configuration value"), "{help}");
    }

    #[test]
    fn every_command_and_argument_says_what_it_is_for() {
        fn silent(command: &clap::Command, path: &str) -> Vec<String> {
            let path = format!("{path} {}", command.get_name());
            let about = command.get_about().is_none().then(|| path.clone());
            let arguments = command
                .get_arguments()
                .filter(|argument| argument.get_help().is_none())
                .map(|argument| format!("{path} {}", argument.get_id()));
            let below = command
                .get_subcommands()
                .flat_map(|subcommand| silent(subcommand, &path));
            about.into_iter().chain(arguments).chain(below).collect()
        }
        assert_eq!(silent(&Cli::command(), ""), [""; 0]);
    }
}

//! The command line: subcommands and exit codes.
//!
//! This module only parses flags. Values are interpreted and defaulted by `roadstead_base::context` for client
//! commands, and by `roadstead_roles` for the roles.

mod groups;
#[cfg(test)]
mod manual;
mod metrics;
mod mistake;
#[cfg(test)]
mod reference;
#[cfg(test)]
mod steps;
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
    /// Start a server from its systemd unit.
    ///
    /// The entry point of `roadstead-controlplane.service`. It does the same as `ctl server run`, and accepts the same flags.
    #[command(
        after_help = "Examples:\n  ctl controlplane --config /etc/roadstead/controlplane.toml"
    )]
    #[cfg(feature = "roles")]
    Controlplane(Box<controlplane::Args>),
    /// Run the agent, which runs containers on this host.
    ///
    /// Without a subcommand, this is the entry point of `roadstead-agent.service`. It then does the same as `ctl agent run`, and accepts
    /// the same flags.
    #[command(after_help = "Examples:\n  ctl agent --config /etc/roadstead/agent.toml")]
    #[cfg(feature = "roles")]
    Agent(Box<Agent>),
    /// Manage load balancers, and run the nodes that serve them.
    #[command(subcommand)]
    LoadBalancer(LoadBalancer),
    /// Start a load balancer node from its systemd unit.
    ///
    /// The entry point of `roadstead-lb.service`. It does the same as `ctl load-balancer run`, and accepts the same flags.
    #[command(after_help = "Examples:\n  ctl lb --config /etc/roadstead/lb.toml")]
    #[cfg(feature = "roles")]
    Lb(Box<lb::Args>),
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

// The agent's systemd unit omits the subcommand `run`.
#[derive(Debug, clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
#[cfg(feature = "roles")]
pub(crate) struct Agent {
    #[command(subcommand)]
    command: Option<agent::Command>,
    #[command(flatten)]
    run: agent::Args,
}

#[cfg(feature = "roles")]
impl Agent {
    /// Returns the subcommand that was typed, or else `run`.
    pub(crate) fn into_command(self) -> agent::Command {
        self.command
            .unwrap_or_else(|| agent::Command::Run(Box::new(self.run)))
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
    let line = &metrics::with_subcommand(line);
    let matches = tree().try_get_matches_from(respell_provisioning(line));
    let read = matches.and_then(|matches| Cli::from_arg_matches(&matches));
    read.unwrap_or_else(|error| mistake::end(error, line))
}

/// Translates the commands of 0.5.0's `roadstead-provision`, which stays on a host when only its binary is replaced.
fn respell_provisioning(line: &[OsString]) -> Vec<OsString> {
    let word = |index: usize| line.get(index).and_then(|word| word.to_str());
    let mut respelled = line.to_vec();
    match (word(1), word(2)) {
        (Some("controlplane"), Some("init" | "join")) => respelled[1] = "server".into(),
        (Some("lb"), Some("join")) => respelled[1] = "load-balancer".into(),
        (Some("agent"), Some("remove")) => respelled[2] = "delete".into(),
        _ => {}
    }
    respelled
}

/// Returns every command, including the hidden ones.
fn tree() -> clap::Command {
    let tree = Cli::command();
    #[cfg(feature = "roles")]
    let tree = ["controlplane", "agent", "lb"]
        .into_iter()
        .fold(tree, |tree, name| {
            tree.mut_subcommand(name, with_unit_flags)
        });
    groups::with_headings(with_negative_numbers(workloads::with_selection(tree, &[])))
}

/// Shows only the flags that the systemd units pass. The role's `run` command describes the others.
#[cfg(feature = "roles")]
fn with_unit_flags(entry_point: clap::Command) -> clap::Command {
    entry_point.mut_args(|flag| {
        let is_in_unit = matches!(flag.get_long(), Some("config" | "check"));
        flag.hide(!is_in_unit)
    })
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

    #[test]
    fn the_last_releases_provisioning_script_still_works() {
        for line in [
            "ctl controlplane init --address 10.0.0.1 --data-dir d",
            "ctl controlplane join --data-dir d --address 10.0.0.1 --server https://s:7443",
            "ctl lb join --data-dir d --server https://s:7443",
            "ctl agent remove --data-dir d --with-volumes",
        ] {
            let words = Vec::from_iter(line.split(' ').map(OsString::from));
            let parsed = tree().try_get_matches_from(respell_provisioning(&words));
            assert!(parsed.is_ok(), "{line}");
        }
    }

    /// `ctl upgrade` does not replace the installed units, so their command lines must work in the next release.
    #[test]
    fn the_command_lines_of_the_systemd_units_run_their_roles() {
        let parsed = |line: &str| Cli::parse_from(line.split(' ')).command;
        assert!(matches!(
            parsed("ctl controlplane --config c.toml --region eu-west-1"),
            Command::Controlplane(_)
        ));
        assert!(matches!(
            parsed("ctl agent --config a.toml"),
            Command::Agent(role) if role.command.is_none()
        ));
        assert!(matches!(
            parsed("ctl lb --check --config l.toml"),
            Command::Lb(_)
        ));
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
    fn every_command_and_argument_has_help_text() {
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

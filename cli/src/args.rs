//! What can be typed: the tree of commands, the flags that every command takes, and the exit codes.
//!
//! Flags are parsed here and nowhere judged: what a value means, and where it comes from when it is
//! not given, is decided by `context` for the client commands and by `daemon` for the roles.

mod mistake;

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};
use clap_complete::Shell;

use crate::command::{self, context};
use crate::daemon::{agent, controlplane, dev, image, lb};
use crate::demo;
use crate::output::Format;

const VERSION: &str = concat!(
    env!("CARGO_PKG_VERSION"),
    " (",
    env!("ROADSTEAD_COMMIT"),
    ")"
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
#[command(name = "ctl", version = VERSION, after_help = EXIT_CODES)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) globals: Globals,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The flags that every command takes.
#[derive(Debug, Default, Clone, clap::Args)]
#[command(next_help_heading = "Global options")]
pub(crate) struct Globals {
    /// Output format.
    #[arg(
        short,
        long,
        global = true,
        value_enum,
        default_value_t,
        value_name = "FORMAT"
    )]
    pub(crate) output: Format,
    /// Control plane server to connect to [env: ROADSTEAD_ENDPOINT].
    ///
    /// Use unix:/path or https://host:port. Can be repeated. Defaults to the context's servers, or to `ctl dev`.
    #[arg(long = "endpoint", global = true, value_name = "ENDPOINT")]
    pub(crate) endpoints: Vec<String>,
    /// Cluster to use [env: ROADSTEAD_CLUSTER].
    ///
    /// Defaults to the context's cluster, or to the cluster named `default`.
    #[arg(long, global = true, value_name = "CLUSTER")]
    pub(crate) cluster: Option<String>,
    /// Region (control plane) to use.
    ///
    /// Add a region by passing this flag to `ctl join` or `ctl context set`. `ctl context list` shows the known regions.
    #[arg(long, global = true, value_name = "REGION")]
    pub(crate) region: Option<String>,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    #[command(flatten)]
    Client(command::Command),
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
    Join(command::join::Args),
    /// Log in to a control plane with OpenID Connect.
    ///
    /// Prints a URL and a code to confirm in your browser, then saves a client certificate that is valid for 12 hours.
    Login(command::join::Login),
    /// Print the newest data format that this binary supports.
    ///
    /// `ctl upgrade` uses this command to check a new binary.
    #[command(hide = true)]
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
    Dev(dev::Args),
    /// Run a control plane server.
    #[command(after_help = "\
Examples:
  ctl server init --address 10.0.0.11
  ctl server run --config /etc/roadstead/controlplane.toml")]
    Controlplane(controlplane::Args),
    /// Run the agent, which runs containers on this host.
    ///
    /// Containers keep running when the agent stops.
    #[command(after_help = "\
Examples:
  ctl agent join --server https://10.0.0.11:7443 --token-file token
  ctl agent run --address 10.0.0.21")]
    Agent(Box<agent::Args>),
    /// Run a load balancer node on this host.
    ///
    /// To manage the load balancers that nodes serve, use `ctl load-balancer`.
    #[command(after_help = "\
Examples:
  ctl load-balancer join --server https://10.0.0.11:7443 --token-file token
  ctl load-balancer run --config /etc/roadstead/lb.toml
  ctl load-balancer run --check --config /etc/roadstead/lb.toml")]
    Lb(Box<lb::Args>),
    /// Manage this host's images, and scan images in the registry.
    #[command(subcommand)]
    Image(Image),
    /// Write one container's log (started by the containerd shim).
    #[command(hide = true)]
    ContainerLogger {
        /// Directory to write the log to.
        directory: PathBuf,
    },
}

#[derive(Debug, Subcommand)]
pub(crate) enum Image {
    #[command(flatten)]
    OfHost(image::Command),
    /// List the known vulnerabilities of an image in the cluster's registry.
    #[command(after_help = "Examples:\n  ctl image scan my-app:1 --fail-on critical")]
    Scan(command::scan::Scan),
}

/// Reads the command line; ends the process when it is wrong, or asks for help.
pub(crate) fn parse(line: Vec<OsString>) -> Cli {
    let matches = with_negative_numbers(Cli::command()).try_get_matches_from(line);
    let read = matches.and_then(|matches| Cli::from_arg_matches(&matches));
    read.unwrap_or_else(|error| mistake::end(error))
}

/// `--desired-count -1` is a value that is refused, not an unknown flag.
fn with_negative_numbers(command: clap::Command) -> clap::Command {
    command
        .mut_args(|argument| {
            let takes_value = argument.get_action().takes_values();
            argument.allow_negative_numbers(takes_value)
        })
        .mut_subcommands(with_negative_numbers)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_well_formed() {
        Cli::command().debug_assert();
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
            let below = command.get_subcommands().flat_map(|one| silent(one, &path));
            about.into_iter().chain(arguments).chain(below).collect()
        }
        assert_eq!(silent(&Cli::command(), ""), [""; 0]);
    }
}

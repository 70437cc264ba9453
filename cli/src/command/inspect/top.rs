//! `ctl top`: current resource usage of tasks and container instances. For load balancers, see `ctl load-balancer top`.
//!
//! `rates` computes rates from two counter samples, and `page` renders them. Both are pure. This module is the polling
//! loop.

mod page;
mod rates;

use std::io::IsTerminal as _;
use std::time::Duration;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::{DescribeUsageRequest, InstanceUsage, console_rpc};
use tokio::time::{Instant, sleep_until};

/// CPU time has a resolution of a hundredth of a second.
const MIN_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show each container's CPU, memory, network and disk usage, busiest first.
    #[command(after_help = "\
Examples:
  ctl top tasks
  ctl top tasks web --once")]
    Tasks {
        /// Show only the containers of this service or task (full ID or ARN).
        #[arg(value_name = "TASK|SERVICE")]
        name: Option<String>,
        #[command(flatten)]
        looking: SamplingArgs,
    },
    /// Show each host's CPU, memory, network and disk usage.
    #[command(after_help = "Examples:\n  ctl top instances --interval 5s")]
    Instances {
        #[command(flatten)]
        looking: SamplingArgs,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct SamplingArgs {
    /// Time between samples, at least 1s.
    #[arg(long, value_name = "DURATION", default_value = "2s")]
    interval: String,
    /// Print one sample and exit.
    ///
    /// This is the default with `-o json`, or if the output is not a terminal.
    #[arg(long)]
    once: bool,
}

/// Shows usage until interrupted, or once.
///
/// # Errors
/// Fails if the control plane remains unreachable or standard output is closed.
pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let (Command::Tasks { looking, .. } | Command::Instances { looking }) = &command;
    let interval = config::duration("interval", &looking.interval)?;
    if interval < MIN_INTERVAL {
        return Err(Error::InvalidInput(format!(
            "--interval {} is too short to measure CPU usage: use 1s or more",
            looking.interval
        )));
    }
    let live =
        connection.format == Format::Table && std::io::stdout().is_terminal() && !looking.once;
    let mut before = look(connection).await?;
    loop {
        sleep_until(Instant::now() + interval).await;
        let after = look(connection).await?;
        let page = match &command {
            Command::Tasks { name, .. } => {
                let containers = rates::containers(&before, &after, name.as_deref());
                if let (Some(name), []) = (name, containers.as_slice()) {
                    return Err(Error::InvalidInput(format!(
                        "no running container found for task or service {name}; see `ctl task list` and `ctl service list`"
                    )));
                }
                if !live {
                    return connection.show(&containers, |rows| page::containers(rows));
                }
                page::containers(&containers)
            }
            Command::Instances { .. } => {
                let instances = rates::instances(&before, &after);
                if !live {
                    return connection.show(&instances, |rows| page::instances(rows));
                }
                page::instances(&instances)
            }
        };
        output::write_screen(&page)?;
        before = after;
    }
}

async fn look(connection: &Connection) -> Result<Vec<InstanceUsage>, Error> {
    let request = DescribeUsageRequest {
        cluster: connection.cluster.clone(),
    };
    let answer = connection
        .call(console_rpc::DescribeUsage, &request)
        .await?;
    Ok(answer.container_instances)
}

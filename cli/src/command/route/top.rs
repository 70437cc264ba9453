//! `ctl load-balancer top`: live traffic of all load balancers, by listener, target group and target.
//!
//! `rates` computes rates from two counter samples, and `page` renders them. Both are pure. This module is the I/O
//! loop.

mod page;
mod rates;

use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use roadstead_base::connection::Connection;
use roadstead_base::context::{self, Environment, Globals};
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format};
use roadstead_base::{config, logging, runtime};
use roadstead_client::proto::console::console_rpc;
use tokio::time::sleep_until;

use rates::{CounterSample, Rates};

/// Load balancers report once a second, so with a shorter interval two samples could see the same report.
const MIN_INTERVAL: Duration = Duration::from_secs(2);

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Time between refreshes, at least 2s.
    #[arg(long, value_name = "DURATION", default_value = "2s")]
    interval: String,
    /// Print once and exit.
    ///
    /// This is the default with `-o json`, or when the output is not a terminal.
    #[arg(long)]
    once: bool,
}

/// Connects to the control plane and displays rates until interrupted.
///
/// # Errors
/// Fails if the control plane remains unreachable or standard output is closed.
pub(crate) fn run(args: &Args, globals: &Globals, environment: &Environment) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    let interval = config::duration("interval", &args.interval)?;
    if interval < MIN_INTERVAL {
        return Err(Error::InvalidInput(format!(
            "--interval {} is too short, because load balancers report once a second: use 2s or more",
            args.interval
        )));
    }
    let connection = Connection::new(context::find(globals, environment)?, globals.output);
    let live = connection.format == Format::Table && std::io::stdout().is_terminal() && !args.once;
    runtime::block_on(refresh_loop(&connection, interval, live))
}

async fn refresh_loop(
    connection: &Connection,
    interval: Duration,
    live: bool,
) -> Result<(), Error> {
    let mut before = look(connection).await?;
    loop {
        sleep_until((before.at + interval).into()).await;
        let after = look(connection).await?;
        let rates = Rates::between(&before, &after);
        before = after;
        if live {
            output::write_screen(&page::page(&rates))?;
        } else {
            return connection.show(&rates, page::page);
        }
    }
}

async fn look(connection: &Connection) -> Result<CounterSample, Error> {
    let traffic = connection.get(console_rpc::DescribeTraffic).await?;
    Ok(CounterSample {
        at: Instant::now(),
        nodes: traffic.load_balancer_nodes,
    })
}

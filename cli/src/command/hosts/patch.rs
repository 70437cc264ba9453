//! `ctl host patch`: starts a run on the leader, and shows its progress.

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::{config, confirm};
use roadstead_client::proto::console::{HostPatch, PatchHostsRequest, hosts_rpc};
use tokio::time::{Instant, sleep};

use crate::command::lookup::short_id;
use crate::views::arn::last_part;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// The client may know only the server that is rebooting.
const MAX_SILENCE: Duration = Duration::from_mins(15);

#[derive(Debug, clap::Args)]
#[command(after_help = "\
A host takes part only if its agent has the settings update_command and reboot_command.

The control plane continues without this command, and stops at the first failure. Run the command
again to follow the run, or to continue after a failure.

Examples:
  ctl host patch --dry-run
  ctl host patch web-1 web-2 --yes")]
pub(crate) struct Args {
    /// Host names or container instance IDs [default: the hosts of the selected cluster, or else all].
    #[arg(value_name = "HOST")]
    hosts: Vec<String>,
    /// Timeout for each step on each host, up to 24h [default: 30m].
    #[arg(long, value_name = "DURATION", value_parser = config::seconds)]
    timeout: Option<i32>,
    /// Print the plan, or the progress of the current run, without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// End the current run. A host whose drain is complete is still updated and rebooted.
    #[arg(long, conflicts_with_all = ["hosts", "timeout", "dry_run"])]
    cancel: bool,
    /// Do not wait for the run to end.
    #[arg(long)]
    no_wait: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub(super) async fn run(args: Args, connection: &Connection) -> Result<(), Error> {
    let hosts = short_id::instances(connection, args.hosts).await?;
    let mut request = PatchHostsRequest {
        container_instance_ids: hosts.iter().map(|arn| last_part(arn).to_owned()).collect(),
        cluster: connection.cluster.clone(),
        timeout_seconds: args.timeout.map(i32::unsigned_abs),
        dry_run: Some(!args.cancel),
        cancel: Some(args.cancel),
    };
    let mut run = connection.call(hosts_rpc::PatchHosts, &request).await?;
    let skipped = run.skipped.clone();
    if run.status() == "PLANNED" && !args.dry_run {
        eprintln!("{}", summary(&run));
        confirm::ask("Reboot these hosts", args.yes)?;
        (request.container_instance_ids, request.dry_run) = (run.container_instance_ids, None);
        run = connection.call(hosts_rpc::PatchHosts, &request).await?;
    }
    if !args.dry_run && !args.no_wait {
        run = Box::pin(follow(connection, run)).await?;
    }
    run.skipped = skipped;
    connection.show(&run, summary)?;
    match run.status() {
        "FAILED" => Err(Error::InvalidInput(run.message().to_owned())),
        "CANCELLED" if !args.cancel => Err(Error::InvalidInput("the run was cancelled".to_owned())),
        _ => Ok(()),
    }
}

async fn follow(connection: &Connection, mut run: HostPatch) -> Result<HostPatch, Error> {
    let (mut shown, mut heard_at) = (String::new(), Instant::now());
    let mut line = summary(&run);
    while run.status() == "RUNNING" {
        if line != shown {
            eprintln!("{line}");
        }
        shown = line;
        sleep(POLL_INTERVAL).await;
        line = match connection.get(hosts_rpc::DescribeHostPatch).await {
            Ok(newest) => {
                (run, heard_at) = (newest, Instant::now());
                summary(&run)
            }
            Err(error)
                if matches!(error, Error::Rejected { .. }) || heard_at.elapsed() > MAX_SILENCE =>
            {
                eprintln!("hint: the run continues; `ctl host patch --dry-run` shows its progress");
                return Err(error);
            }
            Err(_) => "waiting for the control plane".to_owned(),
        };
    }
    Ok(run)
}

fn summary(run: &HostPatch) -> String {
    let (done, total) = (run.done() as usize, run.hosts.len());
    let text = match run.status() {
        "PLANNED" => format!(
            "hosts to drain, update and reboot, in this order:\n  {}",
            run.hosts[done.min(total)..].join("\n  ")
        ),
        "RUNNING" => format!("[{}/{total}] {}", done + 1, run.message()),
        "CANCELLED" => format!("cancelled; hosts patched: {done}"),
        _ => format!("patched {done} of {total} hosts"),
    };
    text + &String::from_iter(run.skipped.iter().map(|host| format!("\nskipped {host}")))
}

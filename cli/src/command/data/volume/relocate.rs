//! `ctl volume move` and `ctl volume failover`

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    ConfigureVolumeRequest, StartVolumeJobRequest, volumes_rpc,
};

use super::{Name, job};
use crate::views::volume as output;

#[derive(Debug, clap::Args)]
struct Destination {
    /// Destination: a host name or address, or a container instance ID [default: a host with room for the tasks].
    #[arg(long, value_name = "HOST")]
    to: Option<String>,
    /// Print the plan without changing anything.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The files are copied while the tasks run. The tasks then stop, the last changes are sent, and the tasks start on the
new host. Volumes that a task uses together move together. If the move fails, the volume stays where it was.

Ctrl-C does not stop the move. Use `ctl volume cancel`.

Examples:
  ctl volume move shop-data --to host-2")]
pub(crate) struct Move {
    #[command(flatten)]
    volume: Name,
    #[command(flatten)]
    destination: Destination,
    /// Move even if the tasks also write to host paths, whose files stay behind.
    ///
    /// The old host also keeps its copy of the volume.
    #[arg(long)]
    force: bool,
}

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The new copy lacks all writes since the snapshot. Power the old host off first if you can: clients that are cut off
together with it can still reach its task. When that host reconnects, its task is killed and its files are kept.

Examples:
  ctl volume failover shop-data --dry-run
  ctl volume failover shop-data --yes")]
pub(crate) struct Failover {
    #[command(flatten)]
    volume: Name,
    #[command(flatten)]
    destination: Destination,
    /// Snapshot to start from [default: the newest intact one].
    #[arg(long, value_name = "ID")]
    snapshot: Option<String>,
    /// Continue even if the old host still responds. Use it only if you know that its tasks have stopped.
    #[arg(long)]
    skip_host_check: bool,
    /// Continue even if some of the tasks' data has no snapshot, or only an older one.
    #[arg(long)]
    force: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
    /// Instead of failing over, acknowledge the writes that an automatic failover has lost. The kept copy stays.
    #[arg(long, conflicts_with_all = ["to", "dry_run", "snapshot", "skip_host_check", "force"])]
    acknowledge: bool,
}

pub(super) async fn move_volume(connection: &Connection, arguments: Move) -> Result<(), Error> {
    let request = StartVolumeJobRequest {
        force: Some(arguments.force),
        ..job::request(connection, &arguments.volume.name, "move")
    };
    run(connection, request, arguments.destination, true).await
}

pub(super) async fn fail_over(connection: &Connection, arguments: Failover) -> Result<(), Error> {
    if arguments.acknowledge {
        return acknowledge(connection, arguments.volume.name).await;
    }
    let request = StartVolumeJobRequest {
        force: Some(arguments.force),
        snapshot: arguments.snapshot,
        skip_host_check: Some(arguments.skip_host_check),
        ..job::request(connection, &arguments.volume.name, "failover")
    };
    run(connection, request, arguments.destination, arguments.yes).await
}

async fn acknowledge(connection: &Connection, name: String) -> Result<(), Error> {
    let request = ConfigureVolumeRequest {
        cluster: connection.cluster.clone(),
        name: Some(name),
        acknowledge_losses: Some(true),
        ..ConfigureVolumeRequest::default()
    };
    let volume = connection
        .call(volumes_rpc::ConfigureVolume, &request)
        .await?;
    connection.show(&volume, |volume| {
        format!("volume {} has no unacknowledged loss", volume.name())
    })
}

async fn run(
    connection: &Connection,
    mut request: StartVolumeJobRequest,
    destination: Destination,
    is_confirmed: bool,
) -> Result<(), Error> {
    request.host = destination.to;
    let planned = job::plan(connection, &mut request).await?;
    if destination.dry_run {
        return connection.show(&planned, output::plan);
    }
    eprintln!("{}", output::plan(&planned));
    confirm::ask("Fail over", is_confirmed)?;
    let job = job::run(connection, &request).await?;
    connection.show(&job, |job| {
        format!(
            "volume {} is now on host {}",
            job.volumes.join(", "),
            job.to_host()
        )
    })
}

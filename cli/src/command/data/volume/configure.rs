//! `ctl volume configure`

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::grid;
use roadstead_client::proto::console::{ConfigureVolumeRequest, volumes_rpc};

use super::{Name, snapshot};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Each setting can also be a volume label with the prefix `roadstead.`, such as `roadstead.snapshot-every`. These flags
override the labels.

Examples:
  ctl volume configure shop-data
  ctl volume configure shop-data --snapshot-every 15m --snapshot-before 'psql -U postgres -c CHECKPOINT'")]
pub(crate) struct Configure {
    #[command(flatten)]
    volume: Name,
    /// Time between snapshots, or `off` [default: 1h].
    #[arg(long, value_name = "DURATION")]
    snapshot_every: Option<String>,
    /// Number of recent snapshots to keep [default: 6].
    #[arg(long, value_name = "COUNT")]
    snapshot_keep: Option<String>,
    /// Also keep the last snapshot of this many days [default: 7].
    #[arg(long, value_name = "DAYS")]
    snapshot_keep_daily: Option<String>,
    /// Shell command to run in the container before the pause ('' for none).
    #[arg(long, value_name = "COMMAND")]
    snapshot_before: Option<String>,
    /// Shell command to run in the container after the pause, even if the snapshot fails ('' for none).
    #[arg(long, value_name = "COMMAND")]
    snapshot_after: Option<String>,
    /// Fail a snapshot rather than pause the tasks for longer [default: 10s].
    #[arg(long, value_name = "DURATION")]
    snapshot_max_pause: Option<String>,
    /// Whether draining the host moves the volume: `on` or `off` [default: on].
    #[arg(long, value_name = "SWITCH")]
    move_on_drain: Option<String>,
    /// Fail over when the host has been disconnected for this long, or `off` [default: off].
    ///
    /// A failover loses the writes since the last snapshot. The tasks are also paused whenever their host cannot reach
    /// the control plane for nearly this long.
    #[arg(long, value_name = "DURATION")]
    failover_after: Option<String>,
    /// Remove earlier settings, so that the labels and defaults apply.
    #[arg(long)]
    reset: bool,
}

pub(super) async fn run(connection: &Connection, arguments: Configure) -> Result<(), Error> {
    let settings = [
        ("snapshot-every", arguments.snapshot_every),
        ("snapshot-keep", arguments.snapshot_keep),
        ("snapshot-keep-daily", arguments.snapshot_keep_daily),
        ("snapshot-before", arguments.snapshot_before),
        ("snapshot-after", arguments.snapshot_after),
        ("snapshot-max-pause", arguments.snapshot_max_pause),
        ("move-on-drain", arguments.move_on_drain),
        ("failover-after", arguments.failover_after),
    ];
    let request = ConfigureVolumeRequest {
        cluster: connection.cluster.clone(),
        name: Some(arguments.volume.name.clone()),
        settings: settings
            .into_iter()
            .filter_map(|(name, value)| Some((name.to_owned(), value?)))
            .collect(),
        reset: Some(arguments.reset),
        acknowledge_losses: None,
    };
    let description = if request.settings.is_empty() && !arguments.reset {
        snapshot::describe(connection, &arguments.volume).await?
    } else {
        connection
            .call(volumes_rpc::ConfigureVolume, &request)
            .await?
    };
    connection.show(&description, |description| {
        grid(
            ["SETTING", "VALUE"],
            description
                .settings
                .iter()
                .map(|(name, value)| [name.clone(), value.clone()]),
        )
    })?;
    if request.settings.contains_key("failover-after")
        && description
            .settings
            .get("failover-after")
            .is_some_and(|value| value != "off")
    {
        eprintln!(
            "note: a failover loses the writes since the last snapshot, and an outage of the control plane now pauses this volume's tasks"
        );
    }
    super::warn(
        connection,
        description.name(),
        description.protection.as_ref(),
    );
    Ok(())
}

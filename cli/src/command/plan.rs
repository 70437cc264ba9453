//! `ctl plan`: asks what a change would do. The exit code says whether every service would get to its steady state.

use clap::Subcommand;
use roadstead_client::proto::ecs::PlanRequest;
use roadstead_client::proto::ecs::placement_client::PlacementClient;

use super::service::update::{self, Change};
use super::short_id;
use crate::connection::{Connection, MOST_BYTES};
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Say what `ctl service update` would do with the same flags.
    Update(Box<Change>),
    /// Say what draining container instances would do.
    Drain {
        /// Ids or ARNs of container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Say what would happen if container instances were lost, all at once.
    #[command(alias = "lose")]
    Loss {
        /// Ids or ARNs of container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let mut request = Box::<PlanRequest>::default();
    match command {
        Command::Update(update) => *request = update::planned(connection, &update).await?,
        Command::Drain { instances } => {
            request.drained_instances = short_id::instances(connection, instances).await?;
        }
        Command::Loss { instances } => {
            request.lost_instances = short_id::instances(connection, instances).await?;
        }
    }
    request.cluster.clone_from(&connection.cluster);
    let client = |channel| PlacementClient::new(channel).max_decoding_message_size(MOST_BYTES);
    let plan = connection
        .call(async |channel| client(channel).plan(PlanRequest::clone(&request)).await)
        .await?;
    connection.show(&plan, output::placement::plan)?;
    output::placement::unfinished(&plan).map_or(Ok(()), |why| Err(Error::Unfit(why)))
}

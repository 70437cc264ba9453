//! `ctl plan`: previews a change. The exit code reports whether every service would reach a steady state.

mod terraform;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::{PlanRequest, placement_rpc};

use super::service::update::{self, Change};
use crate::command::lookup::short_id;
use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Preview a service update.
    ///
    /// Accepts the flags of `ctl service update`, except --no-wait and --progress-timeout. Nothing is changed, and
    /// --image does not register a revision. Exits with code 1 if a service would not reach a steady state.
    #[command(after_help = "\
Examples:
  ctl plan update web --image shop:2
  ctl plan update web --desired-count 20")]
    Update(Box<Change>),
    /// Preview draining container instances.
    ///
    /// Exits with code 1 if a service would not reach a steady state.
    #[command(after_help = "Examples:\n  ctl plan drain 3f2a && ctl instance drain 3f2a")]
    Drain {
        /// IDs, ID prefixes or ARNs of container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Preview the simultaneous loss of container instances.
    ///
    /// Exits with code 1 if a service would not reach a steady state.
    #[command(after_help = "Examples:\n  ctl plan loss 3f2a 9c41")]
    Loss {
        /// IDs, ID prefixes or ARNs of container instances.
        #[arg(required = true)]
        instances: Vec<String>,
    },
    /// Check a Terraform plan before you apply it.
    ///
    /// Makes the plan's requests in a dry run. Lists the settings that Roadstead rejects or ignores, the resources that must stay in AWS,
    /// the tasks that no host can run, and everything that was not checked. Nothing is changed. Exits with code 1 if the apply would stop, or a task cannot run.
    #[command(after_help = "\
Examples:
  terraform plan -out plan.bin && terraform show -json plan.bin | ctl plan terraform -
  ctl plan terraform plan.json --skip-provider aws.amazon")]
    Terraform(terraform::Args),
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let mut request = Box::<PlanRequest>::default();
    match command {
        Command::Terraform(args) => return Box::pin(terraform::run(&args, connection)).await,
        Command::Update(update) => *request = update::planned(connection, &update).await?,
        Command::Drain { instances } => {
            request.drained_instances = short_id::instances(connection, instances).await?;
        }
        Command::Loss { instances } => {
            request.lost_instances = short_id::instances(connection, instances).await?;
        }
    }
    request.cluster.clone_from(&connection.cluster);
    let plan = connection.call(placement_rpc::Plan, &request).await?;
    connection.show(&plan, views::placement::plan)?;
    views::placement::unfinished(&plan).map_or(Ok(()), |why| Err(Error::InvalidInput(why)))
}

//! `ctl log-group`

use clap::Subcommand;
use roadstead_client::proto::console::{ListLogGroupsRequest, PutRetentionPolicyRequest};

use crate::connection::Connection;
use crate::error::Error;
use crate::output;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List log groups and their retention periods.
    List,
    /// Set how long the servers keep a log group's logs.
    #[command(after_help = "\
Examples:
  ctl log-group set-retention /ecs/web --days 30
  ctl log-group set-retention /ecs/web --unlimited")]
    SetRetention {
        /// Name of the log group, such as /ecs/web.
        ///
        /// A container without `awslogs-group` logs to a group named after its task definition family.
        #[arg(value_name = "GROUP")]
        group: String,
        #[command(flatten)]
        retention: Retention,
    },
}

#[derive(Debug, clap::Args)]
#[group(required = true, multiple = false)]
pub(crate) struct Retention {
    /// Delete a container's log this many days after its last line.
    ///
    /// As in CloudWatch, the value must be 1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827,
    /// 2192, 2557, 2922, 3288 or 3653.
    #[arg(long)]
    days: Option<i32>,
    /// Keep logs until the servers' log storage is full.
    #[arg(long)]
    unlimited: bool,
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List => {
            let response = connection
                .console(async |mut console| console.list_log_groups(ListLogGroupsRequest {}).await)
                .await?;
            connection.show(&response, |response| {
                output::log_group::log_groups(&response.log_groups)
            })
        }
        Command::SetRetention { group, retention } => {
            let request = PutRetentionPolicyRequest {
                log_group_name: Some(group.clone()),
                retention_in_days: retention.days,
            };
            let response = connection
                .console(async |mut console| console.put_retention_policy(request.clone()).await)
                .await?;
            connection.show(&response, |_| {
                let kept = output::log_group::retention(retention.days);
                format!("logs of {group} are kept {kept}")
            })
        }
    }
}

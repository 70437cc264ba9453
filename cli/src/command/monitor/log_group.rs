//! `ctl log-group`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    LogArchive, PutRetentionPolicyRequest, console_rpc, logs_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List log groups with their retention, size and lost lines.
    List,
    /// Move old logs of all groups to an S3 bucket, where they stay searchable.
    #[command(after_help = "\
Examples:
  ctl log-group archive https://s3.eu-west-1.amazonaws.com/logs --bucket-region eu-west-1 --after 3d
  ctl log-group archive --off")]
    Archive {
        /// The bucket, as `https://HOST/BUCKET`.
        #[arg(required_unless_present = "off")]
        url: Option<String>,
        /// Age at which logs move. They move earlier if a server's log storage is 70% full.
        #[arg(long, value_name = "DURATION", default_value = "7d", value_parser = humantime::parse_duration)]
        after: std::time::Duration,
        /// Secret with the JSON fields `accessKeyId` and `secretAccessKey` [default: the servers' AWS credentials].
        #[arg(long, value_name = "SECRET")]
        bucket_secret: Option<String>,
        /// Region of the bucket [default: us-east-1].
        #[arg(long, value_name = "REGION")]
        bucket_region: Option<String>,
        /// Stop archiving. Logs that are in the bucket stay there until they expire.
        #[arg(long, conflicts_with_all = ["url", "after", "bucket_secret", "bucket_region"])]
        off: bool,
    },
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
    /// Delete lines after this many days.
    ///
    /// As in CloudWatch, the value must be 1, 3, 5, 7, 14, 30, 60, 90, 120, 150, 180, 365, 400, 545, 731, 1096, 1827,
    /// 2192, 2557, 2922, 3288 or 3653.
    #[arg(long)]
    days: Option<i32>,
    /// Keep logs until the servers' log storage is full.
    #[arg(long)]
    unlimited: bool,
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List => {
            let response = connection.get(console_rpc::ListLogGroups).await?;
            connection.show(&response, |response| {
                let archive = response
                    .archive
                    .as_ref()
                    .map(|archive| format!("\n\n{}", views::log_group::archive(archive)));
                views::log_group::log_groups(&response.log_groups)
                    + archive.as_deref().unwrap_or("")
            })
        }
        Command::Archive {
            url,
            after,
            bucket_secret,
            bucket_region,
            off: _,
        } => {
            let request = LogArchive {
                url,
                bucket_region,
                bucket_secret,
                after_seconds: Some(after.as_secs()),
            };
            let archive = connection.call(logs_rpc::PutLogArchive, &request).await?;
            connection.show(&archive, views::log_group::archive)
        }
        Command::SetRetention { group, retention } => {
            let request = PutRetentionPolicyRequest {
                log_group_name: Some(group.clone()),
                retention_in_days: retention.days,
            };
            let response = connection
                .call(console_rpc::PutRetentionPolicy, &request)
                .await?;
            connection.show(&response, |_| {
                let kept = views::log_group::retention(retention.days);
                format!("logs of {group} are kept {kept}")
            })
        }
    }
}

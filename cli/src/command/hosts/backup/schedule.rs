//! `ctl backup schedule`

use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{PutBackupScheduleRequest, backups_rpc};

use super::{Content, KeyArgs};
use crate::views;

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The first backup is written immediately, and `ctl status` shows the result of the latest one.
With --recipient, the servers cannot decrypt the backups that they write.

Examples:
  ctl backup schedule --to /var/lib/roadstead/server/backups --every 6h --key-file backup.key
  ctl backup schedule --to https://s3.eu-west-1.amazonaws.com/our-backups \\
    --bucket-region eu-west-1 --bucket-secret backups --recipient \"$(ctl backup key backup.key)\"
  ctl backup schedule --off")]
pub(crate) struct Args {
    /// Directory on the servers, or an S3 bucket as `https://HOST/BUCKET`.
    ///
    /// The current leader writes each backup, so a directory should be on a mount that all servers share.
    ///
    /// `hosts` changes the recovery key's backups instead, and makes the given key the recovery key.
    #[arg(long, value_name = "PLACE", required_unless_present = "off")]
    to: Option<String>,
    /// Time between backups.
    #[arg(long, default_value = "24h", value_name = "DURATION")]
    every: String,
    /// Number of recent backups to keep [default: 14].
    #[arg(long, value_name = "COUNT")]
    keep: Option<u32>,
    /// Secret that holds the bucket's credentials [default: the servers' AWS credentials].
    ///
    /// Its value must be JSON with the fields `accessKeyId` and `secretAccessKey`.
    #[arg(long, value_name = "SECRET")]
    bucket_secret: Option<String>,
    /// Region of the bucket [default: us-east-1].
    #[arg(long, value_name = "REGION")]
    bucket_region: Option<String>,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    content: Content,
    /// Turn off scheduled backups, and keep the existing ones. The recovery key's backups continue.
    #[arg(long, conflicts_with = "to")]
    off: bool,
}

pub(super) async fn run(connection: &Connection, args: &Args) -> Result<(), Error> {
    let mut request = PutBackupScheduleRequest::default();
    if !args.off {
        let key = args.key.read()?;
        request = PutBackupScheduleRequest {
            every_seconds: Some(config::duration("every", &args.every)?.as_secs()),
            destination: args.to.clone(),
            bucket_region: args.bucket_region.clone(),
            bucket_secret: args.bucket_secret.clone(),
            keep: args.keep,
            content: Some(args.content.request()),
            recipient: key.public(),
            passphrase: key.words().map(str::to_owned),
        };
    }
    let schedule = connection
        .call(backups_rpc::PutBackupSchedule, &request)
        .await?;
    connection.show(&schedule, |schedule| match schedule.destination {
        Some(_) => roadstead_base::backup_file::with_gaps(
            views::backup::schedule(schedule),
            schedule.not_covered.as_ref(),
        ),
        None => "no backups are scheduled".to_owned(),
    })
}

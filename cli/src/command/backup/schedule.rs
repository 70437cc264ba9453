//! `ctl backup schedule`

use roadstead_client::proto::console::PutBackupScheduleRequest;
use roadstead_client::proto::console::backups_client::BackupsClient;

use super::{Content, KeyArgs};
use crate::connection::Connection;
use crate::error::Error;
use crate::{config, output};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
The first backup is written at once, and `ctl status` says how the last one went. With --recipient no server can open what it writes.

Example:
    ctl backup schedule --to https://s3.eu-west-1.amazonaws.com/our-backups --bucket-region eu-west-1 --bucket-secret backups \\
        --recipient \"$(ctl backup key backup.key)\"")]
pub(crate) struct Args {
    /// A folder on the servers, or a bucket as https://HOST/BUCKET.
    #[arg(long, value_name = "PLACE", required_unless_present = "off")]
    to: Option<String>,
    /// The time between two backups.
    #[arg(long, default_value = "24h", value_name = "DURATION")]
    every: String,
    /// So many stay; older ones are removed [default: 14].
    #[arg(long, value_name = "COUNT")]
    keep: Option<u32>,
    /// The secret with the bucket's key, as JSON with accessKeyId and secretAccessKey.
    #[arg(long, value_name = "SECRET")]
    bucket_secret: Option<String>,
    /// The bucket's region [default: us-east-1].
    #[arg(long, value_name = "REGION")]
    bucket_region: Option<String>,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    content: Content,
    /// End the schedule; the backups stay.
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
        .call(async |to| {
            BackupsClient::new(to)
                .put_backup_schedule(request.clone())
                .await
        })
        .await?;
    connection.show(&schedule, |schedule| match schedule.destination {
        Some(_) => output::backup::schedule(schedule),
        None => "no backups are scheduled".to_owned(),
    })
}

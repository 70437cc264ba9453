//! `ctl volume bucket`

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{SnapshotBucket, volumes_rpc};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Existing snapshots stay where they are until they expire.

Examples:
  ctl volume bucket https://s3.eu-west-1.amazonaws.com/shop-snapshots --region eu-west-1 --secret snapshots/key")]
pub(crate) struct Bucket {
    /// URL of the bucket, as `https://HOST/BUCKET`.
    url: Option<String>,
    /// Region of the bucket [default: us-east-1].
    #[arg(long, requires = "url")]
    region: Option<String>,
    /// Secret that holds the access key, as JSON with `accessKeyId` and `secretAccessKey`.
    ///
    /// Without it, servers and agents use their own AWS credentials.
    #[arg(long, requires = "url", value_name = "NAME")]
    secret: Option<String>,
    /// Store new snapshots on other hosts again.
    #[arg(long, conflicts_with_all = ["url", "region", "secret"])]
    off: bool,
}

pub(super) async fn run(
    connection: &Connection,
    Bucket {
        url,
        region,
        secret,
        off,
    }: Bucket,
) -> Result<(), Error> {
    let wanted = (url.is_some() || off).then_some(SnapshotBucket {
        url,
        region,
        secret,
    });
    let bucket = match wanted {
        Some(wanted) => {
            connection
                .call(volumes_rpc::PutSnapshotBucket, &wanted)
                .await?
        }
        None => connection.get(volumes_rpc::GetSnapshotBucket).await?,
    };
    connection.show(&bucket, |bucket| match &bucket.url {
        Some(url) => format!(
            "new snapshots are stored in {url} (region {})",
            bucket.region()
        ),
        None => "no bucket is set, so new snapshots are stored on other hosts".to_owned(),
    })
}

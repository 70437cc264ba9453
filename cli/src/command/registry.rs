//! `ctl registry`

mod advisories;
mod login;

use std::path::PathBuf;

use clap::Subcommand;
use roadstead_client::proto::console::image_registry_client::ImageRegistryClient;
use roadstead_client::proto::console::{
    ConfigureRegistryRequest, DescribeRegistryRequest, RegistryBucket, RegistryCache,
};
use tonic::transport::Channel;

use crate::connection::{Connection, MOST_BYTES};
use crate::error::Error;
use crate::{config, output};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Log docker, podman, buildah and skopeo in for 12 hours, and print the registry's address.
    Login(login::Login),
    /// Show the settings, where blobs are stored, and what is wrong.
    Describe,
    /// Change settings; the others stay.
    Set(Box<Set>),
    /// Cache the images of another registry. Hosts then get them from here, under their usual names.
    AddCache {
        /// Beginning of the names of its repositories here, such as docker-hub.
        prefix: String,
        /// The other registry, as HOST[:PORT], or as http://HOST:PORT for one without TLS.
        upstream: String,
        /// Secret with {"username": …, "password": …} for it.
        #[arg(long, value_name = "NAME")]
        secret: Option<String>,
    },
    /// Stop caching; the repositories stay.
    RemoveCache {
        /// Prefix of the cache.
        prefix: String,
    },
    /// Replace the known vulnerabilities of each release that the files name, and scan its images again.
    ImportAdvisories {
        /// OSV records: an all.zip, a JSON file, or a directory of them.
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
}

#[derive(Debug, clap::Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct Set {
    /// Address that clients are told [default: the one by which they come].
    #[arg(long, value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// One more address that means this registry in task definitions; may be given several times.
    #[arg(long = "add-address", value_name = "HOST[:PORT]")]
    add_addresses: Vec<String>,
    /// An address that no longer does.
    #[arg(long = "remove-address", value_name = "HOST[:PORT]")]
    remove_addresses: Vec<String>,
    /// A layer that no image has stays for so long; it must outlast the longest push [default: 1h].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    grace_period: Option<u64>,
    /// The blobs of a server that is away for so long are copied again [default: 10m].
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    repair_after: Option<u64>,
    /// Start no image with a finding of this severity or a higher one: critical, high, medium, low or none [default: none].
    #[arg(long, value_name = "SEVERITY")]
    refuse_findings: Option<String>,
    /// Move all blobs to S3-compatible storage, as https://HOST/BUCKET.
    #[arg(long, value_name = "URL", requires = "bucket_secret")]
    bucket: Option<String>,
    /// Secret with {"accessKeyId": …, "secretAccessKey": …} for the bucket.
    #[arg(long, value_name = "NAME", requires = "bucket")]
    bucket_secret: Option<String>,
    /// Region of the bucket [default: us-east-1].
    #[arg(long, value_name = "REGION", requires = "bucket")]
    bucket_region: Option<String>,
}

fn seconds(text: &str) -> Result<u64, String> {
    u64::try_from(config::seconds(text)?).map_err(|_| "expected a duration, such as 30m".to_owned())
}

pub(super) fn client(channel: Channel) -> ImageRegistryClient {
    ImageRegistryClient::new(channel).max_decoding_message_size(MOST_BYTES)
}

pub(super) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let unchanged = ConfigureRegistryRequest::default();
    let request = match command {
        Command::Login(login) => return login::run(&login, connection).await,
        Command::ImportAdvisories { files } => return advisories::import(&files, connection).await,
        Command::Describe => {
            let call = async |to| {
                client(to)
                    .describe_registry(DescribeRegistryRequest {})
                    .await
            };
            return connection.show(&connection.call(call).await?, output::registry::registry);
        }
        Command::Set(set) => ConfigureRegistryRequest {
            address: set.address,
            add_addresses: set.add_addresses,
            remove_addresses: set.remove_addresses,
            grace_period_seconds: set.grace_period,
            repair_after_seconds: set.repair_after,
            refused_severity: set.refuse_findings,
            bucket: set.bucket.is_some().then_some(RegistryBucket {
                url: set.bucket,
                region: set.bucket_region.or_else(|| Some("us-east-1".to_owned())),
                secret: set.bucket_secret,
            }),
            ..unchanged
        },
        Command::AddCache {
            prefix,
            upstream,
            secret,
        } => ConfigureRegistryRequest {
            put_cache: Some(RegistryCache {
                prefix: Some(prefix),
                upstream: Some(upstream),
                secret,
            }),
            ..unchanged
        },
        Command::RemoveCache { prefix } => ConfigureRegistryRequest {
            remove_cache: Some(prefix),
            ..unchanged
        },
    };
    let call = async |to| client(to).configure_registry(request.clone()).await;
    connection.show(&connection.call(call).await?, output::registry::registry)
}

//! `ctl registry`

mod advisories;
pub(crate) mod login;
pub(crate) mod oci;

use std::path::PathBuf;

use clap::Subcommand;
use roadstead_base::config;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    ConfigureRegistryRequest, RegistryBucket, RegistryCache, image_registry_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Log in to the registry and print its address.
    ///
    /// Logs in Docker, Podman, Buildah and Skopeo, whichever are installed, and installs the control plane's CA
    /// certificate for the registry's address. The login is valid for 12 hours.
    Login(login::Login),
    /// Show the registry's settings, storage and any problems.
    Describe,
    /// Change the registry's settings.
    ///
    /// Settings that you omit keep their current values.
    #[command(after_help = "\
Examples:
  ctl registry update --address registry.example.com:7480
  ctl registry update --refuse-findings critical")]
    Update(Box<Set>),
    /// Add a pull-through cache for another registry.
    ///
    /// Hosts then pull that registry's images through the cache. Task definitions keep their image names.
    #[command(after_help = "Examples:\n  ctl registry create-cache docker-hub docker.io")]
    CreateCache {
        /// Prefix for the names of the cached repositories, such as docker-hub.
        prefix: String,
        /// Upstream registry, as `HOST[:PORT]`, or `http://HOST:PORT` without TLS.
        upstream: String,
        /// Secret that contains credentials for the upstream registry.
        ///
        /// Its value must be JSON of the form `{"username": "…", "password": "…"}`.
        #[arg(long, value_name = "NAME")]
        secret: Option<String>,
    },
    /// Remove a pull-through cache, but keep its repositories.
    DeleteCache {
        /// Prefix of the cache to remove.
        prefix: String,
    },
    /// Import vulnerability advisories from OSV files.
    ///
    /// Replaces all advisories for the distribution releases in the files, and re-evaluates the scanned images of those
    /// releases.
    #[command(
        after_help = "Examples:\n  ctl registry import-advisories debian-all.zip alpine-all.zip"
    )]
    ImportAdvisories {
        /// OSV data: all.zip archives, JSON files or directories of them.
        #[arg(required = true)]
        files: Vec<PathBuf>,
    },
}

#[derive(Debug, clap::Args)]
#[command(arg_required_else_help = true)]
pub(crate) struct Set {
    /// Registry address to advertise to clients.
    ///
    /// By default, each client is given the address that it connected to.
    #[arg(long, value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// Treat images at this address as images in this registry (repeatable).
    ///
    /// Use this flag to keep existing image names, such as those of ECR, in task definitions.
    #[arg(long = "add-address", value_name = "HOST[:PORT]")]
    add_addresses: Vec<String>,
    /// Stop treating this address as this registry (repeatable).
    #[arg(long = "remove-address", value_name = "HOST[:PORT]")]
    remove_addresses: Vec<String>,
    /// How long to keep a layer that no image references (initially 1h).
    ///
    /// A push that takes longer than the grace period is rejected.
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    grace_period: Option<u64>,
    /// Re-replicate a server's blobs after it is down this long (initially 10m).
    #[arg(long, value_name = "DURATION", value_parser = seconds)]
    repair_after: Option<u64>,
    /// Block images with vulnerabilities of this severity or higher.
    ///
    /// Use critical, high, medium or low, or `none` (the initial value) to turn blocking off. An image that a service
    /// is already running is never blocked.
    #[arg(long, value_name = "SEVERITY")]
    refuse_findings: Option<String>,
    /// Move all blobs to an S3-compatible bucket, as `https://HOST/BUCKET`.
    ///
    /// You cannot move them back to the servers' disks, or to another bucket.
    #[arg(long, value_name = "URL")]
    bucket: Option<String>,
    /// Secret that contains credentials for the bucket [default: the servers' AWS credentials].
    ///
    /// Its value must be JSON of the form `{"accessKeyId": "…", "secretAccessKey": "…"}`.
    #[arg(long, value_name = "NAME", requires = "bucket")]
    bucket_secret: Option<String>,
    /// Region of the bucket [default: us-east-1].
    #[arg(long, value_name = "REGION", requires = "bucket")]
    bucket_region: Option<String>,
}

fn seconds(text: &str) -> Result<u64, String> {
    u64::try_from(config::seconds(text)?).map_err(|_| "expected a duration, such as 30m".to_owned())
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let unchanged = ConfigureRegistryRequest::default();
    let request = match command {
        Command::Login(login) => return login::run(&login, connection).await,
        Command::ImportAdvisories { files } => return advisories::import(&files, connection).await,
        Command::Describe => {
            let registry = connection.get(image_registry_rpc::DescribeRegistry).await?;
            return connection.show(&registry, views::registry::registry);
        }
        Command::Update(set) => ConfigureRegistryRequest {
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
        Command::CreateCache {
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
        Command::DeleteCache { prefix } => ConfigureRegistryRequest {
            remove_cache: Some(prefix),
            ..unchanged
        },
    };
    let registry = connection
        .call(image_registry_rpc::ConfigureRegistry, &request)
        .await?;
    connection.show(&registry, views::registry::registry)
}

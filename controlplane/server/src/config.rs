//! Server configuration.

mod capacity;

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use roadstead_client::Endpoint;
use roadstead_core::state::Identity;
use roadstead_store::blobs::{AccessKey, Bucket};
use serde::{Deserialize, Serialize};

use crate::webhook;
pub use capacity::{DriverUrl, HostDriver, ManagedProvider};

/// The configuration of one server. The caller must validate it.
#[derive(Debug, Clone)]
pub struct Config {
    /// This server's member ID.
    pub id: u64,
    /// Holds the raft log and snapshots. Must not be shared with another server.
    pub data_dir: PathBuf,
    /// The Unix socket for local operators.
    pub socket: PathBuf,
    /// The advertised and listening addresses for other hosts, or `None` on a single host.
    pub remote: Option<Remote>,
    /// The address of the local endpoint for AWS tools.
    pub aws: Option<SocketAddr>,
    /// Every voter with its endpoint, this server included. Read when the log is empty; empty on a server that joins.
    pub members: BTreeMap<u64, Endpoint>,
    /// Servers to ask for membership, if this server is not a member.
    pub contacts: Vec<Endpoint>,
    /// The region in ARNs.
    pub region: String,
    /// Whether a new control plane shows each AWS client its own region. True unless a region is configured.
    pub any_region: bool,
    /// The domain of new load balancers while the control plane has none.
    pub load_balancer_domain: Option<String>,
    /// The twelve-digit account in ARNs, if one is configured.
    pub account: Option<String>,
    /// Silence after which an agent counts as disconnected. It gets no new tasks, and its targets are probed
    /// immediately. Its tasks are replaced soon after, unless they still respond to a load balancer.
    pub agent_timeout: Duration,
    /// Silence after which target draining stops waiting for a load balancer.
    pub load_balancer_timeout: Duration,
    /// Silence after which a follower starts an election, plus random jitter of up to 50%.
    pub election_timeout: Duration,
    /// How long stopped tasks, deleted services and deregistered container instances can still be described.
    pub retention: Duration,
    /// Number of log entries after which a snapshot is taken and the log is compacted.
    pub snapshot_after: u64,
    /// Maximum bytes of container logs on this server. The oldest are deleted first.
    pub log_storage: u64,
    /// Maximum percentage of the disk for logs, metrics and the registry. At the limit, the oldest logs and metrics are
    /// deleted, and new images are rejected.
    pub log_share: u8,
    pub metric_share: u8,
    pub registry_share: u8,
    /// Lifetime of host certificates.
    pub certificate_lifetime: Duration,
    pub authority_lifetime: Duration,
    /// Where this server sends its audit log.
    pub audit_destination: Option<AuditDestination>,
    /// The capacity providers that this server scales while it leads.
    pub capacity_providers: Vec<ManagedProvider>,
    /// Calls real AWS with this server's credentials.
    pub aws_client: roadstead_aws::Client,
    /// The settings that this configuration was built from, for backups. `ctl dev` has none.
    pub saved_settings: Option<SavedSettings>,
    /// Whether this is a restored copy that must not affect its original: it contacts no host, changes no bucket and notifies no one.
    pub is_rehearsal: bool,
}

/// A server's settings as stored in a backup. New fields need a default.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct SavedSettings {
    /// The file, environment variables and flags, merged into one settings file.
    pub toml: String,
    /// Files that the settings refer to. Their contents are not stored.
    pub files: Vec<String>,
    /// Names of the server's `AWS_*` variables. Their values are not stored.
    pub variables: Vec<String>,
}

/// A URL in the settings can contain a password.
impl std::fmt::Debug for SavedSettings {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("SavedSettings")
            .finish_non_exhaustive()
    }
}

/// How other hosts reach a server.
#[derive(Debug, Clone)]
pub struct Remote {
    /// The advertised `https://host:port`.
    pub endpoint: Endpoint,
    /// The listening address.
    pub bind: SocketAddr,
}

impl Config {
    /// Describes each setting that has no effect, because the control plane was created with another value.
    pub(crate) fn conflicts(&self, identity: &Identity) -> Vec<String> {
        let region = (!self.any_region).then_some(&self.region);
        let settings = [
            ("account", self.account.as_ref(), &identity.account),
            ("region", region, &identity.region),
        ];
        Vec::from_iter(settings.into_iter().filter_map(|(key, configured, stored)| {
            let value = configured.filter(|value| !stored.is_empty() && *value != stored)?;
            Some(format!(
                "the {key} setting `{value}` has no effect, because this control plane was created with `{stored}`"
            ))
        }))
    }

    /// Returns the defaults for a single-server control plane that serves only its own host.
    #[must_use]
    pub fn new(id: u64, data_dir: PathBuf, socket: PathBuf) -> Self {
        Self {
            members: BTreeMap::from([(id, Endpoint::Unix(socket.clone()))]),
            contacts: Vec::new(),
            id,
            data_dir,
            socket,
            remote: None,
            aws: None,
            region: "us-east-1".to_owned(),
            any_region: true,
            load_balancer_domain: None,
            account: None,
            agent_timeout: Duration::from_secs(2),
            load_balancer_timeout: Duration::from_secs(30),
            election_timeout: Duration::from_millis(300),
            retention: Duration::from_secs(60 * 60),
            snapshot_after: 5_000,
            log_storage: u64::MAX,
            log_share: 10,
            metric_share: 10,
            registry_share: 70,
            certificate_lifetime: Duration::from_hours(90 * 24),
            authority_lifetime: Duration::from_hours(10 * 365 * 24),
            audit_destination: None,
            capacity_providers: Vec::new(),
            aws_client: roadstead_aws::Client::default(),
            saved_settings: None,
            is_rehearsal: false,
        }
    }

    /// Returns a bucket. The server opens every bucket here, so that a rehearsal can change none.
    pub(crate) fn bucket(
        &self,
        url: &str,
        region: &str,
        key: Option<&AccessKey>,
        prefix: String,
    ) -> io::Result<Bucket> {
        let mut bucket = Bucket::new(url, region, key, &self.aws_client, prefix)?;
        if self.is_rehearsal {
            bucket.forbid_changes("this server is a rehearsal, which changes no bucket");
        }
        Ok(bucket)
    }
}

/// Where a server sends its audit log.
#[derive(Clone, PartialEq, Eq)]
pub struct AuditDestination(pub(crate) reqwest::Url);

/// The path of a URL is often a secret.
impl std::fmt::Debug for AuditDestination {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter.write_str(self.0.scheme())
    }
}

impl FromStr for AuditDestination {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        match text.parse::<reqwest::Url>() {
            Ok(url) if ["syslog", "syslog+tcp"].contains(&url.scheme()) && url.has_host() => {
                Ok(Self(url))
            }
            Ok(url) if url.scheme().starts_with("http") => {
                webhook::check(text).map(Self).map_err(io::Error::other)
            }
            _ => Err(io::Error::other(
                "expected syslog://HOST[:PORT], syslog+tcp://HOST[:PORT] or https://…",
            )),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_configured_value_conflicts_with_the_stored_one() {
        let identity = Identity {
            region: "eu-west-1".to_owned(),
            account: "123456789012".to_owned(),
            ..Identity::default()
        };
        let mut config = Config::new(1, PathBuf::new(), PathBuf::new());
        assert!(config.conflicts(&identity).is_empty());

        config.account = Some(identity.account.clone());
        (config.region, config.any_region) = ("us-west-2".to_owned(), false);
        let conflicts = config.conflicts(&identity);
        assert!(
            matches!(&conflicts[..], [region] if region.contains("`us-west-2`") && region.contains("`eu-west-1`"))
        );

        config.account = Some("000000000000".to_owned());
        assert_eq!(config.conflicts(&identity).len(), 2);
        // A joining server has no stored values yet.
        assert!(config.conflicts(&Identity::default()).is_empty());
    }
}

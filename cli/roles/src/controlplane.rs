//! `ctl server run`: one server of the control plane.

mod capacity;
mod member;
pub(super) mod saved_settings;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use clap::Subcommand;
use roadstead_base::config::{self, AccountFlag, ConfigError};
use roadstead_base::error::Error;
use roadstead_base::join::{self, Record};
use roadstead_base::{logging, stop};
use roadstead_client::{ControlPlane, Endpoint};
use roadstead_server::{Config, ServerError};
use serde::{Deserialize, Serialize};

use super::address::AddressWatch;
use super::maintenance::{Maintenance, Role};
use super::program::Programs;
use super::{absolute, data_dir, invalid, open_files};

pub(super) const DEFAULT_DATA_DIR: &str = "/var/lib/roadstead/server";

#[derive(Debug, clap::Args)]
pub struct Args {
    /// TOML configuration file.
    ///
    /// Its keys are the flag names, with `_` in place of `-`. A repeatable flag becomes a list with a plural name.
    ///
    /// Environment variables and flags override the file.
    #[arg(long, env = "ROADSTEAD_CONFIG")]
    config: Option<PathBuf>,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Set up this host as the first server of a new control plane.
    ///
    /// Afterwards, start the server with `ctl server run`.
    #[command(after_help = "Examples:\n  ctl server init --address 10.0.0.11")]
    Init {
        #[command(flatten)]
        server: member::NewServer,
    },
    /// Join this host to a control plane as an additional server.
    ///
    /// Requires a token from `ctl token create --role server`. Afterwards, start the server with `ctl server run`.
    #[command(
        after_help = "Examples:\n  ctl server join --server https://10.0.0.11:7443 --token-file token --address 10.0.0.12"
    )]
    Join {
        #[command(flatten)]
        join: join::Invitation,
        #[command(flatten)]
        server: member::NewServer,
    },
}

/// The settings, as written.
#[derive(Debug, Default, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Number of this server among the members [default: 1].
    ///
    /// Omit this flag for a server that was set up with `init` or `join`.
    #[arg(long, env = "ROADSTEAD_ID")]
    id: Option<u64>,
    /// Data directory [default: /var/lib/roadstead/server].
    #[arg(long, env = "ROADSTEAD_DATA_DIR")]
    data_dir: Option<PathBuf>,
    /// Local API socket, as unix:/path [default: server.sock in the data directory].
    ///
    /// Anyone who can open the socket has full access.
    #[arg(long, env = "ROADSTEAD_LISTEN")]
    listen: Option<String>,
    /// Address to listen on for other hosts [default: 0.0.0.0].
    ///
    /// Applies after `init` or `join`. The default port is the one in their --address.
    #[arg(long, env = "ROADSTEAD_BIND", value_name = "ADDRESS:PORT")]
    bind: Option<String>,
    /// Initial member of the control plane.
    ///
    /// Repeat the flag for every server, including this one. Used only while the Raft log is empty.
    ///
    /// Omit this flag for a server that was set up with `init` or `join`.
    #[arg(
        long = "member",
        env = "ROADSTEAD_MEMBERS",
        value_delimiter = ',',
        value_name = "ID=ENDPOINT"
    )]
    #[serde(skip_serializing_if = "Vec::is_empty")]
    members: Vec<String>,
    /// Address to serve the console, AWS API and registry on [default: off].
    ///
    /// Clients on this host can use HTTP. Other hosts must use HTTPS.
    #[arg(long, env = "ROADSTEAD_AWS_BIND", value_name = "ADDRESS:PORT")]
    aws_bind: Option<String>,
    /// Region name to use in ARNs [default: us-east-1].
    ///
    /// It cannot be changed after the control plane is created.
    #[arg(long, env = "ROADSTEAD_REGION")]
    region: Option<String>,
    #[command(flatten)]
    account: AccountFlag,
    /// How long an agent can be silent before it is suspected of failure [default: 2s].
    ///
    /// A suspected host gets no new tasks, and load balancers probe its targets.
    #[arg(long, env = "ROADSTEAD_AGENT_TIMEOUT", value_name = "DURATION")]
    agent_timeout: Option<String>,
    /// How long draining tasks wait for a silent load balancer [default: 30s].
    #[arg(long, env = "ROADSTEAD_LOAD_BALANCER_TIMEOUT", value_name = "DURATION")]
    load_balancer_timeout: Option<String>,
    /// How long a follower waits for the leader before an election [default: 300ms].
    ///
    /// Use the same value on every server.
    #[arg(long, env = "ROADSTEAD_ELECTION_TIMEOUT", value_name = "DURATION")]
    election_timeout: Option<String>,
    /// How long stopped tasks can still be described [default: 1h].
    ///
    /// Also applies to deleted services and deregistered container instances.
    #[arg(long, env = "ROADSTEAD_RETENTION", value_name = "DURATION")]
    retention: Option<String>,
    /// Number of Raft log entries between snapshots [default: 5000].
    #[arg(long, env = "ROADSTEAD_SNAPSHOT_AFTER", value_name = "ENTRIES")]
    snapshot_after: Option<u64>,
    /// Space for container logs in MiB, or 0 to store none [default: as --log-share allows].
    ///
    /// At the limit, the largest log group loses its oldest lines.
    #[arg(long, env = "ROADSTEAD_LOG_STORAGE", value_name = "MEBIBYTES")]
    log_storage: Option<u32>,
    /// Maximum share of the disk for container logs [default: 10%].
    ///
    /// If you set only --log-storage, no percentage limit applies.
    #[arg(long, env = "ROADSTEAD_LOG_SHARE", value_name = "PERCENT")]
    log_share: Option<String>,
    /// Maximum share of the disk for metrics [default: 10%].
    #[arg(long, env = "ROADSTEAD_METRIC_SHARE", value_name = "PERCENT")]
    metric_share: Option<String>,
    /// Maximum share of the disk for registry images [default: 70%].
    #[arg(long, env = "ROADSTEAD_REGISTRY_SHARE", value_name = "PERCENT")]
    registry_share: Option<String>,
    /// Lifetime of the host certificates that this server signs [default: 90d].
    ///
    /// Must be at least 10s.
    #[arg(long, env = "ROADSTEAD_CERTIFICATE_LIFETIME", value_name = "DURATION")]
    certificate_lifetime: Option<String>,
    /// Lifetime of a new certificate authority [default: 3650d].
    ///
    /// Must be at least three times --certificate-lifetime, and at most 100 years.
    #[arg(long, env = "ROADSTEAD_AUTHORITY_LIFETIME", value_name = "DURATION")]
    authority_lifetime: Option<String>,
    /// Send this server's audit events to this URL [default: off].
    ///
    /// Use `syslog://HOST` (UDP), `syslog+tcp://HOST` or `https://HOST/PATH`.
    #[arg(long, env = "ROADSTEAD_AUDIT_URL", value_name = "URL")]
    audit_url: Option<String>,
    /// Drivers of capacity providers. They can be set only in the file.
    #[arg(skip)]
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    capacity_providers: BTreeMap<String, capacity::ProviderSettings>,
    /// EC2 metadata service of this host [default: none].
    ///
    /// On EC2, use 169.254.169.254:80. The server then calls AWS with the instance role.
    #[arg(long, env = "ROADSTEAD_EC2_METADATA", value_name = "ADDRESS:PORT")]
    ec2_metadata: Option<String>,
}

/// Runs a server until it is told to stop.
///
/// # Errors
/// Fails if a setting is invalid, the data directory is in use, or the server fails.
pub fn run(args: Args) -> Result<(), Error> {
    logging::start(logging::Level::INFO)?;
    let settings = config::layered(args.config.as_deref(), args.settings)?;
    let config = resolve(settings)?;
    let (data_dir, programs) = (config.data_dir.clone(), Programs::launch(&config.data_dir)?);
    open_files::raise();
    let claim = data_dir::claim(&data_dir).map_err(anyhow::Error::from)?;
    member::check_log(&data_dir)?;
    let own = ControlPlane::new(vec![Endpoint::Unix(config.socket.clone())]);
    let maintenance = Maintenance::new(
        Role::Server,
        config.id.to_string(),
        data_dir.clone(),
        own,
        Some(programs),
    );
    let remote = config.remote.as_ref();
    if let Some(address) = remote.and_then(|remote| remote.endpoint.host()?.parse().ok()) {
        maintenance.watch_address(AddressWatch::new(&data_dir, address));
    }
    let served = crate::binary_pages::run_role(serve(config, &maintenance));
    member::check_log(&data_dir)?;
    drop(claim);
    served.and_then(|()| maintenance.end())
}

/// Prepares this host's data directory for a server.
///
/// # Errors
/// Fails if the directory is in use, or if the control plane rejects the token.
pub fn set_up(command: &Command) -> Result<(), Error> {
    logging::start(logging::Level::INFO)?;
    match command {
        Command::Init { server } => member::init(server),
        Command::Join { join, server } => member::join(join, server),
    }
}

async fn serve(config: Config, maintenance: &Arc<Maintenance>) -> Result<(), Error> {
    let stop = stop::on_signal()?;
    maintenance.begin(&stop);
    match Box::pin(roadstead_server::run(config, stop)).await {
        // With this exit code, systemd does not restart the server.
        Err(error @ ServerError::Revoked(_)) => Err(Error::Ended {
            code: 64,
            failure: Some(error.to_string()),
        }),
        served => Ok(served.map_err(anyhow::Error::from)?),
    }
}

fn resolve(settings: Settings) -> Result<Config, ConfigError> {
    let saved = saved_settings::capture(&settings)?;
    let data_dir = settings.data_dir.unwrap_or_else(|| DEFAULT_DATA_DIR.into());
    let data_dir = absolute("data_dir", &data_dir)?;
    let socket = socket(settings.listen.as_deref(), &data_dir)?;
    let record = Record::load(&data_dir)?;
    let mut config = Config::new(settings.id.unwrap_or(1), data_dir, socket);
    config.saved_settings = Some(saved);
    if !settings.members.is_empty() {
        config.members = members(&settings.members, config.id)?;
    }
    if let Some(member) = record.member {
        let given = settings.id.is_some() || !settings.members.is_empty();
        let bind = settings.bind.as_deref();
        member::apply(&mut config, &member, &record.servers, bind, given)?;
    }
    if let Some(bind) = settings.aws_bind {
        config.aws = Some(config::parse("aws_bind", &bind)?);
    }
    if let Some(region) = settings.region {
        (config.region, config.any_region) = (region, false);
    }
    config.account = settings.account.twelve_digits()?;
    if let Some(text) = &settings.agent_timeout {
        config.agent_timeout = config::duration("agent_timeout", text)?;
    }
    if let Some(text) = &settings.load_balancer_timeout {
        config.load_balancer_timeout = config::duration("load_balancer_timeout", text)?;
    }
    if let Some(text) = &settings.election_timeout {
        config.election_timeout = config::duration("election_timeout", text)?;
    }
    if let Some(text) = &settings.retention {
        config.retention = config::duration("retention", text)?;
    }
    if let Some(text) = &settings.certificate_lifetime {
        config.certificate_lifetime = config::duration("certificate_lifetime", text)?;
    }
    if let Some(text) = &settings.authority_lifetime {
        config.authority_lifetime = config::duration("authority_lifetime", text)?;
    }
    if let Some(mebibytes) = settings.log_storage {
        config.log_storage = u64::from(mebibytes) << 20;
        config.log_share = 100;
    }
    if let Some(text) = &settings.log_share {
        config.log_share = config::percent("log_share", text)?;
    }
    if let Some(text) = &settings.metric_share {
        config.metric_share = config::percent("metric_share", text)?;
    }
    if let Some(text) = &settings.registry_share {
        config.registry_share = config::percent("registry_share", text)?;
    }
    check_lifetimes(&config)?;
    config.capacity_providers = capacity::resolve(&settings.capacity_providers)?;
    let metadata = config::ec2_metadata(settings.ec2_metadata.as_deref())?;
    config.aws_client =
        roadstead_aws::Client::new(roadstead_aws::Settings::from_environment(metadata));
    config.audit_destination = settings
        .audit_url
        .map(|url| config::parse("audit_url", &url))
        .transpose()?;
    config.snapshot_after = settings.snapshot_after.unwrap_or(config.snapshot_after);
    Ok(config)
}

fn check_lifetimes(config: &Config) -> Result<(), ConfigError> {
    const MAX_LIFETIME: Duration = Duration::from_hours(100 * 365 * 24);
    let (of_hosts, authority_params) = (config.certificate_lifetime, config.authority_lifetime);
    let (key, value, cause) = if of_hosts < Duration::from_secs(10) {
        ("certificate_lifetime", of_hosts, "it must be at least 10s")
    } else if !(of_hosts.saturating_mul(3)..=MAX_LIFETIME).contains(&authority_params) {
        (
            "authority_lifetime",
            authority_params,
            "it must be at least three times certificate_lifetime, and at most 100 years",
        )
    } else {
        return Ok(());
    };
    Err(invalid(key, humantime::format_duration(value), cause))
}

fn socket(listen: Option<&str>, data_dir: &Path) -> Result<PathBuf, ConfigError> {
    let default = Endpoint::Unix(data_dir.join("server.sock")).to_string();
    let text = listen.unwrap_or(&default);
    let endpoint: Endpoint = config::parse("listen", text)?;
    let socket = endpoint.socket().map(Path::to_owned);
    let cause = "it is a socket of this host, as unix:/path; `ctl server init` lets other hosts in";
    socket.ok_or_else(|| invalid("listen", text, cause))
}

fn members(texts: &[String], id: u64) -> Result<BTreeMap<u64, Endpoint>, ConfigError> {
    let mut members = BTreeMap::new();
    for text in texts {
        let (number, endpoint) = text
            .split_once('=')
            .ok_or_else(|| invalid("members", text, "a member is ID=ENDPOINT"))?;
        let number = config::parse("members", number)?;
        if members
            .insert(number, config::parse("members", endpoint)?)
            .is_some()
        {
            return Err(invalid("members", text, "this number is given twice"));
        }
    }
    if members.contains_key(&id) {
        Ok(members)
    } else {
        let cause = format!("this server, number {id}, is not among them");
        Err(invalid("members", texts.join(","), cause))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn without_settings_a_server_is_alone_and_listens_in_its_data_directory() {
        let config = resolve(Settings::default()).unwrap();
        assert_eq!(config.id, 1);
        assert_eq!(
            config.socket.display().to_string(),
            "/var/lib/roadstead/server/server.sock"
        );
        assert_eq!(
            config.members,
            BTreeMap::from([(1, Endpoint::Unix(config.socket.clone()))])
        );
    }

    #[test]
    fn settings_are_resolved_to_types() {
        let settings = Settings {
            id: Some(2),
            members: vec!["1=unix:/a".into(), "2=unix:/b".into()],
            agent_timeout: Some("1m".into()),
            ..Settings::default()
        };
        let config = resolve(settings).unwrap();
        assert_eq!(config.members.len(), 2);
        assert_eq!(config.agent_timeout, Duration::from_secs(60));
    }

    #[test]
    fn a_wrong_setting_is_refused_by_its_key() {
        let cases = [
            (
                Settings {
                    listen: Some("tcp".into()),
                    ..Settings::default()
                },
                "listen: `tcp` is not valid",
            ),
            (
                Settings {
                    members: vec!["2=unix:/b".into()],
                    ..Settings::default()
                },
                "members: `2=unix:/b` is not valid",
            ),
            (
                Settings {
                    account: AccountFlag {
                        account: Some("1".into()),
                    },
                    ..Settings::default()
                },
                "account: `1` is not valid",
            ),
            (
                Settings {
                    election_timeout: Some("fast".into()),
                    ..Settings::default()
                },
                "election_timeout: `fast` is not valid",
            ),
        ];
        for (settings, message) in cases {
            assert_eq!(resolve(settings).unwrap_err().to_string(), message);
        }
    }
}

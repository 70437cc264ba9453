//! Logic shared by all roles for joining a remote control plane.

use std::path::{Path, PathBuf};

use roadstead_client::join::{self, Applicant, Joined, Token};
use roadstead_client::proto::join::JoinEc2Request;
use roadstead_client::{Credentials, Endpoint};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tracing::warn;

use crate::config::{self, ConfigError};
use crate::error::Error;
use crate::input;
use crate::runtime;

/// A token is about 100 bytes long.
const MAX_TOKEN_BYTES: u64 = 4096;
const RECORD: &str = "joined.toml";

/// The server to join and the token to use.
#[derive(Debug, clap::Args)]
pub struct Invitation {
    /// Control plane server to join, as https://host:port.
    #[arg(long, value_name = "ENDPOINT")]
    server: String,
    /// File that contains the join token, or `-` for standard input.
    ///
    /// Create a token with `ctl token create`. It cannot be passed as an argument, because other users can read command lines.
    #[arg(long, value_name = "FILE", default_value = "-")]
    token_file: PathBuf,
}

/// The alternative to a token for an agent on EC2.
#[derive(Debug, clap::Args)]
pub struct InstanceIdentity {
    /// Join with the instance identity document from this EC2 metadata service.
    ///
    /// On EC2, use 169.254.169.254:80. The instance's Auto Scaling group must be in the setting ec2-join-groups.
    #[arg(
        long,
        value_name = "ADDRESS:PORT",
        requires = "authority",
        conflicts_with = "token_file"
    )]
    pub ec2_metadata: Option<String>,
    /// Digest of the control plane's certificate authority, for --ec2-metadata (not a secret).
    #[arg(
        long,
        value_name = "DIGEST",
        requires = "ec2_metadata",
        allow_hyphen_values = true
    )]
    authority: Option<String>,
}

impl Invitation {
    /// Joins an agent with its instance identity if the flags ask for that, or else with the token.
    ///
    /// # Errors
    /// Fails if the metadata service or the server is unreachable, or if the server rejects the agent.
    pub fn join_agent(&self, id: String, identity: &InstanceIdentity) -> Result<Joined, Error> {
        let (Some(metadata), Some(authority)) = (
            config::ec2_metadata(identity.ec2_metadata.as_deref())?,
            &identity.authority,
        ) else {
            return self.join(Applicant::Agent(id));
        };
        let server: Endpoint = config::parse("server", &self.server)?;
        let digest = join::decode_digest(authority.trim()).ok_or_else(|| {
            config::invalid(
                "authority",
                authority,
                "expected the digest that `ctl authority describe` shows",
            )
        })?;
        runtime::block_on(async {
            let signed = metadata
                .signed_identity()
                .await
                .map_err(anyhow::Error::from)?;
            let request = JoinEc2Request {
                document: signed.document,
                signature: signed.signature,
                container_instance_id: id,
                ..Default::default()
            };
            Ok(Box::pin(join::join_ec2(&server, digest, request)).await?)
        })
    }

    /// Exchanges the token for credentials.
    ///
    /// # Errors
    /// Fails if the token is unreadable or rejected, or the server is unreachable.
    pub fn join(&self, applicant: Applicant) -> Result<Joined, Error> {
        let server: Endpoint = config::parse("server", &self.server)?;
        let token = read_token(&self.token_file)?;
        runtime::block_on(async { Ok(Box::pin(join::join(&server, &token, applicant)).await?) })
    }
}

fn read_token(path: &Path) -> Result<Token, Error> {
    let name = path.display().to_string();
    let wrong = |cause: Box<dyn std::error::Error + Send + Sync>| {
        config::invalid("token_file", &name, cause)
    };
    let text =
        input::read_text_up_to(&name, MAX_TOKEN_BYTES).map_err(|cause| wrong(cause.into()))?;
    let token: Result<Token, _> = text.trim().parse();
    Ok(token.map_err(|cause: join::TokenError| wrong(cause.into()))?)
}

/// The state that a role saves next to its credentials after joining.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Record {
    /// The servers known at join time. Agents and load balancers update the list from each session.
    pub servers: Vec<String>,
    /// Set only for servers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub member: Option<Member>,
}

/// A server's membership in the control plane.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Member {
    pub id: u64,
    /// The endpoint at which other hosts reach this server.
    pub endpoint: String,
    /// Whether this server bootstraps the control plane instead of joining it.
    pub first: bool,
    /// Whether the server has created its Raft log.
    pub started: bool,
}

impl Record {
    /// Loads the record from a data directory, or returns an empty one if the role has not joined.
    ///
    /// # Errors
    /// Fails if the record cannot be read.
    pub fn load(data_dir: &Path) -> Result<Self, ConfigError> {
        config::read_file_if_any(&data_dir.join(RECORD))
    }

    /// Saves the record.
    ///
    /// # Errors
    /// Fails if the data directory cannot be written.
    pub fn save(&self, data_dir: &Path) -> Result<(), ConfigError> {
        config::write_file(&data_dir.join(RECORD), self)
    }
}

/// Saves the result of a join. The record is written last, so its presence implies that the credentials exist.
///
/// # Errors
/// Fails if the data directory cannot be written.
pub fn keep(data_dir: &Path, joined: &Joined, member: Option<Member>) -> Result<(), Error> {
    let directory = Credentials::directory(data_dir);
    joined
        .credentials
        .save(&directory)
        .map_err(anyhow::Error::from)?;
    let servers = joined.servers.iter().map(ToString::to_string).collect();
    Ok(Record { servers, member }.save(data_dir)?)
}

/// Persists each server list update, so that a restarted role can reconnect even if all the servers that it knew at
/// join time are gone.
pub async fn keep_servers(data_dir: PathBuf, mut named: watch::Receiver<Vec<Endpoint>>) {
    while named.changed().await.is_ok() {
        let servers = named.borrow_and_update().clone();
        let data_dir = data_dir.clone();
        let kept =
            roadstead_client::spawn_blocking(move || replace_servers(&data_dir, &servers)).await;
        if let Ok(Err(error)) = kept {
            let error = &error as &dyn std::error::Error;
            warn!(error, "cannot save the server list for the next start");
        }
    }
}

fn replace_servers(data_dir: &Path, servers: &[Endpoint]) -> Result<(), ConfigError> {
    // A role that uses a local server without joining has no certificate for the other servers.
    if !data_dir.join(RECORD).exists() {
        return Ok(());
    }
    let mut record = Record::load(data_dir)?;
    let before = std::mem::take(&mut record.servers);
    record.servers = servers.iter().map(ToString::to_string).collect();
    if record.servers == before {
        return Ok(());
    }
    record.save(data_dir)
}

/// Appends the saved servers to the configured endpoints. After a restore, they may be the only ones left.
///
/// # Errors
/// Fails if the record cannot be read.
pub fn add_servers(data_dir: &Path, endpoints: &mut Vec<String>) -> Result<(), ConfigError> {
    let mut heard = Record::load(data_dir)?.servers;
    heard.retain(|server| !endpoints.contains(server));
    endpoints.extend(heard);
    Ok(())
}

/// Returns the credentials of a role that has joined.
///
/// # Errors
/// Fails when they are there and cannot be read.
pub fn credentials(data_dir: &Path) -> Result<Option<Credentials>, Error> {
    let loaded = Credentials::load(&Credentials::directory(data_dir));
    Ok(loaded.map_err(anyhow::Error::from)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_reads_back_and_none_is_an_empty_one() {
        let folder = tempfile::tempdir().unwrap();
        assert_eq!(Record::load(folder.path()).unwrap(), Record::default());
        let record = Record {
            servers: vec!["https://10.0.0.1:7443".into()],
            member: Some(Member {
                id: 2,
                endpoint: "https://10.0.0.2:7443".into(),
                first: false,
                started: true,
            }),
        };
        record.save(folder.path()).unwrap();
        assert_eq!(Record::load(folder.path()).unwrap(), record);
    }

    #[test]
    fn the_servers_of_a_session_take_the_place_of_those_before() {
        let folder = tempfile::tempdir().unwrap();
        let named = ["https://10.0.0.2:7443", "https://10.0.0.3:7443"];
        let endpoints = named.map(|server| server.parse().unwrap());
        replace_servers(folder.path(), &endpoints).unwrap();
        assert_eq!(Record::load(folder.path()).unwrap(), Record::default());
        let member = Some(Member {
            id: 1,
            endpoint: "https://10.0.0.1:7443".into(),
            first: true,
            started: true,
        });
        let servers = vec!["https://10.0.0.1:7443".into()];
        let record = Record { servers, member };
        record.save(folder.path()).unwrap();
        replace_servers(folder.path(), &endpoints).unwrap();
        let kept = Record::load(folder.path()).unwrap();
        assert_eq!(
            (kept.servers, kept.member),
            (named.map(str::to_owned).to_vec(), record.member)
        );
    }

    #[test]
    fn an_invalid_token_is_rejected_without_being_printed() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("token");
        std::fs::write(&path, "hunter2").unwrap();
        let error = read_token(&path).unwrap_err();
        assert_eq!(error.exit_code(), 64);
        let report = error.report().unwrap();
        assert!(
            report.contains("token_file") && !report.contains("hunter2"),
            "{report}"
        );
    }
}

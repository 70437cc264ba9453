//! Server membership: `init`, `join`, and the record that they save.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_base::backup_file::RecoveryKey;
use roadstead_base::config::{self, ConfigError};
use roadstead_base::error::Error;
use roadstead_base::join::{self, Member, Record};
use roadstead_base::{context, output};
use roadstead_client::join::Applicant;
use roadstead_client::{Endpoint, durable};
use roadstead_server::backup::RECIPIENT_FILE;
use roadstead_server::{Config, Remote};

use super::DEFAULT_DATA_DIR;
use crate::{absolute, data_dir, invalid};

/// The file that holds the server's Raft votes and log.
const LOG: &str = "log.redb";

/// Flags that describe a new server.
#[derive(Debug, clap::Args)]
pub struct NewServer {
    /// Address at which other hosts reach this server [default port: 7443].
    #[arg(long, value_name = "HOST[:PORT]")]
    address: String,
    /// Data directory of the server.
    #[arg(long, env = "ROADSTEAD_DATA_DIR", default_value = DEFAULT_DATA_DIR)]
    data_dir: PathBuf,
}

/// Applies the membership saved by `init` or `join`. `given` is true if conflicting `--id` or `--member` flags were
/// passed.
///
/// # Errors
/// Returns an error that names the invalid key.
pub(super) fn apply(
    config: &mut Config,
    member: &Member,
    servers: &[String],
    bind: Option<&str>,
    given: bool,
) -> Result<(), ConfigError> {
    if given {
        let cause = "this server got its ID from `ctl server init` or `ctl server join`; omit --id and --member";
        return Err(invalid("id", member.id, cause));
    }
    let endpoint: Endpoint = config::parse("endpoint", &member.endpoint)?;
    let bind = match (bind, &endpoint) {
        (Some(text), _) => config::parse("bind", text)?,
        (None, Endpoint::Tls { port, .. }) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, *port)),
        (None, Endpoint::Unix(_)) => {
            let cause = "other hosts cannot reach it";
            return Err(invalid("endpoint", &member.endpoint, cause));
        }
    };
    config.id = member.id;
    config.members = if member.first {
        BTreeMap::from([(member.id, endpoint.clone())])
    } else {
        BTreeMap::new()
    };
    config.contacts = context::endpoints(servers)?;
    config.contacts.retain(|contact| *contact != endpoint);
    config.remote = Some(Remote { endpoint, bind });
    Ok(())
}

/// Makes this host the first server, and prints the cluster's recovery key.
///
/// # Errors
/// Fails when the data directory is another server's.
pub(super) fn init(server: &NewServer) -> Result<(), Error> {
    let (data_dir, endpoint) = server.resolve()?;
    let _claim = data_dir::claim(&data_dir).map_err(anyhow::Error::from)?;
    refuse_second(&data_dir)?;
    let member = Member {
        id: 1,
        endpoint: endpoint.to_string(),
        first: true,
        started: false,
    };
    let record = Record {
        servers: vec![endpoint.to_string()],
        member: Some(member),
    };

    // The key is shown before the record exists, so that an interrupted run starts again with a new one.
    let key = RecoveryKey::generate();
    durable::replace(&data_dir.join(RECIPIENT_FILE), key.recipient.as_bytes())
        .context("cannot store the recovery key's public half")?;
    output::write_line(&format!("{}\n", RecoveryKey::notice(&key.secret)))?;

    record.save(&data_dir)?;
    output::write_line(&format!(
        "initialized the first server, at {endpoint}; start it with `ctl server run`, then join other hosts with tokens from `ctl token create`"
    ))
}

/// Joins this host as an additional server.
///
/// # Errors
/// Fails if the data directory belongs to another server, or the token is rejected.
pub(super) fn join(invitation: &join::Invitation, server: &NewServer) -> Result<(), Error> {
    let (data_dir, endpoint) = server.resolve()?;
    let _claim = data_dir::claim(&data_dir).map_err(anyhow::Error::from)?;
    refuse_second(&data_dir)?;
    let joined = invitation.join(Applicant::Server(
        endpoint.clone(),
        roadstead_core::format::FORMAT,
    ))?;
    let id = joined.member_id;
    let member = Member {
        id,
        endpoint: endpoint.to_string(),
        first: false,
        started: false,
    };
    join::keep(&data_dir, &joined, Some(member))?;
    output::write_line(&format!(
        "joined as server {id}, at {endpoint}; start it with `ctl server run` to make it a member"
    ))
}

/// Rejects a data directory that a server has already used. Reusing another server's log could cause a double vote.
fn refuse_second(data_dir: &Path) -> Result<(), Error> {
    let used = [LOG, "tls"].map(|name| data_dir.join(name)).into_iter();
    if Record::load(data_dir)?.member.is_some() || used.clone().any(|path| path.exists()) {
        return Err(Error::InvalidInput(format!(
            "{} already belongs to a server; start that server with `ctl server run`, or remove the directory if the server is permanently retired",
            data_dir.display()
        )));
    }
    Ok(())
}

impl NewServer {
    fn resolve(&self) -> Result<(PathBuf, Endpoint), ConfigError> {
        let data_dir = absolute("data_dir", &self.data_dir)?;
        let endpoint = config::parse("address", &format!("https://{}", self.address));
        let endpoint = endpoint.map_err(|error| match error {
            ConfigError::Value { key, cause, .. } => invalid(key, &self.address, cause),
            other => other,
        })?;
        Ok((data_dir, endpoint))
    }
}

/// Records that the Raft log exists, or checks that it still does. Called before and after the server runs.
///
/// # Errors
/// Fails if the log has disappeared. With an empty log, the server could vote twice or bootstrap a new control plane.
pub(super) fn check_log(data_dir: &Path) -> Result<(), Error> {
    let mut record = Record::load(data_dir)?;
    let Some(member) = &mut record.member else {
        return Ok(());
    };
    match (member.started, data_dir.join(LOG).exists()) {
        (true, false) => Err(Error::InvalidInput(format!(
            "the log of server {} is missing from {}: run `ctl server delete {}` on another server, remove the directory, and join again",
            member.id,
            data_dir.display(),
            member.id
        ))),
        (false, true) => {
            member.started = true;
            Ok(record.save(data_dir)?)
        }
        (true, true) | (false, false) => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn server(folder: &Path, address: &str) -> NewServer {
        NewServer {
            address: address.to_owned(),
            data_dir: folder.join("data"),
        }
    }

    #[test]
    fn a_data_directory_becomes_a_server_once() {
        let folder = tempfile::tempdir().unwrap();
        init(&server(folder.path(), "10.0.0.1")).unwrap();
        let record = Record::load(&folder.path().join("data")).unwrap();
        assert_eq!(record.servers, ["https://10.0.0.1:7443"]);
        let stored = std::fs::read_to_string(folder.path().join("data").join(RECIPIENT_FILE));
        assert!(stored.unwrap().starts_with("age1"));
        let again = init(&server(folder.path(), "10.0.0.1")).unwrap_err();
        assert!(
            again.to_string().contains("already belongs to a server"),
            "{again}"
        );
    }

    #[test]
    fn an_unreachable_address_is_rejected_and_quoted_in_the_error() {
        let folder = tempfile::tempdir().unwrap();
        let error = init(&server(folder.path(), "unix:/x")).unwrap_err();
        assert!(
            error.to_string().starts_with("address: `unix:/x`"),
            "{error}"
        );
    }

    #[test]
    fn a_server_that_has_lost_its_log_does_not_start() {
        let folder = tempfile::tempdir().unwrap();
        init(&server(folder.path(), "10.0.0.1")).unwrap();
        let data = folder.path().join("data");
        check_log(&data).unwrap();
        std::fs::write(data.join(LOG), "").unwrap();
        check_log(&data).unwrap();
        std::fs::remove_file(data.join(LOG)).unwrap();
        let error = check_log(&data).unwrap_err();
        assert!(error.to_string().contains("ctl server delete 1"), "{error}");
    }
}
